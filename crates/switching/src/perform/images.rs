//! Implements `sonobuoy images`, which lists, pulls, and pushes the suite's images. A cache directory replaces Docker's
//! local image store.

use std::fs;
use std::io::{self, Write};

use multibeam_images::{release_of, usual_repo_list};
use multibeam_kubernetes::{Cluster, Timeouts};
use multibeam_runner::files::{write_error, write_file};
use multibeam_runner::suites::cache;
use multibeam_runner::suites::repo_list::{LIST, REPO};
use multibeam_runner::{Error, Notices};

use super::call::{self, echo_and_run, echo_command, print_escaped};
use super::current::{cluster_access, cluster_error};
use crate::native::NativeCommand;
use crate::request::{CurrentRunScope, Images};

/// The version of a cluster.
pub(super) async fn cluster_version(scope: &CurrentRunScope) -> Result<String, Error> {
    let identify = async {
        Cluster::open(&cluster_access(scope), Timeouts::default()).await?.identify().await
    };
    identify.await.map(|identity| identity.git_version).map_err(|error| cluster_error(&error))
}

/// Runs a subcommand of `sonobuoy images`, and returns whether it succeeded. `LIST` and `REPO` are the environment
/// variables that redirect the suite's image pulls.
pub(super) async fn run_task(
    task: Images,
    release: Option<String>,
    dry_run: bool,
    scope: &CurrentRunScope,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let release = match release {
        Some(release) => release,
        None => {
            let hint = "--kubernetes-version names the release without a cluster";
            let version = cluster_version(scope).await.map_err(|error| error.hint(hint))?;
            let unknown =
                || Error::input(format!("cannot tell the release of {version}")).hint(hint);
            release_of(&version).ok_or_else(unknown)?
        }
    };
    let cache = cache::directory(notices);
    let pull_dir = cache.join("pulled").join(&release);
    let mut native = NativeCommand::new(&["images", "mirror", "--release", &release]);
    native.words.extend(dry_run.then(|| "--dry-run".to_owned()));
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        same => same,
    };
    // Like Docker, copy only this host's architecture.
    native.add_flag("platform", [format!("linux/{architecture}")]);
    if pull_dir.is_dir() && task != Images::Pull {
        native.add_flag("from", [pull_dir.to_string_lossy()]);
    }
    match task {
        Images::List(registry) => {
            native = NativeCommand::new(&["images", "list", "--release", &release]);
            native.add_flag("registry", registry);
        }
        Images::Pull => native.words.push(pull_dir.to_string_lossy().into_owned()),
        Images::Push(variable, value) => {
            let conflicting_variables = [LIST, REPO]
                .into_iter()
                .filter(|name| *name != variable && std::env::var_os(name).is_some());
            native.env = conflicting_variables
                .map(|name| (name, String::new()))
                .chain([(variable, value)])
                .collect();
        }
        Images::PushFlat(registry) => {
            let (default_list, file) =
                (usual_repo_list(), cache.join(format!("{}.yaml", registry.replace('/', "_"))));
            let keys = default_list.lines().filter_map(|line| line.split(':').next());
            let list = String::from_iter(keys.map(|key| format!("{key}: {registry}\n")));
            write_file(&file, list.as_bytes())?;
            native.env.push((LIST, file.to_string_lossy().into_owned()));
        }
        Images::Download => {
            let name = format!("kubernetes_e2e_images_{release}.tar");
            native.words.push(name.clone());
            echo_command(&native, notices);
            // Scripts read the file name from standard output, so the child's output goes to the notices.
            let Some(output) = call::run_command(&native, std::process::Stdio::piped()).await?
            else {
                return Ok(false);
            };
            notices.info(output.trim_end());
            return print_escaped(out, &format!("{name}\n"));
        }
        Images::Delete if dry_run => {
            return print_escaped(out, &format!("{}\n", pull_dir.display()));
        }
        Images::Delete => {
            return match fs::remove_dir_all(&pull_dir) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(write_error(&pull_dir, error))
                }
                _ => Ok(true),
            };
        }
    }
    echo_and_run(&native, notices).await
}

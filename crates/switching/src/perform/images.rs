//! `sonobuoy images`. A directory in the cache stands in for the images of the local docker.

use std::fs;
use std::io::{self, Write};

use multibeam_images::{release_of, usual_repo_list};
use multibeam_kubernetes::{Cluster, Timeouts};
use multibeam_runner::files::{unwritten, write_file};
use multibeam_runner::suites::cache;
use multibeam_runner::suites::repo_list::{LIST, REPO};
use multibeam_runner::{Error, Notices};

use super::call::{self, call, say, show};
use super::current::{access, unanswered};
use crate::native::Native;
use crate::request::{Images, Place};

/// The version of a cluster.
pub(super) async fn version_of(place: &Place) -> Result<String, Error> {
    let asked =
        async { Cluster::open(&access(place), Timeouts::default()).await?.identify().await };
    asked.await.map(|identity| identity.git_version).map_err(|error| unanswered(&error))
}

pub(super) async fn work(
    task: Images,
    release: Option<String>,
    dry_run: bool,
    place: &Place,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let release = match release {
        Some(release) => release,
        None => {
            let hint = "--kubernetes-version names the release without a cluster";
            let version = version_of(place).await.map_err(|error| error.hint(hint))?;
            let unknown =
                || Error::input(format!("cannot tell the release of {version}")).hint(hint);
            release_of(&version).ok_or_else(unknown)?
        }
    };
    let cache = cache::directory(notices);
    let pulled = cache.join("pulled").join(&release);
    let mut native = Native::new(&["images", "mirror", "--release", &release]);
    native.words.extend(dry_run.then(|| "--dry-run".to_owned()));
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        same => same,
    };
    // As with docker.
    native.flag("platform", [format!("linux/{architecture}")]);
    if pulled.is_dir() && task != Images::Pull {
        native.flag("from", [pulled.to_string_lossy()]);
    }
    match task {
        Images::List(registry) => {
            native = Native::new(&["images", "list", "--release", &release]);
            native.flag("registry", registry);
        }
        Images::Pull => native.words.push(pulled.to_string_lossy().into_owned()),
        Images::Push(variable, value) => {
            let other = [LIST, REPO]
                .into_iter()
                .filter(|name| *name != variable && std::env::var_os(name).is_some());
            native.env =
                other.map(|name| (name, String::new())).chain([(variable, value)]).collect();
        }
        Images::PushFlat(registry) => {
            let (usual, file) =
                (usual_repo_list(), cache.join(format!("{}.yaml", registry.replace('/', "_"))));
            let keys = usual.lines().filter_map(|line| line.split(':').next());
            let list = String::from_iter(keys.map(|key| format!("{key}: {registry}\n")));
            write_file(&file, list.as_bytes())?;
            native.env.push((LIST, file.to_string_lossy().into_owned()));
        }
        Images::Download => {
            let name = format!("kubernetes_e2e_images_{release}.tar");
            native.words.push(name.clone());
            show(&native, notices);
            // Scripts take the output for the name of the file.
            let Some(said) = call::start(&native, std::process::Stdio::piped()).await? else {
                return Ok(false);
            };
            notices.info(said.trim_end());
            return say(out, &format!("{name}\n"));
        }
        Images::Delete if dry_run => return say(out, &format!("{}\n", pulled.display())),
        Images::Delete => {
            return match fs::remove_dir_all(&pulled) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(unwritten(&pulled, error))
                }
                _ => Ok(true),
            };
        }
    }
    call(&native, notices).await
}

//! Implements `sonobuoy images`, which lists, pulls, and pushes the suite's images. A cache directory replaces Docker's
//! local image store.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::process::Stdio;

use multibeam_images::{OFFICIAL_REGISTRY, conformance_image_name, default_repo_list};
use multibeam_runner::suites::repo_list::{REPO_ENV, REPO_LIST_ENV};
use multibeam_support::cache;
use multibeam_support::error::Error;
use multibeam_support::files::{write_error, write_file};
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;

use super::child_process;
use super::child_process::{echo_and_run, echo_command, print_escaped};
use super::current_run::{cluster_error, connect};
use crate::native::NativeCommand;
use crate::request::{CurrentRunScope, ImagesTask};

/// The release of a cluster, such as `v1.36.2`.
pub(super) async fn cluster_release(scope: &CurrentRunScope) -> Result<String, Error> {
    let hint = "--kubernetes-version names the release without a cluster";
    let connected = connect(scope).await.map_err(|error| cluster_error(&error).hint(hint))?;
    let version = connected.1.git_version;
    upstream_release(&version)
        .ok_or_else(|| Error::input(format!("cannot tell the release of {version}")).hint(hint))
}

/// Runs a subcommand of `sonobuoy images`, mostly as `multibeam images mirror`, and returns whether it succeeded.
///
/// A push passes its destination in `KUBE_TEST_REPO_LIST` or `KUBE_TEST_REPO`. `PushFlat` generates a repo list that
/// maps every source registry to one destination.
pub(super) async fn run_task(
    task: ImagesTask,
    release: Option<String>,
    dry_run: bool,
    scope: &CurrentRunScope,
    out: &mut dyn Write,
    notices: &Notices,
) -> Result<bool, Error> {
    let release = match release {
        Some(release) => release,
        None => cluster_release(scope).await?,
    };
    let cache = cache::directory(notices);
    let pull_dir = cache.join("pulled").join(&release);
    let mut command = NativeCommand::new(&["images", "mirror", "--release", &release]);
    if dry_run {
        command.words.push("--dry-run".to_owned());
    }
    // Like Docker, copy only this host's architecture.
    command.add_flag("platform", [platform()]);
    if pull_dir.is_dir() && task != ImagesTask::Pull {
        command.add_flag("from", [pull_dir.to_string_lossy()]);
    }
    match task {
        ImagesTask::List { registry, has_suite } => {
            command = NativeCommand::new(&["images", "list", "--release", &release]);
            command.add_flag("registry", registry);
            echo_command(&command, notices);
            let Some(listed) = child_process::run_command(&command, Stdio::piped()).await? else {
                return Ok(false);
            };
            let suite = has_suite.then(|| conformance_image_name(OFFICIAL_REGISTRY, &release));
            let images: BTreeSet<_> = listed.lines().chain(suite.as_deref()).collect();
            return print_escaped(
                out,
                &images.into_iter().flat_map(|image| [image, "\n"]).collect::<String>(),
            );
        }
        ImagesTask::Pull => command.words.push(pull_dir.to_string_lossy().into_owned()),
        ImagesTask::Push(variable, value) => {
            let conflicting_variables = [REPO_LIST_ENV, REPO_ENV]
                .into_iter()
                .filter(|name| *name != variable && std::env::var_os(name).is_some());
            command.env = conflicting_variables
                .map(|name| (name, String::new()))
                .chain([(variable, value)])
                .collect();
        }
        ImagesTask::PushFlat(registry) => {
            let default_list = default_repo_list();
            let file = cache.join(format!("{}.yaml", registry.replace('/', "_")));
            let keys = default_list.lines().filter_map(|line| line.split(':').next());
            let list: String = keys.map(|key| format!("{key}: {registry}\n")).collect();
            write_file(&file, list.as_bytes())?;
            command.env.push((REPO_LIST_ENV, file.to_string_lossy().into_owned()));
        }
        ImagesTask::Download => {
            let name = format!("kubernetes_e2e_images_{release}.tar");
            command.words.push(name.clone());
            echo_command(&command, notices);
            // Scripts expect only the file name on standard output, so capture the child's output and report it as a
            // notice.
            let Some(output) = child_process::run_command(&command, Stdio::piped()).await? else {
                return Ok(false);
            };
            notices.info(output.trim_end());
            return print_escaped(out, &format!("{name}\n"));
        }
        ImagesTask::Delete if dry_run => {
            notices.info(format_args!("would delete {}", pull_dir.display()));
            return Ok(true);
        }
        ImagesTask::Delete => {
            return match fs::remove_dir_all(&pull_dir) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(write_error(&pull_dir, error))
                }
                _ => Ok(true),
            };
        }
    }
    echo_and_run(&command, notices).await
}

/// This host's platform, as Go names it.
pub(super) fn platform() -> String {
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        same => same,
    };
    format!("linux/{architecture}")
}

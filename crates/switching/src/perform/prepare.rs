//! Steps that Sonobuoy and Hydrophone take automatically before a run, but `multibeam run` does not.

use std::io::Write as _;

use multibeam_images::{ImageError, SuiteSource, download_small_file};
use multibeam_runner::suites::images::{fetch_suite, suite_source};
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::files::{MAX_TEXT, write_error};
use multibeam_support::notice::Notices;
use multibeam_text::ShownUrl;
use multibeam_text::release::upstream_release;
use tempfile::NamedTempFile;

use crate::native::{NativeCommand, REGISTRY_ENV};

/// Downloads each `--plugin` URL to a temporary file, and substitutes its path. The files can be dropped once the run
/// has started.
pub(super) async fn download_plugins(
    command: &mut NativeCommand,
    notices: &Notices,
) -> Result<Vec<NamedTempFile>, Error> {
    let mut files = Vec::new();
    for index in 1..command.words.len() {
        let url = &command.words[index];
        if command.words[index - 1] != "--plugin" || !url.contains("://") {
            continue;
        }
        let safe_url = ShownUrl::new(url);
        let definition = download_small_file(url, MAX_TEXT as u64).await.map_err(|error| {
            Error::environment(format!("cannot download the plugin {safe_url}")).caused_by(error)
        })?;
        let mut file = NamedTempFile::with_suffix(".yaml").or_fail(ErrorKind::Environment)?;
        file.write_all(&definition).map_err(|error| write_error(file.path(), error))?;
        notices.info(format_args!("downloaded the plugin {safe_url} to {}", file.path().display()));
        command.words[index] = file.path().to_string_lossy().into_owned();
        files.push(file);
    }
    Ok(files)
}

/// Downloads the suite's image to this machine. If that fails, adds `--in-cluster` to run the suite in pods: the
/// cluster's nodes may have the image cached, or have their own mirror or credentials. `version` is the cluster's
/// version.
pub(super) async fn fetch_suite_or_use_pods(
    command: &mut NativeCommand,
    version: &str,
    notices: &Notices,
) {
    let has_suite = command.flag_value("mode").or(command.flag_value("focus")).is_some();
    if !has_suite || command.is_dry_run() || command.flag_value("pod-image").is_some() {
        return;
    }
    let registry_var = command.env.iter().find(|(name, _)| *name == REGISTRY_ENV);
    let source = suite_source(registry_var.map(|(_, registry)| registry.as_str()));
    let release = upstream_release(command.flag_value("suite").unwrap_or(version));
    // Return silently here, because the run itself reports an invalid source or release.
    let (Ok(source @ SuiteSource::Registry(_)), Some(release)) = (source, release) else { return };
    if let Err(
        error @ (ImageError::Unreachable { .. }
        | ImageError::Blocked { .. }
        | ImageError::Refused { .. }
        | ImageError::Registry { .. }),
    ) = fetch_suite(&source, &release, notices).await
    {
        notices.note(format_args!(
            "the suite runs in pods, because this machine cannot get it: {error}"
        ));
        command.words.push("--in-cluster".to_owned());
    }
}

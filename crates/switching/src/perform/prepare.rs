//! Gets the suite as Sonobuoy and Hydrophone do, who need it only on the nodes.

use multibeam_images::{ImageError, SuiteSource};
use multibeam_runner::suites::images::{fetch_suite, suite_source};
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;

use crate::native::{NativeCommand, REGISTRY_ENV};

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

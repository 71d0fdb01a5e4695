//! Chooses which release of Kubernetes' e2e suite to run against a cluster, from the cluster's version.

use std::time::Duration;

use multibeam_images::{SuiteSource, fallback_patch_release};
use multibeam_support::cache;
use multibeam_support::notice::Notices;
use multibeam_text::version::ClusterVersion;

/// How long to look for another patch release. A timeout is ignored, because the download then reports the problem.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Patch numbers from this one up belong to a vendor's long-term support builds. Kubernetes has no images for them.
const FIRST_VENDOR_PATCH: u16 = 100;

/// Returns the cluster's exact release if `source` has a suite for it, or else the newest patch of the minor release
/// that the cluster serves. `None` if `version` names no release.
pub(crate) async fn choose_suite_release(
    version: &ClusterVersion,
    source: &SuiteSource,
    notices: &Notices,
) -> Option<String> {
    let exact = version.suite_release()?;
    let cache = cache::directory(notices);
    let lookup =
        tokio::time::timeout(LOOKUP_TIMEOUT, fallback_patch_release(source, version, &cache));
    let substitute = lookup.await.ok().and_then(Result::ok).flatten().map(|tag| tag.to_string());
    let build = version.git_version();
    let chosen = substitute.as_deref().unwrap_or(&exact);
    match version.emulated() {
        Some(minor) => notices.note(format_args!("{build} emulates {minor}, so it gets the suite of {chosen}")),
        None if substitute.is_some() => notices.note(format_args!(
            "found no suite of {exact}, so {build} gets that of {chosen}, the newest patch of its release"
        )),
        None => {}
    }
    substitute.or(Some(exact))
}

/// Whether Kubernetes may have published a suite for exactly this version.
pub(crate) fn may_have_exact_suite(version: &ClusterVersion) -> bool {
    version.tag().is_some_and(|tag| tag.release.patch < Some(FIRST_VENDOR_PATCH))
}

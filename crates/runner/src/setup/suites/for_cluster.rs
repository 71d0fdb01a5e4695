//! Chooses the release of the suite for the version of a cluster.

use std::time::Duration;

use multibeam_images::SuiteSource;
use multibeam_images::internal::fallback_patch_release;
use multibeam_text::version::ClusterVersion;

use super::cache;
use crate::support::notice::Notices;

/// How long to look for another patch release. If the source is that slow, the download of the suite says why.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Patch numbers from this one on are those of a vendor's long-term support. Kubernetes has no images for them.
const FIRST_VENDOR_PATCH: u16 = 100;

/// The cluster's own release if the source has its suite, or else the newest patch of the release that it serves.
/// `None` if its version names no release.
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
    let (build, chosen) = (version.git_version(), substitute.as_deref().unwrap_or(&exact));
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

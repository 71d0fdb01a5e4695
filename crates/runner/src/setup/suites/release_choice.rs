//! Chooses which release of Kubernetes' e2e suite to run against a cluster, from the cluster's version.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use multibeam_images::{SuiteSource, fallback_patch_release};
use multibeam_kubernetes::{Cluster, ClusterAccess, Identity, Timeouts};
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::count;
use multibeam_text::version::ClusterVersion;

use super::images::suite_source;
use crate::setup::run_file::load::LoadedRunFile;

/// How long to look for another patch release. A timeout is ignored, because the download then reports the problem.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a cluster may take to report its version. It is short, because the user is waiting.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The hint if the release of a target cannot be taken from its clusters.
pub(super) const NAME_THE_SUITE: &str =
    "to do without the cluster, add --suite, or suite.release in the run file, such as v1.36.2";

/// Patch numbers from this one up belong to a vendor's long-term support builds. Kubernetes has no images for them.
const FIRST_VENDOR_PATCH: u16 = 100;

/// Asks clusters for their identities and versions.
pub(crate) async fn identify_clusters(
    clusters: &[ClusterAccess],
    notices: &Notices,
) -> Result<Vec<(Identity, ClusterVersion)>, Error> {
    let timeouts = Timeouts { request: VERSION_TIMEOUT, ..Timeouts::default() };
    let work = join_all(clusters.iter().map(|access| async move {
        Cluster::open(access, timeouts).await?.identify_with_version().await
    }));
    let message = format!("asking {} for the release", count(clusters.len(), "cluster"));
    let responses = notices.with_progress(&message, work).await;
    responses.into_iter().map(|response| response.or_fail(ErrorKind::Environment)).collect()
}

/// Fails if a cluster's version names no release of Kubernetes.
pub(crate) fn require_release(cluster: &str, version: &ClusterVersion) -> Result<(), Error> {
    if version.suite_release().is_some() {
        return Ok(());
    }
    Err(Error::input(format!(
        "cannot tell the release of {cluster}: it is {:?}",
        version.git_version()
    ))
    .hint("name the suite with --suite, such as --suite v1.36.2"))
}

/// Asks the clusters of the targets that name no suite for their release.
pub(crate) async fn take_releases_from_clusters(
    run_file: &mut LoadedRunFile,
    notices: &Notices,
) -> Result<(), Error> {
    let run = &run_file.run;
    let open = run_file.releases.iter().filter(|request| request.release.is_none());
    let indices: BTreeSet<u32> =
        open.flat_map(|request| &run.targets[request.target].clusters).copied().collect();
    let clusters = indices.into_iter().map(|index| &run.clusters[index as usize]);
    // A cluster that is only a name does not mean kubectl's.
    let clusters: Vec<ClusterAccess> =
        clusters.filter(|cluster| cluster.kubeconfig.is_some()).map(ClusterAccess::from).collect();
    if clusters.is_empty() {
        return Ok(());
    }
    let identities =
        identify_clusters(&clusters, notices).await.map_err(|error| error.hint(NAME_THE_SUITE))?;
    let mut versions = BTreeMap::new();
    for (access, (_, version)) in clusters.into_iter().zip(identities) {
        require_release(&access.cluster, &version)?;
        versions.insert(access.cluster, version);
    }
    choose_releases(run_file, &versions, true, notices).await
}

/// Gives each target that names no suite the release of its clusters, whose `versions` are by name. If their patches
/// differ, the oldest counts.
///
/// Finding a substitute for a release without a published suite needs a registry. If `downloads_suites` is false, this
/// host may be unable to reach that, so it is asked only for versions that certainly have no suite.
pub(crate) async fn choose_releases(
    run_file: &mut LoadedRunFile,
    versions: &BTreeMap<String, ClusterVersion>,
    downloads_suites: bool,
    notices: &Notices,
) -> Result<(), Error> {
    let run = &run_file.run;
    let mut chosen: BTreeMap<_, Option<String>> = BTreeMap::new();
    for request in run_file.releases.iter_mut().filter(|request| request.release.is_none()) {
        let target = &run.targets[request.target];
        let names = target.clusters.iter().map(|index| &run.clusters[*index as usize].name);
        let known: Vec<&ClusterVersion> = names.filter_map(|name| versions.get(name)).collect();
        let Some(oldest) = known.iter().copied().min_by_key(|version| version.tag()) else {
            continue;
        };
        if let Some(other) = known.iter().find(|other| other.api_release() != oldest.api_release())
        {
            let message = format!(
                "expected one release in the target {}, but its clusters have {oldest} and {other}",
                target.name
            );
            return Err(Error::input(message)
                .hint("give each release a target of its own, or set suite.release"));
        }
        let key = (oldest, request.registry.clone());
        if !chosen.contains_key(&key) {
            let release = if downloads_suites || !may_have_exact_suite(oldest) {
                choose_suite_release(oldest, &suite_source(request.registry.as_deref())?, notices)
                    .await
            } else {
                oldest.suite_release()
            };
            chosen.insert(key.clone(), release);
        }
        request.release.clone_from(&chosen[&key]);
    }
    Ok(())
}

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
fn may_have_exact_suite(version: &ClusterVersion) -> bool {
    version.tag().is_some_and(|tag| tag.release.patch < Some(FIRST_VENDOR_PATCH))
}

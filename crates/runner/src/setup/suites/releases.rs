//! Resolves the Kubernetes releases that a run names to downloaded suite binaries, or to images for worker pods.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::join_all;
use multibeam_images::{SuiteFiles, SuiteSource};
use multibeam_model::run::{PodSpec, RunSpec, SuiteSpec};
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use super::images::{
    download_suite, is_official_suite, query_suite_release, registry_from_env, suite_source,
};
use super::release_choice::{NAME_THE_SUITE, take_releases_from_clusters};
use crate::setup::run_file::load::{LoadedRunFile, TargetRelease};

/// The flag that tells `e2e.test` which `kubectl` to use.
const KUBECTL_PATH_FLAG: &str = "--kubectl-path";

/// Fetches the suites of releases that a run needs, and puts their paths into its targets.
///
/// # Errors
/// When a suite cannot be fetched, or the run file has only plugins (`is_alone`).
pub async fn fetch_release_suites(
    run_file: &mut LoadedRunFile,
    notices: &Notices,
) -> Result<(), Error> {
    if run_file.plugins.is_alone {
        return Err(Error::input(format!("{} has only plugins, and no suite", run_file.name)));
    }
    let defaults = PodSpec::default();
    if let Some(pods) = &run_file.run.pods
        && (pods.image != defaults.image || pods.suite != defaults.suite)
    {
        // The suite of these pods is not that of a release.
        run_file.releases.retain(|request| request.release.is_some());
    }
    take_releases_from_clusters(run_file, notices).await?;
    let mut fetched: BTreeMap<(String, Option<String>), SuiteFiles> = BTreeMap::new();
    for TargetRelease { target, release, registry } in std::mem::take(&mut run_file.releases) {
        let target = &mut run_file.run.targets[target];
        let Some(release) = release else {
            let message = format!(
                "the target {} has no suite.release, no suite.binary, and no kubeconfig",
                target.name
            );
            return Err(Error::input(message).hint(NAME_THE_SUITE));
        };
        let files = match fetched.entry((release.clone(), registry.clone())) {
            Entry::Occupied(entry) => entry.get().clone(),
            Entry::Vacant(entry) => {
                let source = suite_source(registry.as_deref())?;
                entry.insert(download_suite(&source, &release, notices).await?).clone()
            }
        };
        if is_official_suite(&files, &release) {
            run_file.official_suite_targets.insert(target.name.clone());
        }
        set_suite_paths(&mut target.suite, files);
    }
    Ok(())
}

/// Sets the paths of a release's `e2e.test` and `kubectl` in the settings of a suite.
pub(crate) fn set_suite_paths(suite: &mut SuiteSpec, files: SuiteFiles) {
    suite.binary = files.e2e_test.to_string_lossy().into_owned();
    let is_kubectl_flag =
        |arg: &String| arg.trim_start_matches('-').starts_with(&KUBECTL_PATH_FLAG[2..]);
    if let Some(kubectl) = files.kubectl
        && !suite.args.iter().any(is_kubectl_flag)
    {
        suite.args.push(format!("{KUBECTL_PATH_FLAG}={}", kubectl.display()));
    }
}

/// The release of each target's suite, if the suite is on this host and reports one. A suite that cannot be started is
/// reported later, when its specs are listed.
pub(crate) async fn target_releases(run: &RunSpec) -> Vec<Option<String>> {
    let binaries = || run.targets.iter().map(|target| target.suite.binary.as_str());
    let queries = binaries().collect::<BTreeSet<_>>().into_iter().map(|binary| async move {
        (binary, query_suite_release(Path::new(binary)).await.ok().flatten())
    });
    let by_binary: BTreeMap<_, _> = join_all(queries).await.into_iter().collect();
    binaries().map(|binary| by_binary[binary].clone()).collect()
}

/// The release of the first suite that runs on a cluster. `releases` has each target's release, as returned by
/// `target_releases`.
pub(crate) fn suite_release_for_cluster(
    run: &RunSpec,
    releases: &[Option<String>],
    cluster: u32,
) -> Option<String> {
    let target = run.targets.iter().position(|target| target.clusters.contains(&cluster))?;
    releases[target].clone()
}

/// Makes worker pods use the conformance images of the run's releases. Set `has_explicit_image` if the command line
/// names an image.
///
/// # Errors
/// When a cluster would need two images, or nodes cannot pull from the suite's source.
pub(crate) fn use_pod_images(
    run_file: &mut LoadedRunFile,
    has_explicit_image: bool,
) -> Result<(), Error> {
    let requests = std::mem::take(&mut run_file.releases);
    let run = &mut run_file.run;
    let pods = run.pods.get_or_insert_default();
    for TargetRelease { target, release, .. } in &requests {
        // Without a release, the pods of a cluster get the image of its own.
        let Some(release) = release else { continue };
        for cluster in &run.targets[*target].clusters {
            let name = &run.clusters[*cluster as usize].name;
            let other = pods.releases.insert(name.clone(), release.clone());
            if let Some(other) = other.filter(|other| other != release) {
                let message =
                    format!("the worker pods of {name} cannot run both {other} and {release}");
                return Err(Error::input(message).hint("use one run per release"));
            }
        }
    }
    let defaults = PodSpec::default();
    let names_release = requests.iter().any(|request| request.release.is_some());
    let registry =
        requests.first().and_then(|first| first.registry.clone().or_else(registry_from_env));
    let Some(registry) = registry else { return Ok(()) };
    if has_explicit_image
        || pods.image != defaults.image
        || !names_release && pods.suite != defaults.suite
    {
        return Ok(());
    }
    if matches!(SuiteSource::parse(&registry)?, SuiteSource::Registry(_)) {
        pods.image = format!("{registry}/conformance");
    } else if names_release {
        return Err(Error::input(format!("nodes cannot pull the suite from {registry}"))
.hint("copy it to a registry with `multibeam images mirror`, or name an image with --pod-image"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::run_file::disk::PathChecks;
    use crate::setup::run_file::load::{SourceFile, load_source};

    #[test]
    fn pods_take_the_suite_from_a_mirror_with_and_without_a_release() {
        for suite in ["{}", "{release: v1.36.2}"] {
            let text = format!(
                "apiVersion: multibeam.dev/v1\nkind: Run\npods: {{}}\nimages: {{mirror: a.example/k}}\n\
                 suite: {suite}\ntargets: [{{name: t, clusters: [{{name: c}}]}}]\n"
            );
            let source = SourceFile::generated("run.yaml".to_owned(), text).unwrap();
            let mut file =
                load_source(source, None, PathChecks::NOTHING, &Notices::default()).unwrap();
            use_pod_images(&mut file, false).unwrap();
            assert_eq!(file.run.pods.unwrap().image, "a.example/k/conformance", "{suite}");
        }
    }
}

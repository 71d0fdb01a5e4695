//! Puts the suites of releases into the run that needs them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::join_all;
use multibeam_images::{SuiteFiles, SuiteSource};
use multibeam_model::run::{PodSpec, RunSpec, SuiteSpec};

use super::images::{download, is_official, registry_variable, release, source};
pub use crate::compat::of_suites;
use crate::setup::run_file::load::{Loaded, OfRelease};
use crate::support::error::Error;
use crate::support::notice::Notices;

/// The flag that tells `e2e.test` which `kubectl` to use.
const KUBECTL: &str = "--kubectl-path";

/// Fetches the suites of releases that a run needs, and puts their paths into its targets.
///
/// # Errors
/// When a suite cannot be fetched.
pub async fn fetch(loaded: &mut Loaded, notices: &Notices) -> Result<(), Error> {
    if loaded.plugins.is_alone {
        return Err(Error::input(format!("{} has only plugins, and no suite", loaded.name)));
    }
    let wanted = std::mem::take(&mut loaded.releases);
    let mut known: Vec<(&OfRelease, SuiteFiles)> = Vec::new();
    for one in &wanted {
        let is_same = |(other, _): &&(&OfRelease, SuiteFiles)| {
            (&other.release, &other.registry) == (&one.release, &one.registry)
        };
        let files = match known.iter().find(is_same) {
            Some((_, files)) => files.clone(),
            None => {
                let files =
                    download(&source(one.registry.as_deref())?, &one.release, notices).await?;
                known.push((one, files.clone()));
                files
            }
        };
        let target = &mut loaded.run.targets[one.target];
        if is_official(&files, &one.release) {
            loaded.official_suites.insert(target.name.clone());
        }
        use_files(&mut target.suite, files);
    }
    Ok(())
}

/// Puts the paths of a release's programs into the settings of a suite.
pub(crate) fn use_files(suite: &mut SuiteSpec, files: SuiteFiles) {
    suite.binary = files.e2e_test.to_string_lossy().into_owned();
    let is_named = |arg: &String| arg.trim_start_matches('-').starts_with(&KUBECTL[2..]);
    if let Some(kubectl) = files.kubectl.filter(|_| !suite.args.iter().any(is_named)) {
        suite.args.push(format!("{KUBECTL}={}", kubectl.display()));
    }
}

/// The release of each target's suite, if it is on this host and knows one. A suite that cannot be started is
/// reported by its discovery.
pub(crate) async fn of_targets(run: &RunSpec) -> Vec<Option<String>> {
    let binaries = || run.targets.iter().map(|target| target.suite.binary.as_str());
    let asked = binaries()
        .collect::<BTreeSet<_>>()
        .into_iter()
        .map(|binary| async move { (binary, release(Path::new(binary)).await.ok().flatten()) });
    let known: BTreeMap<_, _> = join_all(asked).await.into_iter().collect();
    binaries().map(|binary| known[binary].clone()).collect()
}

/// The release of the first suite that runs on a cluster. `releases` are those of the targets.
pub fn of_cluster(run: &RunSpec, releases: &[Option<String>], cluster: u32) -> Option<String> {
    let target = run.targets.iter().position(|target| target.clusters.contains(&cluster))?;
    releases[target].clone()
}

/// Makes worker pods use the images of the run's releases. `is_named` says that the command line names an image.
///
/// # Errors
/// When a cluster would need two images, or the suite is where nodes cannot get it.
pub(crate) fn leave_to_pods(loaded: &mut Loaded, is_named: bool) -> Result<(), Error> {
    let wanted = std::mem::take(&mut loaded.releases);
    let run = &mut loaded.run;
    let pods = run.pods.get_or_insert_default();
    for OfRelease { target, release, .. } in &wanted {
        for cluster in &run.targets[*target].clusters {
            let name = &run.clusters[*cluster as usize].name;
            let other = pods.releases.insert(name.clone(), release.clone());
            if let Some(other) = other.filter(|other| other != release) {
                let what =
                    format!("the worker pods of {name} cannot run both {other} and {release}");
                return Err(Error::input(what).hint("use one run per release"));
            }
        }
    }
    let registry =
        wanted.first().and_then(|first| first.registry.clone().or_else(registry_variable));
    if let Some(registry) = registry.filter(|_| !is_named && pods.image == PodSpec::default().image)
    {
        if !matches!(SuiteSource::parse(&registry)?, SuiteSource::Registry(_)) {
            return Err(Error::input(format!("nodes cannot pull the suite from {registry}"))
                .hint("copy it to a registry with `multibeam images mirror`, or name an image with --pod-image"));
        }
        pods.image = format!("{registry}/conformance");
    }
    Ok(())
}

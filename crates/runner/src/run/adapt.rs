//! Adapting a run to where its workers are.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_ginkgo::argv::given::take;
use multibeam_kubernetes::pods::objects::docker_config;
use multibeam_model::idle_waits;
use multibeam_model::run::{PodSpec, RunMode, RunSpec};
use multibeam_worker::discover::inspect_blocking;

use super::describe::InCluster;
use crate::error::Error;
use crate::services::inputs;

/// Lets the workers run as pods, if that is wanted.
pub(super) fn place_workers(spec: &mut RunSpec, wanted: Option<&InCluster>) {
    let Some(wanted) = wanted else { return };
    let pods = spec.pods.get_or_insert_default();
    pods.namespace = wanted.namespace.clone().or(pods.namespace.take());
    if let Some(image) = &wanted.image {
        pods.image.clone_from(image);
    }
}

/// Tells the workers what to do about probes, if the front end has said so.
pub(super) fn set_probe(spec: &mut RunSpec, mode: Option<multibeam_probe::Mode>) {
    let Some(mode) = mode else { return };
    spec.targets.iter_mut().for_each(|target| mode.set(&mut target.suite.env));
}

/// Turns on `--skip-idle-waits` for all targets, if the front end wants that. A run file may have done so already.
pub(super) fn set_idle_waits(spec: &mut RunSpec, is_wanted: bool) -> Result<(), Error> {
    if is_wanted {
        spec.targets.iter_mut().for_each(|target| idle_waits::skip(&mut target.suite));
    }
    if !spec.targets.iter().any(|target| idle_waits::are_skipped(&target.suite)) {
        return Ok(());
    }
    if spec.certified {
        return Err(Error::input("a certified run cannot skip idle waits")
            .hint("leave out --skip-idle-waits, or the mode or key that asks for a certificate"));
    }
    // Older services do not know the option, but they write the warning of a mode into `run.json`.
    let cannot_certify = Some(idle_waits::NOT_CERTIFIABLE.to_owned());
    spec.mode.get_or_insert(RunMode { name: "skip-idle-waits".to_owned(), cannot_certify });
    Ok(())
}

/// Takes out of a run what is only on this host, if its suites run in pods.
pub(super) fn fit_into_pods(spec: &mut RunSpec) -> Result<(), Error> {
    let usual = PodSpec::default().suite;
    let Some(pods) = &mut spec.pods else { return Ok(()) };
    let is_usual = pods.suite == usual;
    for target in &mut spec.targets {
        let suite = &mut target.suite;
        if is_usual && Path::new(&suite.binary).file_name() != Path::new(&usual).file_name() {
            let what = format!("worker pods would run {usual}, not {}", suite.binary);
            return Err(Error::input(what)
                .hint("name an image that has your suite with `pods.image` and `pods.suite`"));
        }
        if let Some(path) = &mut suite.images.docker_config {
            // A run that repeats the failures of another has both paths already.
            pods.docker_config.get_or_insert(std::mem::replace(path, docker_config()));
        }
        take(&mut suite.args, &["kubectl-path"]);
        inputs::redirect(suite);
        suite.working_dir = None;
    }
    Ok(())
}

/// If a suite is also on this host, the run expects exactly this one, so that workers with another one are
/// refused.
pub(super) fn expect_suites(spec: &mut RunSpec) {
    let mut known = BTreeMap::new();
    for target in spec.targets.iter_mut().filter(|target| target.suite_digest.is_none()) {
        let binary = &target.suite.binary;
        let digest = known.entry(binary.clone()).or_insert_with(|| {
            let found = inspect_blocking(Path::new(binary));
            found.ok().map(|found| found.digest)
        });
        target.suite_digest.clone_from(digest);
    }
}

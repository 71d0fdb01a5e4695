//! Adapts a run's specification to its options, and to workers in pods or on other hosts.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_coordinator::files::folder::SUITE_FILES_DIRECTORY;
use multibeam_ginkgo::argv::given::{last_flag_value, take_flag_values};
use multibeam_kubernetes::pods::objects::docker_config_path;
use multibeam_model::idle_waits;
use multibeam_model::round::repeat_mode;
use multibeam_model::run::{PodSpec, RunSpec};
use multibeam_runs::report_dir::REPORT_DIR_FLAG;
use multibeam_runs::request::options::RunOptions;
use multibeam_support::error::Error;
use multibeam_worker::discover::inspect_blocking;

use crate::engine::pod_input_files;
use crate::setup::suites::query::suite_accepts_flag;

/// Copies the options that affect the coordinator and the workers into the specification.
pub(super) fn apply_options(options: &RunOptions, spec: &mut RunSpec) {
    spec.seed = options.seed.or(spec.seed);
    apply_worker_options(options, spec);
    idle_waits::set_run_mode(spec);
    if let Some(rounds) = options.repeat {
        spec.certified = false;
        spec.mode = Some(repeat_mode(rounds));
    }
    if let Some(overrides) = &options.pods {
        let pods = spec.pods.get_or_insert_default();
        pods.namespace = overrides.namespace.clone().or(pods.namespace.take());
        if let Some(image) = &overrides.image {
            pods.image.clone_from(image);
        }
    }
}

/// Copies the options that say how workers treat the suites.
pub(super) fn apply_worker_options(options: &RunOptions, spec: &mut RunSpec) {
    for target in &mut spec.targets {
        let worker = &mut target.suite.worker;
        worker.probe = options.probe.unwrap_or(worker.probe);
        worker.skips_idle_waits |= options.skip_idle_waits;
    }
}

/// If the suites run in pods, removes or rewrites the paths that exist only on this host.
pub(super) fn adapt_to_pods(spec: &mut RunSpec) -> Result<(), Error> {
    let default_suite = PodSpec::default().suite;
    let Some(pods) = &mut spec.pods else { return Ok(()) };
    let is_default_suite = pods.suite == default_suite;
    for target in &mut spec.targets {
        let suite = &mut target.suite;
        if is_default_suite
            && Path::new(&suite.binary).file_name() != Path::new(&default_suite).file_name()
        {
            let message = format!("worker pods would run {default_suite}, not {}", suite.binary);
            return Err(Error::input(message)
                .hint("only a run file can name a suite at another path of the image: set `pods.image` and `pods.suite`"));
        }
        if let Some(path) = &mut suite.images.docker_config {
            // Move the host path to `pods.docker_config`, and give the suite the path inside the pod. In a rerun this
            // has already happened, so an existing `pods.docker_config` is kept.
            pods.docker_config.get_or_insert(std::mem::replace(path, docker_config_path()));
        }
        take_flag_values(&mut suite.args, &["kubectl-path"]);
        pod_input_files::redirect_file_arguments(suite);
        suite.working_dir = None;
    }
    Ok(())
}

/// Pins the digest of each suite binary that is also on this host, so that workers with a different binary are
/// rejected.
pub(super) fn pin_suite_digests(spec: &mut RunSpec) {
    let mut digests = BTreeMap::new();
    for target in spec.targets.iter_mut().filter(|target| target.suite_digest.is_none()) {
        let binary = &target.suite.binary;
        let digest = digests.entry(binary.clone()).or_insert_with(|| {
            let inspection = inspect_blocking(Path::new(binary));
            inspection.ok().map(|inspection| inspection.digest)
        });
        target.suite_digest.clone_from(digest);
    }
}

/// Passes `--report-dir` to each suite that knows this flag. Without `may_start`, no suite is started to find out.
pub(crate) async fn pass_report_dir_to_suites(spec: &mut RunSpec, may_start: bool) {
    let default_binary = PodSpec::default().suite;
    let mut flag_support = std::collections::BTreeMap::new();
    for suite in spec.targets.iter_mut().map(|target| &mut target.suite) {
        let binary = spec.pods.as_ref().map_or(&suite.binary, |pods| &pods.suite);
        if last_flag_value(&suite.args, REPORT_DIR_FLAG).is_some() {
            continue;
        }
        if !flag_support.contains_key(binary) {
            let is_supported = *binary == default_binary
                || may_start && suite_accepts_flag(Path::new(binary), REPORT_DIR_FLAG).await;
            flag_support.insert(binary.clone(), is_supported);
        }
        if flag_support[binary] {
            suite.args.insert(0, format!("--{REPORT_DIR_FLAG}={SUITE_FILES_DIRECTORY}"));
        }
    }
}

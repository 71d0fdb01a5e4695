//! Turns the arguments that Ginkgo would give a suite into a [`RunSpec`] for the engine: the scheduler behind
//! `multibeam run`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_ginkgo::argv::given::{
    last_flag_value, parse_go_duration, take_flag_values, take_switch,
};
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::render::{ConsoleSettings, Palette};
use multibeam_kubernetes::{Cluster, ClusterAccess, Timeouts};
use multibeam_model::run::NO_TIME_LIMIT;
use multibeam_model::run::{ClusterSpec, Limits, RunSpec, SuiteSpec, TargetSpec};
use multibeam_runfile::{MAX_RUN_OR_CLUSTER_NAME, is_target_name};
use multibeam_runner::shards::Sharding;
use multibeam_runner::suites::arguments::SuiteArguments;
use multibeam_runs::report_dir::ReportDir;
use multibeam_support::error::Error;

use crate::binary::binary_contains_string;
use crate::context::palette_from_args;
use crate::labels::labels_from_env;
use crate::packages::Package;
use crate::reports::ReportFormat;
use crate::suite::{
    DRY_RUN_FLAGS, GINKGO_ONLY_REPORT_FLAGS, SuiteInvocation, take_console_settings,
    take_report_flags,
};

/// How long to try connecting to the suite's cluster. If that fails, the suite still runs, with a placeholder for the
/// cluster.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The runner and console settings for running one suite with the engine.
#[derive(Debug)]
pub(crate) struct EngineRunConfig {
    pub(crate) run_spec: RunSpec,
    pub(crate) console_settings: ConsoleSettings,
    pub(crate) palette: Palette,
    pub(crate) report_dir: Option<ReportDir>,
    pub(crate) report_paths: Vec<(ReportFormat, PathBuf)>,
}

/// Translates a suite's arguments into the engine's settings.
pub(crate) async fn engine_run_config(
    suite: &SuiteInvocation<'_>,
) -> Result<EngineRunConfig, Error> {
    let SuiteInvocation { package, binary, processes, .. } = *suite;
    let mut args: Vec<_> =
        suite.coverage_argument("").into_iter().chain(suite.args.clone()).collect();
    take_switch(&mut args, DRY_RUN_FLAGS);
    let SuiteArguments {
        focus,
        skip,
        label_filter,
        timeout,
        seed,
        fail_fast,
        rest: mut other_args,
    } = SuiteArguments::parse(&args)?;
    for flag in GINKGO_ONLY_REPORT_FLAGS {
        if take_flag_values(&mut other_args, &[flag]).iter().any(|file| !file.is_empty()) {
            return Err(Error::input(format!("--{flag} is not supported")));
        }
    }
    // The suite reads relative paths from its own directory.
    let directory = &package.directory;
    let report_paths = take_report_flags(&mut other_args, directory);
    // Pass the report flags on to the suite, because its code may derive the paths of other files from them.
    // Kubernetes' suite is exempt: it does not use the paths, and would only write large, redundant reports.
    if !report_paths.is_empty() && !binary_contains_string(binary, KUBERNETES_SUITE) {
        other_args
            .splice(..0, report_paths.iter().map(|(format, path)| format.suite_argument(path)));
    }
    let console_settings = take_console_settings(&mut other_args)?;
    // Also pass `--ginkgo.fail-fast` to the suite, so that a failing process starts no further spec, and the other
    // processes are interrupted.
    if fail_fast == Some(true) {
        other_args.insert(0, "--ginkgo.fail-fast=true".to_owned());
    }
    let report_dir = ReportDir::from_suite_args(&other_args);
    let report_dir = report_dir.map(|dir| ReportDir { path: directory.join(&dir.path), ..dir });
    if report_dir.is_none() {
        take_flag_values(&mut other_args, &["report-dir"]);
    }
    let mut limits = Limits { cleanup: false, ..Limits::default() };
    // Ginkgo waits one grace period for the interrupted node, and another for each clean-up node. So the engine's grace
    // limit must cover several periods.
    let grace = last_flag_value(&other_args, "ginkgo.grace-period")
        .and_then(|value| parse_go_duration(&value));
    limits.grace =
        (limits.grace + grace.unwrap_or(limits.grace)).saturating_mul(5).min(NO_TIME_LIMIT);
    // A suite that is run with one process may rely on the order of its specs, so run one spec at a time.
    limits.concurrency.per_cluster = (processes == 1).then_some(1);
    let name = run_name(package);
    let cluster = detect_cluster(&other_args, directory, processes).await;
    let suite = SuiteSpec {
        binary: binary.to_string_lossy().into_owned(),
        args: other_args,
        working_dir: Some(directory.to_string_lossy().into_owned()),
        focus,
        skip,
        label_filter: label_filter.filter(|filter| !filter.is_empty()),
        // The engine counts whole seconds.
        timeout: timeout
            .filter(|timeout| !timeout.is_zero())
            .map_or(NO_TIME_LIMIT, |timeout| Duration::from_secs_f64(timeout.as_secs_f64().ceil())),
        ..SuiteSpec::default()
    };
    let target = TargetSpec {
        name: name.clone(),
        dir_name: name.clone(),
        labels: labels_from_env()?,
        suite,
        suite_digest: None,
        clusters: vec![0],
    };
    let run_spec = RunSpec {
        name,
        certified: false,
        mode: None,
        rerun_of: None,
        fail_fast: fail_fast == Some(true),
        seed,
        targets: vec![target],
        clusters: vec![cluster],
        limits,
        matrix_junit: false,
        disruptive_specs: multibeam_model::run::DisruptiveSpecs::Allowed,
        known_failures: Vec::new(),
        has_checked_filters: false,
        pods: None,
    };
    Ok(EngineRunConfig {
        run_spec,
        console_settings,
        palette: palette_from_args(&args),
        report_dir,
        report_paths,
    })
}

/// The cluster of the suite's `--kubeconfig` if it is reachable, or else a placeholder: the suite may create its
/// cluster itself, or need none.
async fn detect_cluster(args: &[String], directory: &Path, processes: u32) -> ClusterSpec {
    let value = |name| last_flag_value(args, name).filter(|value| !value.is_empty());
    let placeholder = ClusterSpec {
        name: "local".to_owned(),
        kubeconfig: None,
        context: None,
        workers: 1,
        processes,
    };
    let path = value("kubeconfig").map(|path| directory.join(path));
    let Some(path) = path.filter(|path| path.is_file()) else { return placeholder };
    let from_kubeconfig = ClusterSpec {
        name: "cluster".to_owned(),
        kubeconfig: Some(path.to_string_lossy().into_owned()),
        context: value("context").or_else(|| value("kube-context")),
        ..placeholder.clone()
    };
    let access = ClusterAccess::from(&from_kubeconfig);
    // A shard waits longer, because its results cannot be merged without the cluster's version.
    let limit = if is_shard() { 12 * CONNECT_TIMEOUT } else { CONNECT_TIMEOUT };
    match tokio::time::timeout(limit, Cluster::connect(&access, Timeouts::default())).await {
        Ok(Ok(_)) => from_kubeconfig,
        _ => placeholder,
    }
}

/// The name of the run and of its only target, from the binary's name or the package's path. All shards of a suite get
/// the same name.
pub(crate) fn run_name(package: &Package) -> String {
    let name = if package.binary.is_some() { package.name.clone() } else { package.flat_name() };
    let matrix_cell =
        std::env::var("MULTIBEAM_NAME").ok().filter(|matrix_cell| !matrix_cell.is_empty());
    let name =
        matrix_cell.map_or_else(|| name.clone(), |matrix_cell| format!("{name}-{matrix_cell}"));
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '_', "-");
    let name = name[name.len().saturating_sub(MAX_RUN_OR_CLUSTER_NAME)..].trim_matches(['-', '_']);
    if is_target_name(name) { name.to_owned() } else { format!("suite-{name}") }
}

/// Whether this invocation runs one shard of a suite that is split across CI jobs.
pub(crate) fn is_shard() -> bool {
    Sharding::default().shard().is_some()
}

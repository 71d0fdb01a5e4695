//! Dry runs like those of Sonobuoy and Hydrophone: the usual result files are written, with each selected spec marked
//! as passed. No spec runs, but plugins do, and any requested cluster snapshot is taken.
//!
//! `run --detach -- --ginkgo.dry-run` requests a dry run. Its files go into the cache directory, so that it is never
//! mistaken for the newest run or used as timing history. Its JUnit file says `DryRun`, which `verify` rejects.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::PathBuf;

use multibeam_ginkgo::argv::given::take_switch;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::render::{console, junit};
use multibeam_ginkgo::report::GoTime;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::layout::{E2E_LOG, JUNIT, REPORT_JSON, RunDirectory};
use multibeam_run_format::run_json::{SpecsJson, SuiteJson};
use multibeam_run_format::{Remark, RunJson, TargetJson};
use multibeam_runs::report_file::ReportFile;
use multibeam_runs::run_json::update_run_json;
use multibeam_support::cache;
use multibeam_support::clock::now_as_go_time;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{write_creating_dirs, write_file_with};
use multibeam_support::notice::Notices;
use multibeam_worker::agent::discover_suite;
use multibeam_worker::suite::process::GuardProgram;

use super::builder::{Run, RunSource};
use crate::setup::suites::selection::Selection;

/// Both spellings of Ginkgo's dry-run flag.
pub const DRY_RUN_FLAGS: [&str; 2] = ["ginkgo.dry-run", "ginkgo.dryRun"];

/// The note in the summary of a dry run.
const NO_SPEC_RAN: &str = "it is a dry run: no spec has run";

/// The results directory for dry runs.
pub fn dry_runs_dir(notices: &Notices) -> PathBuf {
    cache::directory(notices).join("dry-runs")
}

/// Writes the files of the targets and the summary. This ends the run, unless it has plugins.
pub(super) async fn write_dry_run_results(
    spec: &RunSpec,
    dir_lock: &RunDirOwner,
    notices: &Notices,
) -> Result<RunJson, Error> {
    let directory = dir_lock.directory();
    let started = now_as_go_time();
    let seed = spec.seed.unwrap_or_else(multibeam_coordinator::random_seed);
    let mut targets = Vec::new();
    for target in &spec.targets {
        targets.push(write_target(spec, target, seed, directory).await?);
    }
    let summary = RunJson {
        multibeam: env!("CARGO_PKG_VERSION").to_owned(),
        name: spec.name.clone(),
        mode: spec.mode.clone(),
        not_certifiable: vec![Remark::new(NO_SPEC_RAN)],
        notes: vec![Remark::new(NO_SPEC_RAN)],
        ended: Some(now_as_go_time()),
        verdict: Some(Verdict::Passed),
        seed,
        targets,
        ..RunJson::new(directory.name(), started)
    };
    let summary = update_run_json(dir_lock, summary)?;
    notices.warn(format_args!(
        "this is a dry run: no spec runs, and {} shows the selected ones as passed",
        directory.path().display()
    ));
    Ok(summary)
}

/// Runs a target's suite in Ginkgo's dry-run mode, and writes its JSON report, JUnit file, and log.
async fn write_target(
    spec: &RunSpec,
    target: &TargetSpec,
    seed: i64,
    directory: &RunDirectory,
) -> Result<TargetJson, Error> {
    let guard = GuardProgram::current_exe().or_fail(ErrorKind::Environment)?;
    // Use an empty cache, so that the specs are listed afresh. A real run would notice a stale cached list when its
    // suite processes start, but a dry run starts none.
    let empty_cache =
        tempfile::tempdir_in(directory.internal_dir()).or_fail(ErrorKind::Environment)?;
    let started = now_as_go_time();
    let discovery =
        discover_suite(&guard, &target.suite, None, empty_cache.path(), seed, spec.certified)
            .await
            .map_err(|error| Error::from_text(ErrorKind::Input, error.message))?;
    let summary = summary_of_target(spec, target, &discovery.catalog, started);
    let path = |name| directory.path().join(&target.dir_name).join(name);
    write_creating_dirs(&path(REPORT_JSON), |out| {
        io::copy(&mut File::open(&discovery.dry_run)?, out)?;
        Ok(())
    })?;
    let report = ReportFile::for_target(directory.path(), &summary)?;
    write_file_with(&path(JUNIT), |out| {
        junit::write(&report, report.dialect, out).map_err(io::Error::other)
    })?;
    write_file_with(&path(E2E_LOG), |out| {
        console::write(&report, report.dialect, out).map_err(io::Error::other)
    })?;
    Ok(summary)
}

fn summary_of_target(
    spec: &RunSpec,
    target: &TargetSpec,
    catalog: &Catalog,
    started: GoTime,
) -> TargetJson {
    let [total, selected] = [catalog.specs.len(), catalog.selected_spec_count()]
        .map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    let states =
        BTreeMap::from([(SpecState::Passed, selected), (SpecState::Skipped, total - selected)]);
    let cluster_name = |index: &u32| spec.clusters[*index as usize].name.clone();
    TargetJson {
        name: target.name.clone(),
        dir: target.dir_name.clone(),
        labels: target.labels.clone(),
        clusters: target.clusters.iter().map(cluster_name).collect(),
        verdict: Some(Verdict::Passed),
        started: Some(started),
        ended: Some(now_as_go_time()),
        suite: Some(SuiteJson {
            digest: catalog.suite_digest.clone(),
            catalog_digest: String::new(),
            version: catalog.suite_version.clone(),
            ginkgo: catalog.ginkgo.to_string(),
            arguments: [vec![format!("--{}", DRY_RUN_FLAGS[0])], catalog.arguments.clone()]
                .concat(),
            environment: target.suite.env.keys().cloned().collect(),
            may_fail_in_test_main: catalog.may_fail_in_test_main,
        }),
        specs: Some(SpecsJson { total, selected, states, ..SpecsJson::default() }),
        ..TargetJson::default()
    }
}

/// Returns whether the suite's arguments request a dry run. If so, removes that flag, and redirects the results to the
/// cache directory.
pub(super) fn take_dry_run_flag(run: &mut Run) -> bool {
    // Only a local, detached run can be a dry run. Otherwise the flag stays, and is rejected later.
    let supports_dry_run =
        run.is_detached && run.location.endpoint.is_none() && run.options.pods.is_none();
    if !supports_dry_run {
        return false;
    }
    let RunSource::FileOrFlags(None, selection) = &mut run.source else {
        return false;
    };
    let is_dry = take_switch(&mut selection.args, &DRY_RUN_FLAGS) == Some(true);
    if is_dry {
        run.location.results = Some(dry_runs_dir(&run.notices));
    }
    is_dry
}

/// Whether the suite's arguments still contain the dry-run flag after [`take_dry_run_flag`]. Such a run is rejected.
pub(super) fn asks_for_dry_run(selection: &Selection) -> bool {
    take_switch(&mut selection.args.clone(), &DRY_RUN_FLAGS) == Some(true)
}

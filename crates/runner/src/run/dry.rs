//! A dry run as Sonobuoy and Hydrophone have it: the usual files, with each selected spec as passed. No spec runs, but
//! plugins do, and the snapshot is taken.
//!
//! `run --detach -- --ginkgo.dry-run` asks for one. Its files are in the cache, and never in a results directory, so that
//! nothing takes it for the newest run or learns durations from it. Its JUnit file says `DryRun`, which `verify` refuses.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::PathBuf;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::render::{console, junit};
use multibeam_ginkgo::report::GoTime;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_results::layout::{JUNIT, LOG, REPORT, RunDirectory};
use multibeam_results::run_json::{SpecsJson, SuiteJson};
use multibeam_results::{RunJson, TargetJson};
use multibeam_state::Owner;
use multibeam_worker::agent::discover_suite;
use multibeam_worker::suite::process::GuardProgram;

use crate::results::runs::report_file::ReportFile;
use crate::results::runs::summary::update_run_json;
use crate::setup::suites::cache;
use crate::support::clock::now_as_go_time;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{write_creating_dirs, write_file_with};
use crate::support::notice::Notices;

/// Ginkgo's names for the switch.
pub const DRY_RUN_FLAGS: [&str; 2] = ["ginkgo.dry-run", "ginkgo.dryRun"];

/// What the summary of a dry run says about it.
const NO_SPEC_RAN: &str = "it is a dry run: no spec has run";

/// The directory that has the directories of dry runs.
#[must_use]
pub fn dry_runs_dir(notices: &Notices) -> PathBuf {
    cache::directory(notices).join("dry-runs")
}

/// Writes the files of the targets and the summary. The run has ended then, unless it has plugins.
pub(super) async fn write_dry_run_results(
    spec: &RunSpec,
    owner: &Owner,
    notices: &Notices,
) -> Result<RunJson, Error> {
    let directory = owner.directory();
    let (started, seed) =
        (now_as_go_time(), spec.seed.unwrap_or_else(multibeam_coordinator::random_seed));
    let mut targets = Vec::new();
    for target in &spec.targets {
        targets.push(write_target(spec, target, seed, directory).await?);
    }
    let summary = RunJson {
        multibeam: env!("CARGO_PKG_VERSION").to_owned(),
        name: spec.name.clone(),
        mode: spec.mode.clone(),
        not_certifiable: vec![NO_SPEC_RAN.to_owned()],
        notes: vec![NO_SPEC_RAN.to_owned()],
        ended: Some(now_as_go_time()),
        verdict: Some(Verdict::Passed),
        seed,
        targets,
        ..RunJson::new(directory.name(), started)
    };
    let summary = update_run_json(owner, summary)?;
    notices.warn(format_args!(
        "this is a dry run: no spec runs, and {} shows the selected ones as passed",
        directory.path().display()
    ));
    Ok(summary)
}

async fn write_target(
    spec: &RunSpec,
    target: &TargetSpec,
    seed: i64,
    directory: &RunDirectory,
) -> Result<TargetJson, Error> {
    let guard = GuardProgram::this_program().or_fail(ErrorKind::Environment)?;
    // No process of a run would correct a list from the usual cache.
    let empty_cache = tempfile::tempdir_in(directory.hidden()).or_fail(ErrorKind::Environment)?;
    let started = now_as_go_time();
    let discovery =
        discover_suite(&guard, &target.suite, None, empty_cache.path(), seed, spec.certified).await;
    let discovery = discovery.map_err(Error::input)?;
    let summary = summary_of_target(spec, target, &discovery.catalog, started);
    let path = |name| directory.path().join(&target.dir_name).join(name);
    write_creating_dirs(&path(REPORT), |out| {
        io::copy(&mut File::open(&discovery.dry_run)?, out)?;
        Ok(())
    })?;
    let report = ReportFile::of(directory.path(), &summary)?;
    write_file_with(&path(JUNIT), |out| {
        junit::write(&report, report.dialect, out).map_err(io::Error::other)
    })?;
    write_file_with(&path(LOG), |out| {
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
    let [total, selected] = [catalog.specs.len(), catalog.selected_specs()]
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
        }),
        specs: Some(SpecsJson { total, selected, states, ..SpecsJson::default() }),
        ..TargetJson::default()
    }
}

//! Adds the API requests in a run's audit logs to the API coverage database.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_conformance::MinorRelease;
use multibeam_coverage::answers::Counts;
use multibeam_coverage::schedule::{Schedule, SpecExecution};
use multibeam_coverage::{AuditLogSet, ReleaseFallback, Store, StoreError};
use multibeam_ginkgo::report::{SpecSummary, read_raw_reports};
use multibeam_reader::RunResults;
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::REPORT_JSON;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::{format_error_chain, with_hint};
use serde_json::value::RawValue;

use super::openapi;
use super::sources::AuditSources;
use super::store::{COVERAGE_DB_FILE, warn_about_unreadable_input};
use crate::paste::{RunAt, format_command};

/// Collects the coverage of a run whose results were just written to `directory`, if its run file enables coverage. A
/// repeated call adds only new requests. A failure is reported as a notice, and does not change the run's outcome.
pub fn collect_api_coverage(directory: &Path, notices: &Notices) {
    let Some(sources) = AuditSources::load(directory) else { return };
    notices.info("reading the audit events of the run");
    let run_results = RunResults::in_directory(directory.to_owned()).map_err(Error::from);
    if let Err(error) = run_results.and_then(|results| add_to_store(&sources, &results, notices)) {
        let _ = notices.announce_error(error.with_context("while measuring the API coverage"));
    }
}

/// Imports each cluster's audit log into the database, and reports the coverage of each Kubernetes release as a notice.
/// A cluster whose log cannot be imported gets a warning.
fn add_to_store(
    sources: &AuditSources,
    run_results: &RunResults,
    notices: &Notices,
) -> Result<(), Error> {
    let results_dir = run_results.directory.parent().unwrap_or(Path::new("."));
    let run = &run_results.summary.run;
    let mut store = Store::create(&results_dir.join(COVERAGE_DB_FILE))?;
    store.allow_release_fallback();
    for (release, file) in AuditSources::saved_openapi_files(&run_results.directory) {
        store.add_operations(release, &openapi::read(&file)?.operations)?;
    }
    let mut releases = Vec::new();
    for (cluster, schedule) in schedules_by_cluster(run_results)? {
        let import_name = format!("{run}/{cluster}");
        let mut log = AuditLogSet {
            has_default_name: false,
            paths: vec![sources.log_path(&run_results.directory, &cluster)],
            run: import_name,
            release: None,
        };
        let mut import = store.add_run(&log, schedule.clone());
        if let Err(StoreError::Release(_)) = import {
            log.release = release_of_suite(run_results, &cluster);
            import = store.add_run(&log, schedule);
        }
        if let Ok(import) = &import {
            warn_about_unreadable_input(import, notices);
        }
        let reason = match (import, store.resolve_scope(None, Some(&log.run))) {
            // The log may have been deleted after an earlier call imported it.
            (Ok(_) | Err(StoreError::Read { .. } | StoreError::Empty(_)), Ok(scope)) => {
                releases.push(scope.release);
                continue;
            }
            (Ok(_) | Err(StoreError::Read { .. }), _) if sources.webhook_address.is_some() => {
                with_hint(
                    "it has sent no audit event of this run",
                    "`multibeam coverage policy --for webhook`",
                )
            }
            (Ok(_), _) => format!("{} has no new request of this run", log.paths[0].display()),
            (Err(error @ StoreError::Read { .. }), _) => {
                let retry_command = format_command(&["results", run], RunAt::Here(results_dir));
                with_hint(format_error_chain(&error), format!("`{retry_command}` tries again"))
            }
            (Err(error), _) => format_error_chain(&error),
        };
        notices.warn(format_args!("no API coverage of cluster {cluster}: {reason}"));
    }
    releases.sort();
    releases.dedup();
    for release in &releases {
        if let Some(outdated @ ReleaseFallback::Operations { .. }) =
            store.release_fallback(*release)?
        {
            notices.warn(outdated);
        }
        let coverage = store.coverage(&store.resolve_scope(Some(*release), Some(run))?)?;
        let Counts { operations, tested, tested_with_helpers, .. } =
            Counts::from_operations(coverage.iter().filter(|operation| operation.is_stable()));
        let args = ["coverage", "summary", "--run", run, "--release", &release.to_string()];
        let summary_command = format_command(
            &args[..if releases.len() > 1 { 6 } else { 4 }],
            RunAt::Here(results_dir),
        );
        notices.info(format_args!(
            "API coverage of {release}: {tested} of {operations} stable operations, {tested_with_helpers} with helpers (`{summary_command}`)"
        ));
    }
    Ok(())
}

/// The release of the suite that ran on a cluster: the fallback for an audit log that names no release.
fn release_of_suite(run_results: &RunResults, cluster: &String) -> Option<MinorRelease> {
    let mut targets =
        run_results.summary.targets.iter().filter(|target| target.clusters.contains(cluster));
    targets.find_map(|target| MinorRelease::parse(target.suite.as_ref()?.version.as_ref()?))
}

/// For each cluster that had a session (one parallel execution of the suite), which spec ran when and in which process.
fn schedules_by_cluster(run_results: &RunResults) -> Result<BTreeMap<String, Schedule>, Error> {
    let summary = &run_results.summary;
    // The checks before the first target make requests too.
    let starts = summary.targets.iter().filter_map(|target| target.started.as_ref());
    let period = [
        starts.map(timestamp_from_go).min().unwrap_or(timestamp_from_go(&summary.started)).0,
        summary.ended.as_ref().map_or_else(now, timestamp_from_go).0,
    ];
    let empty_schedule = Schedule { run: summary.run.clone(), period, ..Schedule::default() };
    let mut schedules = BTreeMap::new();
    for target in summary.targets.iter().filter(|target| !target.sessions.is_empty()) {
        // The target's report file lists all spec reports of the first session, then those of the second, and so on.
        let mut reports = read_spec_executions(run_results, target)?.into_iter();
        for session in &target.sessions {
            let schedule =
                schedules.entry(session.cluster.clone()).or_insert_with(|| empty_schedule.clone());
            let session_executions =
                reports.by_ref().take(session.reports.unwrap_or_default()).flatten();
            schedule.turns.extend(session_executions.map(|execution| SpecExecution {
                process: [session.session, execution.process[1]],
                ..execution
            }));
            let process_prefix = format!("s{}p", session.session);
            if session.lost != Some(false)
                || target.lost_attempts.iter().any(|lost| lost.process.starts_with(&process_prefix))
            {
                schedule.with_losses.insert(session.session);
            }
        }
    }
    Ok(schedules)
}

/// Reads when and in which process each spec of a target ran; `None` for a spec that did not run. A process is
/// identified as `[session number, Ginkgo process number]`. The session number is left at 0, because Ginkgo's reports
/// do not contain it.
fn read_spec_executions(
    run_results: &RunResults,
    target: &TargetJson,
) -> Result<Vec<Option<SpecExecution>>, Error> {
    let (mut file, _) = run_results.open_target_file(target, REPORT_JSON)?;
    let mut executions = Vec::new();
    let mut on_report = |raw: &RawValue| {
        executions.push(SpecSummary::parse(raw.get().as_bytes()).ok().and_then(spec_execution))
    };
    read_raw_reports(&mut file, &mut on_report).or_fail(ErrorKind::Input)?;
    Ok(executions)
}

fn spec_execution(report: SpecSummary) -> Option<SpecExecution> {
    if report.is_unselected() || report.start_time.is_zero() || report.end_time.is_zero() {
        return None;
    }
    // The text must match the spec name that Kubernetes' e2e framework puts in the user agent of its requests.
    let text = format!("{} {}", report.container_texts.join(" "), report.leaf_text);
    Some(SpecExecution {
        spec: report.is_spec().then(|| text.trim().to_owned()),
        process: [0, report.parallel_process.try_into().ok()?],
        period: [&report.start_time, &report.end_time].map(|time| timestamp_from_go(time).0),
    })
}

//! Builds `run.json`, a run's summary, from its record in the ledger.

use std::cell::LazyCell;
use std::time::Duration;

use multibeam_ginkgo::argv::flake_attempts;
use multibeam_ginkgo::catalog::{Catalog, SpecIndex as CatalogIndex};
use multibeam_ledger::merge::{MergedEntry, MergedTargetReport, merge_for_result_files};
use multibeam_model::ending::{InterruptCause, SpecEnding, spec_timeout_message};
use multibeam_model::incident::Incident;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::{InitialForecast, PlannedGroup};
use multibeam_model::record::{AttemptState, ReportRecord, RunRecord};
use multibeam_model::run::{RunMode, RunSpec, TargetSpec};
use multibeam_model::secrets::redact_arguments;
use multibeam_model::tested_clusters::SEVERAL_BUILDS_REASON;
use multibeam_model::{
    ClusterId, LossCause, ProcessId, SessionId, SpecIndex, SpecState, TargetId, Timestamp,
};
use multibeam_run_format::Remark;
use multibeam_run_format::run_json::{
    CleanedJson, ForecastJson, LostAttemptJson, RunJson, SessionJson, SpecStateJson, SpecsJson,
    SuiteJson, TargetJson,
};
use multibeam_run_format::summary::HaltCause;
use multibeam_shards::Shard;
use multibeam_text::truncate_to_bytes;

use super::builds::{TestedBuilds, read_tested_clusters};
use super::incidents::{cluster_name, refused_workers, timeout_cause, truncated_outputs};
use super::processes::{failed_nodes, failed_processes};
use super::suite::go_time;
use super::{FileError, PayloadError, read_report, read_stored_catalog};
use crate::handle::LedgerHandle;

/// How much of the message of a failure that an outage has excused is kept.
const MAX_EXCUSED_FAILURE_BYTES: usize = 8 << 10;

/// Summarizes a run. From disk, it reads only the catalogs (lists of specs) and the reports of failed processes and of excused failures.
///
/// # Errors
/// If a catalog or report cannot be read.
pub(super) fn summarize_run(
    ledger: &LedgerHandle,
    record: &RunRecord,
    run_spec: &RunSpec,
) -> Result<RunJson, FileError> {
    let mut not_certifiable = Vec::new();
    let mut notes = Vec::new();
    if let Some(warning) = run_spec.mode.as_ref().and_then(RunMode::warning) {
        not_certifiable.push(Remark::new(warning));
    } else if !run_spec.certified {
        not_certifiable.push(Remark::not_requested());
    }
    if let Some(other) = &run_spec.rerun_of {
        not_certifiable.push(Remark::new(format!("it repeats the failures of run {other}")));
    }
    let incidents = ledger.read(|ledger| ledger.incidents(&record.run).to_vec());
    let tested = read_tested_clusters(ledger, &record.run)?;
    let mut targets = Vec::new();
    for (number, target) in (0..).zip(&run_spec.targets) {
        let id = TargetId(number);
        let named = |text: String| Remark::new(text).about(&target.name);
        let catalog = read_stored_catalog(ledger, record, id)?;
        if catalog.as_ref().is_some_and(|catalog| catalog.programmatic_focus) {
            not_certifiable.push(named("its suite focuses specs itself".to_owned()));
        }
        if target.suite.worker.skips_idle_waits {
            not_certifiable.push(Remark::idle_waits().about(&target.name));
        }
        let shard = Shard::from_labels(&target.labels);
        not_certifiable.extend(shard.map(|shard| Remark::shard(shard).about(&target.name)));
        let attempts = flake_attempts(&target.suite.args).max(target.suite.flake_attempts);
        if attempts > 1 {
            notes.push(named(format!(
                "a spec that fails is run up to {attempts} times (flake attempts)"
            )));
        }
        let hardcoded = catalog.iter().flat_map(|catalog| &catalog.own_settings);
        notes.extend(hardcoded.map(|setting| named(format!("its suite {setting}"))));
        let plan = catalog.as_ref().map(Catalog::planned_groups);
        let merged = plan.as_ref().map(|plan| merge_for_result_files(record, id, plan));
        if let Some(builds) = merged.as_ref().map(|merged| TestedBuilds::new(&tested, merged)) {
            notes.extend(builds.notes(run_spec).into_iter().map(named));
            if builds.are_several() {
                not_certifiable.push(named(SEVERAL_BUILDS_REASON.to_owned()));
            }
        }
        let forecast = ledger.read(|ledger| ledger.initial_forecast(&record.run, id).copied());
        targets.push(TargetJson {
            planned: forecast.map(|forecast| forecast_json(forecast, record, id)),
            cut_output: truncated_outputs(&incidents, record, run_spec, id),
            refused_workers: refused_workers(&incidents, run_spec, id),
            failed_processes: failed_processes(ledger, record, run_spec, id)?,
            failed_nodes: failed_nodes(ledger, merged.as_ref())?,
            lost_attempts: lost_attempts(
                ledger,
                record,
                run_spec,
                id,
                catalog.as_ref(),
                plan.as_deref().unwrap_or_default(),
            )?,
            ..summarize_target(
                record,
                run_spec,
                id,
                target,
                catalog.as_ref().zip(merged.as_ref()),
                &incidents,
            )
        });
    }
    for target in targets.iter().filter(|target| target.verdict != Some(Verdict::Passed)) {
        not_certifiable.push(Remark::not_passed(target.verdict).about(&target.name));
    }
    let verdicts: Option<Vec<Verdict>> = targets.iter().map(|target| target.verdict).collect();
    let cleaned = record.cleaned.iter().map(|cleaned| CleanedJson {
        cluster: cluster_name(run_spec, cleaned.cluster),
        removed: cleaned.removed.clone(),
    });
    Ok(RunJson {
        multibeam: env!("CARGO_PKG_VERSION").to_owned(),
        name: run_spec.name.clone(),
        rerun_of: run_spec.rerun_of.clone(),
        mode: run_spec.mode.clone(),
        not_certifiable,
        notes,
        ended: record.ended.map(go_time),
        cancelled_by: record.cancelled.as_ref().map(|cancelled| cancelled.by.clone()),
        resumed: record.resumed.iter().copied().map(go_time).collect(),
        verdict: verdicts.and_then(|verdicts| verdicts.into_iter().max()),
        seed: record.seed,
        matrix_junit: run_spec.matrix_junit,
        targets,
        cleaned: cleaned.collect(),
        ..RunJson::new(record.run.0.clone(), go_time(record.created))
    })
}

/// A target's forecast and actual duration. The actual duration is omitted if the run was resumed between the target's
/// start and end.
fn forecast_json(forecast: InitialForecast, record: &RunRecord, id: TargetId) -> ForecastJson {
    let target = record.targets.get(&id);
    let started = target.and_then(|target| target.catalog.as_ref()).map(|catalog| catalog.at);
    let ended = target.and_then(|target| target.end.as_ref()).map(|end| end.at);
    let was_resumed = |(from, to): &(Timestamp, Timestamp)| {
        record.resumed.iter().any(|resumed| from < resumed && resumed < to)
    };
    let actual = started.zip(ended).filter(|times| !was_resumed(times));
    let actual = actual.map(|(from, to)| to.0.saturating_sub(from.0));
    let actual = actual.and_then(|nanos| u64::try_from(nanos).ok()).map(Duration::from_nanos);
    ForecastJson {
        expected_seconds: forecast.expected.as_secs_f64(),
        low_seconds: forecast.low.as_secs_f64(),
        high_seconds: forecast.high.as_secs_f64(),
        actual_seconds: actual.map(|actual| actual.as_secs_f64()),
    }
}

/// Summarizes a target. The caller fills in the forecast, lost attempts, refused workers, cut output, and failed nodes and
/// processes. A session is one Ginkgo run on one cluster; once it ends, its `closed` field holds whether it was lost.
fn summarize_target(
    record: &RunRecord,
    run_spec: &RunSpec,
    id: TargetId,
    target: &TargetSpec,
    catalog_and_report: Option<(&Catalog, &MergedTargetReport)>,
    incidents: &[Incident],
) -> TargetJson {
    let (catalog, merged) = catalog_and_report.unzip();
    let target_record = record.targets.get(&id);
    let end = target_record.and_then(|target| target.end.as_ref());
    let stored_catalog = target_record.and_then(|target| target.catalog.as_ref());
    let sessions = record.sessions.iter().filter(|(_, session)| session.target == id);
    let reports_from = |session: SessionId| {
        let items = merged.iter().flat_map(|merged| &merged.items);
        items
            .filter(|item| {
                reporting_process(item).is_some_and(|process| process.session == session)
            })
            .count()
    };
    let (specs, failures) = catalog_and_report
        .map(|(catalog, merged)| spec_counts_and_failures(record, merged, catalog, incidents))
        .unzip();
    TargetJson {
        name: target.name.clone(),
        dir: target.dir_name.clone(),
        labels: target.labels.clone(),
        clusters: target.clusters.iter().map(|&id| cluster_name(run_spec, ClusterId(id))).collect(),
        verdict: end.map(|end| end.verdict),
        cause: end.and_then(|end| end.cause.clone()).map(HaltCause::Other),
        started: stored_catalog.map(|catalog| go_time(catalog.at)),
        ended: end.map(|end| go_time(end.at)),
        planned: None,
        suite: catalog.zip(stored_catalog).map(|(catalog, stored_catalog)| SuiteJson {
            digest: catalog.suite_digest.clone(),
            catalog_digest: stored_catalog.digest.clone(),
            version: catalog.suite_version.clone(),
            ginkgo: catalog.ginkgo.to_string(),
            // Workers of earlier versions do not redact the arguments.
            arguments: redact_arguments(&catalog.arguments),
            environment: target.suite.env.keys().cloned().collect(),
            may_fail_in_test_main: catalog.may_fail_in_test_main,
        }),
        specs,
        failures: failures.unwrap_or_default(),
        sessions: sessions
            .map(|(id, session)| SessionJson {
                job: None,
                session: id.0,
                cluster: cluster_name(run_spec, session.cluster),
                lost: session.closed,
                reports: catalog.map(|_| reports_from(*id)),
            })
            .collect(),
        lost_attempts: Vec::new(),
        refused_workers: Vec::new(),
        cut_output: Vec::new(),
        failed_nodes: Default::default(),
        failed_processes: Vec::new(),
    }
}

/// The process that sent an entry's report; `None` for a spec without a report.
fn reporting_process(item: &MergedEntry) -> Option<ProcessId> {
    match item {
        MergedEntry::SuiteNode { process, .. }
        | MergedEntry::FailedProcess { process, .. }
        | MergedEntry::Spec { process, .. } => Some(*process),
        MergedEntry::Interrupted { .. }
        | MergedEntry::Skipped { .. }
        | MergedEntry::NotRun { .. } => None,
    }
}

/// An interrupted spec has a `cause` only if it has timed out or was lost. That is how readers tell it from a spec that
/// a stop or a cancel has interrupted.
fn spec_counts_and_failures(
    record: &RunRecord,
    merged: &MergedTargetReport,
    catalog: &Catalog,
    incidents: &[Incident],
) -> (SpecsJson, Vec<SpecStateJson>) {
    let specs = SpecsJson {
        total: u32::try_from(catalog.specs.len()).unwrap_or(u32::MAX),
        selected: u32::try_from(catalog.selected_spec_count()).unwrap_or(u32::MAX),
        states: merged.states.clone(),
        lost: merged.interrupted,
        not_run: merged.not_run,
        failed_suite_nodes: merged.failed_nodes,
    };
    let containers = LazyCell::new(|| catalog.ordered_containers());
    let failure = |spec: SpecIndex, state, cause| SpecStateJson {
        spec: spec_text(catalog, spec),
        state,
        cause,
        ordered_container: catalog
            .specs
            .get(spec.0 as usize)
            .and_then(|spec| containers.get(&spec.placement))
            .cloned(),
    };
    let failed = |item: &MergedEntry| match item {
        MergedEntry::Spec { spec, attempt, state, .. } if state.is_failure() => {
            let report = record.attempt(*attempt).and_then(|attempt| attempt.report_of(*spec));
            let limit = timeout_cause(incidents, *attempt, *spec);
            let cause = match report.map(ReportRecord::ending) {
                Some(SpecEnding::Interrupted(InterruptCause::Stop)) => None,
                Some(SpecEnding::Interrupted(InterruptCause::SpecTimeout)) => {
                    Some(limit.unwrap_or_else(|| spec_timeout_message(None)))
                }
                _ => limit,
            };
            Some(failure(*spec, *state, cause))
        }
        MergedEntry::Interrupted { spec, cause, .. } => {
            let cause = (*cause != LossCause::Killed).then(|| cause.summary());
            Some(failure(*spec, SpecState::Interrupted, cause))
        }
        _ => None,
    };
    (specs, merged.items.iter().filter_map(failed).collect())
}

/// Lists a target's lost attempts (executions of a spec group). One is final if it decides how specs have ended.
fn lost_attempts(
    ledger: &LedgerHandle,
    record: &RunRecord,
    spec: &RunSpec,
    id: TargetId,
    catalog: Option<&Catalog>,
    plan: &[PlannedGroup],
) -> Result<Vec<LostAttemptJson>, PayloadError> {
    let text =
        |spec: SpecIndex| catalog.map(|catalog| spec_text(catalog, spec)).unwrap_or_default();
    let reported = |report: &ReportRecord| {
        let cause =
            report.is_excused_failure().then(|| failure_text(ledger, report)).transpose()?;
        Ok(SpecStateJson {
            spec: text(report.spec),
            state: report.state,
            cause,
            ordered_container: None,
        })
    };
    let mut lost = Vec::new();
    for (attempt, attempt_record) in record.attempts().filter(|(attempt, _)| attempt.target == id) {
        let AttemptState::Lost(cause) = &attempt_record.state else { continue };
        let planned = plan.iter().find(|planned| planned.id == attempt.group);
        let final_attempt = (record.targets.get(&id).zip(record.group(id, attempt.group)))
            .and_then(|(target, group)| record.unfinished_attempt(target, group, false))
            .filter(|attempt| !attempt.was_stopped());
        lost.push(LostAttemptJson {
            attempt: attempt.to_string(),
            specs: planned
                .iter()
                .flat_map(|planned| &planned.selected)
                .copied()
                .map(text)
                .collect(),
            process: attempt_record.process.to_string(),
            worker: attempt_record.worker.to_string(),
            cluster: record.cluster_of(attempt_record).map(|cluster| cluster_name(spec, cluster)),
            cause: cause.to_string(),
            reported: attempt_record
                .received
                .values()
                .map(reported)
                .collect::<Result<_, PayloadError>>()?,
            last: final_attempt.is_some_and(|final_attempt| final_attempt.number == attempt.number),
        });
    }
    Ok(lost)
}

/// The message of a failed spec, up to [`MAX_EXCUSED_FAILURE_BYTES`].
fn failure_text(ledger: &LedgerHandle, report: &ReportRecord) -> Result<String, PayloadError> {
    let text = match read_report(ledger, report.payload) {
        // No result file has this report, so it must not cost the run its summary.
        Err(PayloadError::Report { .. }) => String::new(),
        report => report?.full_message(),
    };
    let kept = truncate_to_bytes(&text, MAX_EXCUSED_FAILURE_BYTES);
    Ok(if kept.len() < text.len() { format!("{kept}…") } else { text })
}

fn spec_text(catalog: &Catalog, spec: SpecIndex) -> String {
    let entry = catalog.specs.get(spec.0 as usize);
    entry.map(|_| catalog.full_text(CatalogIndex(spec.0))).unwrap_or_default()
}

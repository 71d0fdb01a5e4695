//! Builds the suite-level header of a target's merged Ginkgo report.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::disposition::UNFINISHED_SUITE_REASON;
use multibeam_ginkgo::report::{GoTime, SuiteConfig, SuiteHeader};
use multibeam_ledger::merge::MergedTargetReport;
use multibeam_model::Timestamp;
use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_model::{ClusterId, ProcessNumber, TargetId, idle_waits};
use serde_json::Value;

use super::FileError;

/// Takes the header from the suite's dry run, and fills in the real run's outcome, times, and configuration.
pub(super) fn build_suite_header(
    record: &RunRecord,
    spec: &RunSpec,
    target: TargetId,
    discovery: &DiscoveryRecord,
    merged: &MergedTargetReport,
    end: GoTime,
) -> Result<SuiteHeader, FileError> {
    let header = discovery.dry_run.suite_json.as_bytes();
    let mut dry_run = SuiteHeader::parse(header).map_err(FileError::DryRun)?;
    if spec
        .targets
        .get(target.0 as usize)
        .is_some_and(|target| target.suite.worker.skips_idle_waits)
    {
        dry_run.suite_labels.push(idle_waits::LABEL.to_owned());
    }
    let stored_catalog = record.targets.get(&target).and_then(|target| target.catalog.as_ref());
    let start = stored_catalog.map_or_else(GoTime::zero, |catalog| go_time(catalog.at));
    let has_times = !start.is_zero() && !end.is_zero();
    // A run can be stopped when every spec has a result, for example before its after-suite.
    let is_unfinished = !record.targets.get(&target).is_some_and(|target| target.is_complete());
    let mut reasons = merged.reasons.clone();
    if is_unfinished && merged.succeeded() {
        reasons.push(UNFINISHED_SUITE_REASON.to_owned());
    }
    Ok(SuiteHeader {
        suite_succeeded: merged.succeeded() && !is_unfinished,
        special_suite_failure_reasons: reasons,
        start_time: start,
        end_time: end,
        run_time: if has_times { end.since(&start).max(0) } else { 0 },
        suite_config: real_run_config(record, spec, target, dry_run.suite_config),
        ..dry_run
    })
}

fn real_run_config(
    record: &RunRecord,
    spec: &RunSpec,
    target: TargetId,
    mut dry_run: SuiteConfig,
) -> SuiteConfig {
    let suite = spec.targets.get(target.0 as usize).map(|target| &target.suite);
    let timeout =
        suite.map_or(0, |suite| i64::try_from(suite.timeout.as_nanos()).unwrap_or(i64::MAX));
    dry_run.other.insert("Timeout".to_owned(), Value::from(timeout));
    SuiteConfig {
        dry_run: false,
        fail_fast: spec.fail_fast,
        parallel_process: 1,
        parallel_total: parallel_total(record, target),
        ..dry_run
    }
}

/// The peak number of concurrent processes: the size of each cluster's largest session (Ginkgo run), summed over
/// clusters.
fn parallel_total(record: &RunRecord, target: TargetId) -> i64 {
    let mut sessions: BTreeMap<_, BTreeSet<ProcessNumber>> = BTreeMap::new();
    for (&id, session) in record.sessions.iter().filter(|(_, s)| s.target == target) {
        let numbers = sessions.entry((session.cluster, id)).or_default();
        numbers.extend(session.nodes.keys().map(|process| process.number));
    }
    for (_, attempt) in record.attempts().filter(|(id, _)| id.target == target) {
        if let Some(session) = record.sessions.get(&attempt.process.session) {
            let key = (session.cluster, attempt.process.session);
            sessions.entry(key).or_default().insert(attempt.process.number);
        }
    }
    let mut clusters: BTreeMap<ClusterId, usize> = BTreeMap::new();
    for ((cluster, _), numbers) in sessions {
        let peak = clusters.entry(cluster).or_default();
        *peak = (*peak).max(numbers.len());
    }
    let total: usize = clusters.values().sum();
    i64::try_from(total.max(1)).unwrap_or(i64::MAX)
}

pub(super) fn go_time(at: Timestamp) -> GoTime {
    GoTime::from_unix_nanos(at.0)
}

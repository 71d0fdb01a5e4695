//! Publishes the spec results recorded in the ledger to the clients that watch a run. These results are authoritative,
//! and replace those shown before.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ginkgo::catalog::{Catalog, SpecIndex};
use multibeam_ledger::merge::{MergedEntry, merge_target_reports};
use multibeam_model::counted::LedgerCounts;
use multibeam_model::event::EventKind;
use multibeam_model::record::{AttemptRecord, AttemptState, GroupRecord, RunRecord};
use multibeam_model::status::Failure;
use multibeam_model::{AttemptId, ClusterId, LossCause, ProcessId, SpecState, TargetId};

use super::ActiveRun;
use super::skips::FinishedSpec;
use crate::plan::specs_of_group;

impl ActiveRun {
    /// Publishes a target's result counts and failures, exactly as a report generated from `record` would list them.
    pub(super) fn show_ledger_counts(&mut self, target: TargetId, record: &RunRecord) {
        let Some(catalog) = self.catalog_of(target) else { return };
        let shown_failures = self.status.targets.get(target.0 as usize);
        let shown_failures = shown_failures.map_or(&[][..], |status| &status.failures);
        let counts = count_results(target, record, catalog, shown_failures);
        self.publish(EventKind::TargetCounted { target, counted: counts });
    }

    /// The selected specs of an attempt whose results watchers have not got. Updates are lost with a worker, and during a
    /// takeover. Failures that the ledger had at the takeover are part of the counts that watchers got then.
    pub(super) fn missed_specs(&self, attempt: AttemptId) -> Vec<SpecIndex> {
        let Some(catalog) = self.catalog_of(attempt.target) else { return Vec::new() };
        let prior = self
            .prior_record
            .as_ref()
            .and_then(|record| record.group(attempt.target, attempt.group));
        let counted = prior.map(GroupRecord::best_reports).unwrap_or_default();
        let is_known = |spec: multibeam_model::SpecIndex| {
            self.deferred_results.has_seen(attempt, spec)
                || counted.get(&spec).is_some_and(|(earlier, _)| earlier.number == attempt.number)
        };
        let specs = specs_of_group(catalog, attempt.group).iter().copied();
        specs
            .filter(|spec| {
                catalog.spec(*spec).is_selected() && !is_known(multibeam_model::SpecIndex(spec.0))
            })
            .collect()
    }

    /// Shows the results of a complete attempt that watchers have missed, and then its completion.
    pub(crate) fn show_attempt_from_ledger(&mut self, attempt: AttemptId, record: &AttemptRecord) {
        let process = record.process;
        let Some((_, cluster)) = self.sessions.get(&process.session).copied() else { return };
        let missed = self.missed_specs(attempt);
        let deferred = self.take_deferred_results(attempt);
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let durations = self.expected_durations.for_target(attempt.target);
        let unannounced: Vec<_> = missed
            .iter()
            .filter_map(|spec| {
                let report = record.received.values().find(|report| report.spec.0 == spec.0)?;
                let text = catalog.full_text(*spec);
                let event = EventKind::SpecDone {
                    attempt,
                    process,
                    cluster,
                    expected: durations.expected_duration(&text),
                    spec: text,
                    state: report.state,
                    // The run time and message are only in the full report, not in the record.
                    run_time: Duration::ZERO,
                    message: String::new(),
                    selected: true,
                };
                Some(FinishedSpec {
                    attempt,
                    spec: report.spec,
                    skipped_itself: report.is_self_skip(),
                    event,
                })
            })
            .collect();
        deferred
            .into_iter()
            .chain(unannounced)
            .for_each(|finished_spec| self.show_finished_spec(finished_spec));
        self.show_attempt_completed(attempt);
    }
}

/// Counts the results for a target's report. Failure messages and suite node names are not in the record, so they come
/// from `shown_failures`.
fn count_results(
    target: TargetId,
    record: &RunRecord,
    catalog: &Catalog,
    shown_failures: &[Failure],
) -> LedgerCounts {
    let merged = merge_target_reports(record, target, &catalog.planned_groups());
    let messages = shown_failures
        .iter()
        .map(|failure| ((failure.attempt, failure.spec.as_str()), failure.message.as_str()));
    let messages: BTreeMap<_, _> = messages.collect();
    let cluster = |process: &ProcessId| {
        record.sessions.get(&process.session).map_or(ClusterId(0), |session| session.cluster)
    };
    let failure = |item: &MergedEntry| {
        let (spec, attempt, process, state, cause) = match item {
            MergedEntry::Spec { spec, attempt, process, state, .. } if state.is_failure() => {
                (spec, attempt, process, *state, None)
            }
            MergedEntry::Interrupted { spec, attempt, process, cause } => {
                (spec, attempt, process, SpecState::Interrupted, Some(cause))
            }
            _ => return None,
        };
        let catalog_entry = catalog.specs.get(spec.0 as usize);
        let text = catalog_entry.map(|_| catalog.full_text(SpecIndex(spec.0))).unwrap_or_default();
        let shown_message = messages
            .get(&(Some(*attempt), text.as_str()))
            .map(|shown_message| (*shown_message).to_owned());
        Some(Failure {
            node_text: String::new(),
            attempt: Some(*attempt),
            state,
            cluster: cluster(process),
            message: shown_message.or(cause.map(ToString::to_string)).unwrap_or_default(),
            lost: cause.is_some_and(|cause| *cause != LossCause::Killed),
            spec: text,
        })
    };
    // A failure without an attempt is that of a suite node, such as `BeforeSuite`. Keep these failures only if the
    // ledger also counts a suite failure: it ignores those of a Ginkgo session that was lost.
    let has_suite_failures = merged.failed_nodes + merged.failed_processes > 0;
    let suite_node_failures = shown_failures
        .iter()
        .filter(|failure| has_suite_failures && failure.attempt.is_none())
        .cloned();
    let attempts = record.attempts().filter(|(id, _)| id.target == target);
    let lost = attempts.filter(|(_, attempt)| matches!(attempt.state, AttemptState::Lost(_)));
    LedgerCounts {
        lost_attempts: u32::try_from(lost.count()).unwrap_or(u32::MAX),
        failed_suite_nodes: merged.failed_nodes,
        failures: merged.items.iter().filter_map(failure).chain(suite_node_failures).collect(),
        states: merged.states,
    }
}

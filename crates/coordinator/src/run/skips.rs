//! Shows each spec's result only once. A group in which specs skipped themselves is retried on the target's other
//! clusters, which may be able to run them. Watchers see a skip only when no other cluster can run the spec any more.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::event::EventKind;
use multibeam_model::{AttemptId, ClusterId, GroupId, SpecIndex, SpecState, TargetId};

use super::ActiveRun;

/// How many different reasons for skips are shown in warnings.
const MAX_SKIP_WARNINGS: usize = 10;

/// Spec results that are withheld from watchers until they are final.
#[derive(Debug, Default)]
pub(super) struct DeferredResults {
    /// The specs of each unfinished attempt that were shown or withheld.
    seen: BTreeMap<AttemptId, BTreeSet<SpecIndex>>,
    /// Withheld until their attempt ends: skips, and all results of a retry on another cluster.
    by_attempt: BTreeMap<AttemptId, Vec<FinishedSpec>>,
    /// The skips of each group's first completed attempt, withheld until the group's retries end.
    skips_being_retried: BTreeMap<(TargetId, GroupId), BTreeMap<SpecIndex, FinishedSpec>>,
    /// The skip reasons already shown in warnings, with their targets and clusters.
    shown_skip_reasons: BTreeSet<(TargetId, ClusterId, String)>,
}

/// A spec that has ended.
#[derive(Debug)]
pub(super) struct FinishedSpec {
    pub(super) attempt: AttemptId,
    pub(super) spec: SpecIndex,
    pub(super) skipped_itself: bool,
    /// The `SpecDone` event to show.
    pub(super) event: EventKind,
}

impl DeferredResults {
    pub(super) fn has_seen(&self, attempt: AttemptId, spec: SpecIndex) -> bool {
        self.seen.get(&attempt).is_some_and(|specs| specs.contains(&spec))
    }
}

impl FinishedSpec {
    fn is_skip(&self) -> bool {
        matches!(self.event, EventKind::SpecDone { state: SpecState::Skipped, .. })
    }

    fn is_failure(&self) -> bool {
        matches!(self.event, EventKind::SpecDone { state, .. } if state.is_failure())
    }
}

impl ActiveRun {
    /// Shows a spec's result now, or withholds it if another cluster's result may replace it.
    pub(super) fn show_finished_spec(&mut self, finished: FinishedSpec) {
        self.deferred_results.seen.entry(finished.attempt).or_default().insert(finished.spec);
        let may_run_elsewhere =
            finished.skipped_itself && self.scheduler.note_skip(finished.attempt, finished.spec);
        if may_run_elsewhere || self.scheduler.is_skip_retry(finished.attempt) {
            self.deferred_results.by_attempt.entry(finished.attempt).or_default().push(finished);
        } else {
            self.publish(finished.event);
        }
    }

    /// Publishes that an attempt is complete (sealed), and resolves its withheld results: a first attempt's skips stay
    /// withheld, and a retry's result replaces the withheld skip of the same spec. Must be called before the scheduler
    /// learns of the completion.
    pub(super) fn show_attempt_completed(&mut self, attempt: AttemptId) {
        let group = (attempt.target, attempt.group);
        let is_retry = self.scheduler.is_skip_retry(attempt);
        for finished in self.take_deferred_results(attempt) {
            let pending_skips = self.deferred_results.skips_being_retried.entry(group).or_default();
            if finished.is_skip() {
                if !is_retry {
                    pending_skips.insert(finished.spec, finished);
                }
            } else if let Some(skip) = pending_skips.remove(&finished.spec) {
                self.warn_of_skip(&skip);
                self.publish(finished.event);
            } else if finished.is_failure() {
                self.publish(finished.event);
            }
        }
        self.publish(EventKind::AttemptSealed { attempt });
        self.measured_durations.on_attempt_completed(attempt);
    }

    /// Shows the withheld failures of an attempt that did not complete, and discards its other results.
    pub(super) fn show_deferred_failures(&mut self, attempt: AttemptId) {
        let held = self.take_deferred_results(attempt).into_iter();
        held.filter(FinishedSpec::is_failure).for_each(|finished| self.publish(finished.event));
    }

    pub(super) fn take_deferred_results(&mut self, attempt: AttemptId) -> Vec<FinishedSpec> {
        self.deferred_results.seen.remove(&attempt);
        self.deferred_results.by_attempt.remove(&attempt).unwrap_or_default()
    }

    /// Shows the skips of the specs that no other cluster ran.
    pub(super) fn show_final_skips(&mut self, target: TargetId, group: GroupId) {
        for skip in self
            .deferred_results
            .skips_being_retried
            .remove(&(target, group))
            .unwrap_or_default()
            .into_values()
        {
            self.publish(skip.event);
            self.publish(EventKind::AttemptSealed { attempt: skip.attempt });
        }
    }

    fn warn_of_skip(&mut self, skip: &FinishedSpec) {
        let EventKind::SpecDone { cluster, spec, message, .. } = &skip.event else { return };
        let target = skip.attempt.target;
        let reason = message.lines().next().unwrap_or_default();
        let reason_suffix = if reason.is_empty() { String::new() } else { format!(": {reason}") };
        let shown = &mut self.deferred_results.shown_skip_reasons;
        if shown.len() < MAX_SKIP_WARNINGS && shown.insert((target, *cluster, reason.to_owned())) {
            self.warn_once(format!(
                "the clusters of target {} are not interchangeable: {} skipped \"{spec}\", which another one ran{reason_suffix}",
                self.target_name(target),
                self.cluster_name(*cluster),
            ));
        }
    }
}

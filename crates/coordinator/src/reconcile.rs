//! Reconciles the scheduler's view of a run with the ledger, the durable record. A worker can die after it has stored a
//! failed spec's report, but before it has told the coordinator. The ledger is authoritative, so it is read whenever it
//! may have such unannounced results. An attempt is *sealed* once the ledger has its final result.

use std::collections::BTreeMap;

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::event::EventKind;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{AttemptRecord, AttemptState, RunRecord};
use multibeam_model::{AttemptId, TargetId};
use multibeam_sched::Input;

use crate::effects::Effect;

/// Replies of the ledger that the scheduler needs to know.
#[derive(Debug, Default)]
pub(crate) struct LedgerReplies {
    /// Attempts that the ledger has marked as lost or returned.
    pub(crate) lost_or_returned: Vec<AttemptId>,
    /// Attempts that could not be marked as lost or returned, because they were already sealed.
    pub(crate) already_sealed: Vec<AttemptId>,
    /// Assignments that were refused.
    pub(crate) refused_assignments: Vec<(AttemptId, Refusal)>,
}

impl LedgerReplies {
    /// Whether the replies reveal sealed attempts that the scheduler may not know about.
    pub(crate) fn mentions_sealed_attempts(&self) -> bool {
        let is_done = |(_, refusal): &(AttemptId, Refusal)| *refusal == Refusal::GroupDone;
        !self.already_sealed.is_empty() || self.refused_assignments.iter().any(is_done)
    }

    /// Converts the replies to scheduler inputs, in this order: attempts that turned out to be sealed (`LossVoided`),
    /// accepted losses and returns (`EndsTaken`), and refused assignments (`CommitRefused`).
    ///
    /// Sealed attempts must come first. Otherwise the scheduler would assume that a group refused as already done has
    /// passed, and might end the target with the wrong verdict.
    ///
    /// If [`Self::mentions_sealed_attempts`] is true, `record` must have been read after the replies arrived.
    pub(crate) fn into_scheduler_inputs(self, record: Option<&RunRecord>) -> Vec<Input> {
        let sealed = record.map(|record| self.sealed_attempts(record)).unwrap_or_default();
        let sealed = sealed.into_iter();
        let mut inputs: Vec<Input> =
            sealed.map(|(attempt, failed)| Input::LossVoided { attempt, failed }).collect();
        if !self.lost_or_returned.is_empty() {
            inputs.push(Input::EndsTaken { attempts: self.lost_or_returned });
        }
        if !self.refused_assignments.is_empty() {
            inputs.push(Input::CommitRefused { refused: self.refused_assignments });
        }
        inputs
    }

    /// The attempts that turned out to be sealed instead of lost or returned, and whether each has a failed spec.
    fn sealed_attempts(&self, record: &RunRecord) -> BTreeMap<AttemptId, bool> {
        let refused_as_done =
            self.refused_assignments.iter().filter(|(_, refusal)| *refusal == Refusal::GroupDone);
        let earlier_sealed_attempts = refused_as_done.flat_map(|(refused, _)| {
            let attempts = record
                .group(refused.target, refused.group)
                .into_iter()
                .flat_map(|group| &group.attempts);
            let sealed = attempts.filter(|attempt| attempt.state == AttemptState::Sealed);
            sealed.map(|sealed| AttemptId { number: sealed.number, ..*refused })
        });
        let failed = |id: AttemptId| record.attempt(id).is_some_and(AttemptRecord::has_failed);
        self.already_sealed
            .iter()
            .copied()
            .chain(earlier_sealed_attempts)
            .map(|id| (id, failed(id)))
            .collect()
    }
}

/// Whether an effect contains the verdict of a target or of the run.
pub(crate) fn contains_verdict(effect: &Effect) -> bool {
    let is_verdict = |decision: &Decision| {
        matches!(decision, Decision::EndTarget { .. } | Decision::EndRun { .. })
    };
    effect.decisions.iter().any(is_verdict)
}

/// Downgrades passing verdicts if the ledger has a failure.
pub(crate) fn correct_verdicts(effect: &mut Effect, record: &RunRecord) {
    let failed = |target: &TargetId| has_failed(record, *target);
    for decision in &mut effect.decisions {
        if let Decision::EndTarget { target, verdict, .. } = decision
            && failed(target)
        {
            *verdict = (*verdict).max(Verdict::Failed);
        }
    }
    for event in &mut effect.events {
        let (verdict, failed) = match event {
            EventKind::TargetEnded { target, verdict, .. } => (verdict, failed(target)),
            EventKind::RunEnded { verdict } => (verdict, record.targets.keys().any(failed)),
            _ => continue,
        };
        if failed {
            *verdict = (*verdict).max(Verdict::Failed);
        }
    }
}

/// Gives events the verdicts that the ledger has stored. It does not let a target pass without all its results.
pub(crate) fn adopt_stored_verdicts(events: &mut [EventKind], record: &RunRecord) {
    for event in events {
        match event {
            EventKind::TargetEnded { target, verdict, cause } => {
                let end = record.targets.get(target).and_then(|target| target.end.as_ref());
                if let Some(end) = end.filter(|end| end.verdict > *verdict) {
                    *verdict = end.verdict;
                    *cause = end.cause.clone();
                }
            }
            EventKind::RunEnded { verdict } => {
                *verdict = record.list_entry().verdict.into_iter().fold(*verdict, Verdict::max)
            }
            _ => {}
        }
    }
}

/// Whether any spec or suite node that counts towards the target's verdict has failed.
fn has_failed(record: &RunRecord, target: TargetId) -> bool {
    let groups = record.targets.get(&target).into_iter().flat_map(|target| target.groups.values());
    let mut reports = groups.flat_map(|group| group.best_reports().into_values());
    let sessions = record.sessions.iter().filter(|(_, session)| session.target == target);
    let mut nodes = sessions.flat_map(|(id, _)| record.counted_suite_nodes(*id));
    reports.any(|(_, report)| report.state.is_failure())
        || nodes.any(|(.., node)| node.state.is_failure())
}

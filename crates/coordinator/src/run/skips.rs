//! Shows each spec once, although a group with skips may run on several clusters. Watchers see a skip when no other
//! cluster can run the spec any more.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::event::What;
use multibeam_model::{AttemptId, ClusterId, GroupId, SpecIndex, SpecState, TargetId};

use super::ActiveRun;

/// How many different reasons for skips are shown in warnings.
const MAX_REASONS: usize = 10;

/// The events that watchers have not seen yet.
#[derive(Debug, Default)]
pub(super) struct Skips {
    /// Until their attempt ends: its skips, and all of an offer.
    held: BTreeMap<AttemptId, Vec<Done>>,
    /// Until their offer ends: the skips of the first result.
    offered: BTreeMap<(TargetId, GroupId), BTreeMap<SpecIndex, Done>>,
    /// The reasons that were shown, with their targets and clusters.
    shown: BTreeSet<(TargetId, ClusterId, String)>,
}

/// A spec that has ended.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) attempt: AttemptId,
    pub(super) spec: SpecIndex,
    pub(super) is_own_skip: bool,
    /// Its [`What::SpecDone`].
    pub(super) event: What,
}

impl Done {
    fn is_skip(&self) -> bool {
        matches!(self.event, What::SpecDone { state: SpecState::Skipped, .. })
    }

    fn is_failure(&self) -> bool {
        matches!(self.event, What::SpecDone { state, .. } if state.is_failure())
    }
}

impl ActiveRun {
    /// Shows a spec now, or once it is known whether this report counts.
    pub(super) fn show_done(&mut self, done: Done) {
        let may_run_elsewhere =
            done.is_own_skip && self.scheduler.note_skip(done.attempt, done.spec);
        if may_run_elsewhere || self.scheduler.is_offer(done.attempt) {
            self.skips.held.entry(done.attempt).or_default().push(done);
        } else {
            self.show(done.event);
        }
    }

    /// Shows that an attempt counts. The scheduler must not have heard of that yet.
    pub(super) fn show_seal(&mut self, attempt: AttemptId) {
        let (group, is_offer) = ((attempt.target, attempt.group), self.scheduler.is_offer(attempt));
        for done in self.skips.held.remove(&attempt).unwrap_or_default() {
            let offered = self.skips.offered.entry(group).or_default();
            if done.is_skip() {
                offered.extend((!is_offer).then_some((done.spec, done)));
            } else if let Some(skip) = offered.remove(&done.spec) {
                self.warn_of_skip(&skip);
                self.show(done.event);
            } else if done.is_failure() {
                self.show(done.event);
            }
        }
        self.show(What::AttemptSealed { attempt });
        self.measurements.sealed(attempt);
    }

    /// Forgets the events of an attempt that ended without a seal, except its failures.
    pub(super) fn show_failures(&mut self, attempt: AttemptId) {
        let held = self.take_held(attempt).into_iter();
        held.filter(Done::is_failure).for_each(|done| self.show(done.event));
    }

    pub(super) fn take_held(&mut self, attempt: AttemptId) -> Vec<Done> {
        self.skips.held.remove(&attempt).unwrap_or_default()
    }

    /// Shows the skips that no cluster has run.
    pub(super) fn end_offer(&mut self, target: TargetId, group: GroupId) {
        for skip in self.skips.offered.remove(&(target, group)).unwrap_or_default().into_values() {
            self.show(skip.event);
            self.show(What::AttemptSealed { attempt: skip.attempt });
        }
    }

    fn warn_of_skip(&mut self, skip: &Done) {
        let What::SpecDone { cluster, spec, message, .. } = &skip.event else { return };
        let (target, reason) = (skip.attempt.target, message.lines().next().unwrap_or_default());
        let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
        let shown = &mut self.skips.shown;
        if shown.len() < MAX_REASONS && shown.insert((target, *cluster, reason.to_owned())) {
            self.warn_once(format!(
                "the clusters of target {} are not interchangeable: {} skipped \"{spec}\", which another one ran{because}",
                self.target_name(target),
                self.cluster_name(*cluster),
            ));
        }
    }
}

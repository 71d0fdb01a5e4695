//! Retries self-skipped specs on other clusters. A group in which specs called `Skip()` becomes an *offer*, which each
//! other cluster of its target may run once.
//!
//! A retry adds results and never replaces them. An offer ends when each spec has run somewhere, or no cluster is left
//! to try. A hang or a crash does not count as a skip: if specs then remain that have run nowhere, the group is given
//! up.

use std::collections::BTreeSet;

use multibeam_model::record::AttemptState;
use multibeam_model::{AttemptId, ClusterId, GroupId, LossCause, Moment};

use super::group::{GroupEnd, LiveAttempt, Offer};
use super::health::Outcome;
use super::target::Target;

impl Target {
    /// Records the reports of a sealed (fully reported) attempt. Returns whether the health of a cluster may have
    /// changed.
    pub(crate) fn add_result(&mut self, attempt: AttemptId, now: Moment) -> bool {
        let closed = self.tallies.as_mut().and_then(|tallies| tallies.close(attempt));
        let Some(((tally, outcome), group)) = closed.zip(self.groups.get_mut(&attempt.group))
        else {
            return false;
        };
        group.shares.remove(&tally.session);
        group.lost_on.remove(&tally.cluster);
        if let Some(offer) = &mut group.offer {
            offer.skipped.retain(|spec| !tally.has_run(*spec));
            offer.tried_on.insert(tally.cluster);
        } else if !tally.skipped.is_empty() {
            let (skipped, tried_on) = (tally.skipped, BTreeSet::from([tally.cluster]));
            group.offer = Some(Offer { skipped, tried_on, is_exhausted: false });
        }
        self.suite_node_times.note_result(tally.cluster, group.has_failed, now);
        outcome.is_some_and(|outcome| {
            self.health.record_outcome(tally.cluster, attempt.group, outcome, now)
        })
    }

    /// Notes where a group was lost, so that it goes to another cluster first.
    pub(crate) fn add_loss(
        &mut self,
        id: GroupId,
        cluster: ClusterId,
        cause: &LossCause,
        now: Moment,
    ) {
        let Some(group) = self.groups.get_mut(&id).filter(|_| self.tallies.is_some()) else {
            return;
        };
        if !group.lost_once.insert(cluster) || cause.is_crash_or_hang() {
            group.lost_on.insert(cluster);
            self.has_lost_twin |= group.plan.twin.is_some();
        }
        if cause.is_crash_or_hang() {
            self.health.record_outcome(cluster, id, Outcome::Lost, now);
        }
    }

    /// Replays the attempts that were recorded under an earlier coordinator.
    pub(super) fn replay_recovered_attempts(&mut self, now: Moment) {
        let past =
            self.tallies.as_mut().map(|tallies| std::mem::take(&mut tallies.recovered_attempts));
        for (id, cluster, attempt) in past.into_iter().flatten() {
            if let Some(tallies) = &mut self.tallies {
                tallies.open(id, cluster, attempt.process.session);
                tallies.note_record(id, &attempt);
            }
            if attempt.is_result() && attempt.self_skip_count() > 0 {
                self.set_end(id.group, None);
            }
            let Some(group) = self.groups.get_mut(&id.group) else { continue };
            group.live.retain(|live| live.number != id.number && live.cluster.is_some());
            match &attempt.state {
                AttemptState::Live => {
                    let (number, process, cluster) = (id.number, attempt.process, Some(cluster));
                    group.live.push(LiveAttempt { number, process, cluster, progress: 0 });
                }
                AttemptState::Lost(cause) => self.add_loss(id.group, cluster, cause, now),
                _ if attempt.is_result() => _ = self.add_result(id, now),
                _ => {}
            }
        }
    }

    /// Updates the pools and sets that list a group, after it has changed. Ends its offer if no cluster is left to try.
    pub(crate) fn reindex_group(&mut self, id: GroupId) {
        let Some(group) = self.groups.get(&id) else { return };
        let waits = match group.offer {
            Some(_) => self
                .availability
                .reachable_clusters()
                .any(|cluster| group.needs_attempt_on(cluster)),
            None => group.is_waiting(),
        };
        let is_over =
            !waits && !group.is_done() && group.live.is_empty() && group.shares.is_empty();
        let end = group.offer.as_ref().filter(|_| is_over).map(|offer| {
            let is_lost = !offer.skipped.is_empty() && !group.lost_on.is_empty();
            if is_lost { GroupEnd::GivenUp { failed: false } } else { GroupEnd::Sealed }
        });
        let is_open = !group.is_done() && end.is_none();
        let is_serial = group.plan.serial;
        set_member(&mut self.offers, id, is_open && group.offer.is_some());
        set_member(&mut self.retries, id, waits && !is_serial && group.was_lost());
        let (pool, is_listed) =
            if is_serial { (&mut self.serial, is_open) } else { (&mut self.pool, waits) };
        pool.remove(id);
        if is_listed {
            let kind = group.kind(&self.hints).into();
            pool.insert(id, kind, group.plan.expected, self.hints.weighted_time(&group.plan));
        }
        if end.is_some() {
            self.set_end(id, end);
            self.ended_offers.push(id);
        }
    }
}

fn set_member(set: &mut BTreeSet<GroupId>, id: GroupId, is_member: bool) {
    _ = if is_member { set.insert(id) } else { set.remove(&id) };
}

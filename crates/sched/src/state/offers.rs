//! Retries self-skipped specs on other clusters. If specs of a group (a single spec or an Ordered container) call
//! `Skip()`, each other cluster of the target may run the group once.
//!
//! A retry adds results and never replaces them. The retries end when each spec has run somewhere, or no cluster is
//! left to try. If a spec has run nowhere by then, and the group was lost on a cluster that has no result, the group
//! counts as given up rather than skipped.

use std::collections::BTreeSet;

use multibeam_model::record::AttemptState;
use multibeam_model::{AttemptId, ClusterId, GroupId, LossCause, Moment};

use super::group::{GroupEnd, LiveAttempt, SkipRetry};
use super::health::AttemptOutcome;
use super::target::Target;

impl Target {
    /// Records the reports of a sealed (fully reported) attempt. Returns whether the health of a cluster may have
    /// changed.
    pub(crate) fn add_result(&mut self, attempt: AttemptId, now: Moment) -> bool {
        let final_tally = self.tallies.as_mut().and_then(|tallies| tallies.close(attempt));
        let Some(((tally, outcome), group)) = final_tally.zip(self.groups.get_mut(&attempt.group))
        else {
            return false;
        };
        group.serial_sessions.remove(&tally.session);
        group.lost_on.remove(&tally.cluster);
        group.lost_once_on.remove(&tally.cluster);
        if let Some(retry) = &mut group.skip_retry {
            retry.skipped.retain(|spec| !tally.has_run(*spec));
            retry.tried_on.insert(tally.cluster);
        } else if !tally.skipped.is_empty() {
            let skipped = tally.skipped;
            let tried_on = BTreeSet::from([tally.cluster]);
            group.skip_retry = Some(SkipRetry { skipped, tried_on, is_exhausted: false });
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
        if self.tallies.is_none() {
            return;
        }
        let Some(group) = self.groups.get_mut(&id) else { return };
        if !group.lost_once_on.insert(cluster) || cause.is_crash_or_hang() {
            group.lost_on.insert(cluster);
            self.has_lost_twin |= group.plan.twin.is_some();
        }
        if cause.is_crash_or_hang() {
            self.health.record_outcome(cluster, id, AttemptOutcome::Lost, now);
        }
    }

    /// Replays the attempts that were recorded under an earlier coordinator.
    pub(super) fn replay_recovered_attempts(&mut self, now: Moment) {
        let recovered =
            self.tallies.as_mut().map(|tallies| std::mem::take(&mut tallies.recovered_attempts));
        for (id, cluster, attempt) in recovered.into_iter().flatten() {
            if let Some(tallies) = &mut self.tallies {
                tallies.open(id, cluster, attempt.process.session);
                tallies.note_record(id, &attempt);
            }
            if attempt.counts_as_result() && attempt.self_skip_count() > 0 {
                self.set_group_end(id.group, None);
            }
            let Some(group) = self.groups.get_mut(&id.group) else { continue };
            group.live_attempts.retain(|live| live.number != id.number && live.cluster.is_some());
            match &attempt.state {
                AttemptState::Live => {
                    let number = id.number;
                    let process = attempt.process;
                    let cluster = Some(cluster);
                    group.live_attempts.push(LiveAttempt {
                        number,
                        process,
                        cluster,
                        session_progress: 0,
                    });
                }
                AttemptState::Lost(cause) => self.add_loss(id.group, cluster, cause, now),
                _ if attempt.counts_as_result() => _ = self.add_result(id, now),
                _ => {}
            }
        }
    }

    /// Updates the pools and sets that list a group, after the group has changed. Ends its skip retries if no cluster
    /// is left to try.
    pub(crate) fn reindex_group(&mut self, id: GroupId) {
        let Some(group) = self.groups.get(&id) else { return };
        let needs_attempt = match group.skip_retry {
            Some(_) => self
                .availability
                .potential_clusters()
                .any(|cluster| group.needs_attempt_on(cluster)),
            None => group.is_waiting(),
        };
        let has_nothing_pending = !needs_attempt
            && !group.is_done()
            && group.live_attempts.is_empty()
            && group.serial_sessions.is_empty();
        let end = if has_nothing_pending && let Some(retry) = &group.skip_retry {
            let is_lost = !retry.skipped.is_empty() && !group.lost_once_on.is_empty();
            Some(if is_lost { GroupEnd::GivenUp { failed: false } } else { GroupEnd::Sealed })
        } else {
            None
        };
        let is_unfinished = !group.is_done() && end.is_none();
        let is_serial = group.plan.serial;
        set_member(&mut self.skip_retries, id, is_unfinished && group.skip_retry.is_some());
        set_member(&mut self.loss_retries, id, needs_attempt && !is_serial && group.was_lost());
        let (pool, belongs_in_pool) = if is_serial {
            (&mut self.serial_pool, is_unfinished)
        } else {
            (&mut self.parallel_pool, needs_attempt)
        };
        pool.remove(id);
        if belongs_in_pool {
            let kind = group.kind(&self.hints).into();
            pool.insert(id, kind, group.plan.expected, self.hints.weighted_time(&group.plan));
        }
        if end.is_some() {
            self.set_group_end(id, end);
            self.ended_skip_retries.push(id);
        }
    }
}

fn set_member(set: &mut BTreeSet<GroupId>, id: GroupId, is_member: bool) {
    _ = if is_member { set.insert(id) } else { set.remove(&id) };
}

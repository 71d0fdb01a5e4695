//! The scheduler's state of one target: its groups, the pool of waiting groups, and its verdict. A group is a single
//! spec or an Ordered container. A session is one Ginkgo run on one cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::command::Decision;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::{BuiltInLimit, TargetPlan};
use multibeam_model::{ClusterId, GroupId, LossCause, Moment, NotRunCause, SessionId, TargetId};

use super::availability::AvailabilityTable;
use super::group::{Group, GroupEnd};
use super::health::HealthTracker;
use super::pace::{HistogramsByDuration, PaceHistogram};
use super::pool::{GroupBatch, GroupPool};
use super::recovered::RecoveredTarget;
use super::tallies::AttemptTallies;
use super::unfinished::UnfinishedSuites;
use crate::SchedulerTarget;
use crate::hints::Hints;
use crate::policy::suite_nodes::SuiteNodeTimes;
use crate::state::horizon::Horizon;
use crate::tuning::PACE_PRIOR_WEIGHT;

/// How a target is stopped. A later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HaltMode {
    /// Nothing more is assigned, and running groups finish normally.
    Drain,
    /// The target's processes are interrupted.
    Interrupt,
    /// The target's processes are killed.
    Kill,
}

/// Why a cluster does not serve a target any more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Exclusion {
    /// The before-suite failed there.
    BeforeSuite(String),
    /// The before-suite called `Skip()` there.
    Skipped(String),
    /// Anything else.
    Refused(String),
}

/// A batch of groups with equal scheduling properties, and one group that represents them.
pub(crate) type SampledBatch<'a> = (&'a Group, &'a GroupBatch);

#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) clusters: Vec<ClusterId>,
    /// Whether the target's plan (its list of groups) has arrived.
    pub(crate) prepared: bool,
    pub(crate) groups: BTreeMap<GroupId, Group>,
    pub(crate) parallel_group_count: usize,
    /// The parallel groups that wait.
    pub(crate) parallel_pool: GroupPool,
    /// The serial groups that are not done.
    pub(crate) serial_pool: GroupPool,
    pub(crate) hints: Hints,
    /// The waiting parallel groups that are retried because an earlier attempt ended without a result.
    pub(crate) loss_retries: BTreeSet<GroupId>,
    /// The target's estimated finish times, as of the last full pass.
    pub(crate) horizon: Arc<Horizon>,
    /// Whether a process was asked to give back a queued group and has not answered, as of the last full scheduling
    /// pass.
    pub(crate) has_pending_take_back: bool,
    /// How long the target's groups took compared with what was expected.
    pace_histogram: PaceHistogram,
    /// Like `pace_histogram`, but with separate histograms for short and long groups.
    pub(crate) histograms_by_duration: HistogramsByDuration,
    /// The ratio of actual to expected group durations. It is clamped, and stays near 1 while there are few samples.
    pub(crate) duration_ratio: f64,
    /// How many groups have neither a final result nor been given up.
    pub(crate) unfinished_group_count: usize,
    /// How and why the target stops, if it does.
    halt: Option<(HaltMode, NotRunCause)>,
    /// The target's verdict is at least this bad, whatever its groups say.
    min_verdict: Option<Verdict>,
    /// The clusters that no longer serve the target.
    pub(crate) excluded_clusters: BTreeMap<ClusterId, Exclusion>,
    /// For each cluster, how many sessions in a row got nothing done.
    pub(crate) unproductive_sessions: BTreeMap<ClusterId, u32>,
    /// Whether the target has groups that no process 1 may run.
    pub(crate) has_groups_avoiding_process_1: bool,
    /// Whether an attempt was lost for a serial group that has a twin. Twins are serial groups with the same spec text.
    pub(crate) has_lost_twin: bool,
    /// Since when no worker has been able to run the target.
    pub(crate) no_worker_since: Option<Moment>,
    pub(crate) unfinished_suites: UnfinishedSuites,
    /// Whether a spec had failed under an earlier coordinator.
    pub(crate) had_failure: bool,
    /// The spec states of the attempts in progress. Set only if the target has several clusters, whose health is then
    /// tracked.
    pub(crate) tallies: Option<AttemptTallies>,
    pub(crate) health: HealthTracker,
    pub(crate) availability: AvailabilityTable,
    pub(crate) suite_node_times: SuiteNodeTimes,
    /// The unfinished groups that skipped themselves on one cluster, and are retried on the others.
    pub(crate) skip_retries: BTreeSet<GroupId>,
    /// The groups whose skip retries have ended, until the coordinator is notified.
    pub(crate) ended_skip_retries: Vec<GroupId>,
    pub(crate) ended: Option<Verdict>,
    recovered: RecoveredTarget,
}

impl Target {
    pub(crate) fn new(
        SchedulerTarget { name, clusters }: SchedulerTarget,
        recovered: RecoveredTarget,
    ) -> Self {
        Self {
            name,
            clusters,
            duration_ratio: 1.0,
            ended: recovered.ended,
            recovered,
            ..Self::default()
        }
    }

    /// Creates the target's groups from its plan.
    pub(crate) fn prepare(&mut self, plan: TargetPlan, now: Moment) {
        self.prepared = true;
        let mut twin_counts: BTreeMap<Option<u32>, usize> = BTreeMap::new();
        plan.groups.iter().for_each(|plan| *twin_counts.entry(plan.twin).or_default() += 1);
        for mut plan in plan.groups {
            if twin_counts[&plan.twin] == 1 {
                plan.twin = None;
            }
            let id = plan.id;
            let recovered = self.recovered.groups.get(&id);
            self.has_groups_avoiding_process_1 |= plan.avoid_first;
            self.parallel_group_count += usize::from(!plan.serial);
            let group = Group::new(plan, recovered, self.tracks_cluster_health());
            self.unfinished_group_count += usize::from(!group.is_done());
            self.groups.insert(id, group);
        }
        self.replay_recovered_attempts(now);
        let ids: Vec<_> = self.groups.keys().copied().collect();
        for id in ids {
            self.reindex_group(id);
        }
    }

    pub(crate) fn tracks_cluster_health(&self) -> bool {
        self.tallies.is_some()
    }

    /// Ends a group, or reopens it if `end` is `None`.
    pub(crate) fn set_group_end(&mut self, id: GroupId, end: Option<GroupEnd>) {
        if let Some(group) = self.groups.get_mut(&id) {
            self.unfinished_group_count += usize::from(end.is_none());
            self.unfinished_group_count -=
                usize::from(std::mem::replace(&mut group.end, end).is_none());
        }
    }

    /// Gives a group no further attempt. Returns the decision to commit, unless the group is being retried after a skip
    /// and so already has a result.
    pub(crate) fn give_up(
        &mut self,
        target: TargetId,
        id: GroupId,
        cause: LossCause,
    ) -> Option<Decision> {
        if let Some(retry) = &mut self.groups.get_mut(&id)?.skip_retry {
            retry.is_exhausted = true;
            return None;
        }
        self.set_group_end(id, Some(GroupEnd::from_loss(&cause)));
        Some(Decision::GiveUp { target, group: id, cause })
    }

    /// Gives a serial group to a session.
    pub(crate) fn add_to_serial_share(&mut self, id: GroupId, session: SessionId) {
        self.groups.entry(id).and_modify(|group| _ = group.serial_sessions.insert(session));
        self.reindex_group(id);
    }

    /// Takes a serial group from a session.
    pub(crate) fn remove_from_serial_share(&mut self, id: GroupId, session: SessionId) {
        self.groups.entry(id).and_modify(|group| _ = group.serial_sessions.remove(&session));
        self.reindex_group(id);
    }

    pub(crate) fn sample_group(&self, batch: &GroupBatch) -> &Group {
        &self.groups[&batch.ids().next().expect("no batch is empty")]
    }

    /// The batches of `pool`, each with one representative group.
    pub(crate) fn sampled_batches<'a>(
        &'a self,
        pool: &'a GroupPool,
    ) -> impl Iterator<Item = SampledBatch<'a>> {
        pool.batches().map(|(_, batch)| (self.sample_group(batch), batch))
    }

    /// The unfinished serial groups of the batches whose sample satisfies `is_chosen`.
    pub(crate) fn serial_groups(
        &self,
        is_chosen: impl Fn(&Group) -> bool,
    ) -> impl Iterator<Item = &Group> {
        let batches =
            self.sampled_batches(&self.serial_pool).filter(move |(sample, _)| is_chosen(sample));
        batches.flat_map(|(_, batch)| batch.ids()).map(|id| &self.groups[&id])
    }

    /// One group of each kind in the pool.
    pub(crate) fn sample_groups(&self) -> impl Iterator<Item = &Group> {
        self.sampled_batches(&self.parallel_pool).map(|(sample, _)| sample)
    }

    /// Whether a waiting group has both an unknown duration and an unknown load.
    pub(crate) fn has_waiting_group_of_unknown_cost(&self) -> bool {
        let mut guessed =
            self.parallel_pool.batches().filter(|(kind, _)| kind.has_guessed_duration);
        guessed.any(|(_, batch)| self.sample_group(batch).plan.has_limit(BuiltInLimit::UnknownLoad))
    }

    /// How many groups of the pool are not disruptive.
    pub(crate) fn count_non_disruptive_waiting(&self) -> usize {
        self.parallel_pool.count(|kind| !kind.is_disruptive)
    }

    /// Counts the actual and expected time of a finished group.
    pub(crate) fn record_duration(&mut self, actual: Duration, expected: Duration) {
        self.pace_histogram.add_group(actual, expected);
        self.histograms_by_duration.add_group(actual, expected);
        self.duration_ratio = self.pace_histogram.ratio(PACE_PRIOR_WEIGHT, 1.0).clamp(0.01, 100.0);
    }

    /// Stops the target. If it is already stopping, the more forceful mode and the higher-ranked cause win.
    pub(crate) fn stop(&mut self, mode: HaltMode, cause: NotRunCause) {
        self.halt = Some(match self.halt.take() {
            Some((old_halt, old_cause)) => (old_halt.max(mode), old_cause.max(cause)),
            None => (mode, cause),
        });
    }

    /// Makes the verdict at least this bad.
    pub(crate) fn worsen_verdict(&mut self, verdict: Verdict) {
        self.min_verdict = self.min_verdict.max(Some(verdict));
    }

    /// How the target stops, if it does.
    pub(crate) fn halt_mode(&self) -> Option<HaltMode> {
        self.halt.as_ref().map(|(mode, _)| *mode)
    }

    /// Whether the target neither stops nor has ended.
    pub(crate) fn is_active(&self) -> bool {
        self.halt.is_none() && self.ended.is_none()
    }

    /// Whether the target's groups may start.
    pub(crate) fn can_start_groups(&self) -> bool {
        self.prepared && self.is_active()
    }

    /// Whether each of the target's groups has a final result or was given up.
    pub(crate) fn are_all_groups_done(&self) -> bool {
        self.prepared && self.unfinished_group_count == 0
    }

    /// Whether all groups are done and the suite has completed its teardown. If a group was given up, the target
    /// does not wait for a cluster on which the teardown cannot run.
    pub(crate) fn is_finished(&self) -> bool {
        self.are_all_groups_done()
            && (!self.unfinished_suites.needs_completion || self.has_given_up())
    }

    /// Whether no further group will run, but the suite's teardown has yet to run on some cluster.
    pub(crate) fn may_need_teardown_session(&self) -> bool {
        let is_over = match &self.halt {
            None => self.are_all_groups_done(),
            Some(halt) => *halt == (HaltMode::Drain, NotRunCause::FailFast),
        };
        is_over && self.ended.is_none() && !self.unfinished_suites.clusters.is_empty()
    }

    /// Whether a group gets no further attempt, although it has no result.
    pub(crate) fn has_given_up(&self) -> bool {
        self.groups.values().any(|group| matches!(group.end, Some(GroupEnd::GivenUp { .. })))
    }

    /// How the target ended, and why it was cut short, if it was. In a certified run every group has to run.
    pub(crate) fn final_verdict(&self, certified: bool) -> (Verdict, Option<NotRunCause>) {
        let is_unfinished = !self.is_finished();
        let cut_short = is_unfinished || self.min_verdict == Some(Verdict::Incomplete);
        let cause =
            if cut_short { self.halt.as_ref().map(|(_, cause)| cause.clone()) } else { None };
        let verdict = if matches!(cause, Some(NotRunCause::NoCluster(_))) {
            Verdict::Environment
        } else if is_unfinished && (certified || !self.has_skipped_itself()) {
            Verdict::Incomplete
        } else {
            Verdict::Passed
        };
        let groups = self.groups.values().map(|group| match group.end {
            Some(GroupEnd::GivenUp { failed: false }) => Verdict::Incomplete,
            Some(GroupEnd::GivenUp { failed: true }) => Verdict::Failed,
            _ if group.has_failed => Verdict::Failed,
            _ => Verdict::Passed,
        });
        let verdict = verdict.max(groups.max().unwrap_or(Verdict::Passed));
        (verdict.max(self.min_verdict.unwrap_or(Verdict::Passed)), cause)
    }

    /// Whether nothing ran because the suite skipped itself on every cluster.
    fn has_skipped_itself(&self) -> bool {
        let skipped =
            |id: &ClusterId| matches!(self.excluded_clusters.get(id), Some(Exclusion::Skipped(_)));
        self.halt_mode() == Some(HaltMode::Drain)
            && self.clusters.iter().all(skipped)
            && self.groups.values().all(Group::is_waiting)
    }
}

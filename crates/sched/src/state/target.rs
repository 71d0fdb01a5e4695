//! The scheduler's state of one target: its groups, the pool of waiting groups, and its verdict. A group is a single
//! spec or an Ordered container. A session is one Ginkgo run on one cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::command::Decision;
use multibeam_model::outcome::Verdict;
use multibeam_model::plan::{BuiltInLimit, TargetPlan};
use multibeam_model::{Cause, ClusterId, GroupId, LossCause, Moment, SessionId, TargetId};

use super::group::{Group, GroupEnd};
use super::health::HealthTracker;
use super::pace::{HistogramsByDuration, PaceHistogram};
use super::pool::{Batch, Pool};
use super::recovered::RecoveredTarget;
use super::tallies::Tallies;
use super::unfinished::UnfinishedSuites;
use crate::TargetShape;
use crate::hints::Hints;
use crate::policy::availability::table::AvailabilityTable;
use crate::policy::suite_nodes::SuiteNodeTimes;
use crate::state::horizon::Horizon;
use crate::tuning::PACE_PRIOR_WEIGHT;

/// How a target is stopped. A later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Halt {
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
pub(crate) type SampledBatch<'a> = (&'a Group, &'a Batch);

#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) clusters: Vec<ClusterId>,
    /// Whether the target's plan has come.
    pub(crate) prepared: bool,
    pub(crate) groups: BTreeMap<GroupId, Group>,
    pub(crate) parallel_groups: usize,
    /// The parallel groups that wait.
    pub(crate) pool: Pool,
    /// The serial groups that are not done.
    pub(crate) serial: Pool,
    pub(crate) hints: Hints,
    /// The groups of the pool that were lost before.
    pub(crate) retries: BTreeSet<GroupId>,
    /// The target's estimated finish times, as of the last full pass.
    pub(crate) horizon: Arc<Horizon>,
    /// Whether a queued group was requested back and may return at any moment, as of the last full pass.
    pub(crate) awaits_return: bool,
    /// How long the target's groups took compared with what was expected.
    pace_histogram: PaceHistogram,
    /// How long groups took compared with what was expected, by their length.
    pub(crate) histograms_by_duration: HistogramsByDuration,
    /// The ratio of actual to expected group durations. It is clamped, and stays near 1 while there are few samples.
    pub(crate) pace: f64,
    /// How many groups have neither a final result nor been given up.
    pub(crate) open_groups: usize,
    /// How and why the target stops, if it does.
    halt: Option<(Halt, Cause)>,
    /// The target's verdict is at least this bad, whatever its groups say.
    min_verdict: Option<Verdict>,
    /// The clusters that no longer serve the target.
    pub(crate) excluded_clusters: BTreeMap<ClusterId, Exclusion>,
    /// For each cluster, how many sessions in a row got nothing done.
    pub(crate) unproductive_sessions: BTreeMap<ClusterId, u32>,
    /// Whether the target has groups that no process 1 may run.
    pub(crate) has_groups_avoiding_first: bool,
    /// Whether a serial group was lost that has a twin (another with the same spec text).
    pub(crate) has_lost_twin: bool,
    /// Since when no worker has been able to run the target.
    pub(crate) no_worker_since: Option<Moment>,
    pub(crate) unfinished_suites: UnfinishedSuites,
    /// The spec states of the attempts in progress. Set only if the target has several clusters, whose health is then
    /// tracked.
    pub(crate) tallies: Option<Tallies>,
    pub(crate) health: HealthTracker,
    pub(crate) availability: AvailabilityTable,
    pub(crate) suite_node_times: SuiteNodeTimes,
    /// The unfinished groups that skipped themselves on one cluster, and are offered to the others.
    pub(crate) offers: BTreeSet<GroupId>,
    /// The offers that have ended since the coordinator last took its notices.
    pub(crate) ended_offers: Vec<GroupId>,
    pub(crate) ended: Option<Verdict>,
    recovered: RecoveredTarget,
}

impl Target {
    pub(crate) fn new(
        TargetShape { name, clusters }: TargetShape,
        recovered: RecoveredTarget,
    ) -> Self {
        Self { name, clusters, pace: 1.0, ended: recovered.ended, recovered, ..Self::default() }
    }

    /// Creates the target's groups from its plan.
    pub(crate) fn prepare(&mut self, plan: TargetPlan, now: Moment) {
        self.prepared = true;
        let mut twins: BTreeMap<Option<u32>, usize> = BTreeMap::new();
        plan.groups.iter().for_each(|plan| *twins.entry(plan.twin).or_default() += 1);
        for mut plan in plan.groups {
            plan.twin = plan.twin.filter(|_| twins[&plan.twin] > 1);
            let id = plan.id;
            let recovered = self.recovered.groups.get(&id);
            self.has_groups_avoiding_first |= plan.avoid_first;
            self.parallel_groups += usize::from(!plan.serial);
            let group = Group::new(plan, recovered, self.tracks_cluster_health());
            self.open_groups += usize::from(!group.is_done());
            self.groups.insert(id, group);
        }
        self.replay_recovered_attempts(now);
        Vec::from_iter(self.groups.keys().copied())
            .into_iter()
            .for_each(|id| self.reindex_group(id));
    }

    pub(crate) fn tracks_cluster_health(&self) -> bool {
        self.tallies.is_some()
    }

    /// Ends a group, or opens it again.
    pub(crate) fn set_end(&mut self, id: GroupId, end: Option<GroupEnd>) {
        if let Some(group) = self.groups.get_mut(&id) {
            self.open_groups += usize::from(end.is_none());
            self.open_groups -= usize::from(std::mem::replace(&mut group.end, end).is_none());
        }
    }

    /// Gives a group no further attempt. Returns the decision to commit, unless the group is an offer, which already
    /// has a result.
    pub(crate) fn give_up(
        &mut self,
        target: TargetId,
        id: GroupId,
        cause: LossCause,
    ) -> Option<Decision> {
        if let Some(offer) = &mut self.groups.get_mut(&id)?.offer {
            offer.is_exhausted = true;
            return None;
        }
        self.set_end(id, Some(GroupEnd::from_loss(&cause)));
        Some(Decision::GiveUp { target, group: id, cause })
    }

    /// Gives a serial group to a session.
    pub(crate) fn add_to_share(&mut self, id: GroupId, session: SessionId) {
        self.groups.entry(id).and_modify(|group| _ = group.shares.insert(session));
        self.reindex_group(id);
    }

    /// Takes a serial group from a session.
    pub(crate) fn remove_from_share(&mut self, id: GroupId, session: SessionId) {
        self.groups.entry(id).and_modify(|group| _ = group.shares.remove(&session));
        self.reindex_group(id);
    }

    pub(crate) fn sample(&self, batch: &Batch) -> &Group {
        &self.groups[&batch.ids().next().expect("no batch is empty")]
    }

    /// The batches of the pool or of the serial groups, each with a sample.
    pub(crate) fn batches<'a>(&'a self, pool: &'a Pool) -> impl Iterator<Item = SampledBatch<'a>> {
        pool.batches().map(|(_, batch)| (self.sample(batch), batch))
    }

    /// The unfinished serial groups of the batches whose sample satisfies `is_chosen`.
    pub(crate) fn serial_groups(
        &self,
        is_chosen: impl Fn(&Group) -> bool,
    ) -> impl Iterator<Item = &Group> {
        let batches = self.batches(&self.serial).filter(move |(sample, _)| is_chosen(sample));
        batches.flat_map(|(_, batch)| batch.ids()).map(|id| &self.groups[&id])
    }

    /// One group of each kind in the pool.
    pub(crate) fn sample_groups(&self) -> impl Iterator<Item = &Group> {
        self.batches(&self.pool).map(|(sample, _)| sample)
    }

    /// Whether a waiting group has both an unknown duration and an unknown load.
    pub(crate) fn has_waiting_group_of_unknown_cost(&self) -> bool {
        let mut guessed = self.pool.batches().filter(|(kind, _)| kind.is_guessed);
        guessed.any(|(_, batch)| self.sample(batch).plan.has_limit(BuiltInLimit::UnknownLoad))
    }

    /// How many groups of the pool are not disruptive.
    pub(crate) fn count_non_disruptive_waiting(&self) -> usize {
        self.pool.count(|kind| !kind.is_disruptive)
    }

    /// Counts the actual and expected time of a finished group.
    pub(crate) fn record_duration(&mut self, actual: Duration, expected: Duration) {
        self.pace_histogram.add_group(actual, expected);
        self.histograms_by_duration.add_group(actual, expected);
        self.pace = self.pace_histogram.ratio(PACE_PRIOR_WEIGHT, 1.0).clamp(0.01, 100.0);
    }

    /// Stops the target. If it is already stopping, the more forceful mode and the higher-ranked cause win.
    pub(crate) fn stop(&mut self, mode: Halt, cause: Cause) {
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
    pub(crate) fn halt_mode(&self) -> Option<Halt> {
        self.halt.as_ref().map(|(mode, _)| *mode)
    }

    /// Whether the target neither stops nor has ended.
    pub(crate) fn is_active(&self) -> bool {
        self.halt.is_none() && self.ended.is_none()
    }

    /// Whether the target's groups may start.
    pub(crate) fn is_open(&self) -> bool {
        self.prepared && self.is_active()
    }

    /// Whether each of the target's groups has a final result or was given up.
    pub(crate) fn is_done(&self) -> bool {
        self.prepared && self.open_groups == 0
    }

    /// Whether all groups are done and the suite has completed its teardown. The teardown is not required if a group
    /// was given up.
    pub(crate) fn is_finished(&self) -> bool {
        self.is_done() && (!self.unfinished_suites.needs_completion || self.has_given_up())
    }

    /// Whether only the suite's teardown is left, on some cluster.
    pub(crate) fn may_need_teardown_session(&self) -> bool {
        self.is_done() && !self.unfinished_suites.clusters.is_empty() && !self.has_given_up()
    }

    fn has_given_up(&self) -> bool {
        self.groups.values().any(|group| matches!(group.end, Some(GroupEnd::GivenUp { .. })))
    }

    /// How the target ended, and why it was cut short, if it was. In a certified run every group has to run.
    pub(crate) fn final_verdict(&self, certified: bool) -> (Verdict, Option<Cause>) {
        let is_unfinished = !self.is_finished();
        let cut_short = is_unfinished || self.min_verdict == Some(Verdict::Incomplete);
        let cause = self.halt.as_ref().filter(|_| cut_short).map(|(_, cause)| cause.clone());
        let verdict = match cause {
            Some(Cause::NoCluster(_)) => Verdict::Environment,
            _ if self.has_skipped_itself() && !certified => Verdict::Passed,
            _ if is_unfinished => Verdict::Incomplete,
            _ => Verdict::Passed,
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
        self.halt_mode() == Some(Halt::Drain)
            && self.clusters.iter().all(skipped)
            && self.groups.values().all(Group::is_waiting)
    }
}

//! The eligibility rules: which suite process may take which group of specs. All placement decisions use only these
//! rules.
//!
//! A session is one Ginkgo run on one cluster. A group that skips itself is retried on the other clusters.
//!
//! Conditions on whole clusters are cached in a [`table`] once per scheduling pass. Conditions that change with each
//! assignment are checked by [`CandidateProcess`].

mod table;

use multibeam_model::{ClusterId, GroupId, TargetId};

use super::concurrency::ClusterUsage;
use crate::state::group::Group;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::Target;

/// Why a process does not get a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ineligibility {
    /// The target has stopped, or the cluster is unreachable or does not serve it.
    ClusterUnavailable,
    /// Process 1 died in its before-suite.
    SessionLost,
    /// The process was told that there are no more groups, is being stopped, or would skip every spec.
    ProcessDone,
    /// The session leaves the remaining parallel groups to other clusters.
    DeclinesParallelGroups,
    /// The process has not asked for a group, or is running one and may not prefetch another.
    ProcessBusy,
    /// The process's worker is reserved for the final retry of a lost group, or is short of memory.
    WorkerBusy,
    /// The cluster is suspected to be unhealthy, so it gets groups slowly until results from another cluster allow a
    /// comparison.
    Throttled,
    /// The cluster's concurrency limit, or that of a tag, is reached.
    ConcurrencyLimit,
    /// The group needs Ginkgo's process 1 and this is another process, or the reverse.
    WrongProcess,
    /// The group skipped itself, and this cluster has already tried it or is not needed.
    RetryNotNeeded,
    /// Another cluster is already retrying the skipped group, and groups that have not started anywhere come first.
    RunsElsewhere,
    /// Another cluster is better for the group.
    Outranked,
    /// The leftovers of the group's last attempt are still in the cluster.
    CleaningUp,
    /// The group is disruptive, and others have to run first.
    MustRunLast,
    /// The attempt needs a worker to itself.
    RunsAlone,
}

fn refuse_if(condition: bool, reason: Ineligibility) -> Result<(), Ineligibility> {
    if condition { Err(reason) } else { Ok(()) }
}

/// A process that is considered for an assignment.
#[derive(Clone, Copy)]
pub(crate) struct CandidateProcess<'a> {
    run: &'a Run,
    session: &'a Session,
    process: &'a Process,
}

impl<'a> CandidateProcess<'a> {
    /// Checks that the process can run groups, now or later.
    pub(crate) fn check_in_service(self) -> Result<(), Ineligibility> {
        let Self { run, session, process } = self;
        refuse_if(!process.accepts_groups(), Ineligibility::ProcessDone)?;
        refuse_if(session.is_lost(), Ineligibility::SessionLost)?;
        refuse_if(
            !run.can_serve_target(session.target, session.cluster),
            Ineligibility::ClusterUnavailable,
        )
    }

    /// Checks that the process may be assigned a group now, and returns its cluster's usage.
    pub(crate) fn check_ready(self) -> Result<ClusterUsage<'a>, Ineligibility> {
        let Self { run, session, process } = self;
        let is_auto = run.clusters[&session.cluster].auto_bounds.is_some();
        refuse_if(
            !process.wants_group() || is_auto && !process.has_no_attempts(),
            Ineligibility::ProcessBusy,
        )?;
        self.check_in_service()?;
        refuse_if(session.declines_parallel_groups, Ineligibility::DeclinesParallelGroups)?;
        let is_reserved =
            run.workers.get(&process.worker).is_none_or(|worker| worker.is_held_exclusively());
        refuse_if(
            is_reserved || run.is_surplus_process(session, process),
            Ineligibility::WorkerBusy,
        )?;
        let usage = run.cluster_usage(session);
        refuse_if(!usage.admits_process(process), Ineligibility::ConcurrencyLimit)?;
        Ok(usage)
    }

    /// Checks that the process may run this group, ignoring temporary obstacles.
    pub(crate) fn check_compatible(self, group: &Group) -> Result<(), Ineligibility> {
        let is_first = self.process.id.number.is_first();
        let is_wrong_process =
            if is_first { group.plan.avoid_first } else { group.plan.needs_exclusive_cluster() };
        refuse_if(is_wrong_process, Ineligibility::WrongProcess)?;
        self.target().check_cluster_allowed(group, self.session.cluster)
    }

    fn target(self) -> &'a Target {
        &self.run.targets[&self.session.target]
    }

    /// Checks that an idle, [ready](Self::check_ready) process may be assigned this group now.
    pub(crate) fn check_group(
        self,
        usage: &ClusterUsage<'_>,
        id: GroupId,
    ) -> Result<(), Ineligibility> {
        let group = &self.target().groups[&id];
        self.check_group_kind(usage, group, false).and_then(|()| self.check_individual_group(group))
    }

    /// Whether the process could run a group once nothing else runs on its worker.
    pub(crate) fn can_run_alone(self, id: GroupId) -> bool {
        let check = || self.check_group(&self.run.cluster_usage(self.session), id);
        let is_available = self.check_in_service().is_ok() && !self.is_stalled();
        is_available && matches!(check(), Ok(()) | Err(Ineligibility::RunsAlone))
    }

    /// Whether the process may never finish its before-suite, so that no group should wait for it.
    fn is_stalled(self) -> bool {
        self.session.before_suite_stalled && !self.process.has_requested_group()
    }

    /// The checks of [`Self::check_group`] that give the same result for all groups with the same scheduling properties
    /// (their kind). `queued` says whether the group would wait behind a running one.
    pub(crate) fn check_group_kind(
        self,
        usage: &ClusterUsage,
        group: &Group,
        queued: bool,
    ) -> Result<(), Ineligibility> {
        let Self { run, session, .. } = self;
        let target = self.target();
        self.check_compatible(group)?;
        // A group that was already tried elsewhere may have no other cluster left, so it is not throttled.
        let is_throttled =
            target.availability.throttled_until(session.cluster).is_some_and(|resume_at| {
                run.now < resume_at || !session.processes.values().all(Process::has_no_attempts)
            });
        refuse_if(is_throttled && !group.was_skipped_or_lost(), Ineligibility::Throttled)?;
        let is_unstarted =
            |group: &Group| group.live_attempts.is_empty() && self.check_compatible(group).is_ok();
        let runs_elsewhere = group.skip_retry.is_some() && !group.live_attempts.is_empty();
        let has_other_work = || queued || target.sample_groups().any(is_unstarted);
        refuse_if(runs_elsewhere && has_other_work(), Ineligibility::RunsElsewhere)?;
        refuse_if(!usage.admits_group(&group.plan, queued), Ineligibility::ConcurrencyLimit)?;
        refuse_if(
            group.plan.needs_exclusive_cluster() && !run.may_disrupt(session),
            Ineligibility::MustRunLast,
        )
    }

    /// The part of [`Self::check_group`] that differs between groups of one kind.
    pub(crate) fn check_individual_group(self, group: &Group) -> Result<(), Ineligibility> {
        let Self { run, session, .. } = self;
        let is_blocked =
            run.clusters[&session.cluster].has_pending_cleanup_for(session.target, group.plan.id);
        refuse_if(is_blocked, Ineligibility::CleaningUp)?;
        refuse_if(group.needs_exclusive_worker(run.limits.attempts), Ineligibility::RunsAlone)
    }

    /// Whether other processes can rely on this one to run any waiting group.
    pub(crate) fn accepts_any_group(self) -> bool {
        self.target().availability.accepts_any_group(self.session.cluster) && !self.is_stalled()
    }

    /// Whether the process asks for a group. A process whose before-suite failed may never ask, so it counts as asking.
    pub(crate) fn is_requesting(self) -> bool {
        let Self { run, session, process } = self;
        let is_excluded = || run.is_cluster_excluded(session.target, session.cluster);
        process.wants_group() || process.is_skipping() || is_excluded()
    }

    /// Whether the process is idle and waiting for a group. It will be told to exit once [`Self::may_get_group`] is
    /// false.
    pub(crate) fn is_waiting(self) -> bool {
        let is_free = !self.process.is_released() && self.process.stop_order().is_none();
        self.is_requesting()
            && is_free
            && self.process.has_no_attempts()
            && !self.process.is_unknown_since_failover()
    }

    /// Whether a waiting process may still get a group.
    pub(crate) fn may_get_group(self) -> bool {
        let Self { run, session, process } = self;
        let target = session.target;
        let reserved = run.workers.get(&process.worker).and_then(|worker| worker.reserved_for);
        if process.is_skipping()
            || run.is_cluster_excluded(target, session.cluster)
            || reserved.is_none() && run.is_surplus_process(session, process)
        {
            return false;
        }
        let is_available =
            |group| reserved == Some((target, group)) || !run.has_reserved_worker(target, group);
        let mut batches = self.target().sampled_batches(&self.target().parallel_pool);
        self.target().can_start_groups()
            && (batches.any(|(sample, batch)| {
                self.check_compatible(sample).is_ok() && batch.ids().any(is_available)
            }) || run.may_get_returned_group(session, process))
    }
}

impl Run {
    pub(crate) fn candidate<'a>(
        &'a self,
        session: &'a Session,
        process: &'a Process,
    ) -> CandidateProcess<'a> {
        CandidateProcess { run: self, session, process }
    }

    /// Whether a cluster may be given work of a target now.
    pub(crate) fn can_serve_target(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.target(target).is_some_and(|target| target.can_start_groups())
            && self.can_use_cluster(target, cluster)
    }

    /// Whether a target's suite can start on a cluster.
    pub(crate) fn can_use_cluster(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.clusters.get(&cluster).is_some_and(|cluster| cluster.is_usable())
            && !self.is_cluster_excluded(target, cluster)
    }

    /// Whether the target of a session has not stopped, and still uses its cluster.
    pub(crate) fn is_session_active(&self, session: &Session) -> bool {
        self.targets[&session.target].halt_mode().is_none()
            && !self.is_cluster_excluded(session.target, session.cluster)
    }

    /// Whether a cluster does not serve a target any more.
    pub(crate) fn is_cluster_excluded(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.target(target).is_some_and(|target| target.excluded_clusters.contains_key(&cluster))
    }
}

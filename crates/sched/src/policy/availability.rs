//! Which process may take which group, and why not. Placement asks nothing else.
//!
//! What depends on whole clusters is in a [`table`] for each full pass. What each assignment changes is read from the
//! [`Place`] of a process.

pub(crate) mod table;

use multibeam_model::{ClusterId, GroupId, TargetId};

use super::concurrency::Usage;
use crate::state::group::Group;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::Target;

/// Why a process does not get a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The target has stopped, or the cluster is unreachable or does not serve it.
    ClusterOut,
    /// Process 1 died in its before-suite.
    SessionLost,
    /// The process is released, stopped, or skips everything.
    ProcessDone,
    /// The session has left the pool to other clusters.
    LeftPool,
    /// The process has not asked for a group, or has one and gets none queued.
    ProcessBusy,
    /// Its worker is reserved for a last attempt, or is short of memory.
    WorkerBusy,
    /// The cluster is suspect, and waits for a result of another.
    Throttled,
    /// The cluster's concurrency limit, or that of a tag, is reached.
    Limit,
    /// Only process 1 can run the group, or only the others.
    WrongProcess,
    /// The group has skipped itself, and the cluster has had its turn or is not needed.
    NotOffered,
    /// Another cluster runs the offer right now, and there is work that nobody runs.
    RunsElsewhere,
    /// Another cluster is better for the group.
    Outranked,
    /// The leftovers of the group's last attempt are still in the cluster.
    CleaningUp,
    /// The group is disruptive, and others have to run first.
    NotLast,
    /// The attempt needs a worker to itself.
    RunsAlone,
}

fn refuse_if(holds: bool, refusal: Refusal) -> Result<(), Refusal> {
    if holds { Err(refusal) } else { Ok(()) }
}

/// A process as a place for groups.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    run: &'a Run,
    session: &'a Session,
    process: &'a Process,
}

impl<'a> Place<'a> {
    /// Whether the process runs groups, now or later.
    pub(crate) fn in_service(self) -> Result<(), Refusal> {
        let Self { run, session, process } = self;
        refuse_if(!process.serves(), Refusal::ProcessDone)?;
        refuse_if(session.is_lost(), Refusal::SessionLost)?;
        refuse_if(!run.serves(session.target, session.cluster), Refusal::ClusterOut)
    }

    /// What runs on the cluster, if the process may be assigned a group now.
    pub(crate) fn open(self) -> Result<Usage<'a>, Refusal> {
        let Self { run, session, process } = self;
        let is_auto = run.clusters[&session.cluster].auto.is_some();
        refuse_if(!process.wants_group() || is_auto && !process.is_empty(), Refusal::ProcessBusy)?;
        self.in_service()?;
        refuse_if(session.left_pool, Refusal::LeftPool)?;
        let is_reserved = run.workers.get(&process.worker).is_none_or(|of| of.is_exclusive());
        refuse_if(is_reserved || run.is_too_many(session, process), Refusal::WorkerBusy)?;
        let usage = run.usage(session);
        refuse_if(!usage.admits_to(process), Refusal::Limit)?;
        Ok(usage)
    }

    /// Whether the process may get a group once nothing is in the way.
    pub(crate) fn fits(self, group: &Group) -> Result<(), Refusal> {
        let is_first = self.process.id.number.is_first();
        let is_wrong = if is_first { group.plan.avoid_first } else { group.plan.takes_cluster() };
        refuse_if(is_wrong, Refusal::WrongProcess)?;
        self.target().admits(group, self.session.cluster)
    }

    fn target(self) -> &'a Target {
        &self.run.targets[&self.session.target]
    }

    /// Whether an [open](Self::open) process that runs nothing may be assigned a group now.
    pub(crate) fn takes(self, usage: &Usage<'_>, id: GroupId) -> Result<(), Refusal> {
        let group = &self.target().groups[&id];
        self.takes_kind(usage, group, false).and_then(|()| self.takes_single(group))
    }

    /// Whether the process could run a group once nothing else runs on its worker.
    pub(crate) fn takes_alone(self, id: GroupId) -> bool {
        let takes = || self.takes(&self.run.usage(self.session), id);
        let is_there = self.in_service().is_ok() && !self.is_stalled();
        is_there && matches!(takes(), Ok(()) | Err(Refusal::RunsAlone))
    }

    /// Whether the process may never leave its before-suite, so that nothing is to wait for it.
    fn is_stalled(self) -> bool {
        self.session.has_stalled && !self.process.has_asked()
    }

    /// The part of [`Self::takes`] that is the same for all groups of a kind.
    pub(crate) fn takes_kind(self, usage: &Usage, of: &Group, queued: bool) -> Result<(), Refusal> {
        let (Self { run, session, .. }, target) = (self, self.target());
        self.fits(of)?;
        // What was tried elsewhere may have nowhere else to go.
        let is_throttled = target.table.throttle(session.cluster).is_some_and(|next_trial| {
            run.now < next_trial || !session.processes.values().all(Process::is_empty)
        });
        refuse_if(is_throttled && !of.was_tried(), Refusal::Throttled)?;
        let is_unstarted = |of: &Group| of.live.is_empty() && self.fits(of).is_ok();
        let is_second = of.offer.is_some() && !of.live.is_empty();
        let has_other = || queued || target.samples().any(is_unstarted);
        refuse_if(is_second && has_other(), Refusal::RunsElsewhere)?;
        refuse_if(!usage.admits(&of.plan, queued), Refusal::Limit)?;
        refuse_if(of.plan.takes_cluster() && !run.may_disrupt(session), Refusal::NotLast)
    }

    /// The rest of [`Self::takes`].
    pub(crate) fn takes_single(self, group: &Group) -> Result<(), Refusal> {
        let Self { run, session, .. } = self;
        let is_blocked = run.clusters[&session.cluster].blocks(session.target, group.plan.id);
        refuse_if(is_blocked, Refusal::CleaningUp)?;
        refuse_if(group.runs_alone(run.limits.attempts), Refusal::RunsAlone)
    }

    /// Whether the others can leave any group of the pool to the process.
    pub(crate) fn takes_any(self) -> bool {
        self.target().table.takes_any(self.session.cluster) && !self.is_stalled()
    }

    /// Whether the process asks for a group. One whose before-suite failed may never do so, and counts too.
    pub(crate) fn asks(self) -> bool {
        let Self { run, session, process } = self;
        let is_excluded = || run.is_excluded(session.target, session.cluster);
        process.wants_group() || process.is_skipping() || is_excluded()
    }

    /// Whether the process has nothing to do, and is released as soon as no group can come its way.
    pub(crate) fn is_waiting(self) -> bool {
        let is_free = !self.process.is_released() && self.process.stopping().is_none();
        self.asks() && is_free && self.process.is_empty() && !self.process.awaits_inventory()
    }

    /// Whether a waiting process may still get a group.
    pub(crate) fn may_get_group(self) -> bool {
        let Self { run, session, process } = self;
        let target = session.target;
        let reserved = run.workers.get(&process.worker).and_then(|worker| worker.reserved);
        if process.is_skipping()
            || run.is_excluded(target, session.cluster)
            || reserved.is_none() && run.is_too_many(session, process)
        {
            return false;
        }
        let may_come = |group| reserved == Some((target, group)) || !run.is_reserved(target, group);
        let mut batches = self.target().batches(&self.target().pool);
        self.target().is_open()
            && (batches.any(|(of, batch)| self.fits(of).is_ok() && batch.ids().any(may_come))
                || run.may_get_back(session, process))
    }
}

impl Run {
    pub(crate) fn place<'a>(&'a self, session: &'a Session, process: &'a Process) -> Place<'a> {
        Place { run: self, session, process }
    }

    /// Whether a cluster may be given work of a target now.
    pub(crate) fn serves(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.clusters.get(&cluster).is_some_and(|cluster| cluster.is_usable())
            && self.target(target).is_some_and(|target| target.is_open())
            && !self.is_excluded(target, cluster)
    }

    /// Whether the target of a session has not stopped, and still uses its cluster.
    pub(crate) fn goes_on_in(&self, session: &Session) -> bool {
        self.targets[&session.target].halt().is_none()
            && !self.is_excluded(session.target, session.cluster)
    }

    /// Whether a cluster does not serve a target any more.
    pub(crate) fn is_excluded(&self, target: TargetId, cluster: ClusterId) -> bool {
        self.target(target).is_some_and(|target| target.excluded.contains_key(&cluster))
    }
}

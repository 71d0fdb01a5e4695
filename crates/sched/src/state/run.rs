//! The scheduler's complete state for one run, with lookup helpers. A session is one Ginkgo run on one cluster. An
//! attempt is one execution of a group (a single spec or an Ordered container).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use multibeam_model::command::Decision;
use multibeam_model::event::EventKind;
use multibeam_model::link::ProcessOrder;
use multibeam_model::load::Load;
use multibeam_model::run::Limits;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, Moment, ProcessId, SessionId, TargetId, WorkerId,
};

use super::cluster::{Cluster, Worker};
use super::group::Group;
use super::process::Process;
use super::recovered::{RecoveredRun, Takeover};
use super::session::Session;
use super::tallies::AttemptTallies;
use super::target::{HaltMode, SampledBatch, Target};
use super::unconfirmed::UnconfirmedAttempts;
use crate::SchedulerConfig;
use crate::messages::{Input, Order, Output};
use crate::state::passes::PassSchedule;

/// The state of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    pub(crate) limits: Limits,
    pub(crate) fail_fast: bool,
    pub(crate) certified: bool,
    pub(crate) targets: BTreeMap<TargetId, Target>,
    pub(crate) clusters: BTreeMap<ClusterId, Cluster>,
    pub(crate) workers: BTreeMap<WorkerId, Worker>,
    /// The latest load sample of each worker with `processes: auto`.
    pub(crate) loads: BTreeMap<WorkerId, Load>,
    /// The open sessions.
    pub(crate) sessions: BTreeMap<SessionId, Session>,
    pub(crate) next_session: u32,
    /// How the run was cancelled, if it was.
    pub(crate) cancelled: Option<HaltMode>,
    /// Whether a newer coordinator has taken over, so that this scheduler's decisions have no effect.
    pub(crate) is_fenced: bool,
    /// All targets have ended.
    pub(crate) is_over: bool,
    pub(crate) now: Moment,
    /// The sessions that an earlier coordinator left running. Consumed by the first input.
    pub(crate) takeover: Option<Takeover>,
    /// The clean-ups that an earlier coordinator may not have finished. Consumed by the first input.
    pub(crate) inherited_cleanups: BTreeMap<(ClusterId, ProcessId), Vec<AttemptId>>,
    /// Set if the run was taken over.
    pub(crate) failover: Option<FailoverState>,
    /// After a takeover, inputs are held here until every target with an open session has its plan (its list of
    /// groups).
    pub(crate) deferred_inputs: VecDeque<Input>,
    /// The lost or returned attempts whose end the ledger has not confirmed yet.
    pub(crate) unconfirmed_attempts: UnconfirmedAttempts,
    /// Whether the clusters' concurrency limits are frozen instead of adapting.
    pub(crate) fixed_concurrency: bool,
    pub(crate) pass_schedule: PassSchedule,
    /// The outputs of the current input.
    pub(crate) outputs: Vec<Output>,
    pub(crate) notices: Vec<Output>,
}

/// The takeover state that is kept until the run ends.
#[derive(Clone, Debug)]
pub(crate) struct FailoverState {
    /// The deadline for workers to reconnect.
    pub(crate) deadline: Moment,
    /// The attempts that the earlier coordinator had assigned, but that cannot have started.
    pub(crate) unstarted: BTreeSet<AttemptId>,
    /// Whether the run was resumed.
    pub(crate) resumed: bool,
}

impl Run {
    pub(crate) fn new(config: SchedulerConfig, mut recovered: RecoveredRun) -> Self {
        let targets = (0..).map(TargetId).zip(config.targets);
        let clusters = (0..).map(ClusterId).zip(config.clusters);
        Self {
            limits: config.limits,
            fail_fast: config.fail_fast,
            certified: config.certified,
            targets: targets
                .map(|(id, config)| {
                    let recovered = recovered.targets.remove(&id).unwrap_or_default();
                    (id, Target::new(config, recovered))
                })
                .collect(),
            clusters: clusters.map(|(id, name)| (id, Cluster::new(name))).collect(),
            next_session: recovered.next_session.max(1),
            takeover: recovered.takeover,
            inherited_cleanups: recovered.uncleaned,
            ..Self::default()
        }
    }

    pub(crate) fn target(&self, id: TargetId) -> Option<&Target> {
        self.targets.get(&id)
    }

    /// A target that is known to exist, such as that of a session or of a live attempt.
    pub(crate) fn target_mut(&mut self, id: TargetId) -> &mut Target {
        self.targets.get_mut(&id).expect("the run has this target")
    }

    pub(crate) fn unprepared_target_mut(&mut self, id: TargetId) -> Option<&mut Target> {
        self.targets.get_mut(&id).filter(|target| !target.prepared)
    }

    /// An open session with its target.
    pub(crate) fn session_and_target_mut(
        &mut self,
        id: SessionId,
    ) -> Option<(&mut Session, &mut Target)> {
        let session = self.sessions.get_mut(&id)?;
        let target = self.targets.get_mut(&session.target)?;
        Some((session, target))
    }

    pub(crate) fn group(&self, target: TargetId, group: GroupId) -> Option<&Group> {
        self.targets.get(&target)?.groups.get(&group)
    }

    /// The spec states of a target's attempts in progress. Only multi-cluster targets track them.
    pub(crate) fn tallies_mut(&mut self, target: TargetId) -> Option<&mut AttemptTallies> {
        self.targets.get_mut(&target)?.tallies.as_mut()
    }

    pub(crate) fn process(&self, id: ProcessId) -> Option<&Process> {
        let process = self.sessions.get(&id.session)?.processes.get(&id.number)?;
        (process.id == id).then_some(process)
    }

    pub(crate) fn process_mut(&mut self, id: ProcessId) -> Option<&mut Process> {
        let session = self.sessions.get_mut(&id.session)?;
        let process = session.processes.get_mut(&id.number)?;
        (process.id == id).then_some(process)
    }

    /// All processes with their sessions, in order.
    pub(crate) fn processes(&self) -> impl Iterator<Item = (&Session, &Process)> {
        self.sessions
            .values()
            .flat_map(|session| session.processes.values().map(move |process| (session, process)))
    }

    pub(crate) fn processes_of(
        &self,
        target: TargetId,
    ) -> impl Iterator<Item = (&Session, &Process)> {
        self.processes().filter(move |(session, _)| session.target == target)
    }

    pub(crate) fn sessions_of(&self, target: TargetId) -> impl Iterator<Item = &Session> {
        self.sessions.values().filter(move |session| session.target == target)
    }

    pub(crate) fn workers_on(&self, id: ClusterId) -> impl Iterator<Item = (&WorkerId, &Worker)> {
        let ids = self.clusters.get(&id).into_iter().flat_map(|cluster| &cluster.workers);
        ids.filter_map(|id| self.workers.get_key_value(id))
    }

    /// The session that is open on a cluster, other than a side session.
    pub(crate) fn session_on(&self, cluster: ClusterId) -> Option<&Session> {
        self.sessions.get(&self.clusters.get(&cluster)?.session?)
    }

    pub(crate) fn sessions_on(&self, cluster: ClusterId) -> impl Iterator<Item = &Session> {
        let ids = self
            .clusters
            .get(&cluster)
            .into_iter()
            .flat_map(|state| [state.session, state.side_session]);
        ids.filter_map(|id| self.sessions.get(&id?))
    }

    pub(crate) fn processes_on(&self, cluster: ClusterId) -> impl Iterator<Item = &Process> {
        self.sessions_on(cluster).flat_map(|session| session.processes.values())
    }

    /// The process of an attempt, if it is live.
    pub(crate) fn live_process(&self, attempt: AttemptId) -> Option<ProcessId> {
        let mut live = self.group(attempt.target, attempt.group)?.live_attempts.iter();
        live.find(|live| live.number == attempt.number).map(|live| live.process)
    }

    /// The process to which an attempt is still assigned. Unlike [`Self::live_process`], this also finds attempts that
    /// their group no longer lists.
    pub(crate) fn process_holding(&self, attempt: AttemptId) -> Option<ProcessId> {
        let mut processes = self.processes();
        processes.find(|(_, p)| p.attempts().contains(&attempt)).map(|(_, process)| process.id)
    }

    /// The unfinished serial groups that are still assigned to a session, in batches of similar groups.
    pub(crate) fn remaining_serial_share(
        &self,
        session: &Session,
    ) -> impl Iterator<Item = SampledBatch<'_>> {
        let target = &self.targets[&session.target];
        let id = session.id;
        target
            .sampled_batches(&target.serial_pool)
            .filter(move |(sample, _)| sample.serial_sessions.contains(&id))
    }

    pub(crate) fn has_serial_groups_left(&self, session: &Session) -> bool {
        self.remaining_serial_share(session).next().is_some()
    }

    pub(crate) fn serial_groups_left(&self, session: &Session) -> BTreeSet<GroupId> {
        self.remaining_serial_share(session).flat_map(|(_, batch)| batch.ids()).collect()
    }

    /// Whether the plan of a target with an open session has not come yet.
    pub(crate) fn awaits_target_plans(&self) -> bool {
        let lacks_plan = |target: &Target| !target.prepared && target.is_active();
        // Only a run that was taken over has sessions before it has plans.
        self.failover.is_some()
            && self
                .sessions
                .values()
                .any(|session| self.target(session.target).is_some_and(lacks_plan))
    }

    pub(crate) fn emit(&mut self, event: EventKind) {
        self.outputs.push(Output::Event(event));
    }

    pub(crate) fn commit(&mut self, decisions: Vec<Decision>) {
        self.outputs.push(Output::Commit { decisions, then: Vec::new() });
    }

    /// Sends an order to the worker of a process.
    pub(crate) fn send_to_process(&mut self, id: ProcessId, order: ProcessOrder) {
        if let Some(process) = self.process(id) {
            self.send_order(process.worker.clone(), id, order);
        }
    }

    pub(crate) fn send_order(&mut self, worker: WorkerId, process: ProcessId, order: ProcessOrder) {
        self.outputs.push(Output::Send(Order { worker, process, order }));
    }
}

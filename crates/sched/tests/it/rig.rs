//! A harness for step-by-step scheduler tests. Ids are written as they are printed: `s1p2.3` is the third incarnation
//! of process 2 of session 1, and `g4#2` is the second attempt of group 4 (of the process's target).

mod ledger;

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::Ledger;
use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::inventory::ProcessInventory;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact};
use multibeam_model::load::{Capacity, Load};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::{GroupPlan, TargetPlan};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::{Concurrency, Limits};
use multibeam_model::{
    AttemptId, ClusterId, GroupId, Moment, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    SpecState, TargetId, WorkerId,
};
use multibeam_sched::{
    Hints, Input, Order, Output, RecoveredRun, RecoveredTarget, Scheduler, SchedulerConfig,
    SchedulerTarget,
};

pub(crate) struct Rig {
    pub(crate) config: SchedulerConfig,
    sched: Scheduler,
    now: Moment,
    outputs: Vec<String>,
    /// The outputs about the health of clusters, and about skips.
    notices: Vec<Output>,
    sessions: BTreeMap<SessionId, TargetId>,
    ledger: Ledger,
    inventory: ProcessInventory,
    /// Whether orders are dropped before they reach the workers.
    drops_orders: bool,
    /// Ended attempts that await the ledger's confirmation. `None` if the ledger confirms immediately.
    unconfirmed: Option<Vec<AttemptId>>,
    pub(crate) warnings: Vec<String>,
    /// The session phase that started most recently.
    pub(crate) phase: Option<Phase>,
    /// How the last process ended.
    pub(crate) end: Option<ProcessEnd>,
}

pub(crate) fn parallel(id: u32, secs: u64) -> GroupPlan {
    GroupPlan {
        id: GroupId(id),
        serial: false,
        reports: 1,
        expected: Duration::from_secs(secs),
        twin: None,
        avoid_first: false,
        limit: None,
        tag_limits: Vec::new(),
    }
}

pub(crate) fn serial(id: u32, secs: u64) -> GroupPlan {
    GroupPlan { serial: true, ..parallel(id, secs) }
}

pub(crate) fn process(text: &str) -> ProcessId {
    let (text, incarnation) = text.split_once('.').unwrap_or((text, "1"));
    let (session, number) = text[1..].split_once('p').expect("s1p1");
    ProcessId {
        session: SessionId(session.parse().expect("a number")),
        number: ProcessNumber(number.parse().expect("a number")),
        incarnation: incarnation.parse().expect("a number"),
    }
}

/// An attempt of target 0.
pub(crate) fn attempt(text: &str) -> AttemptId {
    let (group, number) = text[1..].split_once('#').expect("g1#1");
    AttemptId {
        target: TargetId(0),
        group: GroupId(group.parse().expect("a number")),
        number: number.parse().expect("a number"),
    }
}

impl Rig {
    pub(crate) fn new(targets: &[&[u32]], clusters: u32) -> Self {
        let target = |(n, serves): (usize, &&[u32])| SchedulerTarget {
            name: format!("t{n}"),
            clusters: serves.iter().copied().map(ClusterId).collect(),
        };
        let config = SchedulerConfig {
            targets: targets.iter().enumerate().map(target).collect(),
            clusters: (0..clusters).map(|n| format!("c{n}")).collect(),
            limits: Limits::default(),
            fail_fast: false,
            certified: false,
        };
        Self::with_config(config, None)
    }

    pub(crate) fn with_config(config: SchedulerConfig, recovered: Option<RecoveredRun>) -> Self {
        Self {
            sched: Scheduler::new(config.clone(), recovered),
            config,
            now: Moment(0),
            outputs: Vec::new(),
            notices: Vec::new(),
            sessions: BTreeMap::new(),
            ledger: Ledger::default(),
            inventory: ProcessInventory::default(),
            drops_orders: false,
            unconfirmed: None,
            warnings: Vec::new(),
            phase: None,
            end: None,
        }
    }

    /// From now on the ledger does not answer.
    pub(crate) fn hold_answers(&mut self) {
        self.unconfirmed = Some(Vec::new());
    }

    /// Delivers the ledger's held answers. The attempts in `sealed` turn out to have results, although they were lost
    /// or returned.
    pub(crate) fn answer(&mut self, sealed: &[&str]) {
        let sealed: Vec<AttemptId> = sealed.iter().map(|attempt_id| attempt(attempt_id)).collect();
        let mut taken = self.unconfirmed.take().unwrap_or_default();
        taken.retain(|ended| !sealed.contains(ended));
        for attempt in sealed {
            self.send(Input::LossVoided { attempt, failed: false });
        }
        self.send(Input::EndsTaken { attempts: taken });
    }

    pub(crate) fn fail_fast(mut self) -> Self {
        self.config.fail_fast = true;
        Self::with_config(self.config, None)
    }

    pub(crate) fn certified(mut self) -> Self {
        self.config.certified = true;
        Self::with_config(self.config, None)
    }

    pub(crate) fn with_concurrency(mut self, concurrency: Concurrency) -> Self {
        self.config.limits.concurrency = concurrency;
        Self::with_config(self.config, None)
    }

    pub(crate) fn recover(&mut self, next_session: u32, target: RecoveredTarget) {
        let targets = BTreeMap::from([(TargetId(0), target)]);
        let recovered = RecoveredRun { next_session, targets, ..RecoveredRun::default() };
        let recovered_targets = recovered.targets.clone();
        *self = Self::with_config(self.config.clone(), Some(recovered));
        self.ledger.targets = recovered_targets;
    }

    /// Full passes are deferred for a minute, unless one is needed earlier.
    pub(crate) fn defer_full_passes(&mut self) {
        self.sched.defer_full_passes(1_000, Duration::from_secs(60));
    }

    /// Waits until something is due. Returns how long that took.
    pub(crate) fn wait_until_due(&mut self) -> Duration {
        let due = self.sched.next_deadline().expect("something is due");
        let waited = due.since(self.now);
        self.now = due;
        self.send(Input::Tick);
        waited
    }

    /// Records in the ledger that an attempt was only queued, and cannot have started.
    pub(crate) fn record_queued(&mut self, attempt_id: &str) {
        self.ledger.queued.insert(attempt(attempt_id));
    }

    /// Records a result in the ledger without notifying the scheduler.
    pub(crate) fn record_sealed(&mut self, attempt_id: &str) {
        let sealed = ProcessEvent::Sealed { attempt: attempt(attempt_id), failed: false };
        self.ledger.record_event(SessionId(0), &sealed);
    }

    /// Records in the ledger that the run was resumed.
    pub(crate) fn record_resumed(&mut self) {
        self.ledger.resumed = true;
    }

    /// From now on the coordinator's orders do not arrive.
    pub(crate) fn drop_orders(&mut self) {
        self.drops_orders = true;
    }

    /// The coordinator dies, and another one takes over.
    pub(crate) fn take_over(&mut self, cancelled: Option<bool>) {
        let recovered = self.ledger.recover(&self.config, cancelled);
        self.sched = Scheduler::new(self.config.clone(), Some(recovered));
        self.drops_orders = false;
        self.outputs.clear();
    }

    /// Connects a worker to the new coordinator, with the inventory of the processes that were started on it.
    pub(crate) fn reconnect(&mut self, name: &str, cluster: u32, slots: u32) {
        self.worker(name, cluster, slots);
        let is_on_worker = |process: &ProcessId| self.ledger.is_on(*process, name);
        let listed = self.inventory.processes(self.now).into_iter().map(|(_, process)| process);
        let processes = listed.filter(|entry| is_on_worker(&entry.process)).collect();
        self.send(Input::Adopt { worker: WorkerId::from(name), processes });
    }

    /// From now on clean-ups are done at once and not shown.
    pub(crate) fn no_cleanup(&mut self) {
        self.config.limits.cleanup = false;
    }

    pub(crate) fn worker(&mut self, name: &str, cluster: u32, slots: u32) {
        let worker = WorkerId::from(name);
        let cluster = ClusterId(cluster);
        self.send(Input::WorkerJoined { worker: worker.clone(), cluster, slots });
        for target in 0..self.config.targets.len() as u32 {
            let target = TargetId(target);
            self.send(Input::WorkerPrepared { worker: worker.clone(), target });
        }
    }

    /// Sends a load sample from a worker with `processes: auto` and two slots.
    pub(crate) fn report_capacity(&mut self, worker: &str, capacity: Capacity) {
        let load = Load { processes: 2, room: Some(capacity), ..Load::default() };
        self.sched.handle_load_sample(self.now, WorkerId::from(worker), load, &mut Vec::new());
    }

    /// Simulates a minute in which pods take `secs` seconds to start.
    pub(crate) fn slow_pods(&mut self, worker: &str, secs: u64) {
        self.load_for_a_minute(
            worker,
            Load { pod_wait: Duration::from_secs(secs), ..Load::ASSUMED },
        );
    }

    pub(crate) fn load_for_a_minute(&mut self, worker: &str, load: Load) {
        let mut out = Vec::new();
        for _ in 0..12 {
            self.now = self.now + Duration::from_secs(5);
            self.sched.handle_load_sample(self.now, WorkerId::from(worker), load, &mut out);
        }
        self.sched.handle(self.now, Input::Tick, &mut out);
        out.into_iter().for_each(|output| self.record_output(output));
    }

    /// Enables cluster health tracking.
    pub(crate) fn with_health_tracking(self) -> Self {
        self.with_health_tracking_and_known_failures(&[])
    }

    /// Enables cluster health tracking with known failures. A group's spec index equals its id.
    pub(crate) fn with_health_tracking_and_known_failures(
        mut self,
        known_failures: &[u32],
    ) -> Self {
        self.sched.enable_cluster_tracking(
            TargetId(0),
            known_failures.iter().copied().map(SpecIndex).collect(),
            None,
        );
        self
    }

    /// A process starts an attempt, asks for the next group, and seals the attempt.
    pub(crate) fn runs(&mut self, id: &str, attempt_id: &str, state: SpecState) {
        self.started(id, attempt_id);
        self.reports(id, attempt_id, state);
    }

    /// The last spec of an attempt ends.
    pub(crate) fn reports(&mut self, id: &str, attempt_id: &str, state: SpecState) {
        let attempt = self.attempt(id, attempt_id);
        let (spec, message) = (SpecIndex(attempt.group.0), String::new());
        if state == SpecState::Skipped {
            self.sched.note_skip(attempt, spec);
        }
        self.send_event(
            id,
            ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message },
        );
        self.send_event(id, ProcessEvent::Sealed { attempt, failed: state.is_failure() });
    }

    pub(crate) fn suite_node_done(&mut self, id: &str, node: &str, state: SpecState) {
        let (node, message) = (node.to_owned(), String::new());
        self.send_event(
            id,
            ProcessEvent::SuiteNodeDone { node, text: String::new(), state, message },
        );
    }

    /// Reports a worker's finding about a cluster of target 0.
    pub(crate) fn report_finding(&mut self, cluster: u32, finding: ClusterFinding) {
        self.sched.note_finding(TargetId(0), ClusterId(cluster), finding);
        self.send(Input::Tick);
    }

    /// The clusters that were quarantined since the last call, and why.
    pub(crate) fn take_quarantined(&mut self) -> Vec<(u32, String)> {
        let notices = std::mem::take(&mut self.notices).into_iter();
        let quarantined = notices.filter_map(|notice| match notice {
            Output::SetAside { cluster, reason, .. } => Some((cluster.0, reason)),
            _ => None,
        });
        quarantined.collect()
    }

    /// Whether a cluster was restored since the last call.
    pub(crate) fn has_restored(&mut self) -> bool {
        std::mem::take(&mut self.notices)
            .iter()
            .any(|notice| matches!(notice, Output::QuarantineLifted { .. }))
    }

    /// Marks the durations of these groups of target 0 as guessed.
    pub(crate) fn guess(&mut self, groups: &[u32]) {
        let guessed = groups.iter().copied().map(GroupId).collect();
        self.sched.set_hints(TargetId(0), Hints { guessed, ..Hints::default() });
    }

    /// Sets the containers of groups 0, 1, and so on of target 0.
    pub(crate) fn containers(&mut self, containers: &[u32]) {
        let groups = (0..).map(GroupId).zip(containers.iter().copied());
        self.sched.set_containers(TargetId(0), groups.collect());
    }

    /// Sets `(group, rank)` priorities for target 0. Lower ranks run first.
    pub(crate) fn set_priorities(&mut self, ranks: &[(u32, u32)]) {
        let ranks = ranks.iter().map(|(group, rank)| (GroupId(*group), *rank));
        self.sched.set_priorities(TargetId(0), ranks.collect());
    }

    pub(crate) fn expect_slots(&mut self, slots: u32) {
        self.sched.expect_slots(ClusterId(0), slots);
    }

    pub(crate) fn plan(&mut self, target: u32, groups: Vec<GroupPlan>) {
        let target = TargetId(target);
        self.send(Input::TargetPrepared(TargetPlan { target, groups }));
    }

    pub(crate) fn send_event(&mut self, id: &str, event: ProcessEvent) {
        self.ledger.record_event(process(id).session, &event);
        self.inventory.note_event(&RunId::from("r"), process(id), &event, self.now);
        self.send(Input::Process { process: process(id), news: event });
    }

    pub(crate) fn pass_before_suite(&mut self, id: &str) {
        let state = SpecState::Passed;
        self.send_event(id, ProcessEvent::Fact(SessionFact::BeforeSuite { state, data: None }));
    }

    pub(crate) fn request_group(&mut self, id: &str) {
        self.send_event(id, ProcessEvent::WantsGroup);
    }

    /// Process 1 has finished its before-suite and asks for a group, but only its serial share is left.
    pub(crate) fn goes_serial(&mut self, id: &str) {
        self.pass_before_suite(id);
        self.request_group(id);
    }

    pub(crate) fn started(&mut self, id: &str, attempt_id: &str) {
        self.send_event(id, ProcessEvent::Started { attempt: self.attempt(id, attempt_id) });
        self.request_group(id);
    }

    pub(crate) fn sealed(&mut self, id: &str, attempt_id: &str) {
        let attempt = self.attempt(id, attempt_id);
        self.send_event(id, ProcessEvent::Sealed { attempt, failed: false });
    }

    fn attempt(&self, id: &str, attempt_id: &str) -> AttemptId {
        let target = self.sessions[&process(id).session];
        AttemptId { target, ..attempt(attempt_id) }
    }

    pub(crate) fn ended(&mut self, id: &str) {
        let end = ProcessEnd::Exit(0);
        self.send_event(
            id,
            ProcessEvent::Ended { end, complete: true, last_output: String::new() },
        );
    }

    pub(crate) fn died(&mut self, id: &str) {
        self.ended_abnormally(id, ProcessEnd::Signal(9));
    }

    pub(crate) fn ended_abnormally(&mut self, id: &str, end: ProcessEnd) {
        self.send_event(
            id,
            ProcessEvent::Ended { end, complete: false, last_output: String::new() },
        );
    }

    /// Lets seconds pass. A tick comes only if the scheduler asked for one.
    pub(crate) fn wait(&mut self, secs: u64) {
        self.now = self.now + Duration::from_secs(secs);
        if self.sched.next_deadline().is_some_and(|at| at <= self.now) {
            self.send(Input::Tick);
        }
    }

    pub(crate) fn send(&mut self, input: Input) {
        let mut out = Vec::new();
        self.sched.handle(self.now, input, &mut out);
        let mut attempts = Vec::new();
        for output in out {
            if let Output::Commit { decisions, .. } = &output {
                attempts.extend(decisions.iter().filter_map(ended_attempt));
            }
            self.record_output(output);
        }
        match &mut self.unconfirmed {
            Some(unanswered) => unanswered.extend(attempts),
            None if attempts.is_empty() => {}
            None => self.send(Input::EndsTaken { attempts }),
        }
    }

    /// The remaining time of a process's running attempt, as reported for forecasts.
    pub(crate) fn time_left(&self, id: &str) -> Duration {
        let all = self.sched.processes(self.now).expect("the processes are known");
        let matching = all.into_iter().find(|view| view.process == process(id));
        matching.and_then(|view| view.running).expect("view runs an attempt").1
    }

    /// Ignores the outputs so far.
    pub(crate) fn clear_outputs(&mut self) {
        self.outputs.clear();
    }

    /// The outputs since they were last taken.
    pub(crate) fn take_outputs(&mut self) -> Vec<String> {
        std::mem::take(&mut self.outputs)
    }

    #[track_caller]
    pub(crate) fn expect_outputs<const N: usize>(&mut self, expected: [&str; N]) {
        let expected: Vec<String> = expected.map(str::to_owned).into();
        assert_eq!(self.take_outputs(), expected);
    }

    fn record_output(&mut self, output: Output) {
        if let Output::Event(EventKind::Warning { message, .. }) = &output {
            self.warnings.push(message.clone());
        }
        match output {
            Output::Commit { decisions, then } => {
                decisions.iter().for_each(|decision| self.record_decision(decision));
                then.iter().for_each(|order| self.record_order(order));
            }
            Output::Send(order) => self.record_order(&order),
            Output::SendFact { worker, session, .. } => {
                self.outputs.push(format!("fact of s{session} to {worker}"))
            }
            Output::CleanUp { process, .. } if self.config.limits.cleanup => {
                self.outputs.push(format!("clean up {process}"));
            }
            Output::CleanUp { process, .. } => self.send(Input::CleanedUp { process }),
            Output::Event(EventKind::ClusterGivenUp { cluster, .. }) => {
                self.outputs.push(format!("given up c{cluster}"))
            }
            Output::Event(EventKind::PhaseBegan { phase, .. }) => self.phase = Some(phase),
            Output::Event(EventKind::ProcessEnded { end, .. }) => self.end = Some(end),
            Output::Event(_) | Output::AttemptLost { .. } => {}
            Output::TargetEnded { target, verdict, .. } => {
                self.outputs.push(format!("end t{target} {verdict}"))
            }
            Output::SkipRetriesEnded { .. }
            | Output::SkipRetryRefused
            | Output::SetAside { .. }
            | Output::QuarantineLifted { .. } => self.notices.push(output),
            Output::RunEnded { verdict } => self.outputs.push(format!("end of run {verdict}")),
        }
    }

    fn record_decision(&mut self, decision: &Decision) {
        self.ledger.decide(decision);
        let short = |id: &AttemptId| format!("g{}#{}", id.group, id.number);
        let text = match decision {
            Decision::OpenSession { session, target, cluster } => {
                self.sessions.insert(*session, *target);
                format!("open s{session} t{target} c{cluster}")
            }
            Decision::CloseSession { session, lost: true } => format!("close s{session} lost"),
            Decision::CloseSession { session, .. } => format!("close s{session}"),
            Decision::HandOut { attempt, process, .. } => {
                format!("{} to {process}", short(attempt))
            }
            // Already visible from the start order and the session's outputs.
            Decision::StartProcess { .. } | Decision::EndProcess { .. } => return,
            Decision::Lose { attempt, .. } => format!("lose {}", short(attempt)),
            Decision::Return { attempt } => format!("return {}", short(attempt)),
            Decision::GiveUp { group, .. } => format!("give up {group}"),
            other => panic!("not the scheduler's decision: {other:?}"),
        };
        self.outputs.push(text);
    }

    fn record_order(&mut self, order: &Order) {
        let Order { worker, process, order } = order;
        if !self.drops_orders {
            self.inventory.note_order(&RunId::from("r"), *process, order);
        }
        let text = match order {
            ProcessOrder::Start(start) => {
                let total = start.total;
                let share: Vec<u32> = start.serial_share.iter().map(|id| id.0).collect();
                let serial =
                    if share.is_empty() { String::new() } else { format!(" serial {share:?}") };
                format!("start {process} on {worker} total {total}{serial}")
            }
            // Already recorded from `Decision::HandOut`.
            ProcessOrder::HandOut { .. } => return,
            ProcessOrder::TakeBack { attempt } => {
                format!("g{}#{} back from {process}", attempt.group, attempt.number)
            }
            ProcessOrder::NoMoreGroups => format!("no more {process}"),
            ProcessOrder::SerialPhase { attempts } => {
                let list: Vec<_> =
                    attempts.iter().map(|id| format!("g{}#{}", id.group, id.number)).collect();
                format!("serial {process} [{}]", list.join(", "))
            }
            ProcessOrder::Stop(mode) => format!("stop {process} {mode:?}"),
        };
        self.outputs.push(text);
    }
}

/// The attempt that a decision ends without a seal.
fn ended_attempt(decision: &Decision) -> Option<AttemptId> {
    match decision {
        Decision::Lose { attempt, .. } | Decision::Return { attempt } => Some(*attempt),
        _ => None,
    }
}

//! The event loop of the scheduler simulation: virtual time, message delivery, and fault injection.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_model::inventory::ProcessInventory;
use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_model::load::Load;
use multibeam_model::outcome::{SpecState, Verdict};
use multibeam_model::record::RunRecord;
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{
    AttemptId, ClusterId, Moment, NotRunCause, ProcessId, RunId, SessionId, TargetId, WorkerId,
};
use multibeam_sched::{Input, Order, RecoveredRun, Scheduler};

use super::cluster_fault::ClusterFault;
use super::ledger::{Ledger, State};
use super::plan::Scenario;
use super::process::SimProcess;

/// An event that is scheduled in virtual time.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The scheduler receives an input.
    Input(Input),
    /// A worker's message to the coordinator of an epoch arrives, if the worker is still known.
    WorkerMessage(u64, WorkerId, Input),
    /// An order of the coordinator of an epoch arrives.
    Order(u64, Order),
    Fact(u64, WorkerId, SessionId, bool),
    /// A process's timer fires. It is ignored if the process's generation has changed.
    Timer(ProcessId, u64),
    Join(ClusterId, u32),
    LoseWorker(WorkerId),
    /// A worker is cut off from all coordinators, but not from the ledger.
    Partition(WorkerId),
    /// The lease of a partitioned worker expires.
    PartitionLeaseExpired(WorkerId),
    ClusterReady(ClusterId, bool),
    Cancel(bool),
    Restart,
    /// The coordinator dies; another one takes over after this time.
    CoordinatorCrash(Duration),
    /// A coordinator becomes the active one and reads the ledger.
    BecomeActive(u64),
    /// The new coordinator starts to serve from the recovered state.
    Serve(u64, Box<RecoveredRun>),
    /// A worker connects to the coordinator of an epoch.
    Connect(u64, WorkerId),
    /// A worker's lease expires, unless it has connected to a coordinator of a later epoch.
    LeaseExpired(u64, WorkerId),
}

pub(crate) struct SimWorker {
    pub(crate) cluster: ClusterId,
    pub(crate) slots: u32,
    /// Whether the before-suite passed, for each session in which the worker knows the result.
    pub(crate) facts: BTreeMap<SessionId, bool>,
    /// The epoch of the worker's current or last coordinator.
    pub(crate) epoch: u64,
    pub(crate) inventory: ProcessInventory,
    /// Whether the worker is cut off from all coordinators. It keeps running until its lease expires.
    pub(crate) is_partitioned: bool,
    last_delivery_to_worker: Moment,
    last_delivery_to_coordinator: Moment,
}

pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) scenario: Scenario,
    pub(crate) now: Moment,
    pub(crate) sched: Scheduler,
    /// Overrides the number of routine events between two full passes, which otherwise depends on the run's size.
    pub(crate) events_per_full_pass: Option<usize>,
    /// Whether workers have `processes: auto`, and send random load samples.
    is_auto: bool,
    /// The cluster findings that workers report to each coordinator.
    pub(crate) findings: Vec<(ClusterId, ClusterFinding)>,
    pub(crate) ledger: Ledger,
    pub(crate) workers: BTreeMap<WorkerId, SimWorker>,
    pub(crate) processes: BTreeMap<ProcessId, SimProcess>,
    pub(crate) unready: BTreeSet<ClusterId>,
    /// How often each situation of interest has occurred.
    pub(crate) coverage: BTreeMap<&'static str, u32>,
    pub(crate) ended: BTreeMap<TargetId, (Verdict, Option<NotRunCause>)>,
    pub(crate) verdict: Option<Verdict>,
    pub(crate) trace: Vec<String>,
    pub(crate) queue: BTreeMap<(Moment, u64), Event>,
    /// Incremented for each new coordinator.
    pub(crate) epoch: u64,
    pub(crate) is_coordinator_down: bool,
    /// The number of decisions that become durable before the coordinator dies, and the downtime that follows.
    pub(crate) pending_crash: Option<(u64, Duration)>,
    /// Whether an inventory is being handled.
    pub(crate) adopting: bool,
    seq: u64,
    joined: u32,
    /// Specs that run, by process.
    pub(crate) running: BTreeMap<ProcessId, AttemptId>,
    /// All attempts that have ever started.
    pub(crate) started: BTreeSet<AttemptId>,
    /// Attempts whose resources are still in the cluster because their process died.
    pub(crate) leftovers: BTreeMap<ProcessId, AttemptId>,
    pub(crate) cancelled: bool,
    pub(crate) sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    /// For each target, the serial group that may run beside its parallel groups.
    pub(crate) overlapping: BTreeMap<TargetId, multibeam_model::GroupId>,
    /// If this is set, the scheduler watches the health of clusters.
    pub(crate) cluster_fault: Option<ClusterFault>,
    /// The record that the latest coordinator read from the ledger.
    pub(crate) record: Option<RunRecord>,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let scenario = Scenario::random(&mut rng);
        let mut world = Self::from_scenario(scenario, rng);
        // Half of the worlds defer full passes, like runs with many processes.
        world.events_per_full_pass = (seed % 2 == 1).then_some(seed as usize / 2 % 12);
        world.is_auto = seed % 5 == 4;
        for (target, groups) in world.scenario.groups.iter_mut().filter(|_| seed.is_multiple_of(3))
        {
            if let Some(group) = groups.values_mut().find(|group| group.plan.serial) {
                group.plan.expected += Duration::from_secs(60);
                group.duration += Duration::from_secs(seed % 7 * 10);
                world.overlapping.insert(*target, group.plan.id);
            }
        }
        world.start_scheduler(None);
        world
    }

    /// Replaces the scheduler with a new one for the same run.
    pub(crate) fn start_scheduler(&mut self, recovered: Option<RecoveredRun>) {
        self.sched = Scheduler::new(self.scenario.config.clone(), recovered);
        for (target, group) in &self.overlapping {
            self.sched.set_hints(
                *target,
                multibeam_sched::Hints { overlapping: Some(*group), ..Default::default() },
            );
        }
        if self.cluster_fault.is_some() {
            for target in self.scenario.groups.keys() {
                self.sched.enable_cluster_tracking(*target, BTreeSet::new(), self.record.as_ref());
            }
        }
        for (cluster, finding) in self.findings.clone() {
            for target in self.scenario.groups.keys() {
                self.sched.note_finding(*target, cluster, finding.clone());
            }
        }
        if let Some(events) = self.events_per_full_pass {
            self.sched.defer_full_passes(events, Duration::from_millis(400) * events as u32);
        }
    }

    pub(crate) fn from_scenario(scenario: Scenario, rng: Rng) -> Self {
        let sched = Scheduler::new(scenario.config.clone(), None);
        let mut world = Self {
            rng,
            now: Moment(1),
            sched,
            events_per_full_pass: None,
            is_auto: false,
            findings: Vec::new(),
            ledger: Ledger::default(),
            workers: BTreeMap::new(),
            processes: BTreeMap::new(),
            unready: BTreeSet::new(),
            coverage: BTreeMap::new(),
            ended: BTreeMap::new(),
            started: BTreeSet::new(),
            leftovers: BTreeMap::new(),
            verdict: None,
            trace: Vec::new(),
            queue: BTreeMap::new(),
            epoch: 1,
            is_coordinator_down: false,
            pending_crash: None,
            adopting: false,
            seq: 0,
            joined: 0,
            running: BTreeMap::new(),
            cancelled: false,
            sessions: BTreeMap::new(),
            overlapping: BTreeMap::new(),
            cluster_fault: None,
            record: None,
            scenario,
        };
        world.schedule_scenario();
        world
    }

    fn schedule_scenario(&mut self) {
        let scenario = self.scenario.clone();
        for (cluster, slots, at) in scenario.workers {
            self.schedule_in(at, Event::Join(cluster, slots));
        }
        for target in scenario.groups.keys() {
            let delay = Duration::from_millis(self.rng.range(0, 5_000));
            self.schedule_in(
                delay,
                Event::Input(Input::TargetPrepared(self.scenario.plan(*target))),
            );
        }
        for (cluster, from, to) in scenario.unready {
            self.schedule_in(from, Event::ClusterReady(cluster, false));
            if let Some(to) = to {
                self.schedule_in(to, Event::ClusterReady(cluster, true));
            }
        }
        for (at, event) in [
            (scenario.cancel, Event::Cancel(false)),
            (scenario.force, Event::Cancel(true)),
            (scenario.restart, Event::Restart),
        ] {
            if let Some(at) = at {
                self.schedule_in(at, event);
            }
        }
        if let Some((target, cluster, at)) = scenario.refuse_cluster {
            let reason = "wrong version".to_owned();
            let input = Input::ClusterRefused { target, cluster, reason };
            self.schedule_in(at, Event::Input(input));
        }
        for (at, downtime) in scenario.takeovers {
            self.schedule_in(at, Event::CoordinatorCrash(downtime));
        }
        self.schedule_in(Duration::ZERO, Event::Input(Input::Tick));
    }

    pub(crate) fn schedule_in(&mut self, delay: Duration, event: Event) {
        self.schedule_at(self.now + delay, event);
    }

    fn schedule_at(&mut self, at: Moment, event: Event) {
        self.seq += 1;
        self.queue.insert((at, self.seq), event);
    }

    pub(crate) fn latency(&mut self) -> Duration {
        let (low, high) = self.scenario.latency;
        Duration::from_micros(self.rng.range(low, high))
    }

    pub(crate) fn cover(&mut self, situation: &'static str) {
        *self.coverage.entry(situation).or_default() += 1;
    }

    /// Runs to the end of the run.
    pub(crate) fn run(&mut self) {
        let mut steps = 0u64;
        while self.verdict.is_none() {
            steps += 1;
            assert!(steps < 200_000, "the run does not end");
            assert!(
                self.now < Moment(400_000_000_000),
                "the run takes too long\n{:#?}",
                self.sched
            );
            let next = self.queue.keys().next().map(|(at, _)| *at);
            let deadline = self.sched.next_deadline().filter(|_| !self.is_coordinator_down);
            match (next, deadline) {
                (Some(next), Some(deadline)) if deadline < next => self.tick(deadline),
                (None, Some(deadline)) => self.tick(deadline),
                (None, None) => panic!("stuck: nothing will ever happen\n{:#?}", self.sched),
                (Some(_), _) => {
                    let ((at, _), event) = self.queue.pop_first().expect("looked at before");
                    self.now = self.now.max(at);
                    self.step(event);
                }
            }
        }
        self.check_end();
    }

    fn tick(&mut self, at: Moment) {
        self.now = self.now.max(at);
        self.handle_input(Input::Tick);
    }

    fn step(&mut self, event: Event) {
        match event {
            Event::Input(input) => self.handle_input(input),
            Event::WorkerMessage(epoch, worker, input) => {
                if epoch == self.epoch && self.workers.contains_key(&worker) {
                    self.handle_input(input);
                }
            }
            Event::Order(epoch, order) => {
                if self.is_connected(&order.worker, epoch) {
                    self.deliver_order(order);
                }
            }
            Event::Fact(epoch, id, session, passed) => {
                if self.is_connected(&id, epoch)
                    && let Some(worker) = self.workers.get_mut(&id)
                {
                    worker.facts.entry(session).or_insert(passed);
                    self.advance_session(session);
                }
            }
            Event::Timer(process, generation) => self.timer(process, generation),
            Event::Join(cluster, slots) => self.join(cluster, slots),
            Event::LoseWorker(worker) => self.lose_worker(&worker),
            Event::Partition(worker) => self.partition_worker(&worker),
            Event::PartitionLeaseExpired(worker) => self.expire_partitioned_worker(&worker),
            Event::ClusterReady(cluster, ready) => {
                self.cover("unready");
                if ready {
                    self.unready.remove(&cluster);
                } else {
                    self.unready.insert(cluster);
                }
                self.handle_input(Input::ClusterReady { cluster, ready, detail: String::new() });
            }
            Event::Cancel(force) => {
                self.cover(if force { "forced" } else { "cancelled" });
                self.ledger.cancelled = self.ledger.cancelled.max(Some(force));
                // The command is in the ledger before the scheduler hears of it.
                let input = Input::Cancel { force };
                let delay = self.latency();
                self.schedule_in(delay, Event::Input(input));
            }
            Event::Restart => self.restart(),
            Event::CoordinatorCrash(downtime) => self.schedule_coordinator_crash(downtime),
            Event::BecomeActive(epoch) => self.become_active(epoch),
            Event::Serve(epoch, recovered) => self.serve(epoch, *recovered),
            Event::Connect(epoch, worker) => self.reconnect_worker(epoch, &worker),
            Event::LeaseExpired(epoch, worker) => self.expire_lease(epoch, &worker),
        }
    }

    pub(crate) fn join(&mut self, cluster: ClusterId, slots: u32) {
        self.joined += 1;
        let worker = WorkerId(format!("w{:03}", self.joined));
        let sim = SimWorker {
            cluster,
            slots,
            facts: BTreeMap::new(),
            epoch: if self.is_coordinator_down { 0 } else { self.epoch },
            inventory: ProcessInventory::default(),
            is_partitioned: false,
            last_delivery_to_worker: self.now,
            last_delivery_to_coordinator: self.now,
        };
        self.workers.insert(worker.clone(), sim);
        let input = Input::WorkerJoined { worker: worker.clone(), cluster, slots };
        self.handle_input(input);
        self.prepare(&worker, 0);
        if self.rng.chance(self.scenario.faults.worker_loss) && self.joined < 12 {
            let delay = Duration::from_millis(self.rng.range(100, 400_000));
            let cut = self.joined.is_multiple_of(2);
            let loss = if cut { Event::Partition(worker) } else { Event::LoseWorker(worker) };
            self.schedule_in(delay, loss);
        }
    }

    /// Removes a worker and its processes immediately. The scheduler is notified after the lease.
    pub(crate) fn lose_worker(&mut self, id: &WorkerId) {
        let Some(worker) = self.workers.remove(id) else { return };
        let is_connected = worker.epoch == self.epoch && !self.is_coordinator_down;
        let lost_processes: Vec<_> =
            self.processes.values().filter(|p| p.worker == *id).map(|p| p.id).collect();
        for process in lost_processes {
            self.processes.remove(&process);
            self.leave_behind(process);
        }
        let lease = Duration::from_secs(if self.rng.chance(30) { 0 } else { 71 });
        if is_connected {
            self.schedule_in(lease, Event::Input(Input::WorkerLost { worker: id.clone() }));
        }
        if self.rng.chance(60) {
            let delay = Duration::from_millis(self.rng.range(0, 100_000));
            self.schedule_in(delay, Event::Join(worker.cluster, worker.slots));
        }
    }

    /// Sends a process event from a worker to its coordinator. Events arrive in order.
    pub(crate) fn report_event(
        &mut self,
        process: ProcessId,
        worker: &WorkerId,
        event: ProcessEvent,
    ) {
        let now = self.now;
        if let Some(worker) = self.workers.get_mut(worker) {
            worker.inventory.note_event(&RunId::from("r"), process, &event, now);
        }
        self.send_to_coordinator(worker, Input::Process { process, news: event });
    }

    pub(crate) fn send_to_coordinator(&mut self, id: &WorkerId, input: Input) {
        let at = self.now + self.latency();
        let Some(worker) = self.workers.get_mut(id).filter(|worker| !worker.is_partitioned) else {
            return;
        };
        worker.last_delivery_to_coordinator = worker.last_delivery_to_coordinator.max(at);
        let (at, epoch) = (worker.last_delivery_to_coordinator, worker.epoch);
        self.schedule_at(at, Event::WorkerMessage(epoch, id.clone(), input));
    }

    pub(crate) fn send_to_worker(&mut self, id: &WorkerId, event: Event) {
        let at = self.now + self.latency();
        let Some(worker) = self.workers.get_mut(id).filter(|worker| !worker.is_partitioned) else {
            return;
        };
        worker.last_delivery_to_worker = worker.last_delivery_to_worker.max(at);
        let at = worker.last_delivery_to_worker;
        self.schedule_at(at, event);
    }

    pub(crate) fn handle_input(&mut self, input: Input) {
        if self.is_coordinator_down {
            return;
        }
        if matches!(input, Input::Cancel { .. }) {
            self.cancelled = true;
        }
        if let Input::CleanedUp { process } = &input {
            self.leftovers.remove(process);
        }
        if let Input::Process { news: ProcessEvent::SpecDone { attempt, spec, state, .. }, .. } =
            &input
            && *state == SpecState::Skipped
        {
            self.sched.note_skip(*attempt, *spec);
        }
        if let Input::LossVoided { attempt, failed } = input {
            let record = self.ledger.attempt_record(attempt, &State::Sealed { failed });
            self.sched.note_attempt_record(attempt, &record);
        }
        self.adopting = matches!(input, Input::Adopt { .. });
        let mut out = Vec::new();
        // Only clusters with `processes: auto` share a host.
        if let Input::WorkerJoined { worker, slots, .. } = &input
            && self.findings.iter().any(|(_, finding)| matches!(finding, ClusterFinding::Host(_)))
        {
            let load = Load { processes: *slots, ..Load::default() };
            self.sched.handle_load_sample(self.now, worker.clone(), load, &mut out);
        }
        let sample = self.random_load_sample();
        self.sched.handle(self.now, input, &mut out);
        if let Some((worker, load)) = sample {
            self.sched.handle_load_sample(self.now, worker, load, &mut out);
        }
        if self.sched.has_deferred_pass() {
            self.cover("a full pass deferred");
        }
        for output in out {
            if self.crash_if_due() {
                return;
            }
            self.trace.push(format!("{} {output:?}", self.now.0));
            self.perform(output);
        }
    }

    /// Occasionally returns a load sample from a random worker.
    fn random_load_sample(&mut self) -> Option<(WorkerId, Load)> {
        if !self.is_auto || !self.rng.chance(30) {
            return None;
        }
        let (id, worker) = self.workers.iter().nth(self.rng.range(0, 5) as usize)?;
        let pod_wait = Duration::from_secs(self.rng.range(0, 14));
        Some((id.clone(), Load { processes: worker.slots, pod_wait, ..Load::default() }))
    }

    fn deliver_order(&mut self, order: Order) {
        let Some(worker) = self.workers.get_mut(&order.worker) else { return };
        worker.inventory.note_order(&RunId::from("r"), order.process, &order.order);
        if let ProcessOrder::Start(start) = &order.order {
            assert!(order.process.number.0 <= start.total && start.total >= 2);
            if order.process.incarnation > 1 {
                self.cover(if order.process.number.is_first() {
                    "process 1 again"
                } else {
                    "process again"
                });
            }
            if start.total == order.process.number.0 && start.total > 2 && !start.facts.is_empty() {
                self.cover("late process");
            }
            let spawned = SimProcess::new(order.process, order.worker.clone(), start);
            if let Some(fact) = start.facts.iter().find_map(SimProcess::before_suite_passed) {
                let worker = self.workers.get_mut(&order.worker).expect("looked at before");
                worker.facts.entry(order.process.session).or_insert(fact);
            }
            assert!(self.processes.insert(order.process, spawned).is_none());
        }
        self.apply_order(order.process, order.order);
    }
}

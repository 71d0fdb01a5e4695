//! Virtual time, messages, faults, and the rules that are checked.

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
    AttemptId, Cause, ClusterId, Moment, ProcessId, RunId, SessionId, TargetId, WorkerId,
};
use multibeam_sched::{Input, Order, RecoveredRun, Scheduler};

use super::ledger::{Ledger, State};
use super::plan::Setting;
use super::process::SimProcess;
use super::sickness::Sickness;

/// Something that will happen.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The scheduler is told.
    Tell(Input),
    /// A worker's message to the coordinator of an epoch arrives, if the worker is still known.
    News(u64, WorkerId, Input),
    /// An order of the coordinator of an epoch arrives.
    Order(u64, Order),
    Fact(u64, WorkerId, SessionId, bool),
    /// A process's timer; void unless its generation is this one.
    Timer(ProcessId, u64),
    Join(ClusterId, u32),
    LoseWorker(WorkerId),
    /// A worker is cut off from all coordinators, but not from the ledger.
    Cut(WorkerId),
    /// Its lease is over.
    CutOver(WorkerId),
    Unready(ClusterId, bool),
    Cancel(bool),
    Restart,
    /// The coordinator dies; another one takes over after this time.
    Die(Duration),
    /// A coordinator becomes the active one and reads the ledger.
    BecomeActive(u64),
    /// It begins to serve with what it has read.
    Serve(u64, Box<RecoveredRun>),
    /// A worker comes to the coordinator of an epoch.
    Connect(u64, WorkerId),
    /// A worker has lost its lease, unless it has come to a coordinator after this epoch.
    LeaseOver(u64, WorkerId),
}

pub(crate) struct SimWorker {
    pub(crate) cluster: ClusterId,
    pub(crate) slots: u32,
    /// Sessions whose before-suite state it knows: whether it passed.
    pub(crate) facts: BTreeMap<SessionId, bool>,
    /// The coordinator that it speaks with, or spoke with last.
    pub(crate) epoch: u64,
    pub(crate) inventory: ProcessInventory,
    /// It is cut off from all coordinators, and goes on until its lease is over.
    pub(crate) cut: bool,
    to: Moment,
    from: Moment,
}

pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) setting: Setting,
    pub(crate) now: Moment,
    pub(crate) sched: Scheduler,
    /// How much routine news comes between two full passes, if that does not depend on the size.
    pub(crate) deferred_news: Option<usize>,
    /// Whether workers have `processes: auto`, and send random readings.
    is_auto: bool,
    /// What workers tell each coordinator about their clusters.
    pub(crate) findings: Vec<(ClusterId, ClusterFinding)>,
    pub(crate) ledger: Ledger,
    pub(crate) workers: BTreeMap<WorkerId, SimWorker>,
    pub(crate) processes: BTreeMap<ProcessId, SimProcess>,
    pub(crate) unready: BTreeSet<ClusterId>,
    pub(crate) seen: BTreeMap<&'static str, u32>,
    pub(crate) ended: BTreeMap<TargetId, (Verdict, Option<Cause>)>,
    pub(crate) over: Option<Verdict>,
    pub(crate) trace: Vec<String>,
    pub(crate) queue: BTreeMap<(Moment, u64), Event>,
    /// Counts the coordinators.
    pub(crate) epoch: u64,
    /// No coordinator serves.
    pub(crate) down: bool,
    /// How many more decisions become durable before the coordinator dies, and how long no other one follows.
    pub(crate) doomed: Option<(u64, Duration)>,
    /// Whether an inventory is being handled.
    pub(crate) adopting: bool,
    seq: u64,
    joined: u32,
    /// Specs that run, by process.
    pub(crate) running: BTreeMap<ProcessId, AttemptId>,
    /// Attempts that ever began.
    pub(crate) begun: BTreeSet<AttemptId>,
    /// What processes that died during a spec have left in their clusters.
    pub(crate) leftovers: BTreeMap<ProcessId, AttemptId>,
    pub(crate) cancelled: bool,
    pub(crate) sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    /// If this is set, the scheduler watches the health of clusters.
    pub(crate) sickness: Option<Sickness>,
    /// What the last coordinator has read from the ledger.
    pub(crate) record: Option<RunRecord>,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let setting = Setting::random(&mut rng);
        let mut world = Self::with(setting, rng);
        // Half of the worlds defer full passes, like runs with many processes.
        world.deferred_news = (seed % 2 == 1).then_some(seed as usize / 2 % 12);
        world.is_auto = seed % 5 == 4;
        world.begin_scheduler(None);
        world
    }

    /// A new scheduler, of this run.
    pub(crate) fn begin_scheduler(&mut self, past: Option<RecoveredRun>) {
        self.sched = Scheduler::new(self.setting.shape.clone(), past);
        if self.sickness.is_some() {
            for target in self.setting.groups.keys() {
                self.sched.track_clusters(*target, BTreeSet::new(), self.record.as_ref());
            }
        }
        for (cluster, finding) in self.findings.clone() {
            for target in self.setting.groups.keys() {
                self.sched.note_finding(*target, cluster, finding.clone());
            }
        }
        if let Some(news) = self.deferred_news {
            self.sched.defer_full_passes(news, Duration::from_millis(400) * news as u32);
        }
    }

    pub(crate) fn with(setting: Setting, rng: Rng) -> Self {
        let sched = Scheduler::new(setting.shape.clone(), None);
        let mut world = Self {
            rng,
            now: Moment(1),
            sched,
            deferred_news: None,
            is_auto: false,
            findings: Vec::new(),
            ledger: Ledger::default(),
            workers: BTreeMap::new(),
            processes: BTreeMap::new(),
            unready: BTreeSet::new(),
            seen: BTreeMap::new(),
            ended: BTreeMap::new(),
            begun: BTreeSet::new(),
            leftovers: BTreeMap::new(),
            over: None,
            trace: Vec::new(),
            queue: BTreeMap::new(),
            epoch: 1,
            down: false,
            doomed: None,
            adopting: false,
            seq: 0,
            joined: 0,
            running: BTreeMap::new(),
            cancelled: false,
            sessions: BTreeMap::new(),
            sickness: None,
            record: None,
            setting,
        };
        world.schedule();
        world
    }

    fn schedule(&mut self) {
        let s = self.setting.clone();
        for (cluster, slots, at) in s.workers {
            self.at(at, Event::Join(cluster, slots));
        }
        for target in s.groups.keys() {
            let after = Duration::from_millis(self.rng.range(0, 5_000));
            self.at(after, Event::Tell(Input::TargetPrepared(self.setting.plan(*target))));
        }
        for (cluster, from, to) in s.unready {
            self.at(from, Event::Unready(cluster, false));
            if let Some(to) = to {
                self.at(to, Event::Unready(cluster, true));
            }
        }
        for (at, event) in [
            (s.cancel, Event::Cancel(false)),
            (s.force, Event::Cancel(true)),
            (s.restart, Event::Restart),
        ] {
            if let Some(at) = at {
                self.at(at, event);
            }
        }
        if let Some((target, cluster, at)) = s.refuse_cluster {
            let reason = "wrong version".to_owned();
            let input = Input::ClusterRefused { target, cluster, reason };
            self.at(at, Event::Tell(input));
        }
        for (at, gap) in s.takeovers {
            self.at(at, Event::Die(gap));
        }
        self.at(Duration::ZERO, Event::Tell(Input::Tick));
    }

    pub(crate) fn at(&mut self, after: Duration, event: Event) {
        self.at_moment(self.now + after, event);
    }

    fn at_moment(&mut self, at: Moment, event: Event) {
        self.seq += 1;
        self.queue.insert((at, self.seq), event);
    }

    pub(crate) fn latency(&mut self) -> Duration {
        let (low, high) = self.setting.latency;
        Duration::from_micros(self.rng.range(low, high))
    }

    pub(crate) fn saw(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    /// Runs to the end of the run.
    pub(crate) fn run(&mut self) {
        let mut steps = 0u64;
        while self.over.is_none() {
            steps += 1;
            assert!(steps < 200_000, "the run does not end");
            assert!(
                self.now < Moment(400_000_000_000),
                "the run takes too long\n{:#?}",
                self.sched
            );
            let next = self.queue.keys().next().map(|(at, _)| *at);
            let deadline = self.sched.next_deadline().filter(|_| !self.down);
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
        self.tell(Input::Tick);
    }

    fn step(&mut self, event: Event) {
        match event {
            Event::Tell(input) => self.tell(input),
            Event::News(epoch, worker, input) => {
                if epoch == self.epoch && self.workers.contains_key(&worker) {
                    self.tell(input);
                }
            }
            Event::Order(epoch, order) => {
                if self.speaks_with(&order.worker, epoch) {
                    self.order(order);
                }
            }
            Event::Fact(epoch, id, session, passed) => {
                if self.speaks_with(&id, epoch)
                    && let Some(worker) = self.workers.get_mut(&id)
                {
                    worker.facts.entry(session).or_insert(passed);
                    self.poke_session(session);
                }
            }
            Event::Timer(process, generation) => self.timer(process, generation),
            Event::Join(cluster, slots) => self.join(cluster, slots),
            Event::LoseWorker(worker) => self.lose_worker(&worker),
            Event::Cut(worker) => self.cut(&worker),
            Event::CutOver(worker) => self.cut_over(&worker),
            Event::Unready(cluster, ready) => {
                self.saw("unready");
                if ready {
                    self.unready.remove(&cluster);
                } else {
                    self.unready.insert(cluster);
                }
                self.tell(Input::ClusterReady { cluster, ready });
            }
            Event::Cancel(force) => {
                self.saw(if force { "forced" } else { "cancelled" });
                self.ledger.cancelled = self.ledger.cancelled.max(Some(force));
                // The command is in the ledger before the scheduler hears of it.
                let input = Input::Cancel { force };
                let after = self.latency();
                self.at(after, Event::Tell(input));
            }
            Event::Restart => self.restart(),
            Event::Die(gap) => self.doom(gap),
            Event::BecomeActive(epoch) => self.become_active(epoch),
            Event::Serve(epoch, recovered) => self.serve(epoch, *recovered),
            Event::Connect(epoch, worker) => self.come_to(epoch, &worker),
            Event::LeaseOver(epoch, worker) => self.lease_over(epoch, &worker),
        }
    }

    pub(crate) fn join(&mut self, cluster: ClusterId, slots: u32) {
        self.joined += 1;
        let worker = WorkerId(format!("w{:03}", self.joined));
        let sim = SimWorker {
            cluster,
            slots,
            facts: BTreeMap::new(),
            epoch: if self.down { 0 } else { self.epoch },
            inventory: ProcessInventory::default(),
            cut: false,
            to: self.now,
            from: self.now,
        };
        self.workers.insert(worker.clone(), sim);
        let input = Input::WorkerJoined { worker: worker.clone(), cluster, slots };
        self.tell(input);
        self.prepare(&worker, 0);
        if self.rng.chance(self.setting.faults.worker_loss) && self.joined < 12 {
            let after = Duration::from_millis(self.rng.range(100, 400_000));
            let cut = self.joined.is_multiple_of(2);
            let loss = if cut { Event::Cut(worker) } else { Event::LoseWorker(worker) };
            self.at(after, loss);
        }
    }

    /// The worker and its processes are gone at once; the scheduler is told after the lease.
    pub(crate) fn lose_worker(&mut self, id: &WorkerId) {
        let Some(worker) = self.workers.remove(id) else { return };
        let known = worker.epoch == self.epoch && !self.down;
        let gone: Vec<_> =
            self.processes.values().filter(|p| p.worker == *id).map(|p| p.id).collect();
        for process in gone {
            self.processes.remove(&process);
            self.leave_behind(process);
        }
        let lease = Duration::from_secs(if self.rng.chance(30) { 0 } else { 71 });
        if known {
            self.at(lease, Event::Tell(Input::WorkerLost { worker: id.clone() }));
        }
        if self.rng.chance(60) {
            let after = Duration::from_millis(self.rng.range(0, 100_000));
            self.at(after, Event::Join(worker.cluster, worker.slots));
        }
    }

    // === messages ===

    /// A worker's message: they arrive in order.
    pub(crate) fn news(&mut self, process: ProcessId, worker: &WorkerId, news: ProcessEvent) {
        let now = self.now;
        if let Some(worker) = self.workers.get_mut(worker) {
            worker.inventory.note_news(&RunId::from("r"), process, &news, now);
        }
        self.hear(worker, Input::Process { process, news });
    }

    pub(crate) fn hear(&mut self, id: &WorkerId, input: Input) {
        let at = self.now + self.latency();
        let Some(worker) = self.workers.get_mut(id).filter(|worker| !worker.cut) else { return };
        worker.from = worker.from.max(at);
        let (at, epoch) = (worker.from, worker.epoch);
        self.at_moment(at, Event::News(epoch, id.clone(), input));
    }

    pub(crate) fn reach(&mut self, id: &WorkerId, event: Event) {
        let at = self.now + self.latency();
        let Some(worker) = self.workers.get_mut(id).filter(|worker| !worker.cut) else { return };
        worker.to = worker.to.max(at);
        let at = worker.to;
        self.at_moment(at, event);
    }

    pub(crate) fn tell(&mut self, input: Input) {
        if self.down {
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
            self.sched.observe(self.now, worker.clone(), load, &mut out);
        }
        let reading = self.reading();
        self.sched.handle(self.now, input, &mut out);
        if let Some((worker, load)) = reading {
            self.sched.observe(self.now, worker, load, &mut out);
        }
        if self.sched.has_deferred_pass() {
            self.saw("a full pass deferred");
        }
        for output in out {
            if self.dies_now() {
                return;
            }
            self.trace.push(format!("{} {output:?}", self.now.0));
            self.perform(output);
        }
        self.act_on_notices();
    }

    /// Now and then, a reading of some worker.
    fn reading(&mut self) -> Option<(WorkerId, Load)> {
        if !self.is_auto || !self.rng.chance(30) {
            return None;
        }
        let (id, worker) = self.workers.iter().nth(self.rng.range(0, 5) as usize)?;
        let pod_wait = Duration::from_secs(self.rng.range(0, 14));
        Some((id.clone(), Load { processes: worker.slots, pod_wait, ..Load::default() }))
    }

    fn order(&mut self, order: Order) {
        let Some(worker) = self.workers.get_mut(&order.worker) else { return };
        worker.inventory.note_order(&RunId::from("r"), order.process, &order.order);
        if let ProcessOrder::Start(start) = &order.order {
            assert!(order.process.number.0 <= start.total && start.total >= 2);
            if order.process.incarnation > 1 {
                self.saw(if order.process.number.is_first() {
                    "process 1 again"
                } else {
                    "process again"
                });
            }
            if start.total == order.process.number.0 && start.total > 2 && !start.facts.is_empty() {
                self.saw("late process");
            }
            let spawned = SimProcess::new(order.process, order.worker.clone(), start);
            if let Some(fact) = start.facts.iter().find_map(SimProcess::fact_of) {
                let worker = self.workers.get_mut(&order.worker).expect("looked at before");
                worker.facts.entry(order.process.session).or_insert(fact);
            }
            assert!(self.processes.insert(order.process, spawned).is_none());
        }
        self.obey(order.process, order.order);
    }
}

//! A suite process, and the driver of its worker, as far as Ginkgo's protocol allows.

use std::time::Duration;

use multibeam_forecast::{Next, Orders};
use multibeam_model::link::{ProcessEvent, SessionFact, StartProcess};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, LossCause, ProcessId, SessionId, SpecState, TargetId,
};

use crate::fault::Fault;
use crate::rules::Activity;
use crate::setting::{ClusterDefect, GroupBehavior, spec_of};
use crate::world::{Event, Host, Timer, World, note};

/// The stage of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Booting,
    BeforeSuite,
    /// It waits for its worker, because of a report on its way or the before-suite of process 1.
    Waiting,
    WaitingForFact,
    /// It runs no group, and waits for orders.
    Idle,
    Running {
        attempt: AttemptId,
        ordinal: u32,
    },
    /// It is held because its cluster does not answer.
    Held,
    AfterSuite,
    Dying(ProcessEnd),
}

/// A suite process.
#[derive(Clone, Debug)]
pub(crate) struct Suite {
    pub(crate) cluster: ClusterId,
    pub(crate) stage: Stage,
    generation: u64,
    pub(crate) orders: Orders,
    /// For process 1: the target, and the serial groups that its filters select, which may differ from those
    /// that are assigned to it.
    pub(crate) share: (TargetId, Vec<GroupId>),
    /// Whether a spec of the running group has failed.
    pub(crate) failed: bool,
    /// What is being sent to the ledger.
    pub(crate) shipping: Option<crate::shipping::InFlightShipment>,
    /// A report that waits until that is done.
    pub(crate) next_report: Option<(AttemptId, u32)>,
    /// Updates that wait until that is in the ledger.
    pub(crate) unheard: Vec<ProcessEvent>,
    /// Whether it is gone and its worker does not know yet.
    pub(crate) dead: bool,
    /// Set if it is gone, but its last report is still on its way.
    pub(crate) ended: Option<(ProcessEnd, bool)>,
}

/// A message from a suite process to its worker.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ProcessMessage {
    Up,
    BeforeSuite,
    Spec { attempt: AttemptId, ordinal: u32 },
    Ended { end: ProcessEnd, complete: bool },
}

impl World {
    pub(crate) fn suites_of(&self, host: Host) -> Vec<ProcessId> {
        let of = self.suites.keys().filter(|(on, _)| *on == host);
        of.map(|(_, process)| *process).collect()
    }

    pub(crate) fn start_suite(&mut self, host: Host, process: ProcessId, start: StartProcess) {
        let n = host - self.worker_host(0);
        let cluster = ClusterId(self.workers[n].seat.cluster);
        if self.suites.contains_key(&(host, process)) {
            return;
        }
        for fact in &start.facts {
            self.learn_fact(host, process.session, fact);
        }
        let suite = Suite {
            cluster,
            stage: Stage::Booting,
            generation: 0,
            orders: Orders::default(),
            share: (start.target, self.share_of(process, &start)),
            failed: false,
            shipping: None,
            next_report: None,
            unheard: Vec::new(),
            dead: false,
            ended: None,
        };
        self.suites.insert((host, process), suite);
        self.begun(host, process);
        if self.lease_is_over(host) && self.fault != Some(Fault::GuardSleeps) {
            self.seen.count("started after the end of the lease");
            return self.kill(host, process, ProcessEnd::LeaseExpired, 60);
        }
        let time = self.some_ms(100, 900);
        self.step_after(host, process, Stage::Booting, time);
    }

    /// The serial groups that a process 1 selects. The others are skipped by name.
    fn share_of(&self, process: ProcessId, start: &StartProcess) -> Vec<GroupId> {
        let serial = self.setting.groups[&start.target].values().filter(|group| group.plan.serial);
        match self.fault {
            Some(Fault::ShareNotNarrowed) if process.number.is_first() => {
                serial.map(|group| group.plan.id).collect()
            }
            _ => start.serial_share.clone(),
        }
    }

    pub(crate) fn suite_mut(&mut self, host: Host, process: ProcessId) -> Option<&mut Suite> {
        self.suites.get_mut(&(host, process))
    }

    /// Puts a process into a stage that ends after a while.
    pub(crate) fn step_after(
        &mut self,
        host: Host,
        process: ProcessId,
        stage: Stage,
        time: Duration,
    ) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if matches!(suite.stage, Stage::Dying(_)) {
            return;
        }
        suite.stage = stage;
        suite.generation += 1;
        let generation = suite.generation;
        self.at(time, Event::Suite { host, process, generation });
    }

    /// Puts a process into a stage that somebody else has to end.
    pub(crate) fn rest(&mut self, host: Host, process: ProcessId, stage: Stage) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if !matches!(suite.stage, Stage::Dying(_)) {
            suite.stage = stage;
            suite.generation += 1;
        }
    }

    /// Kills a process. It is dead after at most this many milliseconds.
    pub(crate) fn kill(&mut self, host: Host, process: ProcessId, end: ProcessEnd, most: u64) {
        let time = self.some_ms(1, most);
        if self.suite_mut(host, process).is_some() {
            self.step_after(host, process, Stage::Dying(end), time);
        }
    }

    // === the process ===

    pub(crate) fn suite(&mut self, host: Host, process: ProcessId, generation: u64) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if suite.generation != generation {
            return;
        }
        let stage = suite.stage;
        match stage {
            Stage::Booting => {
                self.rest(host, process, Stage::Waiting);
                self.reaches_worker(host, process, ProcessMessage::Up);
            }
            Stage::BeforeSuite => {
                self.rules.ends(host, process);
                self.rest(host, process, Stage::Waiting);
                self.reaches_worker(host, process, ProcessMessage::BeforeSuite);
            }
            Stage::Running { attempt, ordinal } => self.spec_ends(host, process, attempt, ordinal),
            Stage::AfterSuite => self.dies(host, process, ProcessEnd::Exit(0), true),
            Stage::Dying(end) => self.dies(host, process, end, false),
            _ => {}
        }
    }

    /// Passes something to the worker. If the worker is paused, it waits.
    fn reaches_worker(&mut self, host: Host, process: ProcessId, heard: ProcessMessage) {
        self.wake(host, Duration::from_micros(200), Timer::Heard { process, heard });
    }

    fn dies(&mut self, host: Host, process: ProcessId, end: ProcessEnd, complete: bool) {
        self.rules.ends(host, process);
        note!(self, "{process} on {} ends: {end}, complete: {complete}", self.name(host));
        if let Some(suite) = self.suite_mut(host, process) {
            suite.generation += 1;
            suite.stage = Stage::Dying(end);
            suite.dead = true;
        }
        if self.machines[host].up && self.agent(host).knows(process) {
            self.reaches_worker(host, process, ProcessMessage::Ended { end, complete });
        } else {
            self.suites.remove(&(host, process));
        }
    }

    fn spec_ends(&mut self, host: Host, process: ProcessId, attempt: AttemptId, ordinal: u32) {
        let nature = self.setting.groups[&attempt.target][&attempt.group].nature;
        let stopped = self.suites[&(host, process)].orders.is_interrupted();
        let sickness = self.setting.sickness_of(self.suites[&(host, process)].cluster);
        let dies = !stopped
            && (nature == GroupBehavior::Poison
                || sickness == Some(ClusterDefect::Kills)
                || self.rng.permille(self.setting.spec_death));
        if dies {
            self.seen.count("spec killed its process");
            return self.dies(host, process, ProcessEnd::Signal(11), false);
        }
        let last = ordinal + 1 == self.reports(attempt);
        if last {
            self.rules.ends(host, process);
        }
        self.rest(host, process, Stage::Waiting);
        self.reaches_worker(host, process, ProcessMessage::Spec { attempt, ordinal });
    }

    pub(crate) fn reports(&self, attempt: AttemptId) -> u32 {
        self.setting.groups[&attempt.target][&attempt.group].plan.reports
    }

    // === its worker ===

    pub(crate) fn heard(&mut self, host: Host, process: ProcessId, heard: ProcessMessage) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        match heard {
            ProcessMessage::Ended { end, complete } => {
                let keeps = suite.shipping.is_some();
                if keeps && self.agent(host).processes.contains(&process) {
                    if let Some(suite) = self.suite_mut(host, process) {
                        suite.ended = Some((end, complete));
                    }
                } else {
                    self.drop_shipping(host, process);
                    self.tell_end(host, process, end, complete);
                }
            }
            _ if matches!(suite.stage, Stage::Dying(_)) => {}
            ProcessMessage::Up => {
                self.tell(host, process, ProcessEvent::Up);
                if process.number.is_first() {
                    let cluster = self.suites[&(host, process)].cluster;
                    self.rules.begins(host, process, cluster, Activity::SuiteNode);
                    let time = self.some_ms(50, 1_500);
                    self.step_after(host, process, Stage::BeforeSuite, time);
                } else {
                    self.rest(host, process, Stage::WaitingForFact);
                    self.go_on_after_fact(host, process.session);
                }
            }
            ProcessMessage::BeforeSuite => self.ship_before_suite(host, process),
            ProcessMessage::Spec { attempt, ordinal } => {
                self.spec_done(host, process, attempt, ordinal)
            }
        }
    }

    pub(crate) fn tell_end(
        &mut self,
        host: Host,
        process: ProcessId,
        end: ProcessEnd,
        complete: bool,
    ) {
        let suite = self.suites.remove(&(host, process));
        for news in suite.into_iter().flat_map(|suite| suite.unheard) {
            self.tell(host, process, news);
        }
        let last_output = String::new();
        self.tell(host, process, ProcessEvent::Ended { end, complete, last_output });
        self.gone(host, process);
    }

    pub(crate) fn go_on_after_fact(&mut self, host: Host, session: SessionId) {
        let waiting = self.suites.iter().filter(|((on, process), suite)| {
            *on == host && process.session == session && suite.stage == Stage::WaitingForFact
        });
        let waiting: Vec<ProcessId> = waiting.map(|((_, process), _)| *process).collect();
        if !self.agent(host).facts.contains_key(&session) {
            return;
        }
        for process in waiting {
            self.go_on(host, process);
        }
    }

    /// The process runs no group, and does what it was told to do next.
    pub(crate) fn go_on(&mut self, host: Host, process: ProcessId) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if matches!(suite.stage, Stage::Dying(_)) {
            return;
        }
        let next = suite.orders.next(process.number.is_first());
        self.rest(host, process, Stage::Idle);
        match next {
            Next::Begin { attempt, asks } => self.begin_group(host, process, attempt, asks),
            Next::Skip { attempt, .. } => {
                self.tell(host, process, ProcessEvent::NotRun { attempt });
                self.go_on(host, process);
            }
            Next::Ask => self.tell(host, process, ProcessEvent::WantsGroup),
            Next::Wait => {}
            Next::Finish => self.after_suite(host, process),
        }
    }

    fn begin_group(&mut self, host: Host, process: ProcessId, attempt: AttemptId, asks: bool) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.failed = false;
        self.tell(host, process, ProcessEvent::Started { attempt });
        if asks {
            self.tell(host, process, ProcessEvent::WantsGroup);
        }
        let group = self.setting.groups[&attempt.target][&attempt.group].clone();
        let cluster = self.suites[&(host, process)].cluster;
        let what = Activity::Group { attempt, serial: group.plan.serial };
        note!(self, "{process} on {} begins {attempt}", self.name(host));
        self.rules.begins(host, process, cluster, what);
        self.begin_spec(host, process, attempt, 0);
    }

    pub(crate) fn begin_spec(
        &mut self,
        host: Host,
        process: ProcessId,
        attempt: AttemptId,
        ordinal: u32,
    ) {
        let time = self.setting.groups[&attempt.target][&attempt.group].spec;
        self.step_after(host, process, Stage::Running { attempt, ordinal }, time);
    }

    fn after_suite(&mut self, host: Host, process: ProcessId) {
        let cluster = self.suites[&(host, process)].cluster;
        self.rules.begins(host, process, cluster, Activity::SuiteNode);
        let time = self.some_ms(20, 900);
        self.step_after(host, process, Stage::AfterSuite, time);
    }

    /// The state in which a spec ends.
    pub(crate) fn state_of(&self, suite: &Suite, attempt: AttemptId, ordinal: u32) -> SpecState {
        match self.setting.groups[&attempt.target][&attempt.group].nature {
            _ if suite.orders.is_interrupted() => SpecState::Interrupted,
            _ if self.setting.sickness_of(suite.cluster) == Some(ClusterDefect::Fails) => {
                SpecState::Failed
            }
            _ if self.setting.skips(spec_of(attempt.group, ordinal), suite.cluster) => {
                SpecState::Skipped
            }
            GroupBehavior::Fail => SpecState::Failed,
            _ => SpecState::Passed,
        }
    }

    /// A cluster answers again, so the processes that were held continue.
    pub(crate) fn let_go(&mut self, cluster: ClusterId) {
        let held = self
            .suites
            .iter()
            .filter(|(_, suite)| suite.cluster == cluster && suite.stage == Stage::Held);
        let held: Vec<(Host, ProcessId)> = held.map(|(key, _)| *key).collect();
        for (host, process) in held {
            self.go_on(host, process);
        }
    }

    pub(crate) fn cluster_lost(&self, cluster: ClusterId) -> LossCause {
        LossCause::ClusterLost { cluster: format!("c{cluster}") }
    }

    pub(crate) fn passed_fact() -> SessionFact {
        SessionFact::BeforeSuite { state: SpecState::Passed, data: None }
    }
}

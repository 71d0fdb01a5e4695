//! Simulates a suite process and its driver in the worker, following Ginkgo's protocol.

use std::time::Duration;

use multibeam_forecast::{PendingOrders, ProcessAction};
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
    pub(crate) orders: PendingOrders,
    /// For process 1: the target, and the serial groups that its filters select, which may differ from those
    /// that are assigned to it.
    pub(crate) share: (TargetId, Vec<GroupId>),
    /// Whether a spec of the running group has failed.
    pub(crate) failed: bool,
    /// The shipment that the ledger has not acknowledged yet.
    pub(crate) shipping: Option<crate::shipping::InFlightShipment>,
    /// A report that waits until `shipping` is acknowledged.
    pub(crate) next_report: Option<(AttemptId, u32)>,
    /// Events that wait until `shipping` is acknowledged.
    pub(crate) held_events: Vec<ProcessEvent>,
    /// Whether the process has exited, which its worker may not know yet.
    pub(crate) dead: bool,
    /// Set if the process has exited, but its last report is still in flight.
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
        let on_host = self.suites.keys().filter(|(suite_host, _)| *suite_host == host);
        on_host.map(|(_, process)| *process).collect()
    }

    pub(crate) fn start_suite(&mut self, host: Host, process: ProcessId, start: StartProcess) {
        let n = host - self.worker_host(0);
        let cluster = ClusterId(self.workers[n].placement.cluster);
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
            orders: PendingOrders::default(),
            share: (start.target, self.share_of(process, &start)),
            failed: false,
            shipping: None,
            next_report: None,
            held_events: Vec::new(),
            dead: false,
            ended: None,
        };
        self.suites.insert((host, process), suite);
        self.register_process(host, process);
        if self.lease_is_over(host) && self.fault != Some(Fault::GuardSleeps) {
            self.counts.count("started after the end of the lease");
            return self.kill(host, process, ProcessEnd::LeaseExpired, 60);
        }
        let time = self.random_ms(100, 900);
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

    /// Puts a process into a stage without a timer, which only an outside event ends.
    pub(crate) fn wait_in_stage(&mut self, host: Host, process: ProcessId, stage: Stage) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if !matches!(suite.stage, Stage::Dying(_)) {
            suite.stage = stage;
            suite.generation += 1;
        }
    }

    /// Kills a process. It is dead after at most this many milliseconds.
    pub(crate) fn kill(&mut self, host: Host, process: ProcessId, end: ProcessEnd, max_ms: u64) {
        let time = self.random_ms(1, max_ms);
        if self.suite_mut(host, process).is_some() {
            self.step_after(host, process, Stage::Dying(end), time);
        }
    }

    pub(crate) fn step_suite(&mut self, host: Host, process: ProcessId, generation: u64) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if suite.generation != generation {
            return;
        }
        let stage = suite.stage;
        match stage {
            Stage::Booting => {
                self.wait_in_stage(host, process, Stage::Waiting);
                self.notify_worker(host, process, ProcessMessage::Up);
            }
            Stage::BeforeSuite => {
                self.rules.end_activity(host, process);
                self.wait_in_stage(host, process, Stage::Waiting);
                self.notify_worker(host, process, ProcessMessage::BeforeSuite);
            }
            Stage::Running { attempt, ordinal } => self.spec_ends(host, process, attempt, ordinal),
            Stage::AfterSuite => self.exit_process(host, process, ProcessEnd::Exit(0), true),
            Stage::Dying(end) => self.exit_process(host, process, end, false),
            _ => {}
        }
    }

    /// Passes something to the worker. If the worker is paused, it waits.
    fn notify_worker(&mut self, host: Host, process: ProcessId, message: ProcessMessage) {
        self.set_timer(host, Duration::from_micros(200), Timer::FromProcess { process, message });
    }

    fn exit_process(&mut self, host: Host, process: ProcessId, end: ProcessEnd, complete: bool) {
        self.rules.end_activity(host, process);
        note!(self, "{process} on {} ends: {end}, complete: {complete}", self.name(host));
        if let Some(suite) = self.suite_mut(host, process) {
            suite.generation += 1;
            suite.stage = Stage::Dying(end);
            suite.dead = true;
        }
        if self.machines[host].up && self.agent(host).knows(process) {
            self.notify_worker(host, process, ProcessMessage::Ended { end, complete });
        } else {
            self.suites.remove(&(host, process));
        }
    }

    fn spec_ends(&mut self, host: Host, process: ProcessId, attempt: AttemptId, ordinal: u32) {
        let behavior = self.setting.groups[&attempt.target][&attempt.group].behavior;
        let stopped = self.suites[&(host, process)].orders.is_interrupted();
        let defect = self.setting.defect_of(self.suites[&(host, process)].cluster);
        let dies = !stopped
            && (behavior == GroupBehavior::Poison
                || defect == Some(ClusterDefect::Kills)
                || self.rng.permille(self.setting.spec_death));
        if dies {
            self.counts.count("spec killed its process");
            return self.exit_process(host, process, ProcessEnd::Signal(11), false);
        }
        let last = ordinal + 1 == self.reports(attempt);
        if last {
            self.rules.end_activity(host, process);
        }
        self.wait_in_stage(host, process, Stage::Waiting);
        self.notify_worker(host, process, ProcessMessage::Spec { attempt, ordinal });
    }

    pub(crate) fn reports(&self, attempt: AttemptId) -> u32 {
        self.setting.groups[&attempt.target][&attempt.group].plan.reports
    }

    pub(crate) fn on_process_message(
        &mut self,
        host: Host,
        process: ProcessId,
        message: ProcessMessage,
    ) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        match message {
            ProcessMessage::Ended { end, complete } => {
                let is_shipping = suite.shipping.is_some();
                if is_shipping && self.agent(host).processes.contains(&process) {
                    if let Some(suite) = self.suite_mut(host, process) {
                        suite.ended = Some((end, complete));
                    }
                } else {
                    self.drop_shipping(host, process);
                    self.report_exit(host, process, end, complete);
                }
            }
            _ if matches!(suite.stage, Stage::Dying(_)) => {}
            ProcessMessage::Up => {
                self.send_event(host, process, ProcessEvent::Up);
                if process.number.is_first() {
                    let cluster = self.suites[&(host, process)].cluster;
                    self.rules.start_activity(host, process, cluster, Activity::SuiteNode);
                    let time = self.random_ms(50, 1_500);
                    self.step_after(host, process, Stage::BeforeSuite, time);
                } else {
                    self.wait_in_stage(host, process, Stage::WaitingForFact);
                    self.advance_after_fact(host, process.session);
                }
            }
            ProcessMessage::BeforeSuite => self.ship_before_suite(host, process),
            ProcessMessage::Spec { attempt, ordinal } => {
                self.spec_done(host, process, attempt, ordinal)
            }
        }
    }

    pub(crate) fn report_exit(
        &mut self,
        host: Host,
        process: ProcessId,
        end: ProcessEnd,
        complete: bool,
    ) {
        let suite = self.suites.remove(&(host, process));
        for event in suite.into_iter().flat_map(|suite| suite.held_events) {
            self.send_event(host, process, event);
        }
        let last_output = String::new();
        self.send_event(host, process, ProcessEvent::Ended { end, complete, last_output });
        self.unregister_process(host, process);
    }

    pub(crate) fn advance_after_fact(&mut self, host: Host, session: SessionId) {
        let waiting = self.suites.iter().filter(|((suite_host, process), suite)| {
            *suite_host == host
                && process.session == session
                && suite.stage == Stage::WaitingForFact
        });
        let waiting: Vec<ProcessId> = waiting.map(|((_, process), _)| *process).collect();
        if !self.agent(host).facts.contains_key(&session) {
            return;
        }
        for process in waiting {
            self.advance_process(host, process);
        }
    }

    /// Lets a process that runs no group follow its next order.
    pub(crate) fn advance_process(&mut self, host: Host, process: ProcessId) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        if matches!(suite.stage, Stage::Dying(_)) {
            return;
        }
        let next = suite.orders.next(process.number.is_first());
        self.wait_in_stage(host, process, Stage::Idle);
        match next {
            ProcessAction::Begin { attempt, asks } => {
                self.start_group(host, process, attempt, asks)
            }
            ProcessAction::Skip { attempt, .. } => {
                self.send_event(host, process, ProcessEvent::NotRun { attempt });
                self.advance_process(host, process);
            }
            ProcessAction::Ask => self.send_event(host, process, ProcessEvent::WantsGroup),
            ProcessAction::Wait => {}
            ProcessAction::Finish => self.after_suite(host, process),
        }
    }

    fn start_group(&mut self, host: Host, process: ProcessId, attempt: AttemptId, asks: bool) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.failed = false;
        self.send_event(host, process, ProcessEvent::Started { attempt });
        if asks {
            self.send_event(host, process, ProcessEvent::WantsGroup);
        }
        let group = self.setting.groups[&attempt.target][&attempt.group].clone();
        let cluster = self.suites[&(host, process)].cluster;
        let activity = Activity::Group { attempt, serial: group.plan.serial };
        note!(self, "{process} on {} begins {attempt}", self.name(host));
        self.rules.start_activity(host, process, cluster, activity);
        self.start_spec(host, process, attempt, 0);
    }

    pub(crate) fn start_spec(
        &mut self,
        host: Host,
        process: ProcessId,
        attempt: AttemptId,
        ordinal: u32,
    ) {
        let time = self.setting.groups[&attempt.target][&attempt.group].spec_duration;
        self.step_after(host, process, Stage::Running { attempt, ordinal }, time);
    }

    fn after_suite(&mut self, host: Host, process: ProcessId) {
        let cluster = self.suites[&(host, process)].cluster;
        self.rules.start_activity(host, process, cluster, Activity::SuiteNode);
        let time = self.random_ms(20, 900);
        self.step_after(host, process, Stage::AfterSuite, time);
    }

    /// The state in which a spec ends.
    pub(crate) fn state_of(&self, suite: &Suite, attempt: AttemptId, ordinal: u32) -> SpecState {
        match self.setting.groups[&attempt.target][&attempt.group].behavior {
            _ if suite.orders.is_interrupted() => SpecState::Interrupted,
            _ if self.setting.defect_of(suite.cluster) == Some(ClusterDefect::Fails) => {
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
    pub(crate) fn release_held_processes(&mut self, cluster: ClusterId) {
        let held = self
            .suites
            .iter()
            .filter(|(_, suite)| suite.cluster == cluster && suite.stage == Stage::Held);
        let held: Vec<(Host, ProcessId)> = held.map(|(key, _)| *key).collect();
        for (host, process) in held {
            self.advance_process(host, process);
        }
    }

    pub(crate) fn cluster_lost(&self, cluster: ClusterId) -> LossCause {
        LossCause::ClusterLost { cluster: format!("c{cluster}") }
    }

    pub(crate) fn passed_fact() -> SessionFact {
        SessionFact::BeforeSuite { state: SpecState::Passed, data: None }
    }
}

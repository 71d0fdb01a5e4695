//! A suite process as the scheduler sees it through its worker.

use std::time::Duration;

use multibeam_forecast::{PendingOrders, ProcessAction};
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact, StartProcess, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, GroupId, LossCause, ProcessId, SessionId, SpecIndex, SpecState, TargetId, WorkerId,
};

use super::cluster_fault::{STALL_TIME, Symptom};
use super::ledger::{LAST_SPEC, State};
use super::plan::{GroupBehavior, SimGroup};
use super::world::{Event, World};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Stage {
    Booting,
    BeforeSuite,
    WaitFact,
    Idle,
    Running { attempt: AttemptId, left: u32 },
    AfterSuite,
}

#[derive(Clone, Debug)]
pub(crate) struct SimProcess {
    pub(crate) id: ProcessId,
    pub(crate) worker: WorkerId,
    target: TargetId,
    share: Vec<GroupId>,
    stage: Stage,
    generation: u64,
    orders: PendingOrders,
    /// The group that it runs, or ran last.
    group: Option<SimGroup>,
}

impl SimProcess {
    pub(crate) fn new(id: ProcessId, worker: WorkerId, start: &StartProcess) -> Self {
        Self {
            id,
            worker,
            target: start.target,
            share: start.serial_share.clone(),
            stage: Stage::Booting,
            generation: 0,
            orders: PendingOrders::default(),
            group: None,
        }
    }

    pub(crate) fn before_suite_passed(fact: &SessionFact) -> Option<bool> {
        match fact {
            SessionFact::BeforeSuite { state, .. } => Some(!state.is_failure()),
            SessionFact::ReportBeforeSuite { .. } => None,
        }
    }
}

impl World {
    fn process_mut(&mut self, id: ProcessId) -> &mut SimProcess {
        self.processes.get_mut(&id).expect("the caller has looked")
    }

    fn send_event(&mut self, id: ProcessId, event: ProcessEvent) {
        let worker = self.process_mut(id).worker.clone();
        self.report_event(id, &worker, event);
    }

    fn enter_stage(&mut self, id: ProcessId, stage: Stage, time: Duration) {
        let process = self.process_mut(id);
        process.stage = stage;
        process.generation += 1;
        let generation = process.generation;
        self.schedule_in(time, Event::Timer(id, generation));
    }

    fn random_startup_time(&mut self) -> Duration {
        let (low, high) = self.scenario.startup;
        Duration::from_millis(self.rng.range(low, high))
    }

    pub(crate) fn apply_order(&mut self, id: ProcessId, order: ProcessOrder) {
        if !self.processes.contains_key(&id) {
            return;
        }
        match &order {
            ProcessOrder::Start(_) => {
                if self.scenario.startup.1 > 0 && self.rng.chance(self.scenario.faults.boot_death) {
                    let end = if self.rng.chance(50) {
                        ProcessEnd::NotStarted
                    } else {
                        ProcessEnd::Exit(2)
                    };
                    return self.die(id, end, false);
                }
                let time = self.random_startup_time();
                return self.enter_stage(id, Stage::Booting, time);
            }
            ProcessOrder::HandOut { .. } => {
                assert!(self.process_mut(id).orders.queued.is_none(), "one is queued, not two");
            }
            ProcessOrder::TakeBack { .. } => {
                let Some(event) = self.process_mut(id).orders.apply(order) else {
                    return self.cover("taken back too late");
                };
                self.cover("taken back");
                return self.send_event(id, event);
            }
            ProcessOrder::NoMoreGroups => {}
            ProcessOrder::SerialPhase { attempts } => {
                assert!(id.number.is_first());
                let others = self.processes.keys().filter(|p| p.session == id.session).count();
                assert_eq!(others, 1, "the serial phase begins when the others are gone");
                let (target, share) =
                    (self.process_mut(id).target, self.process_mut(id).share.clone());
                for attempt in attempts {
                    assert!(attempt.target == target && share.contains(&attempt.group));
                }
                let orders = &self.process_mut(id).orders;
                if !orders.is_interrupted() && !orders.skips {
                    // It would also run the rest of its share, even if that has results.
                    let all = attempts.len() == share.len();
                    assert!(all, "process 1 runs serial groups without an attempt");
                }
            }
            ProcessOrder::Stop(mode) => return self.stop(id, *mode),
        }
        self.process_mut(id).orders.apply(order);
        self.advance(id);
    }

    fn stop(&mut self, id: ProcessId, mode: StopMode) {
        if mode == StopMode::Recall {
            self.cover("recalled");
            let orders = &self.process_mut(id).orders;
            // If the ledger has refused its serial groups it still waits for them, and is killed as soon as the
            // scheduler hears of that.
            let serial = orders.serial.is_some() || orders.released && id.number.is_first();
            assert!(serial, "only a process 1 at its serial groups is recalled");
        }
        self.process_mut(id).orders.apply(ProcessOrder::Stop(mode));
        if mode == StopMode::Recall {
            return;
        }
        if mode == StopMode::Kill {
            return self.die(id, ProcessEnd::Signal(9), false);
        }
        match self.process_mut(id).stage {
            Stage::Running { attempt, .. } => {
                let behavior = self.group(id).behavior;
                if behavior != GroupBehavior::HardHang {
                    let time = Duration::from_millis(self.rng.range(1, 9_000));
                    self.enter_stage(id, Stage::Running { attempt, left: 0 }, time);
                } else if mode == StopMode::Hung {
                    let grace = self.scenario.config.limits.grace;
                    self.enter_stage(id, Stage::Running { attempt, left: 0 }, grace);
                }
            }
            Stage::AfterSuite => {}
            _ => {
                self.process_mut(id).stage = Stage::Idle;
                self.advance(id);
            }
        }
    }

    fn group(&self, id: ProcessId) -> SimGroup {
        self.processes[&id].group.clone().expect("it has begun one")
    }

    pub(crate) fn advance_session(&mut self, session: SessionId) {
        let ids: Vec<_> = self.processes.keys().filter(|p| p.session == session).copied().collect();
        for id in ids {
            self.advance(id);
        }
    }

    fn advance(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get(&id) else { return };
        match process.stage {
            Stage::WaitFact => {
                if let Some(passed) = self.workers[&process.worker].facts.get(&id.session).copied()
                {
                    let process = self.process_mut(id);
                    process.orders.skips |= !passed;
                    process.stage = Stage::Idle;
                    self.advance(id);
                }
            }
            Stage::Idle => {
                let next = self.process_mut(id).orders.next(id.number.is_first());
                self.perform_action(id, next);
            }
            _ => {}
        }
    }

    fn perform_action(&mut self, id: ProcessId, next: ProcessAction) {
        let serial = self.process_mut(id).orders.serial.is_some();
        match next {
            ProcessAction::Begin { attempt, asks } => {
                // The scheduler must work without a `Started` event for serial groups.
                if !serial {
                    self.send_event(id, ProcessEvent::Started { attempt });
                }
                if asks {
                    self.send_event(id, ProcessEvent::WantsGroup);
                }
                self.start_attempt(id, attempt);
            }
            ProcessAction::Skip { attempt, asks } => {
                self.send_event(id, ProcessEvent::NotRun { attempt });
                if asks {
                    self.send_event(id, ProcessEvent::WantsGroup);
                }
                // In the parallel phase, the process waits for the scheduler's response.
                if serial {
                    self.advance(id);
                }
            }
            ProcessAction::Ask => self.send_event(id, ProcessEvent::WantsGroup),
            ProcessAction::Wait => {}
            ProcessAction::Finish => {
                let time = self.random_startup_time();
                self.enter_stage(id, Stage::AfterSuite, time);
            }
        }
    }

    fn start_attempt(&mut self, id: ProcessId, attempt: AttemptId) {
        self.check_attempt_start(id, attempt);
        let group = self.effective_group(id, attempt);
        self.process_mut(id).group = Some(group.clone());
        let reports = group.plan.reports;
        let stage = Stage::Running { attempt, left: reports };
        if matches!(group.behavior, GroupBehavior::Hang | GroupBehavior::HardHang) {
            let process = self.process_mut(id);
            process.stage = stage;
            process.generation += 1;
        } else {
            self.enter_stage(id, stage, group.duration / reports);
        }
    }

    pub(crate) fn timer(&mut self, id: ProcessId, generation: u64) {
        let Some(process) = self.processes.get(&id) else { return };
        if process.generation != generation {
            return;
        }
        match process.stage {
            Stage::Booting => {
                self.send_event(id, ProcessEvent::Up);
                if id.number.is_first() {
                    let stalls = self.symptom(id, None) == Symptom::Stalls;
                    let time = if stalls { STALL_TIME } else { self.random_startup_time() };
                    self.enter_stage(id, Stage::BeforeSuite, time);
                } else {
                    self.process_mut(id).stage = Stage::WaitFact;
                    self.advance(id);
                }
            }
            Stage::BeforeSuite => self.before_suite(id),
            Stage::Running { attempt, left } => self.spec_ends(id, attempt, left),
            Stage::AfterSuite => self.die(id, ProcessEnd::Exit(0), true),
            _ => {}
        }
    }

    fn before_suite(&mut self, id: ProcessId) {
        if self.rng.chance(self.scenario.faults.before_suite_death) {
            return self.die(id, ProcessEnd::Exit(2), false);
        }
        let (_, cluster) = self.target_and_cluster(id.session);
        let failed = self.scenario.bad_before_suite.contains(&cluster);
        if failed {
            self.cover("before-suite failed");
        }
        let state = if failed { SpecState::Failed } else { SpecState::Passed };
        let fact = SessionFact::BeforeSuite { state, data: None };
        self.ledger.record_fact(id.session, fact.clone());
        self.send_event(id, ProcessEvent::Fact(fact));
        let worker = self.process_mut(id).worker.clone();
        if let Some(worker) = self.workers.get_mut(&worker) {
            worker.facts.entry(id.session).or_insert(!failed);
        }
        let process = self.process_mut(id);
        process.orders.skips |= failed;
        process.stage = Stage::Idle;
        self.advance_session(id.session);
    }

    fn spec_ends(&mut self, id: ProcessId, attempt: AttemptId, left: u32) {
        let group = self.group(id);
        let orders = &self.process_mut(id).orders;
        let stopped = orders.stop.filter(|_| orders.is_interrupted());
        if group.behavior == GroupBehavior::HardHang
            || group.behavior == GroupBehavior::Poison && stopped.is_none()
        {
            let end = if stopped.is_some() { ProcessEnd::Signal(9) } else { ProcessEnd::Exit(1) };
            return self.die(id, end, false);
        }
        if group.behavior == GroupBehavior::Killed {
            return self.die(id, ProcessEnd::Signal(9), false);
        }
        if stopped.is_none() && self.rng.chance(self.scenario.faults.spec_death) {
            return self.die(id, ProcessEnd::Signal(11), false);
        }
        match group.behavior {
            GroupBehavior::Mismatch if stopped.is_none() => {
                self.send_event(id, ProcessEvent::Mismatch { message: "another spec".to_owned() });
            }
            GroupBehavior::Abort if stopped.is_none() => self.send_event(id, ProcessEvent::Aborted),
            _ => {}
        }
        if left > 1 {
            self.ledger.reported.insert(attempt);
            let state = SpecState::Passed;
            let spec = SpecIndex(group.plan.reports - left);
            self.send_event(
                id,
                ProcessEvent::SpecDone {
                    attempt,
                    spec,
                    state,
                    run_time_us: 1,
                    message: String::new(),
                },
            );
            return self.enter_stage(
                id,
                Stage::Running { attempt, left: left - 1 },
                group.duration / group.plan.reports,
            );
        }
        self.ended_spec(id);
        let (_, cluster) = self.target_and_cluster(id.session);
        let not_run = (stopped.is_some() && self.rng.chance(30))
            || self.rng.chance(self.scenario.faults.not_run);
        if not_run {
            self.process_mut(id).orders.skips = true;
            self.ledger.abandoned.insert(attempt);
            self.send_event(id, ProcessEvent::NotRun { attempt });
        } else if self.unready.contains(&cluster) {
            let cause = LossCause::ClusterLost { cluster: "c".to_owned() };
            self.ledger.reported.insert(attempt);
            self.ledger.abandoned.insert(attempt);
            self.send_event(id, ProcessEvent::Lost { attempt, cause });
        } else {
            let failed = !matches!(group.behavior, GroupBehavior::Pass | GroupBehavior::Skip)
                || stopped.is_some();
            let mut state = if failed { SpecState::Failed } else { SpecState::Passed };
            if group.behavior == GroupBehavior::Skip && !failed {
                self.ledger.skipped.insert(attempt);
                state = SpecState::Skipped;
            }
            if self.cluster_fault.is_some() {
                let (spec, message) = (LAST_SPEC, String::new());
                let done = ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message };
                self.send_event(id, done);
            }
            let state = self.ledger.state(attempt).expect("handed out");
            assert_eq!(*state, State::Live, "{attempt} runs although it is over");
            *state = State::Sealed { failed };
            self.send_event(id, ProcessEvent::Sealed { attempt, failed });
            let worker = self.process_mut(id).worker.clone();
            self.cover_partitioned_seal(attempt, &worker);
            // The ledger has the seal, but the event may be lost together with the worker.
            if self.rng.chance(self.scenario.faults.worker_loss / 20) {
                let worker = self.process_mut(id).worker.clone();
                self.schedule_in(Duration::ZERO, Event::LoseWorker(worker));
            }
        }
        self.process_mut(id).stage = Stage::Idle;
        self.advance(id);
    }

    pub(crate) fn die(&mut self, id: ProcessId, end: ProcessEnd, complete: bool) {
        let last_output = if complete { String::new() } else { "boom".to_owned() };
        self.send_event(id, ProcessEvent::Ended { end, complete, last_output });
        self.leave_behind(id);
        self.processes.remove(&id);
    }
}

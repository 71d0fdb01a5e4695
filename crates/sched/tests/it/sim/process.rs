//! A suite process as the scheduler sees it through its worker.

use std::time::Duration;

use multibeam_forecast::{Next, Orders};
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact, StartProcess, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{
    AttemptId, GroupId, LossCause, ProcessId, SessionId, SpecIndex, SpecState, TargetId, WorkerId,
};

use super::ledger::{LAST_SPEC, State};
use super::plan::{GroupBehavior, SimGroup};
use super::sickness::{STALL, Symptom};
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
    orders: Orders,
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
            orders: Orders::default(),
            group: None,
        }
    }

    pub(crate) fn fact_of(fact: &SessionFact) -> Option<bool> {
        match fact {
            SessionFact::BeforeSuite { state, .. } => Some(!state.is_failure()),
            SessionFact::ReportBeforeSuite { .. } => None,
        }
    }
}

impl World {
    fn p(&mut self, id: ProcessId) -> &mut SimProcess {
        self.processes.get_mut(&id).expect("the caller has looked")
    }

    fn send_news(&mut self, id: ProcessId, news: ProcessEvent) {
        let worker = self.p(id).worker.clone();
        self.news(id, &worker, news);
    }

    fn wait(&mut self, id: ProcessId, stage: Stage, time: Duration) {
        let process = self.p(id);
        process.stage = stage;
        process.generation += 1;
        let generation = process.generation;
        self.at(time, Event::Timer(id, generation));
    }

    fn startup(&mut self) -> Duration {
        let (low, high) = self.setting.startup;
        Duration::from_millis(self.rng.range(low, high))
    }

    pub(crate) fn obey(&mut self, id: ProcessId, order: ProcessOrder) {
        if !self.processes.contains_key(&id) {
            return;
        }
        match &order {
            ProcessOrder::Start(_) => {
                if self.setting.startup.1 > 0 && self.rng.chance(self.setting.faults.boot_death) {
                    let end = if self.rng.chance(50) {
                        ProcessEnd::NotStarted
                    } else {
                        ProcessEnd::Exit(2)
                    };
                    return self.die(id, end, false);
                }
                let time = self.startup();
                return self.wait(id, Stage::Booting, time);
            }
            ProcessOrder::HandOut { .. } => {
                assert!(self.p(id).orders.queued.is_none(), "one is queued, not two");
            }
            ProcessOrder::TakeBack { .. } => {
                let Some(news) = self.p(id).orders.take(order) else {
                    return self.saw("taken back too late");
                };
                self.saw("taken back");
                return self.send_news(id, news);
            }
            ProcessOrder::NoMoreGroups => {}
            ProcessOrder::SerialPhase { attempts } => {
                assert!(id.number.is_first());
                let others = self.processes.keys().filter(|p| p.session == id.session).count();
                assert_eq!(others, 1, "the serial phase begins when the others are gone");
                let (target, share) = (self.p(id).target, self.p(id).share.clone());
                for attempt in attempts {
                    assert!(attempt.target == target && share.contains(&attempt.group));
                }
                let orders = &self.p(id).orders;
                if !orders.is_interrupted() && !orders.skips {
                    // It would also run the rest of its share, even if that has results.
                    let all = attempts.len() == share.len();
                    assert!(all, "process 1 runs serial groups without an attempt");
                }
            }
            ProcessOrder::Stop(how) => return self.stop(id, *how),
        }
        self.p(id).orders.take(order);
        self.poke(id);
    }

    fn stop(&mut self, id: ProcessId, how: StopMode) {
        if how == StopMode::Recall {
            self.saw("recalled");
            let orders = &self.p(id).orders;
            // If the ledger has refused its serial groups it still waits for them, and is killed as soon as the
            // scheduler hears of that.
            let serial = orders.serial.is_some() || orders.released && id.number.is_first();
            assert!(serial, "only a process 1 at its serial groups is recalled");
        }
        self.p(id).orders.take(ProcessOrder::Stop(how));
        if how == StopMode::Recall {
            return;
        }
        if how == StopMode::Kill {
            return self.die(id, ProcessEnd::Signal(9), false);
        }
        match self.p(id).stage {
            Stage::Running { attempt, .. } => {
                let nature = self.group(id).nature;
                if nature != GroupBehavior::HardHang {
                    let time = Duration::from_millis(self.rng.range(1, 9_000));
                    self.wait(id, Stage::Running { attempt, left: 0 }, time);
                } else if how == StopMode::Hung {
                    let grace = self.setting.shape.limits.grace;
                    self.wait(id, Stage::Running { attempt, left: 0 }, grace);
                }
            }
            Stage::AfterSuite => {}
            _ => {
                self.p(id).stage = Stage::Idle;
                self.poke(id);
            }
        }
    }

    fn group(&self, id: ProcessId) -> SimGroup {
        self.processes[&id].group.clone().expect("it has begun one")
    }

    pub(crate) fn poke_session(&mut self, session: SessionId) {
        let ids: Vec<_> = self.processes.keys().filter(|p| p.session == session).copied().collect();
        for id in ids {
            self.poke(id);
        }
    }

    fn poke(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get(&id) else { return };
        match process.stage {
            Stage::WaitFact => {
                if let Some(passed) = self.workers[&process.worker].facts.get(&id.session).copied()
                {
                    let process = self.p(id);
                    process.orders.skips |= !passed;
                    process.stage = Stage::Idle;
                    self.poke(id);
                }
            }
            Stage::Idle => {
                let next = self.p(id).orders.next(id.number.is_first());
                self.follow(id, next);
            }
            _ => {}
        }
    }

    fn follow(&mut self, id: ProcessId, next: Next) {
        let serial = self.p(id).orders.serial.is_some();
        match next {
            Next::Begin { attempt, asks } => {
                // The scheduler has to manage without news of the beginning of a serial group.
                if !serial {
                    self.send_news(id, ProcessEvent::Started { attempt });
                }
                if asks {
                    self.send_news(id, ProcessEvent::WantsGroup);
                }
                self.begin(id, attempt);
            }
            Next::Skip { attempt, asks } => {
                self.send_news(id, ProcessEvent::NotRun { attempt });
                if asks {
                    self.send_news(id, ProcessEvent::WantsGroup);
                }
                // In the parallel part, it waits for what the scheduler makes of that.
                if serial {
                    self.poke(id);
                }
            }
            Next::Ask => self.send_news(id, ProcessEvent::WantsGroup),
            Next::Wait => {}
            Next::Finish => {
                let time = self.startup();
                self.wait(id, Stage::AfterSuite, time);
            }
        }
    }

    fn begin(&mut self, id: ProcessId, attempt: AttemptId) {
        self.began(id, attempt);
        let group = self.behaviour(id, attempt);
        self.p(id).group = Some(group.clone());
        let reports = group.plan.reports;
        let stage = Stage::Running { attempt, left: reports };
        if matches!(group.nature, GroupBehavior::Hang | GroupBehavior::HardHang) {
            let process = self.p(id);
            process.stage = stage;
            process.generation += 1;
        } else {
            self.wait(id, stage, group.takes / reports);
        }
    }

    pub(crate) fn timer(&mut self, id: ProcessId, generation: u64) {
        let Some(process) = self.processes.get(&id) else { return };
        if process.generation != generation {
            return;
        }
        match process.stage {
            Stage::Booting => {
                self.send_news(id, ProcessEvent::Up);
                if id.number.is_first() {
                    let stalls = self.symptom(id, None) == Symptom::Stalls;
                    let time = if stalls { STALL } else { self.startup() };
                    self.wait(id, Stage::BeforeSuite, time);
                } else {
                    self.p(id).stage = Stage::WaitFact;
                    self.poke(id);
                }
            }
            Stage::BeforeSuite => self.before_suite(id),
            Stage::Running { attempt, left } => self.spec_ends(id, attempt, left),
            Stage::AfterSuite => self.die(id, ProcessEnd::Exit(0), true),
            _ => {}
        }
    }

    fn before_suite(&mut self, id: ProcessId) {
        if self.rng.chance(self.setting.faults.before_suite_death) {
            return self.die(id, ProcessEnd::Exit(2), false);
        }
        let (_, cluster) = self.place(id.session);
        let failed = self.setting.bad_before_suite.contains(&cluster);
        if failed {
            self.saw("before-suite failed");
        }
        let state = if failed { SpecState::Failed } else { SpecState::Passed };
        let fact = SessionFact::BeforeSuite { state, data: None };
        self.ledger.state_fact(id.session, fact.clone());
        self.send_news(id, ProcessEvent::Fact(fact));
        let worker = self.p(id).worker.clone();
        if let Some(worker) = self.workers.get_mut(&worker) {
            worker.facts.entry(id.session).or_insert(!failed);
        }
        let process = self.p(id);
        process.orders.skips |= failed;
        process.stage = Stage::Idle;
        self.poke_session(id.session);
    }

    fn spec_ends(&mut self, id: ProcessId, attempt: AttemptId, left: u32) {
        let group = self.group(id);
        let orders = &self.p(id).orders;
        let stopped = orders.stop.filter(|_| orders.is_interrupted());
        if group.nature == GroupBehavior::HardHang
            || group.nature == GroupBehavior::Poison && stopped.is_none()
        {
            let end = if stopped.is_some() { ProcessEnd::Signal(9) } else { ProcessEnd::Exit(1) };
            return self.die(id, end, false);
        }
        if group.nature == GroupBehavior::Killed {
            return self.die(id, ProcessEnd::Signal(9), false);
        }
        if stopped.is_none() && self.rng.chance(self.setting.faults.spec_death) {
            return self.die(id, ProcessEnd::Signal(11), false);
        }
        match group.nature {
            GroupBehavior::Mismatch if stopped.is_none() => {
                self.send_news(id, ProcessEvent::Mismatch { message: "another spec".to_owned() });
            }
            GroupBehavior::Abort if stopped.is_none() => self.send_news(id, ProcessEvent::Aborted),
            _ => {}
        }
        if left > 1 {
            self.ledger.reported.insert(attempt);
            let state = SpecState::Passed;
            let spec = SpecIndex(group.plan.reports - left);
            self.send_news(
                id,
                ProcessEvent::SpecDone {
                    attempt,
                    spec,
                    state,
                    run_time_us: 1,
                    message: String::new(),
                },
            );
            return self.wait(
                id,
                Stage::Running { attempt, left: left - 1 },
                group.takes / group.plan.reports,
            );
        }
        self.ended_spec(id);
        let (_, cluster) = self.place(id.session);
        let not_run = (stopped.is_some() && self.rng.chance(30))
            || self.rng.chance(self.setting.faults.not_run);
        if not_run {
            self.p(id).orders.skips = true;
            self.ledger.let_go.insert(attempt);
            self.send_news(id, ProcessEvent::NotRun { attempt });
        } else if self.unready.contains(&cluster) {
            let cause = LossCause::ClusterLost { cluster: "c".to_owned() };
            self.ledger.reported.insert(attempt);
            self.ledger.let_go.insert(attempt);
            self.send_news(id, ProcessEvent::Lost { attempt, cause });
        } else {
            let failed = !matches!(group.nature, GroupBehavior::Pass | GroupBehavior::Skip)
                || stopped.is_some();
            let mut state = if failed { SpecState::Failed } else { SpecState::Passed };
            if group.nature == GroupBehavior::Skip && !failed {
                self.ledger.skipped.insert(attempt);
                state = SpecState::Skipped;
            }
            if self.sickness.is_some() {
                let (spec, message) = (LAST_SPEC, String::new());
                let done = ProcessEvent::SpecDone { attempt, spec, state, run_time_us: 1, message };
                self.send_news(id, done);
            }
            let state = self.ledger.state(attempt).expect("handed out");
            assert_eq!(*state, State::Live, "{attempt} runs although it is over");
            *state = State::Sealed { failed };
            self.send_news(id, ProcessEvent::Sealed { attempt, failed });
            let worker = self.p(id).worker.clone();
            self.notice_unheard(attempt, &worker);
            // The ledger has it, but the news may be lost together with the worker.
            if self.rng.chance(self.setting.faults.worker_loss / 20) {
                let worker = self.p(id).worker.clone();
                self.at(Duration::ZERO, Event::LoseWorker(worker));
            }
        }
        self.p(id).stage = Stage::Idle;
        self.poke(id);
    }

    pub(crate) fn die(&mut self, id: ProcessId, end: ProcessEnd, complete: bool) {
        let last_output = if complete { String::new() } else { "boom".to_owned() };
        self.send_news(id, ProcessEvent::Ended { end, complete, last_output });
        self.leave_behind(id);
        self.processes.remove(&id);
    }
}

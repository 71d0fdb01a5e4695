//! The simulated workers of a forecast: how suite processes follow the scheduler's orders. An attempt is one execution
//! of a group (a single spec or an Ordered container).

use std::time::Duration;

use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::run::Limits;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, SessionId, SpecState, WorkerId};
use multibeam_sched::{Input, Order};

use crate::orders::{PendingOrders, ProcessAction};
use crate::process::{Process, Stage};
use crate::schedule::{GroupExecution, ProcessLifetime};
use crate::simulation::{Event, Simulation};

impl Simulation<'_> {
    pub(crate) fn send_event(&mut self, process: ProcessId, event: ProcessEvent) {
        let Some(worker) = self.processes.get(&process).map(|p| p.worker.clone()) else {
            return;
        };
        let event = Event::WorkerInput(worker, Input::Process { process, news: event });
        self.schedule_after(self.scenario.costs.latency, event);
    }

    /// Applies a scheduler order to a simulated process. A start order that carries setup results (`facts`) means that
    /// the before-suite is already done.
    pub(crate) fn handle_order(&mut self, order: Order) {
        let Order { worker, process: id, order } = order;
        if !self.workers.contains_key(&worker) {
            return;
        }
        if let ProcessOrder::Start(start) = &order {
            let Some(&(target, cluster)) = self.sessions.get(&id.session) else {
                return;
            };
            if !start.facts.is_empty() {
                self.before_suite_done.insert((id.session, worker.clone()));
            }
            let process = Process {
                id,
                worker,
                target,
                cluster,
                started_at: self.now,
                group_started_at: self.now,
                stage: Stage::Booting,
                stage_number: 0,
                orders: PendingOrders::default(),
            };
            self.processes.insert(id, process);
            // CPU contention on the cluster slows the start too, because small clusters often run on the worker's host.
            let boot = self.scenario.costs.boot.mul_f64(self.scheduler.cpu_contention(cluster));
            return self.enter_stage(id, Stage::Booting, boot);
        }
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        if order == ProcessOrder::Stop(StopMode::Kill) {
            return self.exit_process(id, false);
        }
        if let Some(event) = process.orders.apply(order) {
            self.send_event(id, event);
        }
        self.advance_process(id);
    }

    pub(crate) fn notify_before_suite_done(&mut self, worker: WorkerId, session: SessionId) {
        let affected = self.processes.values().filter(|p| p.id.session == session);
        let affected: Vec<_> = affected.filter(|p| p.worker == worker).map(|p| p.id).collect();
        self.before_suite_done.insert((session, worker));
        for id in affected {
            self.advance_process(id);
        }
    }

    pub(crate) fn kill_cluster(&mut self, cluster: ClusterId) {
        let lost: Vec<_> =
            self.workers.iter().filter(|(_, c)| **c == cluster).map(|(w, _)| w.clone()).collect();
        let loss_timeout = Limits::default().worker_loss_timeout();
        for worker in lost {
            self.workers.remove(&worker);
            let affected = self.processes.values().filter(|p| p.worker == worker);
            for id in affected.map(|p| p.id).collect::<Vec<_>>() {
                self.remove_process(id);
            }
            self.schedule_after(loss_timeout, Event::SchedulerInput(Input::WorkerLost { worker }));
        }
    }

    /// Starts a stage that lasts `time`.
    fn enter_stage(&mut self, id: ProcessId, stage: Stage, time: Duration) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        process.stage = stage;
        process.stage_number += 1;
        let stage_number = process.stage_number;
        let cluster = process.cluster;
        let pace = self.scenario.clusters.get(cluster.0 as usize).map_or(100, |c| c.pace);
        self.schedule_after(time * pace / 100, Event::Timer(id, stage_number));
    }

    /// Moves a process on when the timer of its current stage expires. A finished group is reported as `Sealed`
    /// (complete).
    pub(crate) fn finish_stage(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        match process.stage {
            Stage::Booting if process.is_first() => {
                self.enter_stage(id, Stage::BeforeSuite, self.scenario.costs.before_suite);
            }
            Stage::Booting => {
                process.stage = Stage::Waiting;
                self.advance_process(id);
            }
            Stage::BeforeSuite => {
                process.stage = Stage::Idle;
                let worker = process.worker.clone();
                let fact = SessionFact::BeforeSuite { state: SpecState::Passed, data: None };
                self.send_event(id, ProcessEvent::Fact(fact));
                self.notify_before_suite_done(worker, id.session);
            }
            Stage::Running(attempt) => {
                process.stage = Stage::Idle;
                self.record_execution(id, attempt, true);
                self.send_event(id, ProcessEvent::Sealed { attempt, failed: false });
                self.advance_process(id);
            }
            Stage::AfterSuite => self.exit_process(id, true),
            Stage::Waiting | Stage::Idle => {}
        }
    }

    /// Lets a process continue, if it can.
    pub(crate) fn advance_process(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        match process.stage {
            Stage::Waiting
                if self.before_suite_done.contains(&(id.session, process.worker.clone())) =>
            {
                process.stage = Stage::Idle;
                self.advance_process(id);
            }
            Stage::Idle => {
                let next = process.orders.next(process.is_first());
                self.perform_action(id, next);
            }
            _ => {}
        }
    }

    fn perform_action(&mut self, id: ProcessId, next: ProcessAction) {
        match next {
            ProcessAction::Begin { attempt, asks } => {
                self.send_event(id, ProcessEvent::Started { attempt });
                if asks {
                    self.send_event(id, ProcessEvent::WantsGroup);
                }
                self.start_group(id, attempt);
            }
            ProcessAction::Skip { attempt, .. } => {
                self.send_event(id, ProcessEvent::NotRun { attempt });
                self.advance_process(id);
            }
            ProcessAction::Ask => self.send_event(id, ProcessEvent::WantsGroup),
            ProcessAction::Wait => {}
            ProcessAction::Finish => {
                self.enter_stage(id, Stage::AfterSuite, self.scenario.costs.after_suite)
            }
        }
    }

    fn start_group(&mut self, id: ProcessId, attempt: AttemptId) {
        let key = (attempt.target, attempt.group);
        let duration = self.durations.get(&key).copied();
        let duration = duration.or_else(|| self.plans.get(&key).map(|plan| plan.expected));
        if let Some(process) = self.processes.get_mut(&id) {
            process.group_started_at = self.now;
        }
        self.enter_stage(id, Stage::Running(attempt), duration.unwrap_or_default());
    }

    fn exit_process(&mut self, id: ProcessId, complete: bool) {
        let end = if complete { ProcessEnd::Exit(0) } else { ProcessEnd::Signal(9) };
        self.send_event(id, ProcessEvent::Ended { end, complete, last_output: String::new() });
        self.remove_process(id);
    }

    fn remove_process(&mut self, id: ProcessId) {
        if let Some(process) = self.processes.get(&id)
            && let Stage::Running(attempt) = process.stage
        {
            self.record_execution(id, attempt, false);
        }
        if let Some(process) = self.processes.remove(&id) {
            let from = process.started_at.since(Moment::default());
            let target = process.target;
            let cluster = process.cluster;
            let to = self.elapsed();
            self.result.lives.push(ProcessLifetime { target, cluster, process: id, from, to });
        }
    }

    /// Records an execution that has just ended.
    fn record_execution(&mut self, id: ProcessId, attempt: AttemptId, has_completed: bool) {
        let Some(process) = self.processes.get(&id) else {
            return;
        };
        let plan = self.plans.get(&(attempt.target, attempt.group));
        let is_serial = process.orders.serial.is_some()
            || plan.is_some_and(|plan| plan.needs_exclusive_cluster());
        let is_beside = self.scheduler.is_side_session(id.session);
        self.result.bars.push(GroupExecution {
            target: attempt.target,
            cluster: process.cluster,
            process: id,
            group: attempt.group,
            serial: is_serial && !is_beside,
            is_beside,
            sealed: has_completed,
            from: process.group_started_at.since(Moment::default()),
            to: self.elapsed(),
        });
    }
}

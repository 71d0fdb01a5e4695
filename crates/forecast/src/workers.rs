//! The modelled workers: how processes follow their orders.

use std::time::Duration;

use multibeam_model::link::{ProcessNews, ProcessOrder, SessionFact, StopHow};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::run::Limits;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, SessionId, SpecState, WorkerId};
use multibeam_sched::{Input, Order};

use crate::course::{Bar, Life};
use crate::orders::{Next, Orders};
use crate::play::{Event, Play};
use crate::process::{Process, Stage};

impl Play<'_> {
    pub(crate) fn send_news(&mut self, process: ProcessId, news: ProcessNews) {
        let Some(worker) = self.processes.get(&process).map(|p| p.worker.clone()) else {
            return;
        };
        let news = Event::News(worker, Input::Process { process, news });
        self.after(self.scene.costs.latency, news);
    }

    pub(crate) fn obey(&mut self, order: Order) {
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
                since: self.now,
                began: self.now,
                stage: Stage::Booting,
                stages: 0,
                orders: Orders::default(),
            };
            self.processes.insert(id, process);
            // A start needs a processor for seconds, and small clusters often share the worker's host.
            let boot = self.scene.costs.boot.mul_f64(self.sched.crowding(cluster));
            return self.enter(id, Stage::Booting, boot);
        }
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        if order == ProcessOrder::Stop(StopHow::Kill) {
            return self.end(id, false);
        }
        if let Some(news) = process.orders.take(order) {
            self.send_news(id, news);
        }
        self.go_on(id);
    }

    pub(crate) fn learn(&mut self, worker: WorkerId, session: SessionId) {
        let here = self.processes.values().filter(|p| p.id.session == session);
        let here: Vec<_> = here.filter(|p| p.worker == worker).map(|p| p.id).collect();
        self.before_suite_done.insert((session, worker));
        for id in here {
            self.go_on(id);
        }
    }

    pub(crate) fn die(&mut self, cluster: ClusterId) {
        let lost: Vec<_> =
            self.workers.iter().filter(|(_, c)| **c == cluster).map(|(w, _)| w.clone()).collect();
        let patience = Limits::default().patience();
        for worker in lost {
            self.workers.remove(&worker);
            let here = self.processes.values().filter(|p| p.worker == worker);
            for id in here.map(|p| p.id).collect::<Vec<_>>() {
                self.remove(id);
            }
            self.after(patience, Event::Tell(Input::WorkerLost { worker }));
        }
    }

    /// Begins a stage that takes this long.
    fn enter(&mut self, id: ProcessId, stage: Stage, time: Duration) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        process.stage = stage;
        process.stages += 1;
        let (stages, cluster) = (process.stages, process.cluster);
        let pace = self.scene.clusters.get(cluster.0 as usize).map_or(100, |c| c.pace);
        self.after(time * pace / 100, Event::Timer(id, stages));
    }

    pub(crate) fn stage_over(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        match process.stage {
            Stage::Booting if process.is_first() => {
                self.enter(id, Stage::BeforeSuite, self.scene.costs.before_suite);
            }
            Stage::Booting => {
                process.stage = Stage::Waiting;
                self.go_on(id);
            }
            Stage::BeforeSuite => {
                process.stage = Stage::Idle;
                let worker = process.worker.clone();
                let fact = SessionFact::BeforeSuite { state: SpecState::Passed, data: None };
                self.send_news(id, ProcessNews::Fact(fact));
                self.learn(worker, id.session);
            }
            Stage::Running(attempt) => {
                process.stage = Stage::Idle;
                self.mark(id, attempt, true);
                self.send_news(id, ProcessNews::Sealed { attempt, failed: false });
                self.go_on(id);
            }
            Stage::AfterSuite => self.end(id, true),
            Stage::Waiting | Stage::Idle => {}
        }
    }

    /// Lets a process continue, if it can.
    pub(crate) fn go_on(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        match process.stage {
            Stage::Waiting
                if self.before_suite_done.contains(&(id.session, process.worker.clone())) =>
            {
                process.stage = Stage::Idle;
                self.go_on(id);
            }
            Stage::Idle => {
                let next = process.orders.next(process.is_first());
                self.follow(id, next);
            }
            _ => {}
        }
    }

    fn follow(&mut self, id: ProcessId, next: Next) {
        match next {
            Next::Begin { attempt, asks } => {
                self.send_news(id, ProcessNews::Started { attempt });
                if asks {
                    self.send_news(id, ProcessNews::WantsGroup);
                }
                self.begin(id, attempt);
            }
            Next::Skip { attempt, .. } => {
                self.send_news(id, ProcessNews::NotRun { attempt });
                self.go_on(id);
            }
            Next::Ask => self.send_news(id, ProcessNews::WantsGroup),
            Next::Wait => {}
            Next::Finish => self.enter(id, Stage::AfterSuite, self.scene.costs.after_suite),
        }
    }

    fn begin(&mut self, id: ProcessId, attempt: AttemptId) {
        let key = (attempt.target, attempt.group);
        let takes = self.takes.get(&key).copied();
        let takes = takes.or_else(|| self.plans.get(&key).map(|plan| plan.expected));
        if let Some(process) = self.processes.get_mut(&id) {
            process.began = self.now;
        }
        self.enter(id, Stage::Running(attempt), takes.unwrap_or_default());
    }

    fn end(&mut self, id: ProcessId, complete: bool) {
        let end = if complete { ProcessEnd::Exit(0) } else { ProcessEnd::Signal(9) };
        self.send_news(id, ProcessNews::Ended { end, complete, last_output: String::new() });
        self.remove(id);
    }

    fn remove(&mut self, id: ProcessId) {
        if let Some(process) = self.processes.get(&id)
            && let Stage::Running(attempt) = process.stage
        {
            self.mark(id, attempt, false);
        }
        if let Some(process) = self.processes.remove(&id) {
            let from = process.since.since(Moment::default());
            let (target, cluster) = (process.target, process.cluster);
            let to = self.elapsed();
            self.course.lives.push(Life { target, cluster, process: id, from, to });
        }
    }

    /// Records an execution that has just ended.
    fn mark(&mut self, id: ProcessId, attempt: AttemptId, sealed: bool) {
        let Some(process) = self.processes.get(&id) else {
            return;
        };
        let plan = self.plans.get(&(attempt.target, attempt.group));
        self.course.bars.push(Bar {
            target: attempt.target,
            cluster: process.cluster,
            process: id,
            group: attempt.group,
            serial: process.orders.serial.is_some()
                || plan.is_some_and(|plan| plan.takes_cluster()),
            sealed,
            from: process.began.since(Moment::default()),
            to: self.elapsed(),
        });
    }
}

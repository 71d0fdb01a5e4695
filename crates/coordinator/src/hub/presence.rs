//! What the hub does when workers connect, say something, fall silent, or leave.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{CoordinatorMessage, Hello, ProcessNews, WorkerMessage};
use multibeam_model::run::Limits;
use multibeam_model::{Moment, RunId, WorkerId};

use super::Task;
use crate::election::CONFIRMED;
use crate::run::ActiveRun;
use crate::workers::{Farewell, ToStream};

impl Task {
    pub(super) fn connect(&mut self, hello: Hello, stream: u64, sender: ToStream, now: Moment) {
        let refused = sender.clone();
        match self.workers.connect(hello.clone(), stream, sender, self.epoch, now) {
            Ok(true) => {
                let Hello { worker, cluster, slots, host, .. } = &hello;
                tracing::info!(%worker, cluster, slots, host, "worker joined");
                self.with_every_run(|run| run.worker_joined(&hello, None, now));
            }
            Ok(false) => {}
            Err(status) => {
                let _ = refused.try_send(Err(status));
            }
        }
    }

    pub(super) fn said(&mut self, worker: &WorkerId, message: WorkerMessage, now: Moment) {
        match message {
            // The first message of a stream comes as `Connected`.
            WorkerMessage::Hello(_) => {}
            WorkerMessage::Heartbeat { sent_at, leaves } => {
                let confirmed = self.confirmed.as_ref().map(|confirmed| *confirmed.borrow());
                // A lease is granted only while no other coordinator can be active.
                if confirmed.is_none_or(|at| at.elapsed() < CONFIRMED) {
                    if leaves && let Some(farewell) = self.workers.leave(worker, sent_at) {
                        return self.worker_leaves(worker, farewell, now);
                    }
                    self.workers.send_now(worker, CoordinatorMessage::HeartbeatAck { sent_at });
                }
            }
            WorkerMessage::Prepared { run, target, result } => {
                let worker = worker.clone();
                self.with_run(&run, |run| run.prepared(&worker, target, result, now));
            }
            // The inventory includes everything that the worker said before it.
            WorkerMessage::Process { .. } if !self.workers.has_inventory(worker) => {}
            WorkerMessage::Process { run, process, news } => {
                if matches!(news, ProcessNews::Ended { .. }) {
                    self.workers.ended(worker, &run, process);
                    self.pending_resumes.resolve(now, &self.workers);
                }
                self.with_run(&run, |run| run.news(process, news, now));
            }
            WorkerMessage::ClusterReady { ready, detail } => {
                self.workers.cluster_ready(worker, ready, &detail);
                self.with_every_run(|run| run.cluster_ready(worker, ready, &detail, now));
            }
            WorkerMessage::CleanedUp { run, process, removed } => {
                self.with_run(&run, |run| run.cleaned_up(worker, process, removed, now));
            }
            WorkerMessage::Inventory { epoch, processes } if epoch == self.epoch => {
                self.inventory(worker, processes, now);
            }
            // It was meant for an earlier coordinator.
            WorkerMessage::Inventory { .. } => {}
        }
    }

    /// Handles the inventory of a worker.
    fn inventory(
        &mut self,
        worker: &WorkerId,
        processes: Vec<(RunId, ListedProcess)>,
        now: Moment,
    ) {
        self.workers.set_inventory(worker, &processes);
        self.pending_resumes.resolve(now, &self.workers);
        let mut by_run: BTreeMap<RunId, Vec<ListedProcess>> = BTreeMap::new();
        for (run, process) in processes {
            by_run.entry(run).or_default().push(process);
        }
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            if self.runs.get(&run).is_some_and(|run| !run.has_shown_end()) {
                let processes = by_run.remove(&run).unwrap_or_default();
                self.with_run(&run, |run| run.adopt(worker, processes, now));
            }
        }
        // These runs are over.
        for run in by_run.into_keys() {
            self.workers.send(worker, CoordinatorMessage::Forget { run }, Vec::new());
        }
    }

    /// How long a worker may be silent: the longest time that any run in progress allows.
    pub(super) fn patience(&self) -> Duration {
        let active = self.runs.values().filter(|run| !run.is_over()).map(ActiveRun::patience);
        active.max().unwrap_or_else(|| Limits::default().patience())
    }

    /// Lets every run tell its watchers which workers are silent, before these are given up.
    pub(super) fn notice_silence(&mut self) {
        let (now, patience) = (self.clock.now(), self.patience());
        for run in self.runs.values_mut() {
            run.notice_silence(&self.workers, patience, now);
        }
    }

    pub(super) fn expire_workers(&mut self) {
        let now = self.clock.now();
        self.pending_resumes.resolve(now, &self.workers);
        for gone in self.workers.expire(self.patience(), now) {
            tracing::warn!(worker = %gone.worker, cluster = gone.cluster, "worker lost");
            self.metrics.worker_lost();
            self.with_every_run(|run| run.worker_lost(&gone.worker, "not heard from", now));
        }
    }

    /// Records that a worker has shut down cleanly. None of its processes is alive, so there is no need to wait for the
    /// end of its lease.
    fn worker_leaves(&mut self, worker: &WorkerId, farewell: Farewell, now: Moment) {
        tracing::info!(%worker, cluster = farewell.cluster(), "worker left");
        self.pending_resumes.resolve(now, &self.workers);
        let until = now + self.patience();
        let farewell = Arc::new(farewell);
        self.with_every_run(|run| {
            run.worker_stopped(worker, until, now);
            run.hold_back(&farewell);
        });
    }
}

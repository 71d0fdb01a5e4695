//! Handles worker connections in the hub (the coordinator's event loop): new streams, incoming messages, lease expiry,
//! and clean shutdowns.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{CoordinatorMessage, Hello, ProcessEvent, WorkerMessage};
use multibeam_model::run::Limits;
use multibeam_model::{Moment, RunId, WorkerId};

use super::HubTask;
use crate::election::ROLE_CONFIRMATION_TTL;
use crate::run::ActiveRun;
use crate::workers::{ShutdownAck, WorkerStreamSender};

impl HubTask {
    /// Registers a worker's stream. If the worker is new, and not merely reconnecting, every run is told that it
    /// joined.
    pub(super) fn on_worker_connected(
        &mut self,
        hello: Hello,
        stream: u64,
        sender: WorkerStreamSender,
        now: Moment,
    ) {
        let error_sender = sender.clone();
        match self.workers.connect(hello.clone(), stream, sender, self.epoch, now) {
            Ok(true) => {
                let Hello { worker, cluster, slots, host, .. } = &hello;
                tracing::info!(%worker, cluster, slots, host, "worker joined");
                self.with_every_run(|run| run.on_worker_joined(&hello, None, now));
            }
            Ok(false) => {}
            Err(status) => {
                let _ = error_sender.try_send(Err(status));
            }
        }
    }

    /// Dispatches a worker's message. When a process ends, this also answers resume requests that waited for the
    /// survivors (processes left from before the resume) to exit.
    pub(super) fn on_worker_message(
        &mut self,
        worker: &WorkerId,
        message: WorkerMessage,
        now: Moment,
    ) {
        match message {
            // A stream's `Hello` is handled by `on_worker_connected`.
            WorkerMessage::Hello(_) => {}
            WorkerMessage::Heartbeat { sent_at, leaves: is_shutting_down } => {
                let confirmed =
                    self.role_confirmed_at.as_ref().map(|confirmed| *confirmed.borrow());
                // Acknowledging a heartbeat renews the worker's lease, which is safe only while no other coordinator
                // can be active.
                if confirmed.is_none_or(|at| at.elapsed() < ROLE_CONFIRMATION_TTL) {
                    if is_shutting_down
                        && let Some(shutdown_ack) = self.workers.remove_on_shutdown(worker, sent_at)
                    {
                        return self.on_worker_shutdown(worker, shutdown_ack, now);
                    }
                    self.workers
                        .send_without_retry(worker, CoordinatorMessage::HeartbeatAck { sent_at });
                }
            }
            WorkerMessage::Prepared { run, target, result } => {
                let worker = worker.clone();
                self.with_run(&run, |run| run.on_prepared(&worker, target, result, now));
            }
            // The worker has yet to send its inventory (list of processes), which will include this update.
            WorkerMessage::Process { .. } if !self.workers.has_inventory(worker) => {}
            WorkerMessage::Process { run, process, news: update } => {
                if matches!(update, ProcessEvent::Ended { .. }) {
                    self.workers.remove_process(worker, &run, process);
                    self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
                }
                self.with_run(&run, |run| run.on_process_update(process, update, now));
            }
            WorkerMessage::ClusterReady { ready, detail } => {
                self.workers.set_cluster_ready(worker, ready, &detail);
                self.with_every_run(|run| {
                    run.on_cluster_readiness_changed(worker, ready, &detail, now)
                });
            }
            WorkerMessage::CleanedUp { run, process, removed } => {
                self.with_run(&run, |run| run.on_cleaned_up(worker, process, removed, now));
            }
            WorkerMessage::Inventory { epoch, processes } if epoch == self.epoch => {
                self.on_inventory(worker, processes, now);
            }
            // This inventory was meant for an earlier coordinator.
            WorkerMessage::Inventory { .. } => {}
        }
    }

    /// Handles a worker's inventory (its list of suite processes), so that the runs can adopt them.
    fn on_inventory(
        &mut self,
        worker: &WorkerId,
        processes: Vec<(RunId, ListedProcess)>,
        now: Moment,
    ) {
        self.workers.set_inventory(worker, &processes);
        self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
        let mut by_run: BTreeMap<RunId, Vec<ListedProcess>> = BTreeMap::new();
        for (run, process) in processes {
            by_run.entry(run).or_default().push(process);
        }
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            if self.runs.get(&run).is_some_and(|run| !run.has_published_end()) {
                let processes = by_run.remove(&run).unwrap_or_default();
                self.with_run(&run, |run| run.adopt_processes(worker, processes, now));
            }
        }
        // The remaining processes belong to runs that have ended or are unknown, so the worker must drop those runs.
        for run in by_run.into_keys() {
            self.workers.send(worker, CoordinatorMessage::Forget { run }, Vec::new());
        }
    }

    /// How long a worker may be unresponsive before it counts as lost: the maximum over all runs in progress.
    pub(super) fn worker_timeout(&self) -> Duration {
        let active = self
            .runs
            .values()
            .filter(|run| !run.is_scheduling_finished())
            .map(ActiveRun::worker_timeout);
        active.max().unwrap_or_else(|| Limits::default().worker_loss_timeout())
    }

    /// Makes every run tell its watchers which workers are unresponsive but not yet lost.
    pub(super) fn report_silent_workers(&mut self) {
        let (now, timeout) = (self.clock.now(), self.worker_timeout());
        for run in self.runs.values_mut() {
            run.report_silent_workers(&self.workers, timeout, now);
        }
    }

    pub(super) fn expire_workers(&mut self) {
        let now = self.clock.now();
        self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
        for lost in self.workers.remove_expired(self.worker_timeout(), now) {
            tracing::warn!(worker = %lost.worker, cluster = lost.cluster, "worker lost");
            self.metrics.count_lost_worker();
            self.with_every_run(|run| run.on_worker_lost(&lost.worker, "not heard from", now));
        }
    }

    /// Records that a worker has shut down cleanly. None of its processes is alive, so there is no need to wait for the
    /// end of its lease.
    fn on_worker_shutdown(&mut self, worker: &WorkerId, shutdown_ack: ShutdownAck, now: Moment) {
        tracing::info!(%worker, cluster = shutdown_ack.cluster(), "worker left");
        self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
        let until = now + self.worker_timeout();
        let shutdown_ack = Arc::new(shutdown_ack);
        self.with_every_run(|run| {
            run.on_worker_stopped(worker, until, now);
            run.delay_shutdown_ack(&shutdown_ack);
        });
    }
}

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
    /// Registers a worker's stream. If the worker can get work from now on, every run is told that it joined.
    pub(super) fn on_worker_connected(
        &mut self,
        hello: Hello,
        ledger_outage: Option<String>,
        stream: u64,
        sender: WorkerStreamSender,
        now: Moment,
    ) {
        if let Some(reason) = &ledger_outage {
            tracing::warn!(worker = %hello.worker, reason, "a worker cannot store results");
        }
        let error_sender = sender.clone();
        match self.workers.connect(hello.clone(), ledger_outage, (stream, sender), self.epoch, now)
        {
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
                if !self.is_role_confirmed() {
                    return;
                }
                if is_shutting_down
                    && let Some(shutdown_ack) = self.workers.remove_on_shutdown(worker, sent_at)
                {
                    return self.on_worker_shutdown(worker, shutdown_ack, now);
                }
                self.workers.acknowledge_heartbeat(worker, sent_at);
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

    /// Whether no other coordinator can be active. Only then is it safe to renew a worker's lease.
    fn is_role_confirmed(&self) -> bool {
        let confirmed = self.role_confirmed_at.as_ref().map(|confirmed| *confirmed.borrow());
        confirmed.is_none_or(|at| at.elapsed() < ROLE_CONFIRMATION_TTL)
    }

    /// Notes whether this coordinator can use the ledger, so that no worker is blamed for an outage that all share.
    pub(super) fn check_ledger(&mut self) {
        self.workers.is_ledger_down = !self.is_role_confirmed() || self.ledger.outage().is_some();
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

    /// Makes every run tell its watchers what it waits for.
    pub(super) fn report_waits(&mut self) {
        let now = self.clock.now();
        let timeout = self.worker_timeout();
        let outage = self.ledger.outage();
        for run in self.runs.values_mut() {
            run.report_silent_workers(&self.workers, timeout, now);
            run.report_clusters_with_workers(&self.workers);
            run.report_ledger_outages(outage.as_deref(), &self.workers);
        }
    }

    pub(super) fn expire_workers(&mut self) {
        let now = self.clock.now();
        self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
        for lost in self.workers.remove_expired(self.worker_timeout(), now) {
            let Hello { worker, cluster, .. } = &lost.hello;
            let reason = match lost.ledger_outage {
                Some(_) => "it cannot store results",
                None => "not heard from",
            };
            tracing::warn!(%worker, cluster, reason, "worker lost");
            self.metrics.count_lost_worker();
            self.with_every_run(|run| run.on_worker_lost(worker, reason, now));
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

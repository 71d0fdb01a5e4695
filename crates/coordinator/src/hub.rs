//! The hub: the coordinator's event loop, a single task that owns every worker connection and every run. Other tasks
//! send it messages, so there are no locks and all events are totally ordered.

mod ended;
mod presence;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::event::EventKind;
use multibeam_model::link::CoordinatorMessage;
use multibeam_model::remark::WorkerNotice;
use multibeam_model::status::RunStatus;
use multibeam_model::{Epoch, Moment, RunId, WorkerId};
use multibeam_rt::background::in_background;
use multibeam_rt::position::LedgerChange;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Status;

use crate::clock::Clock;
use crate::committer;
use crate::effects::CommitOutcome;
use crate::effects::EffectSender;
use crate::ledger::Ledger;
use crate::messages::{ActiveHub, HubMessage, HubRuns};
use crate::metrics::CoordinatorMetrics;
use crate::run::{ActiveRun, RunSetup};
use crate::survivors::PendingResumes;
use crate::workers::Workers;

const LEASE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The state of an active coordinator.
pub(crate) struct HubTask {
    clock: Clock,
    ledger: Ledger,
    epoch: Epoch,
    inbox: mpsc::Sender<HubMessage>,
    workers: Workers,
    runs: BTreeMap<RunId, ActiveRun>,
    /// The runs that have ended and left `runs`, the oldest first.
    ended_statuses: Vec<(RunId, RunStatus)>,
    /// The runs that were dropped before their end.
    abandoned: BTreeSet<RunId>,
    /// Resume requests that wait for survivors (suite processes left from before the resume) to exit.
    pending_resumes: PendingResumes,
    ended_runs: broadcast::Sender<RunId>,
    /// The runs' committer and forecast tasks.
    tasks: JoinSet<()>,
    /// When the ledger last confirmed that this coordinator is active; `None` if the ledger has no other coordinators.
    role_confirmed_at: Option<watch::Receiver<Instant>>,
    /// The ledger has said that a newer coordinator is active.
    fenced: bool,
    metrics: CoordinatorMetrics,
}

/// The futures that stop the hub.
pub(crate) struct StopSignals<F, S> {
    /// Ready when a newer coordinator is active.
    pub(crate) fenced: F,
    /// Ready when the process shuts down.
    pub(crate) shutdown: S,
}

impl HubTask {
    /// How many messages may be queued for the hub before senders block.
    pub(crate) const INBOX_CAPACITY: usize = 1024;

    pub(crate) fn new(
        ledger: Ledger,
        active: &ActiveHub,
        role_confirmed_at: Option<watch::Receiver<Instant>>,
        metrics: CoordinatorMetrics,
    ) -> Self {
        Self {
            clock: Clock::start(),
            ledger,
            epoch: active.epoch,
            inbox: active.inbox.clone(),
            workers: Workers::default(),
            runs: BTreeMap::new(),
            ended_statuses: Vec::new(),
            abandoned: BTreeSet::new(),
            pending_resumes: PendingResumes::default(),
            ended_runs: broadcast::Sender::new(Self::INBOX_CAPACITY),
            tasks: JoinSet::new(),
            role_confirmed_at,
            fenced: false,
            metrics,
        }
    }

    /// Sets how long after the takeover the previous coordinator may still have renewed workers' leases.
    pub(crate) fn set_predecessor_lease_margin(&mut self, margin: Duration) {
        self.workers.set_predecessor_lease_margin(margin);
    }

    /// Takes over runs from the ledger. Two kinds of run bypass the queue: runs whose suite is already
    /// running, so that they keep their clusters, and cancelled runs, so that they can end.
    pub(crate) fn take_over(&mut self, runs: Vec<RunSetup>) {
        let now = self.clock.now();
        let skip_queue = runs.iter().filter(|setup| setup.skips_queue());
        let skip_queue: Vec<RunId> = skip_queue.map(|setup| setup.run.clone()).collect();
        for setup in runs {
            self.add_run(setup);
        }
        for run in skip_queue {
            self.activate(&run, now);
            // If this hub had abandoned the run, these workers were told to forget it, and send no second inventory.
            for worker in self.workers.with_inventory() {
                self.with_run(&run, |run| run.adopt_processes(&worker, Vec::new(), now));
            }
        }
        self.activate_queued_runs(now);
    }

    /// Tells the watchers why their runs have lost results, and makes all workers start again.
    pub(crate) fn on_ledger_change(&mut self, change: LedgerChange) {
        self.workers.has_ledger_changed = true;
        let warning = format!("{change}; this run has only the results that it has now");
        self.with_every_run(|run| run.warn_once(warning.clone()));
    }

    pub(crate) async fn run(
        mut self,
        mut messages: mpsc::Receiver<HubMessage>,
        stop_signals: StopSignals<impl Future<Output = ()>, impl Future<Output = ()>>,
    ) {
        let mut lease_check = tokio::time::interval(LEASE_CHECK_INTERVAL);
        let StopSignals { fenced, shutdown } = stop_signals;
        tokio::pin!(shutdown, fenced);
        while !self.fenced {
            let inbox_length = self.inbox.max_capacity() - self.inbox.capacity();
            self.metrics.update(self.epoch, self.workers.count(), &self.runs, inbox_length);
            let deadline = self.runs.values().filter_map(ActiveRun::next_deadline).min();
            tokio::select! {
                () = &mut shutdown => break,
                () = &mut fenced => break,
                message = messages.recv() => match message {
                    Some(message) => self.handle(message),
                    None => break,
                },
                () = self.clock.sleep_until(deadline) => self.tick(),
                _ = lease_check.tick() => {
                    self.check_ledger();
                    self.expire_workers();
                    self.report_waits();
                    self.release_clusters();
                    self.update_forecasts();
                    self.runs.values_mut().for_each(ActiveRun::store_timeline);
                }
                Some(done) = self.tasks.join_next() => {
                    if let Err(error) = done && error.is_panic() {
                        std::panic::resume_unwind(error.into_panic());
                    }
                }
            }
        }
        self.metrics.clear();
        // Workers are not released from their runs, because the next coordinator adopts their suite processes. The
        // tasks are awaited because their spans must close before the last traces are sent.
        self.tasks.shutdown().await;
    }

    fn handle(&mut self, message: HubMessage) {
        let now = self.clock.now();
        self.check_ledger();
        match message {
            HubMessage::Connected { hello, ledger_outage, stream, sender } => {
                self.on_worker_connected(hello, ledger_outage, stream, sender, now)
            }
            HubMessage::FromWorker { worker, sequence_number: number, acknowledged, message } => {
                if self.workers.accept_message(&worker, number, acknowledged, now) {
                    self.on_worker_message(&worker, message, now);
                }
            }
            HubMessage::LoadMeasured { worker, load } => {
                self.workers.set_load(&worker, load);
                self.with_every_run(|run| run.on_load_measured(&worker, load, now));
            }
            HubMessage::Disconnected { worker, stream } => self.workers.disconnect(&worker, stream),
            HubMessage::Catalog { run, target, catalog } => {
                self.with_run(&run, |run| run.on_catalog(target, *catalog, now));
                self.update_forecast(&run, now);
            }
            HubMessage::ForecastDone { run, forecast } => {
                self.with_run(&run, |run| run.on_forecast_done(forecast, now));
                // Start the next forecast now if it is due: a short run could end before the next periodic check.
                self.update_forecast(&run, now);
            }
            HubMessage::TargetClusters { run, target, reply } => {
                let _ = reply.send(self.target_cluster_names(&run, target));
            }
            HubMessage::Notice { run, target, notice } => self.with_run(&run, |run| match notice {
                WorkerNotice::Remark(remark) => run.show_worker_remark(target, remark, false),
                WorkerNotice::Cause { cause } => run.show_worker_remark(target, cause, true),
                WorkerNotice::Finding { cluster, finding } => {
                    run.on_cluster_finding(target, &cluster, finding, now)
                }
            }),
            HubMessage::ClusterVersion { run, target, reply } => {
                let _ = reply.send(self.runs.get(&run).and_then(|run| run.cluster_version(target)));
            }
            HubMessage::Committed { run, outcome } => self.on_committed(&run, outcome, now),
            HubMessage::StartRun(setup, reply) => {
                // The run starts even if the caller has disconnected.
                let _ = reply.send(self.start_run(*setup, now));
            }
            HubMessage::Cancel { run, force } => {
                self.with_run(&run, |run| run.cancel(force, now));
            }
            HubMessage::TakeOver(runs) => self.take_over(runs),
            HubMessage::CancelUnrecorded { run, record } => {
                self.with_run(&run, |run| run.cancel_unrecorded(record, now));
            }
            HubMessage::CutTeardownShort { run } => {
                self.with_run(&run, |run| run.cut_teardown_short(now))
            }
            HubMessage::LedgerStalled(is_stalled) => self.clock.set_stopped(is_stalled),
            HubMessage::Abandon { run } => self.abandon(&run, now),
            HubMessage::AwaitSurvivorsExit { survivors, reply } => {
                self.pending_resumes.add(survivors, reply);
                self.pending_resumes.reply_if_survivors_exited(now, &self.workers);
            }
            HubMessage::ListQueuedRuns { reply } => {
                let queued_runs = self.runs.iter();
                let queued_runs =
                    queued_runs.filter_map(|(id, run)| Some((id.clone(), run.blocking_run()?)));
                let _ = reply.send(queued_runs.collect());
            }
            HubMessage::CountWorkers { reply } => drop(reply.send(self.workers.count_by_cluster())),
            HubMessage::ListRuns { reply } => {
                let unfinished = self.runs.iter().filter(|(_, run)| !run.has_published_end());
                let unfinished = unfinished.map(|(id, _)| id.clone()).collect();
                let _ = reply.send(HubRuns { unfinished, abandoned: self.abandoned.clone() });
            }
            HubMessage::Timeline { run, reply } => {
                let _ = reply.send(self.runs.get(&run).map(ActiveRun::timeline));
            }
            HubMessage::SubscribeToRunEnds { reply } => {
                drop(reply.send(self.ended_runs.subscribe()))
            }
            HubMessage::Watch { run, reply } => {
                let _ = reply.send(self.subscribe(&run));
            }
        }
    }

    fn start_run(&mut self, setup: RunSetup, now: Moment) -> Result<(), Status> {
        let id = setup.run.clone();
        if self.runs.get(&id).is_some_and(|run| !run.has_published_end()) {
            return Err(Status::already_exists("this run is in progress"));
        }
        self.add_run(setup);
        self.activate_queued_runs(now);
        Ok(())
    }

    fn add_run(&mut self, setup: RunSetup) {
        let id = setup.run.clone();
        self.abandoned.remove(&id);
        self.ended_statuses.retain(|(ended, _)| *ended != id);
        let (effects, receiver) = mpsc::unbounded_channel();
        let committer = self.tasks.spawn(committer::commit_effects(
            self.ledger.clone(),
            id.clone(),
            self.epoch,
            receiver,
            self.inbox.clone(),
        ));
        self.runs.insert(id, ActiveRun::new(setup, EffectSender::new(effects, committer)));
    }

    /// Starts every queued run whose clusters are free. Runs are considered in the order of their submission, so
    /// none starves.
    fn activate_queued_runs(&mut self, now: Moment) {
        let mut holders: BTreeMap<String, RunId> = BTreeMap::new();
        let mut startable = Vec::new();
        let is_running = |run: &ActiveRun| !run.is_queued() && !run.has_published_end();
        let mut clusters_without_workers = BTreeMap::new();
        for (id, run) in self.runs.iter().filter(|(_, run)| is_running(run)) {
            clusters_without_workers.insert(id.clone(), run.clusters_without_workers().join(", "));
            holders.extend(run.needed_clusters().map(|name| (name.to_owned(), id.clone())));
        }
        let mut queued: Vec<_> = self.runs.iter_mut().filter(|(_, run)| run.is_queued()).collect();
        queued.sort_by_key(|(_, run)| run.created_at);
        for (id, run) in queued {
            let clusters: Vec<String> = run.cluster_names().map(str::to_owned).collect();
            match clusters.iter().find_map(|name| Some((name, holders.get(name)?.clone()))) {
                Some((cluster, holder)) => {
                    run.report_queued_behind(
                        &holder,
                        cluster,
                        clusters_without_workers.get(&holder).map_or("", String::as_str),
                    );
                }
                None => startable.push(id.clone()),
            }
            for cluster in clusters {
                holders.entry(cluster).or_insert_with(|| id.clone());
            }
        }
        for id in startable {
            self.activate(&id, now);
        }
    }

    /// Starts a queued run, and tells it about the workers that are already connected for its clusters.
    fn activate(&mut self, id: &RunId, now: Moment) {
        self.with_run(id, |run| run.activate(now));
        let clusters = self.runs.get(id).into_iter().flat_map(ActiveRun::cluster_names);
        let workers = clusters.flat_map(|name| self.workers.in_cluster(name));
        let workers = workers
            .map(|(hello, unready_reason)| (hello.clone(), unready_reason.map(str::to_owned)));
        for (hello, unready_reason) in workers.collect::<Vec<_>>() {
            self.with_run(id, |run| run.on_worker_joined(&hello, unready_reason.as_deref(), now));
            if let Some(load) = self.workers.measured_load(&hello.worker) {
                self.with_run(id, |run| run.on_load_measured(&hello.worker, load, now));
            }
        }
    }

    /// Handles the outcome of a ledger write: sends the messages and publishes the events that waited for it.
    fn on_committed(&mut self, run: &RunId, outcome: CommitOutcome, now: Moment) {
        self.metrics.count_committed(&outcome);
        if let Some(newest) = outcome.newer_epoch {
            tracing::warn!(epoch = %self.epoch, %newest, "a newer coordinator is active");
            self.fenced = true;
            return;
        }
        if let Some(reason) = &outcome.permanent_refusal {
            tracing::error!(%run, %reason, "the ledger accepts no more decisions for this run");
            // Abandoning the run closes its watchers' streams without an end event. It also kills the run's suite
            // processes, because a coordinator that resumes the run counts their attempts as lost.
            return self.abandon(run, now);
        }
        for (worker, message) in outcome.worker_messages {
            let contexts = self.runs.get(run).map(|run| run.trace_contexts(&message));
            self.workers.send(&worker, message, contexts.unwrap_or_default());
        }
        let CommitOutcome {
            events,
            scheduler_inputs: inputs,
            ended_attempts: ended,
            run_record: record,
            missed_attempts,
            ..
        } = outcome;
        if events.iter().any(|event| matches!(event, EventKind::RunEnded { .. })) {
            // There may be no subscribers.
            let _ = self.ended_runs.send(run.clone());
        }
        self.with_run(run, |run| {
            run.close_attempt_spans(&ended);
            for id in missed_attempts {
                if let Some(attempt) = record.as_deref().and_then(|record| record.attempt(id)) {
                    run.show_attempt_from_ledger(id, attempt);
                }
            }
            run.on_committed(events, inputs, record.as_deref(), now);
        });
        if self.runs.get(run).is_some_and(ActiveRun::has_published_end) {
            self.retire_run(run);
            self.activate_queued_runs(now);
        }
    }

    /// Frees the clusters that runs are done with.
    fn release_clusters(&mut self) {
        let now = self.clock.now();
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            self.release_workers(&run, |run| run.take_unneeded_workers(now));
        }
        self.activate_queued_runs(now);
    }

    /// Drops a run that has not ended. It can be resumed.
    fn abandon(&mut self, run: &RunId, now: Moment) {
        self.abandoned.insert(run.clone());
        self.release_workers(run, ActiveRun::take_workers);
        if let Some(run) = self.runs.remove(run) {
            // The run's uncommitted decisions must not reach the ledger after a later resume.
            run.stop_committing();
        }
        self.activate_queued_runs(now);
    }

    fn release_workers(
        &mut self,
        id: &RunId,
        take_workers: impl FnOnce(&mut ActiveRun) -> Vec<WorkerId>,
    ) {
        let workers = self.runs.get_mut(id).map(take_workers).unwrap_or_default();
        for worker in workers {
            let forget = CoordinatorMessage::Forget { run: id.clone() };
            self.workers.send(&worker, forget, Vec::new());
        }
    }

    fn tick(&mut self) {
        let now = self.clock.now();
        let due = |run: &ActiveRun| run.next_deadline().is_some_and(|deadline| deadline <= now);
        let runs: Vec<RunId> =
            self.runs.iter().filter(|(_, run)| due(run)).map(|(id, _)| id.clone()).collect();
        for run in runs {
            self.with_run(&run, |run| run.tick(now));
            if let Some(run) = self.runs.get_mut(&run) {
                run.report_clusters_with_workers(&self.workers);
            }
        }
    }

    fn update_forecasts(&mut self) {
        let now = self.clock.now();
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            self.update_forecast(&run, now);
        }
    }

    /// Starts a forecast for a run if one is due.
    fn update_forecast(&mut self, id: &RunId, now: Moment) {
        let request = self.runs.get_mut(id).and_then(|run| run.take_due_forecast(now));
        let Some(request) = request else { return };
        let run = id.clone();
        let inbox = self.inbox.clone();
        self.tasks.spawn(async move {
            let result = in_background("forecast", request.priority(), || request.simulate()).await;
            let forecast = result.inspect_err(|error| {
                tracing::error!(%run, %error, "the forecast of a run failed");
            });
            // The hub may have stopped.
            let _ = inbox.send(HubMessage::ForecastDone { run, forecast: forecast.ok() }).await;
        });
    }

    fn with_every_run(&mut self, action: impl Fn(&mut ActiveRun)) {
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            self.with_run(&run, &action);
        }
    }

    /// Applies `action` to a run, then sends the resulting messages that need no commit.
    fn with_run(&mut self, id: &RunId, action: impl FnOnce(&mut ActiveRun)) {
        let Some(run) = self.runs.get_mut(id) else { return };
        action(run);
        for (worker, message) in run.take_outgoing_messages() {
            let contexts = run.trace_contexts(&message);
            self.workers.send(&worker, message, contexts);
        }
    }
}

#[cfg(test)]
mod tests;

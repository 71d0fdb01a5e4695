//! The hub: one task that owns every worker connection and every run. Everything else sends it messages. So
//! there are no locks, and all events have one order.

mod presence;

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::event::What;
use multibeam_model::link::CoordinatorMessage;
use multibeam_model::remark::Told;
use multibeam_model::{Epoch, Moment, RunId, WorkerId};
use multibeam_rt::background::in_background;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Status;

use crate::clock::Clock;
use crate::committer::{self};
use crate::effects::Effects;
use crate::effects::Performed;
use crate::ledger::Ledger;
use crate::messages::ActiveHub;
use crate::messages::ToHub;
use crate::metrics::CoordinatorMetrics;
use crate::run::{ActiveRun, Begin};
use crate::survivors::PendingResumes;
use crate::workers::Workers;

/// How many ended runs can still be watched. The ledger has all of them.
const ENDED_RUNS: usize = 32;

/// How often leases are checked.
const LEASE_CHECK: Duration = Duration::from_secs(1);

/// Everything that an active coordinator takes care of.
pub(crate) struct Task {
    clock: Clock,
    ledger: Ledger,
    epoch: Epoch,
    inbox: mpsc::Sender<ToHub>,
    workers: Workers,
    runs: BTreeMap<RunId, ActiveRun>,
    pending_resumes: PendingResumes,
    ends: broadcast::Sender<RunId>,
    /// Committers of runs, and their forecasts.
    tasks: JoinSet<()>,
    /// When the ledger last confirmed that this coordinator is active; `None` if no other one can.
    confirmed: Option<watch::Receiver<Instant>>,
    /// The ledger has said that a newer coordinator is active.
    fenced: bool,
    metrics: CoordinatorMetrics,
}

/// What ends a hub.
pub(crate) struct Until<F, S> {
    /// Ready when a newer coordinator is active.
    pub(crate) fenced: F,
    /// Ready when the program ends.
    pub(crate) shutdown: S,
}

impl Task {
    /// How many messages may wait for the hub. After that, streams have to wait.
    pub(crate) const QUEUE: usize = 1024;

    pub(crate) fn new(
        ledger: Ledger,
        active: &ActiveHub,
        confirmed: Option<watch::Receiver<Instant>>,
        metrics: CoordinatorMetrics,
    ) -> Self {
        Self {
            clock: Clock::start(),
            ledger,
            epoch: active.epoch,
            inbox: active.inbox.clone(),
            workers: Workers::default(),
            runs: BTreeMap::new(),
            pending_resumes: PendingResumes::default(),
            ends: broadcast::Sender::new(Self::QUEUE),
            tasks: JoinSet::new(),
            confirmed,
            fenced: false,
            metrics,
        }
    }

    /// See [`Workers::expect_other_renewals`].
    pub(crate) fn expect_other_renewals(&mut self, after: Duration) {
        self.workers.expect_other_renewals(after);
    }

    /// Takes over the runs of an earlier coordinator. Runs with an open session keep their clusters, even if
    /// other runs wait for these, and cancelled runs end.
    pub(crate) fn take_over(&mut self, runs: Vec<Begin>) {
        let now = self.clock.now();
        let at_once = runs.iter().filter(|begin| begin.begins_at_once());
        let at_once: Vec<RunId> = at_once.map(|begin| begin.run.clone()).collect();
        for begin in runs {
            self.add(begin);
        }
        for run in at_once {
            self.activate(&run, now);
        }
        self.activate_runs(now);
    }

    pub(crate) async fn run(
        mut self,
        mut messages: mpsc::Receiver<ToHub>,
        until: Until<impl Future<Output = ()>, impl Future<Output = ()>>,
    ) {
        let mut lease_check = tokio::time::interval(LEASE_CHECK);
        let Until { fenced, shutdown } = until;
        tokio::pin!(shutdown, fenced);
        while !self.fenced {
            let waiting = self.inbox.max_capacity() - self.inbox.capacity();
            self.metrics.update(self.epoch, self.workers.count(), &self.runs, waiting);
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
                    self.expire_workers();
                    self.notice_silence();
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
        // No worker is told to forget a run: the next coordinator adopts the processes. Tasks are awaited,
        // because they hold spans that must be closed before the last traces are sent.
        self.tasks.shutdown().await;
    }

    fn handle(&mut self, message: ToHub) {
        let now = self.clock.now();
        match message {
            ToHub::Connected { hello, stream, sender } => self.connect(hello, stream, sender, now),
            ToHub::Said { worker, number, acknowledged, message } => {
                if self.workers.heard(&worker, number, acknowledged, now) {
                    self.said(&worker, message, now);
                }
            }
            ToHub::Measured { worker, load } => {
                self.workers.measured(&worker, load);
                self.with_every_run(|run| run.measured(&worker, load, now));
            }
            ToHub::Disconnected { worker, stream } => self.workers.disconnect(&worker, stream),
            ToHub::Catalog { run, target, sent } => {
                self.with_run(&run, |run| run.catalog(target, *sent, now));
                self.update_forecast(&run, now);
            }
            ToHub::ForecastDone { run, forecast } => {
                self.with_run(&run, |run| run.forecast_done(forecast, now));
                // Even a short run should get its plan before it ends.
                self.update_forecast(&run, now);
            }
            ToHub::ServedBy { run, target, reply } => {
                let _ = reply.send(self.runs.get(&run).and_then(|run| run.served_by(target)));
            }
            ToHub::Told { run, target, told } => self.with_run(&run, |run| match told {
                Told::Remark(remark) => run.show_remark(target, remark, false),
                Told::Cause { cause } => run.show_remark(target, cause, true),
                Told::Finding { cluster, finding } => run.found(target, &cluster, finding, now),
            }),
            ToHub::ClusterVersion { run, target, reply } => {
                let _ = reply.send(self.runs.get(&run).and_then(|run| run.cluster_version(target)));
            }
            ToHub::Performed { run, performed } => self.performed(&run, performed, now),
            ToHub::Begin(begin, reply) => {
                // The caller may be gone. The run begins anyway.
                let _ = reply.send(self.begin(*begin, now));
            }
            ToHub::Cancel { run, force } => {
                self.with_run(&run, |run| run.cancel(force, now));
            }
            ToHub::CutTeardownShort { run } => {
                self.with_run(&run, |run| run.cut_teardown_short(now))
            }
            ToHub::LedgerStalls(is_stalled) => self.clock.set_stopped(is_stalled),
            ToHub::Abandon { run } => self.abandon(&run, now),
            ToHub::AwaitSurvivors { survivors, reply } => {
                self.pending_resumes.add(survivors, reply);
                self.pending_resumes.resolve(now, &self.workers);
            }
            ToHub::Queue { reply } => {
                let waiting = self.runs.iter();
                let waiting = waiting.filter_map(|(id, run)| Some((id.clone(), run.waits_for()?)));
                let _ = reply.send(waiting.collect());
            }
            ToHub::Timeline { run, reply } => {
                let _ = reply.send(self.runs.get(&run).map(ActiveRun::timeline));
            }
            ToHub::Ends { reply } => drop(reply.send(self.ends.subscribe())),
            ToHub::Watch { run, reply } => {
                let _ = reply.send(self.runs.get(&run).map(ActiveRun::watch));
            }
        }
    }

    fn begin(&mut self, begin: Begin, now: Moment) -> Result<(), Status> {
        let id = begin.run.clone();
        if self.runs.get(&id).is_some_and(|run| !run.has_shown_end()) {
            return Err(Status::already_exists("this run is in progress"));
        }
        self.add(begin);
        self.activate_runs(now);
        Ok(())
    }

    fn add(&mut self, begin: Begin) {
        let id = begin.run.clone();
        let (effects, received) = mpsc::unbounded_channel();
        let committer = self.tasks.spawn(committer::run(
            self.ledger.clone(),
            id.clone(),
            self.epoch,
            received,
            self.inbox.clone(),
        ));
        self.runs.insert(id, ActiveRun::new(begin, Effects::new(effects, committer)));
    }

    /// Begins every queued run whose clusters are free. Runs are considered in the order of their ids, which
    /// is the order in which they were started, so each one gets its turn.
    fn activate_runs(&mut self, now: Moment) {
        let mut taken: BTreeMap<String, RunId> = BTreeMap::new();
        let mut begin = Vec::new();
        let under_way = |run: &ActiveRun| !run.is_queued() && !run.has_shown_end();
        let mut absent = BTreeMap::new();
        for (id, run) in self.runs.iter().filter(|(_, run)| under_way(run)) {
            absent.insert(id.clone(), run.absent_clusters().join(", "));
            taken.extend(run.needed_clusters().map(|name| (name.to_owned(), id.clone())));
        }
        for (id, run) in self.runs.iter_mut().filter(|(_, run)| run.is_queued()) {
            let clusters: Vec<String> = run.cluster_names().map(str::to_owned).collect();
            match clusters.iter().find_map(|name| Some((name, taken.get(name)?.clone()))) {
                Some((cluster, holder)) => {
                    run.wait_for(&holder, cluster, absent.get(&holder).map_or("", String::as_str));
                }
                None => begin.push(id.clone()),
            }
            for cluster in clusters {
                taken.entry(cluster).or_insert_with(|| id.clone());
            }
        }
        for id in begin {
            self.activate(&id, now);
        }
    }

    fn activate(&mut self, id: &RunId, now: Moment) {
        self.with_run(id, |run| run.activate(now));
        let clusters = self.runs.get(id).into_iter().flat_map(ActiveRun::cluster_names);
        let workers = clusters.flat_map(|name| self.workers.of_cluster(name));
        let workers = workers.map(|(hello, unready)| (hello.clone(), unready.map(str::to_owned)));
        for (hello, unready) in workers.collect::<Vec<_>>() {
            self.with_run(id, |run| run.worker_joined(&hello, unready.as_deref(), now));
            if let Some(load) = self.workers.load(&hello.worker) {
                self.with_run(id, |run| run.measured(&hello.worker, load, now));
            }
        }
    }

    fn performed(&mut self, run: &RunId, performed: Performed, now: Moment) {
        self.metrics.performed(&performed);
        if let Some(newest) = performed.newest {
            tracing::warn!(epoch = %self.epoch, %newest, "a newer coordinator is active");
            self.fenced = true;
            return;
        }
        if let Some(reason) = &performed.refused_for_good {
            tracing::error!(%run, %reason, "the ledger accepts no more decisions for this run");
            // For watchers, the stream ends before the run does. The processes are killed, because a
            // coordinator that resumes the run counts their attempts as lost.
            return self.abandon(run, now);
        }
        for (worker, message) in performed.sends {
            let contexts = self.runs.get(run).map(|run| run.contexts(&message));
            self.workers.send(&worker, message, contexts.unwrap_or_default());
        }
        let Performed { events, answers, ended, record, .. } = performed;
        if events.iter().any(|event| matches!(event, What::RunEnded { .. })) {
            // Nobody may listen.
            let _ = self.ends.send(run.clone());
        }
        self.with_run(run, |run| {
            run.trace_ended(&ended);
            run.performed(events, answers, record.as_deref(), now);
        });
        if self.runs.get(run).is_some_and(ActiveRun::has_shown_end) {
            self.forget(run);
            self.activate_runs(now);
        }
    }

    /// Frees the clusters that runs are done with.
    fn release_clusters(&mut self) {
        let now = self.clock.now();
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            self.release_workers(&run, |run| run.take_spare_workers(now));
        }
        self.activate_runs(now);
    }

    /// Drops a run that has not ended. It can be resumed.
    fn abandon(&mut self, run: &RunId, now: Moment) {
        self.release_workers(run, ActiveRun::take_workers);
        if let Some(run) = self.runs.remove(run) {
            // None of its remaining decisions may reach the ledger after a resume.
            run.stop_committing();
        }
        self.activate_runs(now);
    }

    /// Releases the workers of a run that has ended. The run can still be watched for a while.
    fn forget(&mut self, id: &RunId) {
        self.release_workers(id, ActiveRun::take_workers);
        let ended = self.runs.iter().filter(|(_, run)| run.has_shown_end());
        let ended: Vec<RunId> = ended.map(|(id, _)| id.clone()).collect();
        for old in ended.iter().take(ended.len().saturating_sub(ENDED_RUNS)) {
            self.runs.remove(old);
        }
    }

    fn release_workers(&mut self, id: &RunId, take: impl FnOnce(&mut ActiveRun) -> Vec<WorkerId>) {
        let workers = self.runs.get_mut(id).map(take).unwrap_or_default();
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
        let request = self.runs.get_mut(id).and_then(|run| run.next_forecast(now));
        let Some(request) = request else { return };
        let (run, inbox) = (id.clone(), self.inbox.clone());
        self.tasks.spawn(async move {
            let played = in_background("forecast", request.priority(), || request.play()).await;
            let forecast = played.inspect_err(|error| {
                tracing::error!(%run, %error, "the forecast of a run failed");
            });
            // The hub may be gone.
            let _ = inbox.send(ToHub::ForecastDone { run, forecast: forecast.ok() }).await;
        });
    }

    fn with_every_run(&mut self, act: impl Fn(&mut ActiveRun)) {
        for run in self.runs.keys().cloned().collect::<Vec<_>>() {
            self.with_run(&run, &act);
        }
    }

    /// Lets a run do something, and sends the messages that need no commit.
    fn with_run(&mut self, id: &RunId, act: impl FnOnce(&mut ActiveRun)) {
        let Some(run) = self.runs.get_mut(id) else { return };
        act(run);
        for (worker, message) in run.take_sends() {
            let contexts = run.contexts(&message);
            self.workers.send(&worker, message, contexts);
        }
    }
}

#[cfg(test)]
mod tests;

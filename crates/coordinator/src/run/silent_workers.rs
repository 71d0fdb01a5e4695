//! Reports silent workers: those that have stopped sending heartbeats. A silent worker's specs cannot run elsewhere
//! until its lease and a safety margin have expired. That can stall a run for a minute, so its watchers are told why.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::event::EventKind;
use multibeam_model::{ClusterId, Moment, Timestamp, WorkerId};

use super::ActiveRun;
use crate::clock::wall_time;
use crate::workers::Workers;

/// How many heartbeats may be missing before watchers are told.
const MAX_MISSED_HEARTBEATS: u32 = 3;

/// The silent workers of a run.
#[derive(Debug, Default)]
pub(super) struct SilentWorkers {
    /// The silent workers that watchers were told about.
    announced: BTreeSet<WorkerId>,
    /// Workers that are expected to reconnect, after a takeover or a clean shutdown.
    awaited: BTreeMap<WorkerId, AwaitedWorker>,
}

/// A worker that is expected to reconnect.
#[derive(Clone, Copy, Debug)]
struct AwaitedWorker {
    cluster: ClusterId,
    since: Moment,
    until: Moment,
    /// Whether the worker has shut down cleanly, so that only a restarted worker is expected.
    stopped: bool,
}

impl SilentWorkers {
    /// Whether a worker of one of these clusters may still reconnect.
    pub(super) fn expects_reconnect_in(&self, clusters: &[u32]) -> bool {
        self.awaited.values().any(|awaited| clusters.contains(&awaited.cluster.0))
    }
}

impl ActiveRun {
    /// After a takeover, starts waiting for the workers whose processes may be alive. The takeover's `patience` is how
    /// long those workers have to reconnect.
    pub(super) fn expect_workers_after_takeover(&mut self, now: Moment) {
        let takeover = self.recovered.as_ref().and_then(|recovered| recovered.takeover.as_ref());
        let Some(takeover) = takeover else { return };
        let until = now + takeover.patience;
        for session in takeover.sessions.values() {
            let alive = session.processes.values().filter(|process| process.ended.is_none());
            for process in alive {
                let cluster = session.cluster;
                let awaited = AwaitedWorker { cluster, since: now, until, stopped: false };
                self.silent_workers.awaited.insert(process.worker.clone(), awaited);
            }
        }
    }

    /// Tells watchers which workers have gone silent, and which have recovered. `timeout` is how long a worker may be
    /// silent before it counts as lost.
    pub(crate) fn report_silent_workers(
        &mut self,
        workers: &Workers,
        timeout: Duration,
        now: Moment,
    ) {
        if self.queued || self.is_scheduling_finished() {
            return;
        }
        let limits = &self.spec.limits;
        let max_silence =
            limits.heartbeat.min(limits.lease / MAX_MISSED_HEARTBEATS) * MAX_MISSED_HEARTBEATS;
        let run_workers = self.workers.iter();
        let renewals: Vec<(WorkerId, ClusterId, Moment)> = run_workers
            .filter_map(|(id, cluster)| Some((id.clone(), *cluster, workers.lease_renewed_at(id)?)))
            .collect();
        for (worker, cluster, renewed_at) in renewals {
            self.silent_workers.awaited.remove(&worker);
            let is_silent = now.since(renewed_at) > max_silence;
            match (is_silent, self.silent_workers.announced.contains(&worker)) {
                (true, false) => {
                    self.show_silence(worker, cluster, (renewed_at, renewed_at + timeout), now)
                }
                (false, true) => {
                    self.silent_workers.announced.remove(&worker);
                    self.publish(EventKind::WorkerHeard { worker: worker.0, cluster });
                }
                _ => {}
            }
        }
        for (worker, awaited) in self.silent_workers.awaited.clone() {
            let AwaitedWorker { cluster, since, until, stopped } = awaited;
            if now > until {
                self.silent_workers.awaited.remove(&worker);
                self.silent_workers.announced.remove(&worker);
                if !stopped {
                    let reason = "it has not come back".to_owned();
                    self.publish(EventKind::WorkerLeft { worker: worker.0, cluster, reason });
                }
                self.warn_of_missing_workers();
                self.exclude_clusters_without_usable_workers(now);
                continue;
            }
            // Watchers already know that a stopped worker has left.
            let is_silent = !stopped && now.since(since) > max_silence;
            if is_silent && !self.silent_workers.announced.contains(&worker) {
                self.show_silence(worker, cluster, (since, until), now);
            }
        }
    }

    /// Records that a worker has shut down cleanly, and waits for its restart until `until`. During that wait, its
    /// cluster is not excluded from a target for lack of usable workers.
    pub(super) fn expect_worker_restart(
        &mut self,
        worker: &WorkerId,
        cluster: ClusterId,
        until: Moment,
        now: Moment,
    ) {
        let awaited = AwaitedWorker { cluster, since: now, until, stopped: true };
        self.silent_workers.awaited.insert(worker.clone(), awaited);
    }

    /// Stops tracking a worker that has left or was lost.
    pub(super) fn stop_tracking_heartbeats(&mut self, worker: &WorkerId) {
        self.silent_workers.announced.remove(worker);
        self.silent_workers.awaited.remove(worker);
    }

    fn show_silence(
        &mut self,
        worker: WorkerId,
        cluster: ClusterId,
        (since, until): (Moment, Moment),
        now: Moment,
    ) {
        let wall_now = wall_time();
        let since = Timestamp(wall_now.0.saturating_sub(nanos(now.since(since))));
        let until = Timestamp(wall_now.0.saturating_add(nanos(until.since(now))));
        tracing::warn!(run = %self.id, %worker, "the run waits for a worker whose lease is not renewed");
        self.publish(EventKind::WorkerSilent { worker: worker.0.clone(), cluster, since, until });
        self.silent_workers.announced.insert(worker);
    }
}

fn nanos(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

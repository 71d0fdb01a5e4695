//! Workers that are silent. Until the lease of such a worker and the margin are over, its specs cannot run
//! elsewhere. A run may stand still for a minute because of that, so its watchers are told why.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::event::What;
use multibeam_model::{ClusterId, Moment, Timestamp, WorkerId};

use super::ActiveRun;
use crate::clock::wall;
use crate::workers::Workers;

/// How many heartbeats may be missing before watchers are told.
const HEARTBEATS: u32 = 3;

/// The silent workers of a run.
#[derive(Debug, Default)]
pub(super) struct SilentWorkers {
    /// The silent workers that watchers were told about.
    announced: BTreeSet<WorkerId>,
    /// Workers with processes of an earlier coordinator that have not come back.
    awaited: BTreeMap<WorkerId, Awaited>,
}

/// A worker that should come back.
#[derive(Clone, Copy, Debug)]
struct Awaited {
    cluster: ClusterId,
    since: Moment,
    until: Moment,
    /// Whether the worker has shut down cleanly, so that only a restarted worker is expected.
    stopped: bool,
}

// === impl SilentWorkers ===

impl SilentWorkers {
    /// Whether a worker of one of these clusters may come back.
    pub(super) fn awaits(&self, clusters: &[u32]) -> bool {
        self.awaited.values().any(|awaited| clusters.contains(&awaited.cluster.0))
    }
}

// === impl ActiveRun ===

impl ActiveRun {
    /// After a takeover: notes the workers whose processes may be alive.
    pub(super) fn await_workers(&mut self, now: Moment) {
        let takeover = self.recovered.as_ref().and_then(|past| past.takeover.as_ref());
        let Some(takeover) = takeover else { return };
        let until = now + takeover.patience;
        for session in takeover.sessions.values() {
            let alive = session.processes.values().filter(|process| process.ended.is_none());
            for process in alive {
                let cluster = session.cluster;
                let awaited = Awaited { cluster, since: now, until, stopped: false };
                self.silent.awaited.insert(process.worker.clone(), awaited);
            }
        }
    }

    /// Shows watchers which workers have fallen silent, and which have been heard from again. `patience` is
    /// how long a worker may be silent before it is given up.
    pub(crate) fn notice_silence(&mut self, workers: &Workers, patience: Duration, now: Moment) {
        if self.queued || self.is_over() {
            return;
        }
        let limits = &self.spec.limits;
        let tolerated = limits.heartbeat.min(limits.lease / HEARTBEATS) * HEARTBEATS;
        let mine = self.workers.iter();
        let heard: Vec<(WorkerId, ClusterId, Moment)> = mine
            .filter_map(|(id, cluster)| Some((id.clone(), *cluster, workers.renewed(id)?)))
            .collect();
        for (worker, cluster, at) in heard {
            self.silent.awaited.remove(&worker);
            let silent = now.since(at) > tolerated;
            match (silent, self.silent.announced.contains(&worker)) {
                (true, false) => self.show_silence(worker, cluster, (at, at + patience), now),
                (false, true) => {
                    self.silent.announced.remove(&worker);
                    self.show(What::WorkerHeard { worker: worker.0, cluster });
                }
                _ => {}
            }
        }
        for (worker, awaited) in self.silent.awaited.clone() {
            let Awaited { cluster, since, until, stopped } = awaited;
            if now > until {
                self.silent.awaited.remove(&worker);
                self.silent.announced.remove(&worker);
                if !stopped {
                    let reason = "it has not come back".to_owned();
                    self.show(What::WorkerLeft { worker: worker.0, cluster, reason });
                }
                self.refuse_clusters(now);
                continue;
            }
            // Watchers already know that a stopped worker has left.
            let silent = !stopped && now.since(since) > tolerated;
            if silent && !self.silent.announced.contains(&worker) {
                self.show_silence(worker, cluster, (since, until), now);
            }
        }
    }

    /// Notes that a worker has shut down cleanly. Usually it is started again, so its cluster is not yet
    /// refused if the remaining workers cannot serve a target.
    pub(super) fn await_successor(
        &mut self,
        worker: &WorkerId,
        cluster: ClusterId,
        until: Moment,
        now: Moment,
    ) {
        let awaited = Awaited { cluster, since: now, until, stopped: true };
        self.silent.awaited.insert(worker.clone(), awaited);
    }

    /// Forgets a worker that has left or was given up.
    pub(super) fn forget_silence(&mut self, worker: &WorkerId) {
        self.silent.announced.remove(worker);
        self.silent.awaited.remove(worker);
    }

    fn show_silence(
        &mut self,
        worker: WorkerId,
        cluster: ClusterId,
        (since, until): (Moment, Moment),
        now: Moment,
    ) {
        let wall = wall();
        let since = Timestamp(wall.0.saturating_sub(nanos(now.since(since))));
        let until = Timestamp(wall.0.saturating_add(nanos(until.since(now))));
        self.show(What::WorkerSilent { worker: worker.0.clone(), cluster, since, until });
        self.silent.announced.insert(worker);
    }
}

fn nanos(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

//! The workers of a run: which have joined or left, and whether they can reach their cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use multibeam_model::event::What;
use multibeam_model::link::{CoordinatorMessage, Hello};
use multibeam_model::load::Load;
use multibeam_model::remark::Finding;
use multibeam_model::status::waiting_for;
use multibeam_model::{ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;
use crate::effects::Effect;
use crate::workers::Farewell;

impl ActiveRun {
    /// Records that a worker has joined. `unready` is the last answer of its cluster, if the cluster is not ready.
    pub(crate) fn worker_joined(&mut self, hello: &Hello, unready: Option<&str>, now: Moment) {
        let cluster = self.cluster_named(&hello.cluster);
        let Some(cluster) = cluster.filter(|_| !self.queued && !self.is_over()) else { return };
        if !self.needs(cluster) {
            // An earlier coordinator may have ended before it said so.
            let forget = CoordinatorMessage::Forget { run: self.id.clone() };
            return self.sends.push((hello.worker.clone(), forget));
        }
        self.workers.insert(hello.worker.clone(), cluster);
        self.show(What::WorkerJoined {
            worker: hello.worker.0.clone(),
            cluster,
            slots: hello.slots,
        });
        if let Some(detail) = unready {
            self.cluster_ready(&hello.worker, false, detail, now);
        }
        let joined =
            Input::WorkerJoined { worker: hello.worker.clone(), cluster, slots: hello.slots };
        self.schedule(joined, now);
        self.ask_to_prepare(&hello.worker, cluster);
    }

    /// A worker with `processes: auto` has sent a reading.
    pub(crate) fn measured(&mut self, worker: &WorkerId, load: Load, now: Moment) {
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        self.forecasts.measured(cluster, load);
        let mut out = Vec::new();
        self.scheduler.observe(now, worker.clone(), load, &mut out);
        self.perform_all(out);
    }

    /// A worker has found out something about its cluster.
    pub(crate) fn found(&mut self, target: TargetId, name: &str, finding: Finding, now: Moment) {
        let cluster = self.cluster_named(name);
        let Some(cluster) = cluster.filter(|_| !self.queued && !self.is_over()) else { return };
        if let Finding::Host(host) = &finding {
            self.forecasts.set_host(cluster, host.clone());
        }
        self.scheduler.note_finding(target, cluster, finding);
        self.schedule(Input::Tick, now);
    }

    /// Kills the processes of workers that are shutting down.
    pub(crate) fn cut_teardown_short(&mut self, now: Moment) {
        self.scheduler.cut_teardown_short();
        self.schedule(Input::Tick, now);
    }

    /// The names of the clusters that the run needs, and that have no worker although it is overdue.
    pub(crate) fn absent_clusters(&self) -> Vec<&str> {
        let present: BTreeSet<ClusterId> = self.workers.values().copied().collect();
        (0..)
            .zip(self.cluster_names())
            .filter(|(place, _)| !present.contains(&ClusterId(*place)))
            .filter(|(place, _)| self.needs(ClusterId(*place)) && self.workers_due.is_none())
            .map(|(_, name)| name)
            .collect()
    }

    /// Warns of clusters without a worker. A run may have to wait for them for a long time.
    pub(super) fn warn_of_missing_workers(&mut self) {
        let absent = self.absent_clusters();
        if !absent.is_empty() {
            self.show(What::Warning { message: waiting_for(&absent) });
        }
    }

    /// Gives up a worker that was silent for so long that none of its processes can be alive.
    pub(crate) fn worker_lost(&mut self, worker: &WorkerId, reason: &str, now: Moment) {
        self.worker_gone(worker, reason, None, now);
    }

    /// Records that a worker has shut down cleanly. It may come back until this time.
    pub(crate) fn worker_stopped(&mut self, worker: &WorkerId, until: Moment, now: Moment) {
        self.worker_gone(worker, "it was stopped", Some(until), now);
    }

    /// Holds back the answer to a worker that leaves until the ledger has the attempts that it gave back. The
    /// coordinator may end right after its workers, and a resumed run counts attempts that are still live as lost.
    pub(crate) fn hold_back(&self, farewell: &Arc<Farewell>) {
        if !self.queued && !self.is_over() && self.cluster_named(farewell.cluster()).is_some() {
            self.effect(Effect { farewell: Some(Arc::clone(farewell)), ..Effect::default() });
        }
    }

    fn worker_gone(
        &mut self,
        worker: &WorkerId,
        reason: &str,
        successor: Option<Moment>,
        now: Moment,
    ) {
        let Some(cluster) = self.workers.remove(worker) else { return };
        self.forget_silence(worker);
        if let Some(until) = successor {
            self.await_successor(worker, cluster, until, now);
        }
        let reason = reason.to_owned();
        self.show(What::WorkerLeft { worker: worker.0.clone(), cluster, reason });
        self.ask_another_for_catalogs(worker);
        self.refuse_clusters(now);
        self.settle_suites(now);
        if self.unready.remove(worker) {
            // The other workers may be able to reach the cluster.
            self.readiness(cluster, "", now);
        }
        let worker = worker.clone();
        let gone = match successor {
            Some(_) => Input::WorkerStopped { worker },
            None => Input::WorkerLost { worker },
        };
        self.schedule(gone, now);
    }

    pub(crate) fn cluster_ready(
        &mut self,
        worker: &WorkerId,
        ready: bool,
        detail: &str,
        now: Moment,
    ) {
        let Some(cluster) = self.workers.get(worker).copied() else { return };
        if ready {
            self.unready.remove(worker);
        } else {
            self.unready.insert(worker.clone());
        }
        self.readiness(cluster, detail, now);
        self.settle_suites(now);
    }

    /// A cluster is ready if all its workers can reach it, because any of them may be assigned a group.
    fn readiness(&mut self, cluster: ClusterId, detail: &str, now: Moment) {
        let ready = !self.unready.iter().any(|worker| self.workers.get(worker) == Some(&cluster));
        // An outage that a disruptive spec causes is no news, and neither is its end.
        if !ready && self.scheduler.is_disrupted(cluster) {
            self.disrupted.insert(cluster);
        } else if !(self.disrupted.remove(&cluster) && ready) {
            self.show(What::ClusterReady { cluster, ready, detail: detail.to_owned() });
        }
        self.schedule(Input::ClusterReady { cluster, ready }, now);
    }
}

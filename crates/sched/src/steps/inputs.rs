//! What each input changes. Nothing is decided here that a pass can decide.

use multibeam_model::event::What;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{Cause, Moment};

use super::passes::routine;
use crate::messages::{Input, Output};
use crate::state::cluster::Worker;
use crate::state::run::Run;
use crate::state::target::{Exclusion, Halt};

impl Run {
    pub(crate) fn handle(&mut self, now: Moment, input: Input, out: &mut Vec<Output>) {
        self.now = self.now.max(now);
        if self.over || self.fenced {
            return;
        }
        if let Some(takeover) = self.takeover.take() {
            self.take_over(takeover);
        }
        while let Some(((cluster, process), attempts)) = self.uncleaned.pop_first() {
            self.clean_up(process, cluster, &attempts, None);
        }
        if let Input::EndsTaken { attempts } = &input {
            let confirmed = attempts.iter().filter(|id| self.unconfirmed.confirm(**id)).count();
            if confirmed == 0 {
                // Nobody has waited for it.
                return;
            }
        }
        self.excuse_outages();
        let routine = routine(&input);
        self.apply_in_order(input);
        if self.fenced || self.lacks_plans() {
            self.passes.due = None;
        } else {
            self.pass(routine);
        }
        out.append(&mut self.out);
    }

    pub(super) fn apply(&mut self, input: Input) {
        match input {
            Input::WorkerJoined { worker, cluster, slots } => {
                if self.clusters.contains_key(&cluster) {
                    let now = self.now;
                    let entry = self.workers.entry(worker.clone());
                    let known = entry.or_insert_with(|| Worker::new(cluster, slots, now));
                    known.slots = slots;
                    if let Some(cluster) = self.clusters.get_mut(&known.cluster) {
                        cluster.workers.insert(worker.clone());
                    }
                    self.follow_reading(&worker);
                }
            }
            Input::WorkerPrepared { worker, target } => {
                if let Some(worker) = self.workers.get_mut(&worker) {
                    worker.prepared.insert(target);
                }
            }
            Input::WorkerLost { worker } => self.worker_gone(&worker, ProcessEnd::LeaseExpired),
            Input::WorkerStopped { worker } => self.worker_gone(&worker, ProcessEnd::INTERRUPTED),
            Input::Adopt { worker, processes } => self.adopt(&worker, processes),
            Input::TargetPrepared(plan) => {
                let id = plan.target;
                if let Some(target) = self.targets.get_mut(&id)
                    && !target.prepared
                    && target.ended.is_none()
                {
                    target.prepare(plan, self.now);
                    self.find_live(id);
                    self.give_up_used_up(id);
                }
            }
            Input::TargetRefused { target, cause, verdict } => {
                if let Some(target) = self.targets.get_mut(&target) {
                    target.stop(Halt::Interrupt, cause);
                    target.worsen(verdict);
                }
            }
            Input::ClusterReady { cluster, ready } => {
                let (now, disruptor) = (self.now, self.disruptor(cluster));
                if let Some(cluster) = self.clusters.get_mut(&cluster) {
                    if ready || cluster.is_ready() {
                        cluster.disrupted_by = disruptor.filter(|_| !ready);
                    }
                    let since = cluster.unready_since.unwrap_or(now);
                    cluster.unready_since = (!ready).then_some(since);
                }
            }
            Input::ClusterRefused { target, cluster, reason } => {
                if let Some(target) = self.targets.get_mut(&target) {
                    target.excluded.entry(cluster).or_insert(Exclusion::Refused(reason));
                }
            }
            Input::Process { process, news } => self.news(process, news),
            Input::CommitRefused { refused } => self.refused(refused),
            Input::LossVoided { attempt, failed } => self.seal(attempt, failed),
            Input::CleanedUp { process } => {
                for cluster in self.clusters.values_mut() {
                    cluster.cleaning.remove(&process);
                }
            }
            Input::Cancel { force } => self.cancel(force),
            // Confirmed before anything else: see `Run::handle`.
            Input::EndsTaken { .. } | Input::Tick => {}
        }
    }

    /// Cancels the run, unless it is cancelled at least as hard.
    pub(super) fn cancel(&mut self, force: bool) {
        let how = if force { Halt::Kill } else { Halt::Interrupt };
        if self.cancelled >= Some(how) {
            return;
        }
        self.cancelled = Some(how);
        self.emit(What::Cancelling { force });
        for target in self.targets.values_mut() {
            target.stop(how, Cause::Cancelled);
        }
    }
}

//! Applies each input to the scheduler's state. Where possible, decisions are left to the scheduling pass that follows.

use multibeam_model::event::EventKind;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{Moment, NotRunCause};

use super::passes::routine_event_source;
use crate::messages::{Input, Output};
use crate::state::cluster::Worker;
use crate::state::run::Run;
use crate::state::target::{Exclusion, HaltMode};

impl Run {
    /// Applies an input, runs a scheduling pass, and appends the outputs to `out`. The first call also restores the
    /// state that an earlier coordinator left behind.
    pub(crate) fn handle(&mut self, now: Moment, input: Input, out: &mut Vec<Output>) {
        self.now = self.now.max(now);
        if self.is_over || self.is_fenced {
            return;
        }
        if let Some(takeover) = self.takeover.take() {
            self.take_over(takeover);
        }
        while let Some(((cluster, process), attempts)) = self.inherited_cleanups.pop_first() {
            self.schedule_cleanup(process, cluster, &attempts, None);
        }
        if let Input::EndsTaken { attempts } = &input {
            let confirmed =
                attempts.iter().filter(|id| self.unconfirmed_attempts.confirm(**id)).count();
            if confirmed == 0 {
                // `EndsTaken` is the ledger's confirmation of lost or returned attempts. If none of them was awaited,
                // nothing has changed, and no pass is needed.
                return;
            }
        }
        self.restart_disruption_timers();
        let event_source = routine_event_source(&input);
        self.apply_in_order(input);
        if self.is_fenced || self.awaits_target_plans() {
            self.pass_schedule.due = None;
        } else {
            self.run_pass(event_source);
        }
        out.append(&mut self.outputs);
    }

    /// Dispatches an input to its handler. `LossVoided` means that an attempt that was believed lost has completed
    /// after all.
    pub(super) fn apply_input(&mut self, input: Input) {
        match input {
            Input::WorkerJoined { worker, cluster, slots } => {
                if self.clusters.contains_key(&cluster) {
                    let now = self.now;
                    let entry = self.workers.entry(worker.clone());
                    let state = entry.or_insert_with(|| Worker::new(cluster, slots, now));
                    state.slots = slots;
                    if let Some(cluster) = self.clusters.get_mut(&state.cluster) {
                        cluster.workers.insert(worker.clone());
                    }
                    self.apply_load_sample(&worker);
                }
            }
            Input::WorkerPrepared { worker, target } => {
                if let Some(worker) = self.workers.get_mut(&worker) {
                    worker.prepared_targets.insert(target);
                }
            }
            Input::WorkerLost { worker } => self.remove_worker(&worker, ProcessEnd::LeaseExpired),
            Input::WorkerStopped { worker } => self.remove_worker(&worker, ProcessEnd::INTERRUPTED),
            Input::Adopt { worker, processes } => self.adopt_processes(&worker, processes),
            Input::TargetPrepared(plan) => {
                let id = plan.target;
                if let Some(target) = self.targets.get_mut(&id)
                    && !target.prepared
                    && target.ended.is_none()
                {
                    target.prepare(plan, self.now);
                    self.restore_live_attempts(id);
                    self.give_up_exhausted_groups(id);
                }
            }
            Input::TargetRefused { target, cause, verdict } => {
                if let Some(target) = self.targets.get_mut(&target) {
                    target.stop(HaltMode::Interrupt, cause);
                    target.worsen_verdict(verdict);
                }
            }
            Input::ClusterReady { cluster, ready, detail } => {
                let now = self.now;
                let disruptive_attempt = self.disruptive_attempt(cluster);
                if let Some(cluster) = self.clusters.get_mut(&cluster) {
                    if ready || cluster.is_ready() {
                        cluster.disrupted_by = if ready { None } else { disruptive_attempt };
                    }
                    let since = cluster.unready_since.unwrap_or(now);
                    cluster.unready_since = (!ready).then_some(since);
                    if !detail.is_empty() {
                        cluster.unready_reason = detail;
                    }
                }
            }
            Input::ClusterRefused { target, cluster, reason } => {
                if let Some(target) = self.targets.get_mut(&target) {
                    target.excluded_clusters.entry(cluster).or_insert(Exclusion::Refused(reason));
                }
            }
            Input::Process { process, news: event } => self.handle_process_event(process, event),
            Input::CommitRefused { refused } => self.handle_refused_assignments(refused),
            Input::LossVoided { attempt, failed } => self.complete_attempt(attempt, failed),
            Input::CleanedUp { process } => {
                for cluster in self.clusters.values_mut() {
                    cluster.cleanups.remove(&process);
                }
            }
            Input::Cancel { force } => self.cancel(force),
            // `Run::handle` has already processed `EndsTaken`, the ledger's confirmation of lost or returned attempts.
            Input::EndsTaken { .. } | Input::Tick => {}
        }
    }

    /// Cancels the run, unless it is already cancelled at least as forcefully.
    pub(super) fn cancel(&mut self, force: bool) {
        let halt = if force { HaltMode::Kill } else { HaltMode::Interrupt };
        if self.cancelled >= Some(halt) {
            return;
        }
        self.cancelled = Some(halt);
        self.emit(EventKind::Cancelling { force });
        for target in self.targets.values_mut() {
            target.stop(halt, NotRunCause::Cancelled);
        }
    }
}

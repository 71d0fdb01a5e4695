//! Restores a run from the ledger after a resume or a coordinator takeover, and adopts the suite processes that are
//! still running.

use std::sync::Arc;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::event::{Event, EventKind};
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::ProcessEvent;
use multibeam_model::plan::TargetPlan;
use multibeam_model::record::AttemptRecord;
use multibeam_model::{AttemptId, Moment, ProcessId, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;
use crate::plan::plan_with_built_in_limits;

impl ActiveRun {
    /// Publishes the outcome of targets that had already ended, and hands the other targets that have a stored catalog
    /// (list of specs) to the scheduler.
    pub(super) fn restore_from_ledger(&mut self, now: Moment) {
        let prior_record = self.prior_record.clone();
        if let Some(prior_record) = &prior_record {
            self.scheduler.restore_unfinished_suites(prior_record);
        }
        let targets = prior_record.iter().flat_map(|record| &record.targets);
        for (&target, end) in targets.filter_map(|(id, target)| Some((id, target.end.as_ref()?))) {
            if let Some(Ok(catalog)) =
                self.stored_catalogs.remove(&target).map(|stored| stored.catalog)
            {
                self.plan_target(target, catalog);
            }
            let kind =
                EventKind::TargetEnded { target, verdict: end.verdict, cause: end.cause.clone() };
            self.publish_timestamped(Event { at: end.at, what: kind });
        }
        for (target, stored) in std::mem::take(&mut self.stored_catalogs) {
            match stored.catalog {
                Ok(catalog) => {
                    self.set_priority_order(target, &catalog, stored.priority_order);
                    self.schedule_target(target, catalog, now);
                }
                Err(error) => {
                    let reason = format!("the suite's catalog cannot be read: {error}");
                    self.refuse_target(target, reason, now);
                }
            }
        }
    }

    /// Hands a target to the scheduler once its catalog (list of specs) is in the ledger.
    pub(super) fn schedule_target(&mut self, target: TargetId, catalog: Catalog, now: Moment) {
        self.monitor_cluster_health(target, &catalog);
        let plan = self.plan_target(target, catalog);
        self.feed_scheduler(Input::TargetPrepared(plan), now);
    }

    /// Shows which specs a target has, and how many of them are done, and returns its plan.
    fn plan_target(&mut self, target: TargetId, catalog: Catalog) -> TargetPlan {
        let durations = self.expected_durations.for_target(target);
        let plan = plan_with_built_in_limits(&self.spec, target, &catalog, durations);
        self.warn_of_concurrent_disruptive_specs(&catalog, &plan);
        self.register_target_plan(&catalog, &plan);
        let prepared = self.target_prepared_event(target, &catalog, &plan);
        self.publish(prepared);
        if let Some(state) = self.target_mut(target) {
            state.catalog = Some(Arc::new(catalog));
        }
        if let Some(prior_record) = self.prior_record.clone() {
            self.show_ledger_counts(target, &prior_record);
        }
        plan
    }

    /// Adopts the suite processes that a worker started for this run under an earlier coordinator. Each process's past
    /// updates (`news`) are replayed to the clients that watch the run.
    pub(crate) fn adopt_processes(
        &mut self,
        worker: &WorkerId,
        processes: Vec<ListedProcess>,
        now: Moment,
    ) {
        if !self.workers.contains_key(worker) {
            return;
        }
        let alive = processes.iter().filter(|process| !process.has_ended()).count();
        tracing::info!(run = %self.id, %worker, alive, "adopting the processes of a worker");
        for process in &processes {
            for update in &process.news {
                self.replay_process_update(process.process, update);
            }
            for running in &process.running {
                let started = ProcessEvent::Started { attempt: running.attempt };
                self.show_process_update(process.process, &started);
            }
        }
        self.feed_scheduler(Input::Adopt { worker: worker.clone(), processes }, now);
    }

    /// Replays an earlier update of a process. Watchers only need results that the ledger lacked at the takeover.
    fn replay_process_update(&mut self, process: ProcessId, update: &ProcessEvent) {
        match update {
            // `Sealed` means that the attempt is complete.
            ProcessEvent::Sealed { attempt, .. } if self.was_sealed(*attempt) => {}
            ProcessEvent::Sealed { .. }
            | ProcessEvent::SuiteNodeDone { .. }
            | ProcessEvent::OutputCut(_) => {
                self.show_process_update(process, update);
            }
            _ => {}
        }
    }

    /// Whether the ledger already had the attempt's final result at the takeover.
    fn was_sealed(&self, attempt: AttemptId) -> bool {
        let prior_record = self.prior_record.as_ref().and_then(|record| record.attempt(attempt));
        prior_record.is_some_and(AttemptRecord::counts_as_result)
    }
}

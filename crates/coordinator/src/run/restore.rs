//! Restores a run that an earlier coordinator has left, and adopts its processes.

use std::sync::Arc;
use std::time::Duration;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::event::{Event, What};
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::ProcessNews;
use multibeam_model::plan::TargetPlan;
use multibeam_model::record::AttemptRecord;
use multibeam_model::{AttemptId, Moment, ProcessId, SpecState, TargetId, WorkerId};
use multibeam_sched::Input;

use super::ActiveRun;
use crate::plan::{plan_in_run, specs_of};

impl ActiveRun {
    /// Restores the state before a resume or a takeover from the ledger, for watchers and the scheduler.
    pub(super) fn restore(&mut self, now: Moment) {
        let past = self.past.clone();
        if let Some(past) = &past {
            self.scheduler.recall_unfinished(past);
        }
        let targets = past.iter().flat_map(|record| &record.targets);
        for (&target, end) in targets.filter_map(|(id, target)| Some((id, target.end.as_ref()?))) {
            if let Some(Ok(catalog)) = self.admitted.remove(&target).map(|sent| sent.catalog) {
                self.learn_target(target, catalog);
            }
            let what = What::TargetEnded { target, verdict: end.verdict, cause: end.cause.clone() };
            self.show_event(Event { at: end.at, what });
        }
        for (target, sent) in std::mem::take(&mut self.admitted) {
            match sent.catalog {
                Ok(catalog) => {
                    self.set_turns(target, &catalog, sent.turns);
                    self.admit(target, catalog, now);
                }
                Err(error) => {
                    let reason = format!("the suite's catalog cannot be read: {error}");
                    self.refuse_target(target, reason, now);
                }
            }
        }
    }

    /// Prepares a target whose catalog is in the ledger.
    pub(super) fn admit(&mut self, target: TargetId, catalog: Catalog, now: Moment) {
        self.watch_clusters(target, &catalog);
        let plan = self.learn_target(target, catalog);
        self.schedule(Input::TargetPrepared(plan), now);
    }

    /// Shows which specs a target has, and how many of them are done, and returns its plan.
    fn learn_target(&mut self, target: TargetId, catalog: Catalog) -> TargetPlan {
        let durations = self.expected.in_target(target);
        let plan = plan_in_run(&self.spec, target, &catalog, durations);
        self.warn_of_disruptive_neighbours(&catalog, &plan);
        self.expect_target(&catalog, &plan);
        let prepared = self.prepared_event(target, &catalog, &plan);
        self.show(prepared);
        if let Some(state) = self.target_mut(target) {
            state.catalog = Some(Arc::new(catalog));
        }
        if let Some(past) = self.past.clone() {
            self.show_counted(target, &past);
        }
        plan
    }

    /// Adopts the processes of this run from a worker's inventory.
    pub(crate) fn adopt(&mut self, worker: &WorkerId, processes: Vec<ListedProcess>, now: Moment) {
        if !self.workers.contains_key(worker) {
            return;
        }
        let alive = processes.iter().filter(|process| !process.has_ended()).count();
        tracing::info!(run = %self.id, %worker, alive, "adopting the processes of a worker");
        for process in &processes {
            for news in &process.news {
                self.replay(process.process, news);
            }
            for running in &process.running {
                let started = ProcessNews::Started { attempt: running.attempt };
                self.show_news(process.process, &started);
            }
        }
        self.schedule(Input::Adopt { worker: worker.clone(), processes }, now);
    }

    /// Shows earlier news of a process. Only what the ledger did not have at the takeover is new to watchers.
    fn replay(&mut self, process: ProcessId, news: &ProcessNews) {
        match news {
            // Where reports matter to the scheduler, it asks the ledger for them.
            ProcessNews::Sealed { attempt, failed }
                if !self.was_sealed(*attempt) && !self.scheduler.lacks_reports(*attempt) =>
            {
                self.show_unheard(process, *attempt, *failed);
            }
            ProcessNews::SuiteNodeDone { .. } | ProcessNews::OutputCut(_) => {
                self.show_news(process, news);
            }
            _ => {}
        }
    }

    fn was_sealed(&self, attempt: AttemptId) -> bool {
        let past = self.past.as_ref().and_then(|record| record.attempt(attempt));
        past.is_some_and(AttemptRecord::is_result)
    }

    /// Shows the specs of an attempt that was sealed while no coordinator was active. The report says which
    /// of them failed, and how.
    fn show_unheard(&mut self, process: ProcessId, attempt: AttemptId, failed: bool) {
        let Some((_, cluster)) = self.sessions.get(&process.session).copied() else { return };
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let state = if failed { SpecState::Failed } else { SpecState::Passed };
        let durations = self.expected.in_target(attempt.target);
        let done: Vec<What> = specs_of(catalog, attempt.group)
            .iter()
            .map(|spec| {
                let text = catalog.full_text(*spec);
                What::SpecDone {
                    attempt,
                    process,
                    cluster,
                    expected: durations.expect(&text),
                    spec: text,
                    state,
                    run_time: Duration::ZERO,
                    message: String::new(),
                    selected: catalog.spec(*spec).is_selected(),
                }
            })
            .collect();
        for what in done {
            self.show(what);
        }
        self.show(What::AttemptSealed { attempt });
    }
}

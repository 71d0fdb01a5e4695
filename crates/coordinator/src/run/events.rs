//! Turns the news of workers into events with names of specs.

use std::time::Duration;

use multibeam_ginkgo::catalog::SpecIndex;
use multibeam_ginkgo::compat::Fate;
use multibeam_history::is_worth_learning;
use multibeam_model::event::What;
use multibeam_model::link::ProcessNews;
use multibeam_model::{AttemptId, ClusterId, ProcessId, SpecState};

use super::ActiveRun;
use super::skips::Done;
use crate::plan::specs_of;

impl ActiveRun {
    /// How long an attempt should take.
    pub(super) fn expected_of(&self, attempt: AttemptId) -> Duration {
        let Some(catalog) = self.catalog_of(attempt.target) else { return Duration::ZERO };
        let specs = specs_of(catalog, attempt.group).iter();
        let selected = specs.filter(|spec| catalog.spec(**spec).is_selected());
        let durations = self.expected.in_target(attempt.target);
        selected.map(|spec| durations.expect(&catalog.full_text(*spec))).sum()
    }

    /// Shows what a worker's news says about specs and suite nodes.
    pub(super) fn show_news(&mut self, process: ProcessId, news: &ProcessNews) {
        let Some((target, cluster)) = self.sessions.get(&process.session).copied() else { return };
        match news {
            ProcessNews::Started { attempt } => self.spec_started(process, cluster, *attempt, 0),
            ProcessNews::SpecDone { attempt, spec, state, run_time_us, message } => {
                let Some(catalog) = self.catalog_of(target) else { return };
                let spec = SpecIndex(spec.0);
                if catalog.specs.get(spec.0 as usize).is_none() {
                    return;
                }
                let text = catalog.full_text(spec);
                let specs = specs_of(catalog, attempt.group);
                let next = specs.iter().position(|other| *other == spec).map_or(0, |at| at + 1);
                let selected = catalog.spec(spec).is_selected();
                let took = Duration::from_micros(*run_time_us);
                if selected && is_worth_learning(&text, *state, took) {
                    self.measurements.add(*attempt, spec, took);
                }
                let is_own_skip = selected
                    && *state == SpecState::Skipped
                    && Fate::from_skip(message) != Fate::HeldBack;
                let event = What::SpecDone {
                    attempt: *attempt,
                    process,
                    cluster,
                    expected: self.expected.in_target(target).expect(&text),
                    spec: text,
                    state: *state,
                    run_time: took,
                    message: message.clone(),
                    selected,
                };
                let spec = multibeam_model::SpecIndex(spec.0);
                self.show_done(Done { attempt: *attempt, spec, is_own_skip, event });
                // After an unselected spec of an Ordered container, the next one has already been shown.
                if selected {
                    self.spec_started(process, cluster, *attempt, next);
                }
            }
            // Otherwise the ledger is about to say whether the seal counts, and what it has of the attempt.
            ProcessNews::Sealed { attempt, .. }
                if !self.unconfirmed.has(*attempt) && !self.scheduler.lacks_reports(*attempt) =>
            {
                self.show_seal(*attempt);
            }
            ProcessNews::SuiteNodeDone { node, state, message }
                if state.is_failure() && self.scheduler.excuses(process) =>
            {
                self.warn_once(format!(
                    "a {node} of target {} on cluster {} does not count, because Multibeam interrupted the suite or started it again: {}",
                    self.target_name(target),
                    self.cluster_name(cluster),
                    message.lines().next().unwrap_or_default()
                ));
            }
            ProcessNews::SuiteNodeDone { node, state, message } => {
                self.show(What::SuiteNodeDone {
                    session: process.session,
                    node: node.clone(),
                    state: *state,
                    message: message.clone(),
                });
            }
            ProcessNews::OutputCut(cut) => self.output_cut(process, target, cluster, cut),
            _ => {}
        }
    }

    /// Shows that the next selected spec of an attempt is running: the first one from this index in its
    /// group.
    fn spec_started(
        &mut self,
        process: ProcessId,
        cluster: ClusterId,
        attempt: AttemptId,
        from: usize,
    ) {
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let mut specs = specs_of(catalog, attempt.group).iter().skip(from);
        let next = specs.find(|spec| catalog.spec(**spec).is_selected());
        if let Some(spec) = next.map(|spec| catalog.full_text(*spec)) {
            self.show(What::SpecStarted { attempt, process, cluster, spec });
        }
    }
}

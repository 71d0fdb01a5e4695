//! Turns workers' process updates into events for the clients that watch a run, adding spec names from the catalog (the
//! suite's list of specs).

use std::time::Duration;

use multibeam_durations::should_record_duration;
use multibeam_ginkgo::catalog::SpecIndex;
use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_model::event::EventKind;
use multibeam_model::link::ProcessEvent;
use multibeam_model::{AttemptId, ClusterId, ProcessId, SpecState};

use super::ActiveRun;
use super::skips::FinishedSpec;
use crate::effects::Effect;
use crate::plan::specs_of_group;

impl ActiveRun {
    /// The expected duration of an attempt, which is one execution of a group of specs.
    pub(super) fn expected_duration(&self, attempt: AttemptId) -> Duration {
        let Some(catalog) = self.catalog_of(attempt.target) else { return Duration::ZERO };
        let specs = specs_of_group(catalog, attempt.group).iter();
        let selected = specs.filter(|spec| catalog.spec(**spec).is_selected());
        let durations = self.expected_durations.for_target(attempt.target);
        selected.map(|spec| durations.expected_duration(&catalog.full_text(*spec))).sum()
    }

    /// Publishes the spec and suite node events that follow from a process update. A skipped spec either called `Skip`
    /// itself, or was `HeldBack` by a failure in its `Ordered` container.
    pub(super) fn show_process_update(&mut self, process: ProcessId, update: &ProcessEvent) {
        let Some((target, cluster)) = self.sessions.get(&process.session).copied() else { return };
        match update {
            ProcessEvent::Started { attempt } => {
                self.show_spec_started(process, cluster, *attempt, 0)
            }
            ProcessEvent::SpecDone { attempt, spec, state, run_time_us, message } => {
                let Some(catalog) = self.catalog_of(target) else { return };
                let spec = SpecIndex(spec.0);
                if catalog.specs.get(spec.0 as usize).is_none() {
                    return;
                }
                let text = catalog.full_text(spec);
                let specs = specs_of_group(catalog, attempt.group);
                let next_position =
                    specs.iter().position(|other| *other == spec).map_or(0, |index| index + 1);
                let selected = catalog.spec(spec).is_selected();
                let run_time = Duration::from_micros(*run_time_us);
                if selected && should_record_duration(&text, *state, run_time) {
                    self.measured_durations.add(*attempt, spec, run_time);
                }
                let skipped_itself = selected
                    && *state == SpecState::Skipped
                    && SpecDisposition::from_skip_message(message) != SpecDisposition::HeldBack;
                let event = EventKind::SpecDone {
                    attempt: *attempt,
                    process,
                    cluster,
                    expected: self.expected_durations.for_target(target).expected_duration(&text),
                    spec: text,
                    state: *state,
                    run_time,
                    message: message.clone(),
                    selected,
                };
                let spec = multibeam_model::SpecIndex(spec.0);
                self.show_finished_spec(FinishedSpec {
                    attempt: *attempt,
                    spec,
                    skipped_itself,
                    event,
                });
                // Show the group's next selected spec as running. If the finished spec was unselected, that next spec
                // is already shown.
                if selected {
                    self.show_spec_started(process, cluster, *attempt, next_position);
                }
            }
            // `Sealed` means complete. If the attempt was meanwhile declared lost, or lacks reports, the ledger's reply
            // decides what is shown.
            ProcessEvent::Sealed { attempt, .. }
                if !self.unconfirmed_losses.contains(*attempt)
                    && !self.scheduler.lacks_reports(*attempt) =>
            {
                if self.missed_specs(*attempt).is_empty() {
                    self.show_attempt_completed(*attempt);
                } else {
                    self.queue_effect(Effect {
                        missed_attempts: vec![*attempt],
                        ..Effect::default()
                    });
                }
            }
            ProcessEvent::SuiteNodeDone { node, state, message, .. }
                if state.is_failure() && self.scheduler.ignores_suite_node_failures(process) =>
            {
                self.warn_once(format!(
                    "a {node} of target {} on cluster {} does not count, because Multibeam interrupted the suite or started it again: {}",
                    self.target_name(target),
                    self.cluster_name(cluster),
                    message.lines().next().unwrap_or_default()
                ));
            }
            ProcessEvent::SuiteNodeDone { node, text, state, message } => {
                self.publish(EventKind::SuiteNodeDone {
                    session: process.session,
                    node: node.clone(),
                    text: text.clone(),
                    state: *state,
                    message: message.clone(),
                });
            }
            ProcessEvent::OutputCut(truncation) => {
                self.warn_of_truncated_output(process, target, cluster, truncation)
            }
            _ => {}
        }
    }

    /// Shows as running the first selected spec at or after index `from` in the attempt's group.
    fn show_spec_started(
        &mut self,
        process: ProcessId,
        cluster: ClusterId,
        attempt: AttemptId,
        from: usize,
    ) {
        let Some(catalog) = self.catalog_of(attempt.target) else { return };
        let mut specs = specs_of_group(catalog, attempt.group).iter().skip(from);
        let next = specs.find(|spec| catalog.spec(**spec).is_selected());
        if let Some(spec) = next.map(|spec| catalog.full_text(*spec)) {
            self.publish(EventKind::SpecStarted { attempt, process, cluster, spec });
        }
    }
}

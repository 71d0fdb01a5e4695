//! The status that the active coordinator publishes to watchers of the run.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ledger::merge::merge_target_reports;
use multibeam_model::counted::LedgerCounts;
use multibeam_model::event::{Event, EventKind};
use multibeam_model::link::ProcessEvent;
use multibeam_model::record::{AttemptState, RunRecord};
use multibeam_model::status::RunStatus;
use multibeam_model::{AttemptId, ClusterId, LossCause, ProcessId, RunId, TargetId, Timestamp};

use crate::fault::Fault;
use crate::world::World;

/// The status, and losses that the ledger has not confirmed.
#[derive(Debug, Default)]
pub(crate) struct PublishedStatus {
    pub(crate) status: RunStatus,
    /// Whether the run ended while this coordinator was active.
    pub(crate) ended: bool,
    losses: BTreeMap<AttemptId, (LossCause, bool)>,
}

impl World {
    pub(super) fn publish(&mut self, n: usize, kind: EventKind) {
        if let Some(active_state) = self.active_state(n) {
            active_state.published.status.apply(&Event { at: Timestamp(1), what: kind });
        }
    }

    /// Publishes the state that the run has in the ledger.
    pub(super) fn publish_start(&mut self, n: usize, record: &RunRecord) {
        let targets = &self.setting.shape.targets;
        let started = EventKind::RunStarted {
            run: RunId::from("r"),
            name: String::new(),
            certified: false,
            targets: targets.iter().map(|target| target.name.clone()).collect(),
            clusters: self.setting.shape.clusters.clone(),
            serves: targets.iter().map(|target| target.clusters.clone()).collect(),
            since: Timestamp(1),
            resumed: false,
        };
        self.publish(n, started);
        self.publish_counts(n, record);
    }

    pub(super) fn publish_process_event(
        &mut self,
        n: usize,
        process: ProcessId,
        event: &ProcessEvent,
    ) {
        match event {
            ProcessEvent::SpecDone { attempt, state, message, .. } => {
                let (attempt, state, message) = (*attempt, *state, message.clone());
                self.publish(
                    n,
                    EventKind::SpecDone {
                        attempt,
                        process,
                        cluster: ClusterId(0),
                        spec: String::new(),
                        state,
                        run_time: Duration::ZERO,
                        expected: Duration::ZERO,
                        message,
                        selected: true,
                    },
                );
            }
            ProcessEvent::Sealed { attempt, .. } => {
                self.publish(n, EventKind::AttemptSealed { attempt: *attempt });
            }
            _ => {}
        }
    }

    /// Remembers a loss until the ledger confirms it.
    pub(super) fn defer_loss(
        &mut self,
        n: usize,
        attempt: AttemptId,
        cause: LossCause,
        given_up: bool,
    ) {
        if let Some(active_state) = self.active_state(n) {
            active_state.published.losses.insert(attempt, (cause, given_up));
        }
    }

    /// Publishes losses that the ledger has confirmed.
    pub(super) fn publish_losses(&mut self, n: usize, confirmed: &[AttemptId]) {
        for attempt in confirmed {
            let loss = self
                .active_state(n)
                .and_then(|active_state| active_state.published.losses.remove(attempt));
            if let Some((cause, given_up)) = loss {
                let (attempt, spec) = (*attempt, String::new());
                self.publish(n, EventKind::AttemptLost { attempt, spec, cause, given_up });
            }
        }
    }

    /// Publishes the end of the run, with the results from the ledger.
    pub(super) fn publish_end(&mut self, n: usize, record: &RunRecord) {
        if self.fault != Some(Fault::ShownByHearsay) {
            self.publish_counts(n, record);
        }
        for (target, target_record) in &record.targets {
            if let Some(end) = &target_record.end {
                let (target, verdict, cause) = (*target, end.verdict, end.cause.clone());
                self.publish(n, EventKind::TargetEnded { target, verdict, cause });
            }
        }
        if let Some(active_state) = self.active_state(n) {
            active_state.published.ended = !active_state.published.status.run.is_empty();
        }
    }

    fn publish_counts(&mut self, n: usize, record: &RunRecord) {
        for target in self.setting.groups.keys().copied().collect::<Vec<_>>() {
            let counted = self.ledger_counts(record, target);
            self.publish(n, EventKind::TargetCounted { target, counted });
        }
    }

    /// The numbers in the report of a target.
    pub(crate) fn ledger_counts(&self, record: &RunRecord, target: TargetId) -> LedgerCounts {
        let merged = merge_target_reports(record, target, &self.setting.planned(target));
        let attempts = record.attempts().filter(|(id, _)| id.target == target);
        let lost = attempts.filter(|(_, attempt)| matches!(attempt.state, AttemptState::Lost(_)));
        LedgerCounts {
            states: merged.states,
            lost_attempts: u32::try_from(lost.count()).unwrap_or(u32::MAX),
            failed_suite_nodes: merged.failed_nodes,
            failures: Vec::new(),
        }
    }
}

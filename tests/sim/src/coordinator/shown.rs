//! The status that the active coordinator publishes to watchers of the run.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ledger::merge::merge;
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
    pub(super) fn show(&mut self, n: usize, what: EventKind) {
        if let Some(active_state) = self.active_state(n) {
            active_state.shown.status.apply(&Event { at: Timestamp(1), what });
        }
    }

    /// Shows the state that the run has in the ledger.
    pub(super) fn show_beginning(&mut self, n: usize, record: &RunRecord) {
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
        self.show(n, started);
        self.show_counted(n, record);
    }

    pub(super) fn show_news(&mut self, n: usize, process: ProcessId, news: &ProcessEvent) {
        match news {
            ProcessEvent::SpecDone { attempt, state, message, .. } => {
                let (attempt, state, message) = (*attempt, *state, message.clone());
                self.show(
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
                self.show(n, EventKind::AttemptSealed { attempt: *attempt });
            }
            _ => {}
        }
    }

    /// Remembers a loss until the ledger confirms it.
    pub(super) fn show_loss_later(
        &mut self,
        n: usize,
        attempt: AttemptId,
        cause: LossCause,
        given_up: bool,
    ) {
        if let Some(active_state) = self.active_state(n) {
            active_state.shown.losses.insert(attempt, (cause, given_up));
        }
    }

    /// Shows losses that the ledger has confirmed.
    pub(super) fn show_losses(&mut self, n: usize, taken: &[AttemptId]) {
        for attempt in taken {
            let loss = self
                .active_state(n)
                .and_then(|active_state| active_state.shown.losses.remove(attempt));
            if let Some((cause, given_up)) = loss {
                let (attempt, spec) = (*attempt, String::new());
                self.show(n, EventKind::AttemptLost { attempt, spec, cause, given_up });
            }
        }
    }

    /// Shows the end of the run, with the results from the ledger.
    pub(super) fn show_end(&mut self, n: usize, record: &RunRecord) {
        if self.fault != Some(Fault::ShownByHearsay) {
            self.show_counted(n, record);
        }
        for (target, found) in &record.targets {
            if let Some(end) = &found.end {
                let (target, verdict, cause) = (*target, end.verdict, end.cause.clone());
                self.show(n, EventKind::TargetEnded { target, verdict, cause });
            }
        }
        if let Some(active_state) = self.active_state(n) {
            active_state.shown.ended = !active_state.shown.status.run.is_empty();
        }
    }

    fn show_counted(&mut self, n: usize, record: &RunRecord) {
        for target in self.setting.groups.keys().copied().collect::<Vec<_>>() {
            let counted = self.counted(record, target);
            self.show(n, EventKind::TargetCounted { target, counted });
        }
    }

    /// The numbers in the report of a target.
    pub(crate) fn counted(&self, record: &RunRecord, target: TargetId) -> LedgerCounts {
        let merged = merge(record, target, &self.setting.planned(target));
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

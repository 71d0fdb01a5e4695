//! Decides how a spec has ended, and what that means for the later steps of its `Ordered` container.
//!
//! Ginkgo reports every signal in the same way, and then skips all further specs without saying why. Those steps are
//! *held back* if the interrupted step has failed by itself, so the container is complete. Otherwise they have not
//! started, and the container is given back to the coordinator.

use std::time::Duration;

use multibeam_ginkgo::disposition::HELD_BACK_MESSAGE;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_ginkgo::report::amend::with_interrupt_cause;
use multibeam_ginkgo::report::{GoTime, ProgressReport, SyntheticOutcome};
use multibeam_ginkgo::spec::{SpecHeader, SpecState};
use multibeam_model::ending::{InterruptCause, SpecEnding, spec_timeout_message};
use multibeam_model::link::StopMode;
use multibeam_model::{AttemptId, SpecIndex};

use super::{Driver, ExpectedSpec};

/// What the driver knows about the interruption of its process.
#[derive(Debug, Default)]
pub(super) struct InterruptState {
    /// The spec that has reached its `specTimeout`, and that limit.
    timed_out: Option<(SpecIndex, Duration)>,
    /// The attempt whose remaining specs are held back if Ginkgo skips them.
    pub(super) held_back: Option<AttemptId>,
    /// Whether a spec has ended since the interrupt, so that no other one can be running.
    pub(super) has_ended_spec: bool,
}

impl Driver {
    /// Records that the running spec is about to be interrupted, because it has reached `limit`.
    pub(crate) fn on_spec_timeout(&mut self, limit: Duration) {
        let running = if self.stop_mode.is_none() { self.running_spec() } else { None };
        self.interruption.timed_out = running.map(|running| (running.spec, limit));
    }

    /// Records that the first interrupt has hit a node, which is still running.
    pub(crate) fn on_first_interrupt(&mut self, progress: ProgressReport) {
        self.progress_at_interrupt = Some(progress);
        self.interruption.has_ended_spec = false;
    }

    /// Whether a spec may be running, whose report has yet to come.
    pub(crate) fn awaits_spec_report(&self) -> bool {
        self.running_spec().is_some() && !self.interruption.has_ended_spec
    }

    /// How a spec has ended, according to its report.
    pub(super) fn ending_of(&self, spec: SpecIndex, report: &SpecHeader) -> SpecEnding {
        let has_timed_out = self.interruption.timed_out.is_some_and(|(other, _)| other == spec);
        SpecEnding::Interrupted(match report.state {
            SpecState::Interrupted if has_timed_out => InterruptCause::SpecTimeout,
            SpecState::Interrupted if self.is_shutting_down => InterruptCause::Stop,
            SpecState::Interrupted => InterruptCause::Other,
            _ => return SpecEnding::Finished,
        })
    }

    /// Notes the report of an assigned spec. Returns it with the cause of its ending, if Ginkgo's report lacks that.
    pub(super) fn explain_ending(
        &mut self,
        attempt: AttemptId,
        expected: &ExpectedSpec,
        report: SpecReport,
    ) -> SpecReport {
        let header = &report.header;
        if !expected.selected {
            return report;
        } else if header.was_skipped_without_running() {
            let at = GoTime::parse(&header.start_time).unwrap_or_default();
            let skip = self.skip_outcome(HELD_BACK_MESSAGE, at);
            return self.descriptions.substitute_report(expected, &skip).unwrap_or(report);
        }
        let has_timed_out = self.ending_of(expected.spec, header)
            == SpecEnding::Interrupted(InterruptCause::SpecTimeout);
        let is_own_failure = has_timed_out
            || header.state == SpecState::Aborted
            || header.state.is_failure() && matches!(self.stop_mode, None | Some(StopMode::Hung));
        if header.state != SpecState::Skipped {
            self.interruption.held_back = is_own_failure.then_some(attempt);
        }
        self.interruption.has_ended_spec |= self.stop_mode.is_some();
        if !has_timed_out {
            return report;
        }
        let Some((_, limit)) = self.interruption.timed_out else { return report };
        let amended = with_interrupt_cause(&report.raw, &spec_timeout_message(Some(limit)));
        amended.ok().and_then(|raw| SpecReport::parse(raw.into()).ok()).unwrap_or(report)
    }

    /// The outcome of a spec that this process has not started.
    pub(super) fn skip_outcome(&self, message: &str, at: GoTime) -> SyntheticOutcome {
        SyntheticOutcome {
            state: SpecState::Skipped,
            message: message.to_owned(),
            start_time: at,
            end_time: at,
            parallel_process: self.process.number.0.into(),
            output: String::new(),
        }
    }
}

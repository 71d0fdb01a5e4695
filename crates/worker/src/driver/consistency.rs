//! Checks that a suite process has the same specs that were listed before the run, during discovery.

use multibeam_ginkgo::protocol::{Answer, SuiteReport};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::link::{ProcessEvent, StopMode};
use multibeam_text::with_hint;

use super::deadline::SuiteDeadline;
use super::failure::SuiteEnd;
use super::suite_map::{Mismatch, SAME_SPECS_HINT};
use super::{Driver, Output, PendingRequest, Ticket};

impl Driver {
    pub(super) fn on_suite_will_begin(
        &mut self,
        ticket: Ticket,
        suite: &SuiteReport,
        out: &mut Vec<Output>,
    ) {
        self.deadline = SuiteDeadline::from_report(suite);
        if let Err(mismatch) = self.check_against_discovery(suite) {
            self.report_mismatch(format!("suite process {} {mismatch}", self.process), out);
            // Hold the request, so that the process runs nothing before it is stopped. Answer only if the process has
            // already been interrupted, for example because another process had a mismatch.
            if matches!(self.stop_mode, None | Some(StopMode::Kill)) {
                return self.pending_requests.push((ticket, PendingRequest::Stop));
            }
        }
        out.push(Output::Answer(ticket, Answer::Ok));
    }

    /// Whether the process's specs may differ from the discovered ones.
    pub(crate) fn discovery_may_be_stale(&self) -> bool {
        self.has_mismatch || self.has_unexplained_skip
    }

    /// Records that the process skipped a selected spec without running it. If the suite's timeout is the reason, emits
    /// a `Mismatch` event, which ends the target.
    pub(super) fn on_spec_not_run(&mut self, spec: &SpecHeader, out: &mut Vec<Output>) {
        if let Some(message) =
            self.deadline.and_then(|deadline| deadline.message_if_missed_by(spec))
        {
            return self.output_queue.emit(ProcessEvent::Mismatch { message }, out);
        }
        let is_ending = self.stop_mode.is_some()
            || self.recall.may_have_aborted()
            || self.must_abort_between_groups();
        self.has_unexplained_skip |= !is_ending && !self.has_failure;
    }

    fn check_against_discovery(&mut self, suite: &SuiteReport) -> Result<(), Mismatch> {
        self.suite_map.check_header(self.process.number, &suite.header)?;
        if let Some(excluded) = self.excluded_spec_count {
            self.surplus_spec_count = self.suite_map.check_selection(&suite.header, excluded)?;
        }
        self.suite_map.check_names(suite.spec_identities())
    }

    pub(super) fn on_suite_did_end(&mut self, suite: SuiteReport, out: &mut Vec<Output>) {
        if suite.header.suite_succeeded && self.surplus_spec_count > self.serial.renamed_spec_count
        {
            let process = self.process;
            let message = format!(
                "suite process {process} selects specs that were not selected in the discovery"
            );
            self.report_mismatch(with_hint(message, SAME_SPECS_HINT), out);
        }
        self.suite_end = Some(SuiteEnd::from(&suite));
        if !self.process.number.is_first() {
            out.push(Output::KeepReport(suite.raw));
        }
    }
}

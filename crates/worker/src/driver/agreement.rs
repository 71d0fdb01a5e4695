//! Holds what a process says about its suite against what was discovered.

use multibeam_ginkgo::protocol::{Answer, SuiteReport};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::link::{ProcessNews, StopHow};

use super::deadline::Deadline;
use super::failure::SuiteEnd;
use super::suite_map::{Mismatch, SAME_SPECS};
use super::{Driver, Output, Ticket, Waiting};

impl Driver {
    pub(super) fn suite_will_begin(
        &mut self,
        ticket: Ticket,
        suite: &SuiteReport,
        out: &mut Vec<Output>,
    ) {
        self.deadline = Deadline::from_report(suite);
        if let Err(differs) = self.check(suite) {
            self.refuse(format!("suite process {} {differs}", self.process), out);
            // The request is held, so that the process runs nothing before it is stopped. But if another process was
            // refused earlier, this one has its signal already.
            if matches!(self.stop, None | Some(StopHow::Kill)) {
                return self.waiting.push((ticket, Waiting::Stop));
            }
        }
        out.push(Output::Answer(ticket, Answer::Ok));
    }

    /// Whether the process may have other specs than were discovered.
    pub(crate) fn doubts_discovery(&self) -> bool {
        self.refused || self.has_skipped_oddly
    }

    /// Records that the process has passed over a selected spec. If that is because of the suite's timeout, its target
    /// ends.
    pub(super) fn passed_over(&mut self, spec: &SpecHeader, out: &mut Vec<Output>) {
        if let Some(message) = self.deadline.and_then(|deadline| deadline.missed_by(spec)) {
            return self.journal.tell(ProcessNews::Mismatch { message }, out);
        }
        let is_ending =
            self.stop.is_some() || self.recall.may_have_aborted() || self.aborts_to_retire();
        self.has_skipped_oddly |= !is_ending && !self.failed;
    }

    fn check(&mut self, suite: &SuiteReport) -> Result<(), Mismatch> {
        self.map.check_header(self.process.number, &suite.header)?;
        if let Some(excluded) = self.excluded {
            self.surplus = self.map.check_selection(&suite.header, excluded)?;
        }
        self.map.check_names(suite.spec_identities())
    }

    pub(super) fn suite_did_end(&mut self, suite: SuiteReport, out: &mut Vec<Output>) {
        if suite.header.suite_succeeded && self.surplus > self.serial.renamed {
            let process = self.process;
            self.refuse(format!("suite process {process} selects specs that were not selected in the discovery {SAME_SPECS}"), out);
        }
        self.suite = Some(SuiteEnd::from(&suite));
        if !self.process.number.is_first() {
            out.push(Output::KeepReport(suite.raw));
        }
    }
}

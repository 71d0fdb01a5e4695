//! What is reported about a process that is gone.
//!
//! A process that crashes by itself has found a fault. Its spec fails, because running it again could hide that.

use multibeam_ginkgo::compat::{SKIPPED_AFTER_CRASH, crashed};
use multibeam_ginkgo::protocol;
use multibeam_ginkgo::report::{FailedProcess, GoTime, SpecReport, Substitute, last_lines};
use multibeam_ginkgo::spec as ginkgo;
use multibeam_model::SpecState;
use multibeam_model::command::SuiteNode;
use multibeam_model::link::ProcessNews;

use super::failure::{At, Ending};
use super::message::Ended;
use super::{Driver, Output, Shipment, Ticket, Waiting};
use crate::suite::last_words::{shorten, split_at_crash};

/// How much of the process's output goes into the news.
const OUTPUT_BYTES: usize = 2048;

/// How Go's race detector begins a report.
const RACE: &str = "WARNING: DATA RACE";

/// The ticket of a shipment that answers no request.
const UNASKED: Ticket = Ticket(u64::MAX);

impl Driver {
    /// Reports that the process is gone. If it has failed in a way that no other report shows, the ledger gets a report
    /// about that first.
    pub(super) fn ended(&mut self, ended: Ended, out: &mut Vec<Output>) {
        let Ended { ticket, end, killed, at, output } = ended;
        self.journal.close(out);
        self.is_gone = true;
        let ending = Ending {
            end,
            stopped: killed || self.stop.is_some(),
            has_reason: self.failed
                || self.is_hopeless()
                || self.recall.may_have_aborted()
                || self.aborts_to_retire(),
            suite: self.suite.as_ref(),
            at: self.at(),
            output: &output,
        };
        let has_crashed = ending.has_crashed() && !self.refused;
        if let Some(how) = ending.failure() {
            let failed = FailedProcess {
                reason: format!("suite process {} {how}", self.process),
                output: output.clone(),
                process: self.process.number.0,
                ended: GoTime::from_unix_nanos(at.0),
            };
            let mut not_begun = self.serial.unreported_attempts();
            match self.running().filter(|_| has_crashed).map(|running| running.attempt) {
                Some(attempt) => {
                    not_begun.retain(|other| *other != attempt);
                    self.fail_spec(ticket, &failed, out);
                }
                None => self.fail_process(ticket, &failed, out),
            }
            // The coordinator takes the end of one serial group for the beginning of the next.
            for attempt in not_begun.into_iter().filter(|_| has_crashed) {
                self.journal.tell(ProcessNews::NotRun { attempt }, out);
            }
        } else if self.leaving && !self.refused && self.suite.is_none() {
            self.report_killed_spec(ticket, GoTime::from_unix_nanos(at.0), out);
        } else if self.waiting.iter().any(|(_, waiting)| matches!(waiting, Waiting::Cluster)) {
            // It was held after a lost group, so it has not begun its next serial one.
            for attempt in self.serial.unreported_attempts() {
                self.journal.tell(ProcessNews::NotRun { attempt }, out);
            }
        }
        let last_output = last_lines(&output, OUTPUT_BYTES).to_owned();
        let complete = self.suite.is_some();
        self.journal.tell(ProcessNews::Ended { end, complete, last_output }, out);
    }

    /// Ships reports for the rest of the running group: its spec has failed, and those after it are skipped. The reports
    /// get `ticket` and the numbers after it.
    fn fail_spec(&mut self, ticket: Ticket, crash: &FailedProcess, out: &mut Vec<Output>) {
        let Some(running) = self.running() else { return };
        let (attempt, culprit) = (running.attempt, running.spec.spec);
        let rest = Vec::from_iter((running.reported as u32..).zip(running.rest.iter().cloned()));
        self.parallel.note_failure(attempt);
        self.serial.note_failure(attempt);
        let (printed, panic) = split_at_crash(&crash.output);
        for (ticket, (ordinal, spec)) in (ticket.0..).map(Ticket).zip(rest) {
            let mut outcome = Substitute {
                state: ginkgo::SpecState::Skipped,
                message: if spec.selected { SKIPPED_AFTER_CRASH } else { "" }.to_owned(),
                start_time: crash.ended,
                end_time: crash.ended,
                parallel_process: crash.process.into(),
                output: String::new(),
            };
            if spec.spec == culprit {
                outcome.state = ginkgo::SpecState::Failed;
                outcome.output = printed.to_owned();
                let how = crashed(crash);
                outcome.message = match panic.trim_end() {
                    "" => FailedProcess::message(&how, printed),
                    panic => format!("{how}\n{panic}"),
                };
            }
            if let Some(report) = self.descriptions.report(&spec, &outcome) {
                self.spec(ticket, attempt, ordinal, spec, &report, out);
            }
        }
    }

    /// Ships a data race before the spec that shows it. Go fails the process only at its end, which may never come.
    pub(super) fn look_for_race(&mut self, report: &protocol::SpecReport, out: &mut Vec<Output>) {
        if self.detects_races
            && let Ok(report) = SpecReport::parse(&report.raw)
            && let Some(at) = report.captured_std_out_err.find(RACE)
        {
            let failed = FailedProcess {
                reason: format!("suite process {} has a data race", self.process),
                output: shorten(&report.captured_std_out_err[at..]),
                process: self.process.number.0,
                ended: report.end_time,
            };
            self.fail_process(UNASKED, &failed, out);
        }
    }

    /// Ships a report about the process itself.
    fn fail_process(&mut self, ticket: Ticket, failed: &FailedProcess, out: &mut Vec<Output>) {
        if std::mem::replace(&mut self.has_failed_itself, true) {
            return;
        }
        let done = ProcessNews::SuiteNodeDone {
            node: FailedProcess::NAME.to_owned(),
            state: SpecState::Failed,
            message: FailedProcess::message(&failed.reason, &failed.output),
        };
        let node = SuiteNode {
            process: self.process,
            ordinal: SuiteNode::END,
            state: SpecState::Failed,
            payload: failed.report(),
        };
        self.waiting.push((ticket, Waiting::SuiteNode { done }));
        self.journal.ship(ticket, Shipment::SuiteNode(node), false, out);
    }

    /// Whether process 1 has reported that nothing can run. The others do not report that.
    fn is_hopeless(&self) -> bool {
        self.report_before_suite.is_some_and(SpecState::is_failure)
    }

    /// Whether only the nodes after the specs are left.
    pub(crate) fn is_past_its_specs(&self) -> bool {
        self.at() == At::Rest
    }

    fn at(&self) -> At {
        // If process 1 is lost before that, the whole session begins again.
        let begins = self.process.number.is_first()
            && !self.parallel.has_begun()
            && self.before_suite.is_none();
        let is_over =
            self.parallel.is_over() && (self.serial.may_begin() || !self.process.number.is_first());
        if begins || self.parallel.is_running() || self.serial.is_running() {
            At::Repeated
        } else if is_over {
            At::Rest
        } else {
            At::Waiting
        }
    }
}

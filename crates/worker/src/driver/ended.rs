//! What is reported about a process that is gone.

use multibeam_ginkgo::report::{FailedProcess, GoTime, last_lines};
use multibeam_model::SpecState;
use multibeam_model::command::SuiteNode;
use multibeam_model::link::ProcessNews;

use super::failure::{At, Ending};
use super::message::Ended;
use super::{Driver, Output, Shipment, Waiting};

/// How much of its output goes into the news.
const OUTPUT_BYTES: usize = 2048;

impl Driver {
    /// Reports that the process is gone. If it has failed in a way that no other report shows, the ledger gets a report
    /// about that first.
    pub(super) fn ended(&mut self, ended: Ended, out: &mut Vec<Output>) {
        let Ended { ticket, end, killed, at, output } = ended;
        self.journal.close(out);
        let ending = Ending {
            end,
            stopped: killed || self.stop.is_some(),
            has_reason: self.failed || self.is_hopeless() || self.recall.may_have_aborted(),
            suite: self.suite.as_ref(),
            at: self.at(),
            output: &output,
        };
        if let Some(how) = ending.failure() {
            let reason = format!("suite process {} {how}", self.process);
            let done = ProcessNews::SuiteNodeDone {
                node: FailedProcess::NAME.to_owned(),
                state: SpecState::Failed,
                message: FailedProcess::message(&reason, &output),
            };
            let (process, ended) = (self.process.number.0, GoTime::from_unix_nanos(at.0));
            let report = FailedProcess { reason, output: output.clone(), process, ended };
            let node = SuiteNode {
                process: self.process,
                ordinal: SuiteNode::END,
                state: SpecState::Failed,
                payload: report.report(),
            };
            self.waiting.push((ticket, Waiting::SuiteNode { done }));
            self.journal.ship(ticket, Shipment::SuiteNode(node), false, out);
        }
        let last_output = last_lines(&output, OUTPUT_BYTES).to_owned();
        let complete = self.suite.is_some();
        self.journal.tell(ProcessNews::Ended { end, complete, last_output }, out);
    }

    /// Whether process 1 has reported that nothing can run. The others do not report that.
    fn is_hopeless(&self) -> bool {
        self.report_before_suite.is_some_and(SpecState::is_failure)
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

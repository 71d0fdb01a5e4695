//! Handles the exit of a suite process: uploads its last reports to the ledger (the run's durable record), and emits
//! events for the coordinator.
//!
//! A process that crashes by itself has hit a bug. Its spec fails, because running it again could hide the bug.

use multibeam_ginkgo::disposition::{
    HELD_BACK_MESSAGE, SKIPPED_AFTER_CRASH_MESSAGE, crash_message,
};
use multibeam_ginkgo::protocol;
use multibeam_ginkgo::report::{FailedProcess, GoTime, SpecReport, SyntheticOutcome, last_lines};
use multibeam_ginkgo::spec as ginkgo;
use multibeam_model::SpecState;
use multibeam_model::command::SuiteNode;
use multibeam_model::link::ProcessEvent;

use super::failure::{ExitContext, ProcessPhase};
use super::message::ProcessExitEvent;
use super::{Driver, LedgerUpload, Output, PendingRequest, Ticket};
use crate::suite::crash_output::{shorten_crash_output, split_at_crash};

/// How much of the process's output the exit event includes.
const MAX_OUTPUT_BYTES: usize = 2048;

/// The first line of a report from Go's race detector.
const RACE_HEADER: &str = "WARNING: DATA RACE";

/// The ticket (request id) of an upload that answers no request.
const NO_REQUEST_TICKET: Ticket = Ticket(u64::MAX);

impl Driver {
    /// Reports that the process has exited. If it failed in a way that no other report shows, the ledger first gets a
    /// report of that failure.
    pub(super) fn on_exit(&mut self, exit_event: ProcessExitEvent, out: &mut Vec<Output>) {
        let ProcessExitEvent { ticket, end, killed, at, output } = exit_event;
        self.output_queue.close(out);
        self.has_exited = true;
        let exit_context = ExitContext {
            end,
            stopped: killed || self.stop_mode.is_some(),
            has_known_cause: self.has_failure
                || self.report_before_suite_failed()
                || self.recall.may_have_aborted()
                || self.must_abort_between_groups(),
            suite_end: self.suite_end.as_ref(),
            phase: self.phase(),
            output: &output,
        };
        let has_crashed = exit_context.has_crashed() && !self.has_mismatch;
        if let Some(description) = exit_context.describe_unreported_failure() {
            let failed = FailedProcess {
                reason: format!("suite process {} {description}", self.process),
                output: output.clone(),
                process: self.process.number.0,
                ended: GoTime::from_unix_nanos(at.0),
            };
            let mut not_started = self.serial.unreported_attempts();
            let crashed =
                self.running_group().filter(|running| has_crashed && running.spec().is_some());
            match crashed.map(|running| running.attempt) {
                Some(attempt) => {
                    not_started.retain(|other| *other != attempt);
                    self.fail_spec(ticket, &failed, out);
                }
                None => self.fail_process(ticket, &failed, out),
            }
            // Report the remaining serial groups as not run. Without these events, the coordinator would assume that
            // the next serial group had started when the previous one ended.
            if has_crashed {
                for attempt in not_started {
                    self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
                }
            }
        } else if let Some(running) = self.running_group()
            && self.interruption.has_ended_spec
            && !self.has_mismatch
        {
            // The process was killed after the report of its interrupted spec, so the next one has not started.
            let attempt = running.attempt;
            if self.interruption.held_back == Some(attempt) {
                let skip = self.skip_outcome(HELD_BACK_MESSAGE, GoTime::from_unix_nanos(at.0));
                self.complete_group(ticket, &skip, &skip, out);
            } else {
                self.give_back(attempt, out);
            }
        } else if self.is_shutting_down && !self.has_mismatch && self.suite_end.is_none() {
            self.report_killed_spec(ticket, GoTime::from_unix_nanos(at.0), out);
        } else if self.is_held() {
            // The process has not started its next serial group.
            for attempt in self.serial.unreported_attempts() {
                self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
            }
        }
        let last_output = last_lines(&output, MAX_OUTPUT_BYTES).to_owned();
        let complete = self.suite_end.is_some();
        self.output_queue.emit(ProcessEvent::Ended { end, complete, last_output }, out);
    }

    /// Reports the running spec as crashed, and the later specs of its group as skipped.
    fn fail_spec(&mut self, ticket: Ticket, crash: &FailedProcess, out: &mut Vec<Output>) {
        let (printed, panic) = split_at_crash(&crash.output);
        let description = crash_message(crash);
        let skip = self.skip_outcome(SKIPPED_AFTER_CRASH_MESSAGE, crash.ended);
        let failure = SyntheticOutcome {
            state: ginkgo::SpecState::Failed,
            message: match panic.trim_end() {
                "" => FailedProcess::message(&description, printed),
                panic => format!("{description}\n{panic}"),
            },
            output: printed.to_owned(),
            ..skip.clone()
        };
        self.complete_group(ticket, &failure, &skip, out);
    }

    /// Uploads reports for the rest of the running group, which has failed: `first` for the next selected spec, and
    /// `later` for the others. The reports get consecutive tickets, starting at `ticket`.
    fn complete_group(
        &mut self,
        ticket: Ticket,
        first: &SyntheticOutcome,
        later: &SyntheticOutcome,
        out: &mut Vec<Output>,
    ) {
        let Some(running) = self.running_group() else { return };
        let attempt = running.attempt;
        let first_spec = running.spec().map(|first| first.spec);
        let remaining_specs: Vec<_> =
            (running.reported_count as u32..).zip(running.unreported.iter().cloned()).collect();
        self.parallel.mark_failed(attempt);
        self.serial.mark_failed(attempt);
        let unselected = self.skip_outcome("", later.end_time);
        for (ticket, (ordinal, spec)) in (ticket.0..).map(Ticket).zip(remaining_specs) {
            let outcome = match spec.selected {
                true if Some(spec.spec) == first_spec => first,
                true => later,
                false => &unselected,
            };
            if let Some(report) = self.descriptions.substitute_report(&spec, outcome) {
                self.handle_spec_report(ticket, attempt, ordinal, spec, &report, out);
            }
        }
    }

    /// Reports a data race as soon as a spec's output shows it. Go fails the process only when the suite ends, which
    /// may never happen.
    pub(super) fn report_data_race(
        &mut self,
        report: &protocol::SpecReport,
        out: &mut Vec<Output>,
    ) {
        if self.detects_races
            && let Ok(report) = SpecReport::parse(&report.raw)
            && let Some(start) = report.captured_std_out_err.find(RACE_HEADER)
        {
            let failed = FailedProcess {
                reason: format!("suite process {} has a data race", self.process),
                output: shorten_crash_output(&report.captured_std_out_err[start..]),
                process: self.process.number.0,
                ended: report.end_time,
            };
            self.fail_process(NO_REQUEST_TICKET, &failed, out);
        }
    }

    /// Uploads a report about the process itself.
    fn fail_process(&mut self, ticket: Ticket, failed: &FailedProcess, out: &mut Vec<Output>) {
        if std::mem::replace(&mut self.uploaded_process_failure, true) {
            return;
        }
        let done = ProcessEvent::SuiteNodeDone {
            node: FailedProcess::NAME.to_owned(),
            text: String::new(),
            state: SpecState::Failed,
            message: FailedProcess::message(&failed.reason, &failed.output),
        };
        let node = SuiteNode {
            process: self.process,
            ordinal: SuiteNode::END,
            state: SpecState::Failed,
            payload: failed.report(),
        };
        self.pending_requests.push((ticket, PendingRequest::SuiteNode { done }));
        self.output_queue.queue_upload(ticket, LedgerUpload::SuiteNode(node), false, out);
    }

    /// Whether process 1 has reported a failed `ReportBeforeSuite`, after which nothing can run. The other processes do
    /// not report that failure.
    fn report_before_suite_failed(&self) -> bool {
        self.report_before_suite.is_some_and(SpecState::is_failure)
    }

    /// Whether the process is kept from going on, by an outage of its cluster or because it has to end.
    fn is_held(&self) -> bool {
        self.pending_requests.iter().any(|(_, pending)| pending.holds_process())
    }

    /// Whether only nodes such as `AfterSuite` remain for the process, and nothing keeps it from running them.
    pub(crate) fn has_finished_specs(&self) -> bool {
        self.phase() == ProcessPhase::Finishing && !self.is_held()
    }

    fn phase(&self) -> ProcessPhase {
        // Process 1 counts as working until its `BeforeSuite` completes. If it is lost before then, the whole session
        // (the Ginkgo run on this cluster) restarts.
        let is_starting_session = self.process.number.is_first()
            && !self.parallel.has_started()
            && self.before_suite.is_none();
        let specs_finished = self.parallel.is_finished()
            && (self.serial.may_start() || !self.process.number.is_first());
        if is_starting_session || self.parallel.is_running() || self.serial.is_running() {
            ProcessPhase::Working
        } else if specs_finished {
            ProcessPhase::Finishing
        } else {
            ProcessPhase::Waiting
        }
    }
}

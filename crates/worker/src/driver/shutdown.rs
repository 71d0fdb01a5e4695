//! Handles a suite process's reports while its worker shuts down. Interrupted specs and nodes run again later. Until
//! then the ledger (the run's durable record) gets only a provisional report of them.

use multibeam_ginkgo::protocol::{Answer, SpecReport};
use multibeam_ginkgo::report::{GoTime, ProgressReport, SyntheticOutcome};
use multibeam_ginkgo::spec::{SpecHeader, SpecState};
use multibeam_model::command::{Report, SuiteNode};
use multibeam_model::link::ProcessEvent;
use multibeam_model::{AttemptId, SpecIndex};

use super::convert::is_non_interrupt_failure;
use super::{Driver, LedgerUpload, Output, PendingRequest, Ticket};

/// Ginkgo's message for a suite node that is told not to wait for the other processes.
const WAIT_REFUSED_MESSAGE: &str = "gone";

/// Ginkgo's message for a node that takes too long after an interrupt.
const GRACE_TIMEOUT_MESSAGE: &str = "A grace period timeout occurred";

/// Whether Ginkgo's process 1 may run the teardown nodes shared by all processes of its session (one Ginkgo run on one
/// cluster).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TeardownPermission {
    /// Process 1 must wait for the decision.
    Undecided,
    /// The other processes have ended.
    Allowed,
    /// The session may continue on another worker.
    Denied,
}

impl Driver {
    /// Sets the teardown decision. `Allowed` unblocks process 1 by giving it an empty serial phase, unless its serial
    /// phase was already allowed to start.
    pub(crate) fn set_teardown(&mut self, teardown: TeardownPermission) {
        self.teardown = teardown;
        if teardown == TeardownPermission::Allowed && !self.serial.may_start() {
            self.serial.assign(Vec::new());
        }
    }

    /// The requests whose answers wait for the ledger.
    pub(crate) fn requests_awaiting_ledger(&self) -> impl Iterator<Item = Ticket> {
        self.pending_requests.iter().filter_map(|(ticket, pending)| match pending {
            PendingRequest::Report { .. }
            | PendingRequest::SuiteNode { .. }
            | PendingRequest::Provisional
            | PendingRequest::BeforeSuiteResult { .. } => Some(*ticket),
            PendingRequest::ClusterCheck { .. }
            | PendingRequest::ClusterRecovery
            | PendingRequest::Stop => None,
        })
    }

    /// Whether the process is running specs, so that an interrupt would make it skip the rest at once.
    pub(crate) fn is_running_specs(&self) -> bool {
        self.parallel.is_running() || self.serial.is_walking_serial_list()
    }

    /// Whether `node` is a `BeforeSuite` that Ginkgo skipped because a signal arrived just before it. Such a report
    /// looks almost the same as that of a `BeforeSuite` that called `Skip()`.
    pub(crate) fn is_skipped_by_signal(&self, node: &SpecHeader) -> bool {
        let inherits_skip_from_process_1 =
            self.is_before_suite_skipped() && !self.process.number.is_first();
        matches!(&*node.leaf_node_type, "BeforeSuite" | "SynchronizedBeforeSuite")
            && node.was_skipped_without_running()
            && !inherits_skip_from_process_1
    }

    /// Handles a suite node's report during shutdown. The report counts only if the node ran after specs, and failed
    /// for a reason other than the interrupt. Such a failure may depend on the state that those specs left, which a
    /// later process could not reproduce. A failed `ReportAfterSuite` never counts: it may have failed because of the
    /// interrupt, and runs again later.
    pub(super) fn on_node_during_shutdown(
        &mut self,
        ticket: Ticket,
        report: SpecReport,
        out: &mut Vec<Output>,
    ) {
        let node: &SpecHeader = &report.header;
        let message = node.failure_message();
        let has_failed = is_non_interrupt_failure(node)
            && message != Some(WAIT_REFUSED_MESSAGE)
            && !node.leaf_node_type.ends_with("BeforeSuite");
        // A before-suite that a signal skipped must be reported, or the suite would pass as if it had called `Skip()`.
        let corrects_skip = self.is_before_suite_skipped() && self.is_skipped_by_signal(node);
        if corrects_skip
            || has_failed
                && self.parallel.has_started()
                && node.leaf_node_type != "ReportAfterSuite"
                && message != Some(GRACE_TIMEOUT_MESSAGE)
        {
            self.handle_node_report(ticket, report, out);
        } else if has_failed || node.state == SpecState::Interrupted {
            let node =
                SuiteNode::provisional(self.process, self.suite_node_count, report.raw.to_vec());
            self.suite_node_count += 1;
            self.upload_provisional(ticket, LedgerUpload::SuiteNode(node), out);
        } else {
            out.push(Output::Answer(ticket, Answer::Ok));
        }
    }

    /// Gives an interrupted attempt (one execution of a spec group) back to the coordinator, so that it does not use up
    /// one of the group's allowed attempts.
    pub(super) fn give_back(&mut self, attempt: AttemptId, out: &mut Vec<Output>) {
        self.parallel.discard_current(attempt);
        self.serial.discard(attempt);
        self.interruption.has_ended_spec = true;
        self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
    }

    /// Makes a report for the spec that was still cleaning up when its process ended.
    pub(super) fn report_killed_spec(&mut self, ticket: Ticket, at: GoTime, out: &mut Vec<Output>) {
        let Some(running) = self.running_group() else { return };
        let Some(spec) = running.spec().cloned() else { return };
        let attempt = running.attempt;
        let ordinal = running.reported_count
            + running.unreported.iter().take_while(|spec| !spec.selected).count();
        let progress = self.progress_at_interrupt.take();
        let outcome = SyntheticOutcome {
            state: SpecState::Interrupted,
            message: "interrupted, and killed before its clean-up had ended".to_owned(),
            start_time: progress.as_ref().map_or(at, |progress| progress.spec_start_time),
            end_time: at,
            parallel_process: self.process.number.0.into(),
            output: progress.as_ref().map(describe_interrupted_spec).unwrap_or_default(),
        };
        if let Some(report) = self.descriptions.substitute_report(&spec, &outcome) {
            self.upload_interrupted(ticket, (attempt, ordinal as u32, spec.spec), &report, out);
        }
    }

    pub(super) fn upload_interrupted(
        &mut self,
        ticket: Ticket,
        (attempt, ordinal, spec): (AttemptId, u32, SpecIndex),
        report: &SpecReport,
        out: &mut Vec<Output>,
    ) {
        let report = Report::provisional(attempt, ordinal, spec, report.raw.to_vec());
        self.upload_provisional(ticket, LedgerUpload::Report(report), out);
    }

    fn upload_provisional(&mut self, ticket: Ticket, upload: LedgerUpload, out: &mut Vec<Output>) {
        self.pending_requests.push((ticket, PendingRequest::Provisional));
        self.output_queue.queue_upload(ticket, upload, true, out);
    }
}

/// The output, the last step, and the stack of a spec at its interrupt.
fn describe_interrupted_spec(progress: &ProgressReport) -> String {
    let mut text = progress.captured_ginkgo_writer_output.clone();
    if !progress.current_step_text.is_empty() {
        text += &format!("last step: {}\n", progress.current_step_text);
    }
    let spec_goroutines =
        progress.goroutines.iter().filter(|goroutine| goroutine.is_spec_goroutine);
    for call in spec_goroutines.flat_map(|goroutine| &goroutine.stack) {
        text += &format!("{}\n  {}:{}\n", call.function, call.filename, call.line);
    }
    text
}

//! Handles a suite process's spec and suite node reports: matches them to attempts (executions of a spec group),
//! uploads them to the ledger (the run's durable record), and emits events once they are stored.

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_ginkgo::protocol::{Answer, SpecReport};
use multibeam_ginkgo::report::{FailedProcess, GoTime};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_model::command::{Reply, Report, SuiteNode};
use multibeam_model::ending::{InterruptCause, SpecEnding};
use multibeam_model::link::{ProcessEvent, SessionFact, StopMode};
use multibeam_model::outcome::LossCause;
use multibeam_model::spec_text::is_disruptive;
use multibeam_model::{AttemptId, SpecState};
use multibeam_text::with_hint;

use super::convert::{
    event_message, from_ginkgo_state, is_non_interrupt_failure, outage_could_explain,
};
use super::suite_map::SAME_SPECS_HINT;
use super::{Driver, ExpectedSpec, LedgerUpload, Output, PendingRequest, Ticket};

/// The result of matching a spec report against the expected specs.
#[derive(Debug)]
pub(super) enum ReportMatch {
    /// The report belongs to this attempt.
    Report { attempt: AttemptId, ordinal: u32, expected: ExpectedSpec },
    /// The suite skipped a selected spec, so its group did not run. Returned at most once per attempt.
    NotRun { attempt: AttemptId },
    /// The spec is pending or not selected. Only reporting nodes have run for it.
    Unselected,
    /// The report does not count: it is for another process's serial spec, or for the rest of a lost group.
    Ignored,
    /// The suite ran another spec.
    Mismatch(String),
}

impl ReportMatch {
    /// For the report of an unselected spec: returns a mismatch if the spec actually ran, so that its result is not
    /// silently dropped.
    pub(super) fn mismatch_if_ran(reported: &SpecHeader) -> Option<Self> {
        let has_run = reported.run_time > 0 && !reported.was_skipped_without_running();
        has_run.then(|| {
            let message =
                format!("{} ran although it was not selected in the discovery", reported.key());
            Self::Mismatch(with_hint(message, SAME_SPECS_HINT))
        })
    }
}

/// The group that a process runs.
#[derive(Debug)]
pub(super) struct RunningGroup<'a> {
    pub(super) attempt: AttemptId,
    /// How many of the group's specs have a report.
    pub(super) reported_count: usize,
    /// The specs without a report.
    pub(super) unreported: &'a [ExpectedSpec],
}

impl<'a> RunningGroup<'a> {
    /// `None` if all specs of the group have a report.
    pub(super) fn new(
        attempt: AttemptId,
        group: &'a [ExpectedSpec],
        reported: usize,
    ) -> Option<Self> {
        let unreported = group.get(reported..).filter(|specs| !specs.is_empty())?;
        Some(Self { attempt, reported_count: reported, unreported })
    }

    /// The first selected spec without a report.
    pub(super) fn spec(&self) -> Option<&'a ExpectedSpec> {
        self.unreported.iter().find(|spec| spec.selected)
    }
}

impl Driver {
    /// The group that the process runs, as far as is known.
    pub(super) fn running_group(&self) -> Option<RunningGroup<'_>> {
        self.serial.running_group().or_else(|| self.parallel.running_group())
    }

    /// Handles Ginkgo's `/did-run` request, which carries the report of a spec or a suite node.
    pub(super) fn on_did_run(&mut self, ticket: Ticket, report: SpecReport, out: &mut Vec<Output>) {
        self.has_failure |= report.header.state.is_failure();
        if self.has_mismatch {
            return out.push(Output::Answer(ticket, Answer::Ok));
        }
        if !report.header.is_spec() && self.is_shutting_down {
            return self.on_node_during_shutdown(ticket, report, out);
        } else if !report.header.is_spec() {
            return self.handle_node_report(ticket, report, out);
        }
        self.report_data_race(&report, out);
        let held_back = self.interruption.held_back;
        let report_match = if self.serial.has_started() {
            self.serial.match_report(&report.header, held_back, self.stop_mode.is_some())
        } else {
            self.parallel.match_report(&report.header, held_back)
        };
        self.retirement.on_report(self.is_between_groups());
        match report_match {
            // Specs that a worker shutdown interrupts run again elsewhere. Earlier failures still count.
            ReportMatch::Report { attempt, ordinal, expected }
                if self.ending_of(expected.spec, &report.header)
                    == SpecEnding::Interrupted(InterruptCause::Stop) =>
            {
                self.upload_interrupted(ticket, (attempt, ordinal, expected.spec), &report, out);
                self.give_back(attempt, out);
            }
            ReportMatch::NotRun { attempt } if self.is_shutting_down => {
                self.give_back(attempt, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            ReportMatch::Mismatch(_) if self.is_shutting_down => {
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            ReportMatch::Report { expected, .. }
                if expected.selected
                    && from_ginkgo_state(report.header.state) == SpecState::Pending =>
            {
                let message = format!("{} is pending, unlike in the discovery", expected.key);
                self.report_mismatch(with_hint(message, SAME_SPECS_HINT), out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            ReportMatch::Report { attempt, ordinal, expected } => {
                let report = self.explain_ending(attempt, &expected, report);
                self.handle_spec_report(ticket, attempt, ordinal, expected, &report, out);
            }
            ReportMatch::NotRun { attempt } => {
                self.on_spec_not_run(&report.header, out);
                self.emit_next_serial_start(out);
                self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            ReportMatch::Unselected if is_non_interrupt_failure(&report.header) => {
                self.on_reporting_node_failure(ticket, &report.header, out);
            }
            ReportMatch::Unselected | ReportMatch::Ignored => {
                out.push(Output::Answer(ticket, Answer::Ok))
            }
            ReportMatch::Mismatch(message) => {
                self.report_mismatch(message, out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
        }
    }

    /// Records that a reporting node failed for an unselected spec. It becomes the failure of a suite node, because
    /// the ledger cannot store a result for such a spec.
    fn on_reporting_node_failure(
        &mut self,
        ticket: Ticket,
        spec: &SpecHeader,
        out: &mut Vec<Output>,
    ) {
        let process = self.process;
        let message = spec.failure_message().unwrap_or_default();
        let failed = FailedProcess {
            reason: format!(
                "suite process {process} failed in a reporting node of {}: {message}",
                spec.key()
            ),
            output: String::new(),
            process: process.number.0,
            ended: GoTime::parse(&spec.start_time).unwrap_or_default(),
        };
        let report = failed.report_as_node("reporting nodes of unselected specs");
        let report = SpecReport::parse(report.into()).expect("it is a spec report");
        self.handle_node_report(ticket, report, out);
    }

    /// Converts a spec's report to a ledger record, and uploads it. If an outage could explain a failure, the cluster
    /// is checked first.
    ///
    /// The record's `explained` is true if the spec itself called `Skip()`, or if Ginkgo reported its failure. It is
    /// false after a crash, and for a spec that was held back by an earlier failure in its `Ordered` container.
    pub(super) fn handle_spec_report(
        &mut self,
        ticket: Ticket,
        attempt: AttemptId,
        ordinal: u32,
        expected: ExpectedSpec,
        report: &SpecReport,
        out: &mut Vec<Output>,
    ) {
        let header = &report.header;
        let state = from_ginkgo_state(header.state);
        let message = header.failure_message().unwrap_or_default();
        let done_event = ProcessEvent::SpecDone {
            attempt,
            spec: expected.spec,
            state,
            run_time_us: u64::try_from(header.run_time / 1000).unwrap_or(0),
            message: event_message(report),
        };
        let mut report = Report {
            attempt,
            ordinal,
            spec: expected.spec,
            state,
            explained: header.failure.is_some()
                && !self.has_exited
                && SpecDisposition::from_skip_message(message) != SpecDisposition::HeldBack,
            cluster_lost: false,
            payload: report.raw.to_vec(),
        };
        if let SpecEnding::Interrupted(cause) = self.ending_of(expected.spec, header) {
            report = report.interrupted_by(cause);
        }
        if self.has_cluster
            && self.stop_mode.is_none()
            && !self.has_exited
            && outage_could_explain(state)
        {
            self.failed_disruptive = self.disrupts(&expected).then_some(ticket);
            self.pending_requests
                .push((ticket, PendingRequest::ClusterCheck { report, done: done_event }));
            out.push(Output::CheckCluster(ticket));
        } else {
            self.upload_report(ticket, report, done_event, out);
        }
    }

    /// Whether a spec has the cluster to itself, and may stop its API server.
    fn disrupts(&self, spec: &ExpectedSpec) -> bool {
        self.isolates_disruptive && spec.selected && is_disruptive(&spec.key.text)
    }

    /// Records that the current outage cannot have been caused by the failed disruptive spec.
    pub(crate) fn clear_disruptive_spec_blame(&mut self) {
        self.failed_disruptive = None;
    }

    /// Whether the process runs a parallel group with a disruptive spec, or is about to.
    pub(crate) fn runs_disruptive_group(&self) -> bool {
        self.parallel
            .running_group()
            .is_some_and(|group| group.unreported.iter().any(|spec| self.disrupts(spec)))
    }

    fn upload_report(
        &mut self,
        ticket: Ticket,
        report: Report,
        done_event: ProcessEvent,
        out: &mut Vec<Output>,
    ) {
        let Report { attempt, state, .. } = report;
        // Normally the process is answered before its report is durable. The exceptions:
        // - After a failure, the process may be about to exit.
        // - A process that must give up its serial specs (a recall) has to be held at its group's last report.
        // - A process that is being killed must not start another spec.
        // - The report is a substitute for one that the process never sent.
        let killed = self.is_being_killed || self.stop_mode == Some(StopMode::Kill);
        let is_substitute = self.postponed_request.is_some();
        let answer_early =
            !state.is_failure() && !self.recall.is_ordered() && !killed && !is_substitute;
        // Compute this now: by the time the report is durable, the process may be running another group.
        let failed = state.is_failure()
            || self.parallel.has_failed(attempt)
            || self.serial.has_failed(attempt);
        self.pending_requests.push((
            ticket,
            PendingRequest::Report { attempt, failed, done: done_event, answer_early },
        ));
        self.output_queue.queue_upload(ticket, LedgerUpload::Report(report), answer_early, out);
        if answer_early {
            self.emit_next_serial_start(out);
        }
    }

    pub(super) fn on_cluster_checked(
        &mut self,
        ticket: Ticket,
        unreachable: bool,
        out: &mut Vec<Output>,
    ) {
        let Some(PendingRequest::ClusterCheck { mut report, done: done_event }) =
            self.take_pending_request(ticket)
        else {
            return;
        };
        // If a disruptive spec has failed and the API server is down, the spec itself is blamed, so its failure counts.
        // The process still waits for the cluster to recover before its next spec.
        if !unreachable {
            self.failed_disruptive = None;
        }
        let unreachable = unreachable && self.failed_disruptive != Some(ticket);
        report.cluster_lost = unreachable;
        if unreachable {
            // Without an API server, the results of the group's remaining specs are meaningless.
            self.parallel.discard_current(report.attempt);
            self.serial.discard(report.attempt);
        }
        self.upload_report(ticket, report, done_event, out);
        if unreachable
            && let Some((_, PendingRequest::Report { attempt, done: done_event, .. })) =
                self.pending_requests.last_mut()
        {
            let cause = LossCause::ClusterLost { cluster: self.cluster_name.clone() };
            *done_event = ProcessEvent::Lost { attempt: *attempt, cause };
        }
    }

    pub(super) fn handle_node_report(
        &mut self,
        ticket: Ticket,
        report: SpecReport,
        out: &mut Vec<Output>,
    ) {
        let stop_was_ordered = self.stop_mode.is_some() && !self.is_shutting_down;
        let state = if !stop_was_ordered && self.is_skipped_by_signal(&report.header) {
            SpecState::Interrupted
        } else {
            from_ginkgo_state(report.header.state)
        };
        // For a skipped node, this is the message passed to `Skip()`.
        let message = event_message(&report);
        let done_event = ProcessEvent::SuiteNodeDone {
            node: report.header.leaf_node_type.clone(),
            text: report.header.leaf_node_text.clone(),
            state,
            message,
        };
        let node = SuiteNode {
            process: self.process,
            ordinal: self.suite_node_count,
            state,
            payload: report.raw.to_vec(),
        };
        self.suite_node_count += 1;
        self.pending_requests.push((ticket, PendingRequest::SuiteNode { done: done_event }));
        self.output_queue.queue_upload(ticket, LedgerUpload::SuiteNode(node), false, out);
    }

    pub(super) fn upload_before_suite_result(
        &mut self,
        ticket: Ticket,
        result: SessionFact,
        out: &mut Vec<Output>,
    ) {
        self.pending_requests
            .push((ticket, PendingRequest::BeforeSuiteResult { fact: result.clone() }));
        self.output_queue.queue_upload(ticket, LedgerUpload::Fact(result), false, out);
    }

    /// Handles the ledger's reply. `Sealed` means that the attempt now has all its reports.
    pub(super) fn on_uploaded(&mut self, ticket: Ticket, reply: &Reply, out: &mut Vec<Output>) {
        match self.take_pending_request(ticket) {
            Some(PendingRequest::Report { attempt, failed, done: done_event, answer_early }) => {
                let cluster_lost = matches!(done_event, ProcessEvent::Lost { .. });
                let is_group_over = *reply == Reply::Sealed || cluster_lost;
                let sealed = ProcessEvent::Sealed { attempt, failed };
                let events = [Some(done_event), (*reply == Reply::Sealed).then_some(sealed)];
                self.output_queue.on_uploaded(ticket, events.into_iter().flatten(), out);
                if failed {
                    self.parallel.mark_failed(attempt);
                    self.serial.mark_failed(attempt);
                }
                let is_api_server_down =
                    self.failed_disruptive.take_if(|failed| *failed == ticket).is_some();
                if (cluster_lost || is_api_server_down) && self.stop_mode.is_none() {
                    self.pending_requests.push((ticket, PendingRequest::ClusterRecovery));
                    out.push(Output::AwaitCluster(ticket));
                    return;
                }
                let held = is_group_over
                    && self.stop_mode.is_none()
                    && !answer_early
                    && self.recall.hold_if_ordered(ticket);
                if !answer_early && !held {
                    self.continue_process(ticket, out);
                }
            }
            Some(PendingRequest::SuiteNode { done: done_event }) => {
                self.output_queue.on_uploaded(ticket, [done_event], out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Some(PendingRequest::BeforeSuiteResult { fact: result }) => {
                self.record_before_suite_result(result.clone());
                self.output_queue.on_uploaded(ticket, [ProcessEvent::Fact(result)], out);
                out.push(Output::Answer(ticket, Answer::Ok));
            }
            Some(PendingRequest::Provisional) => self.output_queue.on_uploaded(ticket, [], out),
            Some(
                PendingRequest::ClusterCheck { .. }
                | PendingRequest::ClusterRecovery
                | PendingRequest::Stop,
            )
            | None => {}
        }
    }

    pub(super) fn take_pending_request(&mut self, ticket: Ticket) -> Option<PendingRequest> {
        let index = self.pending_requests.iter().position(|(waiting, _)| *waiting == ticket)?;
        Some(self.pending_requests.swap_remove(index).1)
    }

    /// Lets the process continue after a spec, unless it is being killed.
    pub(super) fn continue_process(&mut self, ticket: Ticket, out: &mut Vec<Output>) {
        if self.is_being_killed {
            return self.pending_requests.push((ticket, PendingRequest::Stop));
        }
        self.emit_next_serial_start(out);
        out.push(Output::Answer(ticket, Answer::Ok));
    }

    pub(super) fn emit_next_serial_start(&mut self, out: &mut Vec<Output>) {
        if self.is_shutting_down || self.has_exited {
            return;
        }
        if let Some(attempt) = self.serial.take_starting_attempt() {
            self.output_queue.emit(ProcessEvent::Started { attempt }, out);
        }
    }
}

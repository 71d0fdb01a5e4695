//! The state machine that decides how the worker answers one suite process's Ginkgo protocol requests. It does no I/O.
//!
//! Each process has its own driver. Its inputs are the requests of the process, the orders of the coordinator, and the
//! replies of the ledger (the run's durable record). Its outputs are answers, ledger uploads, and events for the
//! coordinator. A ticket identifies a request until it is answered. The supervisor (`agent::process`) owns the sockets
//! and the child process.
//!
//! Guarantees:
//! - A process is never more than two specs ahead of the ledger: the one that it runs, and one that passed and
//!   whose report is on its way. Any other `/did-run` is answered only when the report is durable
//!   (docs/decisions/0012).
//! - The coordinator gets events in order, and the event for a report only once the report is durable (see
//!   `output_queue`).
//! - `/counter` never returns an index that was not assigned. If a process repeats that request it gets the same
//!   index. If it has run the group meanwhile, the specs without a report count as failed (see `missing_reports`).
//! - A report that does not belong to the assigned group never counts, and stops the target.
//! - If a process crashes by itself, its spec fails and does not run again (see `exit`).

mod consistency;
mod convert;
mod deadline;
mod descriptions;
mod endings;
mod exit;
mod failure;
mod message;
mod missing_reports;
mod output_queue;
mod parallel;
mod recall;
mod reports;
mod retirement;
mod serial;
mod shutdown;
mod suite_map;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use multibeam_ginkgo::protocol::{Answer, BeforeSuite, Request};
use multibeam_ginkgo::report::ProgressReport;
use multibeam_model::command::Report;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact, StopMode};
use multibeam_model::{AttemptId, GroupId, ProcessId, SpecState};

use convert::{from_ginkgo_state, to_ginkgo_state};
pub(crate) use convert::{is_non_interrupt_failure, shorten_failure_message};
use deadline::SuiteDeadline;
use descriptions::SpecDescriptions;
use endings::InterruptState;
use failure::SuiteEnd;
pub use message::{Input, LedgerUpload, Output, ProcessExitEvent, Ticket};
use output_queue::OutputQueue;
use parallel::{CounterReply, ParallelGroups};
use recall::SerialRecall;
use retirement::Retirement;
use serial::SerialGroups;
pub(crate) use shutdown::TeardownPermission;
pub use suite_map::{ExpectedSpec, SuiteMap};

/// A request whose answer depends on something in progress. `done` is the event to emit once the report is durable.
#[derive(Debug)]
enum PendingRequest {
    /// A report on its way to the ledger. `answer_early` says that the process does not wait for it.
    Report { attempt: AttemptId, failed: bool, done: ProcessEvent, answer_early: bool },
    /// A suite node on its way to the ledger.
    SuiteNode { done: ProcessEvent },
    /// A provisional report on its way to the ledger. It records a spec that was interrupted by the worker's shutdown,
    /// and is to run again.
    Provisional,
    /// A before-suite result on its way to the ledger.
    BeforeSuiteResult { fact: SessionFact },
    /// A failed spec whose cluster is being checked before its report is uploaded.
    ClusterCheck { report: Report, done: ProcessEvent },
    /// The process waits for its cluster to recover, because the next spec would fail too.
    ClusterRecovery,
    /// The request stays unanswered until the coordinator orders the process to stop, or the process is dead.
    Stop,
}

impl PendingRequest {
    /// Whether the answer is withheld to keep the process from going on.
    fn holds_process(&self) -> bool {
        matches!(self, Self::ClusterRecovery | Self::Stop)
    }
}

/// The protocol state machine for one suite process.
#[derive(Debug)]
pub struct Driver {
    process: ProcessId,
    /// Whether failures are checked against the cluster's readiness.
    has_cluster: bool,
    cluster_name: String,
    suite_map: Arc<SuiteMap>,
    parallel: ParallelGroups,
    serial: SerialGroups,
    output_queue: OutputQueue,
    report_before_suite: Option<SpecState>,
    before_suite: Option<Bytes>,
    /// The state that process 1 has announced for its before-suite.
    before_suite_state: Option<SpecState>,
    /// How many suite nodes were reported so far.
    suite_node_count: u32,
    pending_requests: Vec<(Ticket, PendingRequest)>,
    /// A request that is handled later. The process has omitted a spec's report, and the substitute that the driver
    /// created must be durable first.
    postponed_request: Option<(Ticket, Request)>,
    /// The state of a recall: an order to give up the remaining serial specs.
    recall: SerialRecall,
    stop_mode: Option<StopMode>,
    interruption: InterruptState,
    /// Whether the worker shuts down. Specs that it interrupts run again elsewhere.
    is_shutting_down: bool,
    /// Whether the worker is killing the process without an order. It starts nothing more, so nothing more is lost.
    pub(crate) is_being_killed: bool,
    teardown: TeardownPermission,
    /// Ginkgo's progress report for the node that was interrupted.
    progress_at_interrupt: Option<ProgressReport>,
    /// Whether any spec or suite node has failed, even if the failure does not count toward the result.
    has_failure: bool,
    /// The result that the process posted to `/suite-did-end`.
    suite_end: Option<SuiteEnd>,
    /// Whether the process's specs differed from the expected ones. After that, none of its reports count.
    has_mismatch: bool,
    descriptions: SpecDescriptions,
    /// For process 1: how many selected specs its filters exclude, because they run elsewhere.
    excluded_spec_count: Option<usize>,
    /// How many more specs the process selects than expected. This is acceptable only for excluded specs whose names
    /// have changed since discovery, so that their skip patterns no longer match.
    surplus_spec_count: usize,
    /// Whether the process has skipped a selected spec for no known reason.
    has_unexplained_skip: bool,
    /// Whether the process must exit after its current group of specs.
    retirement: Retirement,
    deadline: Option<SuiteDeadline>,
    has_exited: bool,
    /// Whether the suite was built with Go's race detector.
    pub(crate) detects_races: bool,
    /// Whether specs with the tag `[Disruptive]` have the cluster to themselves.
    pub(crate) isolates_disruptive: bool,
    /// The ticket of a failed disruptive spec's report, while the API server may be down.
    failed_disruptive: Option<Ticket>,
    /// Whether a failure of the process itself was uploaded. The ledger accepts only one.
    uploaded_process_failure: bool,
}

impl Driver {
    /// Creates the driver of a process that is about to start. `cluster` is the name of the cluster, or `None` if the
    /// suite uses no cluster. Specs that fail while the cluster is unreachable do not count as failed.
    pub fn new(process: ProcessId, map: Arc<SuiteMap>, cluster: Option<String>) -> Self {
        Self {
            process,
            has_cluster: cluster.is_some(),
            cluster_name: cluster.unwrap_or_default(),
            parallel: ParallelGroups::new(Arc::clone(&map)),
            serial: SerialGroups::new(Arc::clone(&map)),
            suite_map: map,
            output_queue: OutputQueue::default(),
            report_before_suite: None,
            before_suite: None,
            before_suite_state: None,
            suite_node_count: 0,
            pending_requests: Vec::new(),
            postponed_request: None,
            recall: SerialRecall::NotOrdered,
            stop_mode: None,
            interruption: InterruptState::default(),
            is_shutting_down: false,
            is_being_killed: false,
            teardown: TeardownPermission::Denied,
            progress_at_interrupt: None,
            has_failure: false,
            suite_end: None,
            has_mismatch: false,
            descriptions: SpecDescriptions::default(),
            excluded_spec_count: None,
            surplus_spec_count: 0,
            has_unexplained_skip: false,
            retirement: Retirement::NotRetiring,
            deadline: None,
            has_exited: false,
            detects_races: false,
            isolates_disruptive: false,
            failed_disruptive: None,
            uploaded_process_failure: false,
        }
    }

    /// Sets the serial groups that the process was started with, and the compressed spec catalog, which includes the
    /// dry run.
    pub(crate) fn with_assignment(
        self,
        serial_groups: &[GroupId],
        compressed_catalog: Bytes,
    ) -> Self {
        let excluded = self
            .process
            .number
            .is_first()
            .then(|| self.suite_map.count_excluded_specs(serial_groups));
        Self {
            excluded_spec_count: excluded,
            descriptions: SpecDescriptions::new(compressed_catalog),
            ..self
        }
    }

    /// Adds groups that are not assigned to the process. Its reporting nodes must see the `unselected` groups and the
    /// `markers` (specs that enable Kubernetes' invariant checks). The serial `filler_group` ensures that it selects at
    /// least one spec.
    pub(crate) fn add_extra_groups(
        &mut self,
        unselected: impl Iterator<Item = GroupId>,
        markers: Vec<GroupId>,
        filler_group: Option<GroupId>,
    ) {
        self.parallel.unselected.extend(unselected.chain(markers.iter().copied()));
        self.parallel.invariant_markers = markers;
        self.serial.filler_group =
            filler_group.and_then(|group| self.suite_map.serial_index(group));
    }

    /// Handles one input, and appends the resulting outputs to `out`. `Leave` means that the worker is shutting down,
    /// and `Shipped` that the ledger has replied to an upload.
    pub fn handle(&mut self, input: Input, out: &mut Vec<Output>) {
        match input {
            Input::Request { ticket, request } => {
                self.handle_or_postpone_request(ticket, request, out)
            }
            Input::Order(order) => self.handle_order(order, out),
            Input::Fact(before_suite_result) => {
                self.record_before_suite_result(before_suite_result)
            }
            Input::Leave => {
                self.is_shutting_down = true;
                // Steps that a stop keeps from running still run after the resume.
                self.interruption.held_back = None;
                self.parallel.drain_queue();
                self.stop_mode = self.stop_mode.or(Some(StopMode::Interrupt));
                self.wind_down(out);
            }
            Input::Shipped { ticket, reply } => self.on_uploaded(ticket, &reply, out),
            Input::ClusterChecked { ticket, unreachable } => {
                self.on_cluster_checked(ticket, unreachable, out);
            }
            Input::ClusterBack { ticket } => {
                if let Some(PendingRequest::ClusterRecovery) = self.take_pending_request(ticket)
                    && !self.recall.hold_if_ordered(ticket)
                {
                    self.continue_process(ticket, out);
                }
            }
            Input::AbortSeen { ticket } => {
                if let SerialRecall::AbortSent(held) = self.recall
                    && held == ticket
                {
                    self.release_recalled(out);
                }
            }
            Input::Ended(ended) => self.on_exit(ended, out),
            Input::Closed => self.output_queue.close(out),
        }
        self.resume_postponed(out);
    }

    /// Answers or holds one request of the process. `Answer::TooEarly` (HTTP 425) makes Ginkgo ask again.
    /// `Answer::Gone` (HTTP 410) tells Ginkgo that the process it waits for has died or, for the abort poll, that it
    /// must abort.
    fn handle_request(&mut self, ticket: Ticket, request: Request, out: &mut Vec<Output>) {
        if matches!(request, Request::ShouldAbort) {
            self.parallel.on_spec_started();
        }
        let answer = match request {
            Request::Up => {
                self.output_queue.emit(ProcessEvent::Up, out);
                Answer::Ok
            }
            Request::SuiteWillBegin(suite) => return self.on_suite_will_begin(ticket, &suite, out),
            Request::EmitOutput(_) | Request::ProgressReport(_) => Answer::Ok,
            Request::SuiteDidEnd(report) => {
                self.on_suite_did_end(report, out);
                Answer::Ok
            }
            Request::ReportBeforeSuiteCompleted(_) | Request::BeforeSuiteCompleted(_)
                if self.is_shutting_down =>
            {
                Answer::Ok
            }
            Request::ReportBeforeSuiteCompleted(state) => {
                let state = from_ginkgo_state(state);
                return self.upload_before_suite_result(
                    ticket,
                    SessionFact::ReportBeforeSuite { state },
                    out,
                );
            }
            Request::BeforeSuiteCompleted(BeforeSuite { state, raw }) => {
                let data = Some(raw.to_vec());
                let before_suite_result =
                    SessionFact::BeforeSuite { state: from_ginkgo_state(state), data };
                return self.upload_before_suite_result(ticket, before_suite_result, out);
            }
            // Keep a process that is being killed blocked. If it were told that process 1 has exited, it would report a
            // failed before-suite of its own.
            Request::ReportBeforeSuiteState | Request::BeforeSuiteState
                if self.stop_mode == Some(StopMode::Kill) =>
            {
                Answer::TooEarly
            }
            Request::ReportBeforeSuiteState if self.stop_mode.is_some() => Answer::Gone,
            Request::ReportBeforeSuiteState => match self.report_before_suite {
                Some(state) => Answer::state(to_ginkgo_state(state)),
                None => Answer::TooEarly,
            },
            Request::BeforeSuiteState if self.is_shutting_down => Answer::Gone,
            Request::BeforeSuiteState => match &self.before_suite {
                Some(raw) => Answer::Json(raw.clone()),
                // This is what process 1 announces if the same interrupt hits its before-suite.
                None if self.stop_mode.is_some() => BeforeSuite::interrupted().answer(),
                None => Answer::TooEarly,
            },
            Request::Counter | Request::HaveNonprimaryProcsFinished if self.is_being_killed => {
                return self.pending_requests.push((ticket, PendingRequest::Stop));
            }
            Request::Counter if self.has_mismatch || self.is_shutting_down => {
                self.parallel.no_more_groups_answer()
            }
            Request::Counter => match self.parallel.on_counter_request(ticket) {
                CounterReply::Answer(answer, started) => {
                    self.emit_started(started, out);
                    answer
                }
                CounterReply::Held { wants_group } => {
                    if wants_group {
                        self.output_queue.emit(ProcessEvent::WantsGroup, out);
                    }
                    return;
                }
            },
            Request::DidRun(report) => return self.on_did_run(ticket, report, out),
            // The suite continues on other workers. So make process 1 exit without waiting for the other processes, and
            // without running the suite-wide teardown and reporting nodes.
            Request::HaveNonprimaryProcsFinished | Request::AggregatedNonprimaryProcsReport
                if self.is_shutting_down
                    && self.teardown == TeardownPermission::Denied
                    && !self.serial.may_start() =>
            {
                Answer::Gone
            }
            Request::HaveNonprimaryProcsFinished => {
                let answer = self.serial.answer_others_finished();
                self.emit_next_serial_start(out);
                answer
            }
            // Ginkgo's own server answers 410 if another process has died, which fails the node. The driver does not,
            // because the dead process may have been replaced.
            Request::AggregatedNonprimaryProcsReport if self.serial.may_start() => {
                return out.push(Output::GatherReports(ticket));
            }
            Request::AggregatedNonprimaryProcsReport => Answer::TooEarly,
            // Interrupts use a signal. Answering 410 as well would turn an interrupted spec into an aborted one. So 410
            // is only used between two specs, where there is no spec to abort.
            Request::ShouldAbort => match self.recall.on_abort_poll() {
                Some(held) => {
                    out.push(Output::Answer(ticket, Answer::Gone));
                    return out.push(Output::AwaitAbort(held));
                }
                None if self.recall.is_abort_sent() || self.must_abort_between_groups() => {
                    Answer::Gone
                }
                None => Answer::Ok,
            },
            Request::Abort => {
                self.output_queue.emit(ProcessEvent::Aborted, out);
                Answer::Ok
            }
        };
        out.push(Output::Answer(ticket, answer));
    }

    fn handle_order(&mut self, order: ProcessOrder, out: &mut Vec<Output>) {
        if self.is_shutting_down {
            return;
        }
        match order {
            // The supervisor starts the process before it creates the driver.
            ProcessOrder::Start(_) => {}
            ProcessOrder::HandOut { attempt } => {
                let is_retiring = self.retirement != Retirement::NotRetiring;
                if self.stop_mode.is_some() || self.is_being_killed || is_retiring {
                    self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
                } else if let Some((ticket, answer, started)) = self.parallel.assign(attempt) {
                    self.emit_started(Some(started), out);
                    out.push(Output::Answer(ticket, answer));
                }
            }
            ProcessOrder::TakeBack { attempt } => {
                if self.parallel.remove_queued(attempt) {
                    self.output_queue.emit(ProcessEvent::GivenBack { attempt }, out);
                }
            }
            ProcessOrder::NoMoreGroups => out.extend(self.parallel.close_queue()),
            ProcessOrder::SerialPhase { attempts } => self.serial.assign(attempts),
            ProcessOrder::Stop(StopMode::Recall) => {
                if self.stop_mode.is_none() {
                    self.recall.mark_ordered();
                }
            }
            ProcessOrder::Stop(mode) => {
                if self.stop_mode.replace(mode.max(self.stop_mode.unwrap_or(mode))).is_some() {
                    return;
                }
                for attempt in self.parallel.drain_queue() {
                    self.output_queue.emit(ProcessEvent::NotRun { attempt }, out);
                }
                // Keep a process that is being killed blocked. Otherwise it would start its next spec before it dies.
                if mode == StopMode::Kill {
                    return;
                }
                self.wind_down(out);
            }
        }
    }

    /// Answers the pending requests of an interrupted process so that it finishes.
    fn wind_down(&mut self, out: &mut Vec<Output>) {
        self.release_held(out);
        out.extend(self.parallel.close_queue());
    }

    /// Whether process 1 has announced that its part of the before-suite has passed.
    pub(crate) fn has_before_suite_passed(&self) -> bool {
        self.before_suite_state == Some(SpecState::Passed)
    }

    fn is_before_suite_skipped(&self) -> bool {
        self.before_suite_state == Some(SpecState::Skipped)
    }

    fn record_before_suite_result(&mut self, result: SessionFact) {
        match result {
            SessionFact::ReportBeforeSuite { state } => self.report_before_suite = Some(state),
            SessionFact::BeforeSuite { data, state } => {
                self.before_suite_state = Some(state);
                self.before_suite = Some(data.unwrap_or_default().into());
            }
        }
    }

    /// Reports that the process's specs differ from the expected ones. From now on, none of its reports count.
    fn report_mismatch(&mut self, message: String, out: &mut Vec<Output>) {
        self.has_mismatch = true;
        self.output_queue.emit(ProcessEvent::Mismatch { message }, out);
    }

    fn release_recalled(&mut self, out: &mut Vec<Output>) {
        let held = self.recall.release();
        out.extend(held.map(|ticket| Output::Answer(ticket, Answer::Ok)));
    }

    /// Answers held requests, because the process has to end.
    fn release_held(&mut self, out: &mut Vec<Output>) {
        self.release_recalled(out);
        let requests = std::mem::take(&mut self.pending_requests).into_iter();
        let (held, pending) = requests.partition(|(_, pending)| pending.holds_process());
        self.pending_requests = pending;
        out.extend(held.into_iter().map(|(ticket, _)| Output::Answer(ticket, Answer::Ok)));
    }

    fn emit_started(&mut self, started: Option<AttemptId>, out: &mut Vec<Output>) {
        let Some(attempt) = started else { return };
        self.output_queue.emit(ProcessEvent::Started { attempt }, out);
        if self.parallel.can_queue() && self.stop_mode.is_none() {
            self.output_queue.emit(ProcessEvent::WantsGroup, out);
        }
    }
}

//! Supervises one suite process: its Ginkgo protocol server, its guard (the parent process that can kill it), and the
//! tasks that upload its reports to the ledger (the run's durable record). The [`Driver`] decides how the process's
//! requests are answered.

mod before_suite;
pub(super) mod extra_groups;
mod gather_reports;
mod hang_detection;
pub(super) mod idle_waits;
mod interrupt;
pub(super) mod last_report;
mod observe;
mod outputs;
mod polls;
mod probe_hold;
mod restart;
mod stop;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode, WorkerMessage};
use multibeam_model::outcome::ProcessEnd;
use multibeam_rt::tasks::SpawnBoxed as _;
use multibeam_text::format_error_chain;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use self::hang_detection::HangDetector;
use super::attempt_spans::AttemptSpans;
use super::cluster::Outage;
use super::login::SpecFailure;
use super::start::{ProcessContext, StartError, StartedProcess, start_suite_process};
use super::start_queue::{self, PermitRequest, ProcessInbox, ProcessMessage, StartQueue};
use crate::blocking::with_blocking_io;
use crate::driver::{Driver, Input, Output, Ticket};
use crate::guard::wire::Exit;
use crate::spool::OutputLoss;
use crate::suite::crash_output::StderrPipe;
use crate::suite::process::Control;
use crate::suite::server::IncomingRequest;

const SIGKILL: i32 = nix::sys::signal::Signal::SIGKILL as i32;

/// The result of one of the supervisor's background tasks.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "they are moved once, and few exist at a time")]
pub(super) enum TaskOutcome {
    Input(Input),
    /// The cluster was checked after a failed spec.
    ClusterChecked(Ticket, Option<Outage>),
    /// The grace period of an interrupted process is over.
    GracePeriodEnded,
    /// The timer for the current step of interrupting the process has expired.
    InterruptTimer,
    /// A process whose last report is awaited needs another interrupt.
    NextInterruptDue,
    /// The process was paused before its next spec (see [`idle_waits`]), and may continue.
    PauseEnded,
    /// The aggregators refuse this worker's reports.
    UploadRefused(String),
    /// There is nothing more to do.
    Completed,
}

/// Starts a suite process when the start queue allows it, and supervises it until it exits.
pub(super) async fn start_and_supervise(
    mut context: ProcessContext,
    node_flags: impl Future<Output = Vec<String>>,
    queue: (StartQueue, PermitRequest),
    inbox: mpsc::Receiver<ProcessMessage>,
) {
    let is_first = context.process.number.is_first();
    let filler_group = if is_first {
        extra_groups::filler_group(&context.target.catalog, &context.start_order.serial_share)
    } else {
        None
    };
    context.start_order.serial_share.extend(filler_group);
    let mut inbox = ProcessInbox::new(inbox);
    let (permit, node_flags) =
        start_queue::acquire_permit_after(node_flags, queue, &mut inbox).await.unzip();
    let mut credential_changes =
        context.cluster.as_ref().map(|cluster| cluster.credential_changes());
    let started = match node_flags {
        Some(node_flags) => {
            with_blocking_io(Box::pin(start_suite_process(&context, node_flags))).await
        }
        None => Err(StartError::Stopped),
    };
    let started = match started {
        Ok(started) => started,
        Err(error) => {
            let end = ProcessEnd::NotStarted;
            let ended = ProcessEvent::Ended {
                end,
                complete: false,
                last_output: format_error_chain(&error),
            };
            return send_event(&context, ended).await;
        }
    };
    let suite_map = Arc::clone(&context.target.suite_map);
    let cluster = context.cluster.as_ref().map(|cluster| cluster.name().to_owned());
    let mut driver = Driver::new(context.process, suite_map, cluster)
        .with_assignment(&context.start_order.serial_share, context.target.catalog_upload.clone());
    driver.detects_races = context.target.detects_races;
    driver.isolates_disruptive = context.target.isolates_disruptive();
    if is_first {
        let catalog = &context.target.catalog;
        driver.add_extra_groups(
            extra_groups::unselected_groups(catalog),
            extra_groups::invariant_marker_groups(catalog),
            filler_group,
        );
    }
    let mut ignored_outputs = Vec::new();
    for before_suite_result in &context.start_order.facts {
        driver.handle(Input::Fact(before_suite_result.clone()), &mut ignored_outputs);
    }
    let mut supervisor = ProcessSupervisor {
        guard_control: started.handle.control(),
        replies: BTreeMap::new(),
        last_ticket: 0,
        required_tasks: JoinSet::new(),
        cluster_checks: JoinSet::new(),
        killed: false,
        has_dropped_uploads: false,
        interrupted: false,
        awaits_last_report: false,
        is_aborting: false,
        suite_started: false,
        hang_detector: HangDetector::new(),
        polls: polls::IdlePolls::default(),
        stderr_pipe: StderrPipe::default(),
        kill_reason: None,
        before_suite_check: None,
        last_report: Instant::now(),
        last_failure: None,
        unreported_exit: None,
        reported_output_loss: None,
        cancellable_tasks: JoinSet::new(),
        interrupt_state: interrupt::InterruptState::default(),
        is_shutting_down: false,
        spans: AttemptSpans::default(),
        start_permit_task: None,
        cancel_report_wait: None,
        held_answer: None,
        context,
    };
    supervisor.start_permit_task = permit.map(|permit| {
        supervisor.cancellable_tasks.spawn_boxed(async move {
            tokio::time::sleep(start_queue::MAX_PERMIT_TIME).await;
            drop(permit);
            TaskOutcome::Completed
        })
    });
    supervisor.context.probes.on_process_start();
    supervisor.supervise(driver, started, &mut credential_changes, &mut inbox).await;
}

pub(super) async fn send_event(context: &ProcessContext, event: ProcessEvent) {
    let run = context.run.clone();
    let process = context.process;
    // Sending fails only if the worker is shutting down.
    let _ = context.events.send(WorkerMessage::Process { run, process, news: event }).await;
}

/// Performs all I/O for one suite process on behalf of its [`Driver`].
pub(super) struct ProcessSupervisor {
    pub(super) context: ProcessContext,
    guard_control: Control,
    /// The reply channels of unanswered requests. A ticket is the id of a request.
    replies: BTreeMap<Ticket, oneshot::Sender<Answer>>,
    last_ticket: u64,
    /// Tasks that must be done before the process's end is reported.
    pub(super) required_tasks: JoinSet<TaskOutcome>,
    /// Checks for a cluster outage after failed specs. The process's exit is reported only after these checks have
    /// finished. A killed process does not wait for them: its failed spec is treated as if it had still been running.
    pub(super) cluster_checks: JoinSet<TaskOutcome>,
    /// Whether the coordinator ordered the process killed.
    pub(super) killed: bool,
    /// Whether a kill has ended the wait for the uploads of the exited process.
    pub(super) has_dropped_uploads: bool,
    /// Whether the process was interrupted, or is about to be. A second interrupt would abort its clean-up.
    interrupted: bool,
    /// Whether the process is killed as soon as it has reported its spec (see [`last_report`]).
    awaits_last_report: bool,
    /// Whether the process is being stopped by answering Ginkgo's abort poll. Unlike a signal, an abort does not
    /// interrupt a clean-up in progress.
    is_aborting: bool,
    /// Whether Ginkgo has started its suite, and so handles signals.
    suite_started: bool,
    hang_detector: HangDetector,
    polls: polls::IdlePolls,
    pub(super) stderr_pipe: StderrPipe,
    /// Why the worker killed the process without an order.
    pub(super) kill_reason: Option<String>,
    /// The check of the cluster that precedes the process's part of the before-suite.
    before_suite_check: Option<AbortHandle>,
    /// When the last spec or suite node that ran was reported.
    last_report: Instant,
    /// The failed spec for which the cluster is checked.
    last_failure: Option<SpecFailure>,
    /// The exit status, until it has been sent to the agent.
    pub(super) unreported_exit: Option<ProcessEnd>,
    /// The loss of process output that was last reported to the coordinator.
    reported_output_loss: Option<OutputLoss>,
    /// Tasks that can be dropped once the process has exited.
    cancellable_tasks: JoinSet<TaskOutcome>,
    spans: AttemptSpans,
    interrupt_state: interrupt::InterruptState,
    /// Whether the worker shuts down.
    pub(super) is_shutting_down: bool,
    /// The task that holds the process's start permit until its first request.
    start_permit_task: Option<AbortHandle>,
    /// Dropping this ends the wait for the specs of other clusters.
    cancel_report_wait: Option<oneshot::Sender<()>>,
    /// The answer that is withheld while a probe (test pods that check the cluster) blocks specs.
    held_answer: Option<Output>,
}

impl ProcessSupervisor {
    /// The event loop. Turns the process's requests, the coordinator's orders, and task results into inputs for the
    /// driver, and performs the driver's outputs. Returns after reporting the process's exit.
    async fn supervise(
        &mut self,
        mut driver: Driver,
        mut started: StartedProcess,
        credential_changes: &mut Option<watch::Receiver<()>>,
        inbox: &mut ProcessInbox,
    ) {
        let mut outputs = Vec::new();
        let mut inbox_open = true;
        let mut ticks = hang_detection::hang_check_timer();
        let mut output_loss = started.handle.watch_output_loss();
        let mut memory = self.context.memory.watch_process(started.handle.pid());
        loop {
            let input = tokio::select! {
                // Handle requests before the exit, because the last requests of a process still count.
                biased;
                Some(incoming) = started.requests.recv() => {
                    let Some(incoming) = self.polls.hold_if_idle_poll(incoming) else { continue };
                    let Some(incoming) = self.filter_last_report(incoming).await else { continue };
                    match &incoming.request {
                        Request::DidRun(report) => self.observe_report(report),
                        Request::SuiteWillBegin(_) => self.on_suite_start(),
                        Request::SuiteDidEnd(_) => self.report_final_identity(),
                        Request::Abort => self.context.target.is_aborted.store(true, Relaxed),
                        Request::ProgressReport(report) => self.forward_progress(report),
                        // Ginkgo sends this poll before each node.
                        Request::ShouldAbort => self.stderr_pipe.attach_to(started.handle.pid()),
                        _ => {}
                    }
                    if self.watch_for_interrupt(&incoming.request, &mut driver, inbox).await {
                        let shutdown_input = self.on_worker_shutdown(&mut driver);
                        driver.handle(shutdown_input, &mut outputs);
                    }
                    // Answer the abort poll at once (`Gone` means "abort"). Ginkgo polls at the start of a node, and a
                    // delay would let the interrupt signal hit that node.
                    if (self.is_aborting || self.interrupt_state.is_pending())
                        && matches!(incoming.request, Request::ShouldAbort)
                    {
                        let _ = incoming.reply.send(if self.is_aborting { Answer::Gone } else { Answer::Ok });
                        continue;
                    }
                    if self.waits_for_probe(&incoming.request) || self.waits_for_cluster(&incoming.request, &driver) {
                        let _ = incoming.reply.send(Answer::TooEarly);
                        continue;
                    }
                    self.register_request(incoming).await
                }
                Some(error) = started.message_errors.recv() => {
                    self.on_invalid_message(&error).await;
                    continue;
                }
                // Check for new credentials before the task results. Otherwise a finished wait for the cluster would
                // let the process continue with its stale credentials. After the last spec, the change stays unread
                // unless that spec turns out to be lost, because no other process would repeat the after-suite.
                Some(()) = async { credential_changes.as_mut()?.changed().await.ok() }, if !driver.has_finished_specs() => {
                    self.restart_with_new_credentials(&mut driver).await;
                    continue;
                }
                Some(outcome) = self.required_tasks.join_next() => match self.on_task_outcome(outcome, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                Some(outcome) = self.cluster_checks.join_next() => match self.on_task_outcome(outcome, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                Some(outcome) = self.cancellable_tasks.join_next() => match self.on_task_outcome(outcome, &mut driver).await {
                    Some(input) => input,
                    None => continue,
                },
                message = inbox.recv(), if inbox_open => match message {
                    Some(ProcessMessage::Order(ProcessOrder::Stop(StopMode::Hung), _)) => {
                        self.hang_detector.suspect_hang();
                        self.context.probes.job_after_serial = None;
                        driver.exit_after_current_group(&mut outputs);
                        self.perform_outputs(&mut outputs).await;
                        continue;
                    }
                    Some(ProcessMessage::Order(order, contexts)) => {
                        self.spans.on_order(&order, contexts);
                        self.context.probes.had_parallel_group |= matches!(order, ProcessOrder::HandOut { .. });
                        self.apply_stop_order(&order, &driver).await;
                        Input::Order(order)
                    }
                    Some(ProcessMessage::BeforeSuiteResult(before_suite_result)) => Input::Fact(before_suite_result),
                    Some(ProcessMessage::WorkerShutdown) => self.on_worker_shutdown(&mut driver),
                    Some(ProcessMessage::Teardown(teardown)) => {
                        driver.set_teardown(teardown);
                        continue;
                    }
                    None => {
                        // The worker has dropped the run.
                        inbox_open = false;
                        self.guard_control.kill().await;
                        continue;
                    }
                },
                () = self.context.probes.wait_until_unblocked(), if self.held_answer.is_some() => {
                    outputs.extend(self.held_answer.take());
                    self.perform_outputs(&mut outputs).await;
                    continue;
                }
                _ = ticks.tick() => {
                    self.unblock_if_shutting_down(&driver).await;
                    self.interrupt_if_signal_missed(&driver).await;
                    self.probe_if_spec_overdue(&driver);
                    let Some(input) = self.stop_if_hung(&mut driver).await else { continue };
                    input
                }
                Ok(()) = self.context.lease_deadline.changed() => {
                    let lease = *self.context.lease_deadline.borrow();
                    self.guard_control.renew(lease).await;
                    continue;
                }
                () = self.context.progress.wait_for_request() => {
                    self.request_progress(started.handle.pid()).await;
                    continue;
                }
                Ok(()) = output_loss.changed() => {
                    self.report_output_loss(&output_loss).await;
                    continue;
                }
                reason = memory.kill_requested(), if self.kill_reason.is_none() => {
                    self.kill_reason = Some(reason);
                    driver.is_being_killed = true;
                    self.guard_control.kill().await;
                    continue;
                }
                exit = started.handle.wait() => {
                    self.unreported_exit = Some(to_process_end(exit));
                    self.flush_reports(&mut driver, &mut outputs, inbox).await;
                    self.report_output_loss(&output_loss).await;
                    self.finish_probes(driver.running_spec().is_none(), inbox).await;
                    self.context.idle_wait_skipper.finish().await;
                    with_blocking_io(self.collect_files(&started.raw_output)).await;
                    self.finish_observer().await;
                    let exit_event = self.build_exit_event(exit, &started.handle);
                    self.name_redacted_variables().await;
                    return self.report_exit(driver, exit_event, inbox).await;
                }
            };
            let suite_start_ticket = probe_hold::suite_start_ticket(&input);
            driver.handle(input, &mut outputs);
            self.hold_for_probe(&driver, suite_start_ticket, &mut outputs);
            self.hold_before_idle_wait(&driver, &mut outputs);
            if self.interrupted {
                outputs.extend(self.held_answer.take());
                outputs.extend(self.context.idle_wait_skipper.take_held_answer());
                self.cancel_report_wait = None;
            }
            self.perform_outputs(&mut outputs).await;
        }
    }

    async fn register_request(&mut self, incoming: IncomingRequest) -> Input {
        let IncomingRequest { request, reply, .. } = incoming;
        if let Some(permit_task) = self.start_permit_task.take() {
            permit_task.abort();
        }
        let ticket = self.next_ticket();
        if !matches!(request, Request::ShouldAbort) {
            tracing::trace!(process = %self.context.process, request = request.name());
        }
        self.hang_detector.on_request(ticket, &request).await;
        self.polls.on_request(ticket, &request);
        self.replies.insert(ticket, reply);
        Input::Request { ticket, request }
    }

    pub(super) fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        Ticket(self.last_ticket)
    }
}

pub(super) fn to_process_end(exit: Exit) -> ProcessEnd {
    match exit {
        Exit::Code(code) => ProcessEnd::Exit(code),
        Exit::Signal(signal) => ProcessEnd::Signal(signal),
        Exit::Killed => ProcessEnd::Signal(SIGKILL),
        Exit::LeaseExpired => ProcessEnd::LeaseExpired,
        // The guard was killed, and the kernel killed its child with it.
        Exit::GuardLost => ProcessEnd::Signal(SIGKILL),
    }
}

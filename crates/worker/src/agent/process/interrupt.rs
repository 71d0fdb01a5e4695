//! Makes sure that a suite process gets exactly one interrupt. After a second one, Ginkgo skips all clean-up.
//!
//! A CI system may signal the suite process directly, at about the same time as the worker. Ginkgo reports an interrupt
//! only if it hits a running node. Otherwise the only sign is that the guard, the process's supervising parent, was
//! signalled too.

use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_ginkgo::report::ProgressReport;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::time::{Instant, sleep, timeout};

use super::{ProcessInbox, ProcessSupervisor, TaskOutcome};
use crate::driver::{Driver, Output, Ticket};
use crate::guard::wire::Signal;

/// When a CI system signals all processes, how much later than the worker the guard may get the signal.
const SIGNAL_PROPAGATION_TIME: Duration = Duration::from_millis(300);

/// How long the worker's own signal may take to arrive.
const DELIVERY_TIME: Duration = Duration::from_millis(200);

/// When a CI system signals all processes, how much later than the suite the worker may get the signal. Jenkins signals
/// the children first, and waits five seconds for them.
const WORKER_SIGNAL_TIMEOUT: Duration = Duration::from_secs(6);

/// If specs keep running for this long after the guard was signalled, the signal has missed the suite process, as
/// happens with `pkill -f multibeam`.
const REACTION_TIMEOUT: Duration = Duration::from_secs(2);

/// A part of Ginkgo's progress report for the first signal.
const FIRST_INTERRUPT_MESSAGE: &str = "First interrupt received";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum InterruptStage {
    #[default]
    NotDue,
    /// The worker is about to send the interrupt, unless one arrives from outside.
    Due,
    Sent,
    /// The guard was signalled, so the process probably was too. `REACTION_TIMEOUT` counts from the given time.
    Assumed(Instant),
    Received,
}

/// The interrupt of one process.
#[derive(Debug, Default)]
pub(super) struct InterruptState {
    stage: InterruptStage,
    /// Whether the process has finished `BeforeSuite`. If it has, and runs no spec, it may be cleaning up.
    is_past_set_up: bool,
    /// Answers that would let the process start a clean-up node, which the signal would then hit.
    held: Vec<Output>,
}

impl InterruptState {
    pub(super) fn is_pending(&self) -> bool {
        matches!(self.stage, InterruptStage::Due | InterruptStage::Sent)
    }

    /// Keeps an answer until the signal has arrived.
    pub(super) fn withhold_answer(&mut self, ticket: Ticket, answer: Answer) {
        self.held.push(Output::Answer(ticket, answer));
    }
}

impl ProcessSupervisor {
    /// Interrupts the process, unless it was already interrupted.
    pub(super) fn interrupt(&mut self) {
        self.interrupted = true;
        // Before the suite has started, a signal would end the process in the middle of its `TestMain`.
        if self.suite_started
            && !self.is_aborting
            && self.interrupt_state.stage == InterruptStage::NotDue
        {
            self.enter_timed_stage(InterruptStage::Due, SIGNAL_PROPAGATION_TIME);
        }
    }

    async fn send_interrupt(&mut self) {
        self.guard_control.signal(Signal::Interrupt).await;
        self.enter_timed_stage(InterruptStage::Sent, DELIVERY_TIME);
    }

    fn enter_timed_stage(&mut self, stage: InterruptStage, duration: Duration) {
        self.interrupt_state.stage = stage;
        self.cancellable_tasks.spawn_boxed(async move {
            sleep(duration).await;
            TaskOutcome::InterruptTimer
        });
    }

    /// Moves to the next stage when the current stage's timer fires.
    pub(super) async fn advance_interrupt(&mut self) {
        self.interrupt_state.stage = match self.interrupt_state.stage {
            InterruptStage::Due if self.guard_control.is_guard_interrupted() => {
                InterruptStage::Assumed(Instant::now())
            }
            InterruptStage::Due => return self.send_interrupt().await,
            _ => InterruptStage::Received,
        };
        let mut held = std::mem::take(&mut self.interrupt_state.held);
        self.perform_outputs(&mut held).await;
    }

    /// Sends the signal if the process was assumed to have received one, but has not reacted.
    pub(super) async fn interrupt_if_signal_missed(&mut self, driver: &Driver) {
        if let InterruptStage::Assumed(since) = self.interrupt_state.stage
            && since.elapsed() >= REACTION_TIMEOUT
            && (driver.is_running_specs() || !self.interrupt_state.is_past_set_up)
        {
            self.send_interrupt().await;
        }
    }

    /// Looks for signs of an interrupt in a request. Returns whether the worker has started to shut down meanwhile.
    pub(super) async fn watch_for_interrupt(
        &mut self,
        request: &Request,
        driver: &mut Driver,
        inbox: &mut ProcessInbox,
    ) -> bool {
        self.interrupt_state.is_past_set_up |= match request {
            Request::DidRun(report) => report.header.leaf_node_type != "ReportBeforeSuite",
            request => matches!(request, Request::Counter),
        };
        match (request, &mut self.interrupt_state.stage) {
            (Request::HaveNonprimaryProcsFinished, InterruptStage::Assumed(since)) => {
                *since = Instant::now()
            }
            (Request::DidRun(report), InterruptStage::Assumed(since))
                if report.header.was_skipped_without_running() =>
            {
                *since = Instant::now();
            }
            (Request::DidRun(report), stage @ InterruptStage::NotDue)
                if driver.is_skipped_by_signal(&report.header) =>
            {
                *stage = InterruptStage::Received;
                return self.signal_reaches_worker(inbox).await;
            }
            (Request::ProgressReport(json), stage) => {
                let report = serde_json::from_slice::<ProgressReport>(json).ok();
                if let Some(report) =
                    report.filter(|report| report.message.contains(FIRST_INTERRUPT_MESSAGE))
                {
                    *stage = InterruptStage::Received;
                    driver.on_first_interrupt(report);
                    return self.signal_reaches_worker(inbox).await;
                }
            }
            _ => {}
        }
        false
    }

    /// Waits to see whether an external signal to the suite also makes the worker shut down. If not, the interrupted
    /// spec counts as failed.
    async fn signal_reaches_worker(&mut self, inbox: &mut ProcessInbox) -> bool {
        !self.interrupted
            && timeout(WORKER_SIGNAL_TIMEOUT, self.wait_for_worker_shutdown(inbox)).await.is_ok()
    }

    async fn wait_for_worker_shutdown(&mut self, inbox: &mut ProcessInbox) {
        loop {
            tokio::select! {
                () = inbox.wait_for_shutdown() => return,
                Ok(()) = self.context.lease_deadline.changed() => {
                    let lease = *self.context.lease_deadline.borrow();
                    self.guard_control.renew(lease).await;
                }
            }
        }
    }
}

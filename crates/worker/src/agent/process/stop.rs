//! Stops a suite process: sends signals, enforces grace periods, and shuts down the probes (cluster health checks) that
//! run alongside it.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, MessageError, Request};
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_rt::tasks::SpawnBoxed as _;

use super::last_report::URGENT_REPORT_TIME;
use super::{ProcessInbox, ProcessMessage, ProcessSupervisor, TaskOutcome, send_event};
use crate::driver::{Driver, Input, Output, TeardownPermission};

impl ProcessSupervisor {
    /// Sends the signals that an order requires.
    pub(super) async fn apply_stop_order(&mut self, order: &ProcessOrder, driver: &Driver) {
        if let ProcessOrder::SerialPhase { attempts } = order
            && !self.interrupted
        {
            self.context.probes.on_parallel_specs_done(!attempts.is_empty());
        }
        let ProcessOrder::Stop(mode) = order else { return };
        match mode {
            // Send no signal. A recalled process finishes by itself, because the driver gives it no more specs. A hung
            // spec is interrupted later, once the worker's own timer confirms that it is overdue.
            StopMode::Recall | StopMode::Hung => self.context.probes.job_after_serial = None,
            StopMode::Interrupt if self.context.target.is_aborted.load(Relaxed) => {
                self.is_aborting |= !std::mem::replace(&mut self.interrupted, true);
            }
            StopMode::Interrupt => self.interrupt(),
            StopMode::Kill => {
                // During worker shutdown, leave `killed` unset, so that the running spec still gets a report.
                self.killed = !self.is_shutting_down;
                self.kill_after_last_report(driver, URGENT_REPORT_TIME).await;
            }
        }
    }

    /// Records that the suite has started, and sends any interrupt that was ordered earlier.
    pub(super) fn on_suite_start(&mut self) {
        self.context.probes.on_suite_start();
        self.suite_started = true;
        if self.interrupted {
            self.interrupt();
        }
    }

    /// Interrupts the process because its worker shuts down, and schedules a kill. Returns the input that tells the
    /// driver of the shutdown.
    pub(super) fn on_worker_shutdown(&mut self, driver: &mut Driver) -> Input {
        self.is_shutting_down = true;
        self.interrupt();
        driver.set_teardown(TeardownPermission::Undecided);
        let limit = self.context.target.limits.teardown_timeout();
        self.kill_after(if self.context.process.number.is_first() { limit } else { limit / 2 });
        Input::Leave
    }

    /// During worker shutdown, lets the process continue although its reports are not durable yet. Its teardown must
    /// not depend on the ledger, and the worker keeps the reports.
    pub(super) async fn unblock_if_shutting_down(&mut self, driver: &Driver) {
        if self.is_shutting_down {
            let held = driver
                .requests_awaiting_ledger()
                .filter(|ticket| self.replies.contains_key(ticket));
            self.perform_outputs(
                &mut held.map(|ticket| Output::Answer(ticket, Answer::Ok)).collect(),
            )
            .await;
        }
    }

    /// Kills the process and aborts its target after an invalid protocol message. The running spec is lost.
    pub(super) async fn on_invalid_message(&mut self, error: &MessageError) {
        let reason = error.explain(self.context.target.catalog.ginkgo.exact);
        let message = format!("suite process {} cannot continue: {reason}", self.context.process);
        send_event(&self.context, ProcessEvent::Mismatch { message }).await;
        self.guard_control.kill().await;
    }

    /// Whether the process is asking to start its serial specs while a probe is still in the cluster.
    pub(super) fn waits_for_probe(&mut self, request: &Request) -> bool {
        matches!(request, Request::HaveNonprimaryProcsFinished)
            && !self.interrupted
            && self.context.probes.is_blocking_specs()
    }

    /// Waits until the pods of an exited process's probes are deleted. An interrupt, a kill, or a shutdown stops the
    /// probes' checks early.
    pub(super) async fn finish_probes(
        &mut self,
        has_finished_specs: bool,
        inbox: &mut ProcessInbox,
    ) {
        let probes = &mut self.context.probes;
        let mut stop_early = self.interrupted || self.killed;
        // Do not probe if specs remain: they cannot be rescheduled until this exit is reported.
        if has_finished_specs && !stop_early {
            probes.probe_after_serial_failure();
        }
        while !stop_early {
            stop_early = tokio::select! {
                biased;
                () = probes.finish() => return,
                message = inbox.recv() => match message {
                    Some(ProcessMessage::Order(ProcessOrder::Stop(mode), _)) => mode != StopMode::Recall,
                    Some(ProcessMessage::Order(..) | ProcessMessage::BeforeSuiteResult(_) | ProcessMessage::Teardown(_)) => false,
                    Some(ProcessMessage::WorkerShutdown) | None => true,
                },
            };
        }
        probes.stop();
        probes.finish().await;
    }

    pub(super) fn kill_after(&mut self, grace: Duration) {
        self.cancellable_tasks.spawn_boxed(async move {
            tokio::time::sleep(grace).await;
            TaskOutcome::GracePeriodEnded
        });
    }
}

//! The signals with which a suite process is stopped, the times between them, and the end of its probes.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, MessageError, Request};
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};

use super::{Inbox, ProcessMessage, ProcessSupervisor, TaskOutcome, send_event};
use crate::driver::{Driver, Input, Output, Teardown};

impl ProcessSupervisor {
    /// Sends the signals that an order requires.
    pub(super) async fn apply_stop_order(&mut self, order: &ProcessOrder) {
        if let ProcessOrder::SerialPhase { attempts } = order
            && !self.interrupted
        {
            self.context.probes.on_parallel_specs_done(!attempts.is_empty());
        }
        let ProcessOrder::Stop(mode) = order else { return };
        match mode {
            // The answers that the process gets bring it to its end. A hung spec is interrupted when it is late here too.
            StopMode::Recall | StopMode::Hung => self.context.probes.job_after_serial = None,
            StopMode::Interrupt if self.context.target.is_aborted.load(Relaxed) => {
                self.is_aborting |= !std::mem::replace(&mut self.interrupted, true);
            }
            StopMode::Interrupt => self.interrupt(),
            StopMode::Kill => {
                // A process that is leaving still gets a report for its spec.
                self.killed = !self.is_shutting_down;
                self.guard_control.kill().await;
            }
        }
    }

    /// Sends an interrupt that was ordered before the suite began.
    pub(super) fn on_suite_start(&mut self) {
        self.context.probes.on_suite_start();
        self.suite_started = true;
        if self.interrupted {
            self.interrupt();
        }
    }

    /// Interrupts the process because its worker shuts down.
    pub(super) fn on_worker_shutdown(&mut self, driver: &mut Driver) -> Input {
        self.is_shutting_down = true;
        self.interrupt();
        driver.set_teardown(Teardown::Undecided);
        let limit = self.context.target.limits.teardown_timeout();
        self.kill_after(if self.context.process.number.is_first() { limit } else { limit / 2 });
        Input::Leave
    }

    /// Lets a process that is leaving go on although its reports are not durable yet. Its teardown must not depend on
    /// the ledger, and the worker keeps the reports.
    pub(super) async fn release_for_teardown(&mut self, driver: &Driver) {
        if self.is_shutting_down {
            let held = driver.awaiting_ledger().filter(|ticket| self.replies.contains_key(ticket));
            self.perform_outputs(
                &mut held.map(|ticket| Output::Answer(ticket, Answer::Ok)).collect(),
            )
            .await;
        }
    }

    /// Ends the process and its target after a message that cannot be used. What the process runs is lost.
    pub(super) async fn on_invalid_message(&mut self, error: &MessageError) {
        let reason = error.explain(self.context.target.catalog.ginkgo.exact);
        let message = format!("suite process {} cannot continue: {reason}", self.context.process);
        send_event(&self.context, ProcessEvent::Mismatch { message }).await;
        self.guard_control.kill().await;
    }

    /// Whether the process asks if its serial specs may begin, while a probe is still in the cluster.
    pub(super) fn waits_for_probe(&mut self, request: &Request) -> bool {
        matches!(request, Request::HaveNonprimaryProcsFinished)
            && !self.interrupted
            && self.context.probes.is_blocking_specs()
    }

    /// Waits until the probes of a process that has ended are removed. Any reason to hurry stops their checks.
    pub(super) async fn finish_probes(&mut self, is_finished: bool, inbox: &mut Inbox) {
        let probes = &mut self.context.probes;
        let mut stop_early = self.interrupted || self.killed;
        // Specs that are left over wait for the news of this end.
        if is_finished && !stop_early {
            probes.probe_after_serial_failure();
        }
        while !stop_early {
            stop_early = tokio::select! {
                biased;
                () = probes.finish() => return,
                message = inbox.recv() => match message {
                    Some(ProcessMessage::Order(ProcessOrder::Stop(mode), _)) => mode != StopMode::Recall,
                    Some(ProcessMessage::Order(..) | ProcessMessage::Fact(_) | ProcessMessage::Teardown(_)) => false,
                    Some(ProcessMessage::WorkerShutdown) | None => true,
                },
            };
        }
        probes.stop();
        probes.finish().await;
    }

    pub(super) fn kill_after(&mut self, grace: Duration) {
        self.cancellable_tasks.spawn(async move {
            tokio::time::sleep(grace).await;
            TaskOutcome::GraceOver
        });
    }
}

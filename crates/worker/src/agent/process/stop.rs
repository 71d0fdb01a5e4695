//! The signals with which a suite process is stopped, the times between them, and the end of its probes.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, MessageError, Request};
use multibeam_model::link::{ProcessNews, ProcessOrder, StopHow};

use super::{Done, Inbox, Shell, ToProcess, tell};
use crate::driver::{Driver, Input, Output, Teardown};

impl Shell {
    /// Sends the signals that an order requires.
    pub(super) async fn stop(&mut self, order: &ProcessOrder) {
        if let ProcessOrder::SerialPhase { attempts } = order
            && !self.interrupted
        {
            self.context.probes.close(!attempts.is_empty());
        }
        let ProcessOrder::Stop(how) = order else { return };
        match how {
            // The answers that the process gets bring it to its end. A hung spec is interrupted when it is late here too.
            StopHow::Recall | StopHow::Hung => self.context.probes.after_serial = None,
            StopHow::Interrupt if self.context.target.is_aborted.load(Relaxed) => {
                self.aborts |= !std::mem::replace(&mut self.interrupted, true);
            }
            StopHow::Interrupt => self.interrupt(),
            StopHow::Kill => {
                // A process that is leaving still gets a report for its spec.
                self.killed = !self.is_leaving;
                self.control.kill().await;
            }
        }
    }

    /// Sends an interrupt that was ordered before the suite began.
    pub(super) fn begin(&mut self) {
        self.context.probes.suite_has_begun();
        self.has_begun = true;
        if self.interrupted {
            self.interrupt();
        }
    }

    /// Interrupts the process because its worker shuts down.
    pub(super) fn leave(&mut self, driver: &mut Driver) -> Input {
        self.is_leaving = true;
        self.interrupt();
        driver.set_teardown(Teardown::Undecided);
        let limit = self.context.target.limits.teardown();
        self.kill_after(if self.context.process.number.is_first() { limit } else { limit / 2 });
        Input::Leave
    }

    /// Lets a process that is leaving go on although its reports are not durable yet. Its teardown must not depend on
    /// the ledger, and the worker keeps the reports.
    pub(super) async fn release_for_teardown(&mut self, driver: &Driver) {
        if self.is_leaving {
            let held = driver.awaiting_ledger().filter(|ticket| self.replies.contains_key(ticket));
            self.perform(&mut held.map(|ticket| Output::Answer(ticket, Answer::Ok)).collect())
                .await;
        }
    }

    /// Ends the process and its target after a message that cannot be used. What the process runs is lost.
    pub(super) async fn refuse(&mut self, error: &MessageError) {
        let why = error.explain(self.context.target.catalog.ginkgo.exact);
        let message = format!("suite process {} cannot continue: {why}", self.context.process);
        tell(&self.context, ProcessNews::Mismatch { message }).await;
        self.control.kill().await;
    }

    /// Whether the process asks if its serial specs may begin, while a probe is still in the cluster.
    pub(super) fn waits_for_probe(&mut self, request: &Request) -> bool {
        matches!(request, Request::HaveNonprimaryProcsFinished)
            && !self.interrupted
            && self.context.probes.is_in_the_way()
    }

    /// Waits until the probes of a process that has ended are removed. Any reason to hurry stops their checks.
    pub(super) async fn end_probes(&mut self, is_finished: bool, inbox: &mut Inbox) {
        let probes = &mut self.context.probes;
        let mut is_hurried = self.interrupted || self.killed;
        // Specs that are left over wait for the news of this end.
        if is_finished && !is_hurried {
            probes.explain_serial_failures();
        }
        while !is_hurried {
            is_hurried = tokio::select! {
                biased;
                () = probes.end() => return,
                message = inbox.recv() => match message {
                    Some(ToProcess::Order(ProcessOrder::Stop(how), _)) => how != StopHow::Recall,
                    Some(ToProcess::Order(..) | ToProcess::Fact(_) | ToProcess::Teardown(_)) => false,
                    Some(ToProcess::Leave) | None => true,
                },
            };
        }
        probes.stop();
        probes.end().await;
    }

    pub(super) fn kill_after(&mut self, grace: Duration) {
        self.waits.spawn(async move {
            tokio::time::sleep(grace).await;
            Done::GraceOver
        });
    }
}

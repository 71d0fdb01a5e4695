//! Gets the report of an interrupted spec before its process is killed.
//!
//! Ginkgo reports a spec only after its clean-up. If a spec fails and then hangs in its clean-up, killing the process
//! would lose that failure. So further interrupts first make Ginkgo skip the clean-up. The process is killed when the
//! report arrives, and the report counts only if the spec had failed before it was interrupted.

use std::time::Duration;

use multibeam_ginkgo::protocol::{Answer, Request};
use multibeam_rt::tasks::SpawnBoxed as _;

use super::{ProcessSupervisor, TaskOutcome};
use crate::driver::{Driver, is_non_interrupt_failure};
use crate::guard::wire::Signal;
use crate::suite::server::IncomingRequest;

/// How long to wait for the report after a grace period.
pub(in crate::agent) const LAST_REPORT_TIME: Duration = Duration::from_secs(5);

/// How long to wait for the report after an order to kill. CI systems send SIGKILL 2.5 s after their second signal.
pub(super) const URGENT_REPORT_TIME: Duration = Duration::from_secs(1);

/// The time between the further interrupts, of which Ginkgo needs up to three. Signals that arrive together count once.
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(100);

impl ProcessSupervisor {
    /// Kills the process. If its interrupted spec has not been reported yet, first waits up to `limit` for that.
    pub(super) async fn kill_after_last_report(&mut self, driver: &Driver, limit: Duration) {
        if self.interrupted {
            self.interrupt_and_kill(driver, limit).await
        } else {
            self.guard_control.kill().await
        }
    }

    /// Like [`Self::kill_after_last_report`], also for a spec that has not been interrupted yet.
    pub(super) async fn interrupt_and_kill(&mut self, driver: &Driver, limit: Duration) {
        let is_in_spec =
            driver.awaits_spec_report() && self.hang_detector.request_between_specs().is_none();
        if is_in_spec && !self.awaits_last_report {
            self.awaits_last_report = true;
            self.kill_after(limit);
            self.interrupt_again().await;
        } else {
            self.guard_control.kill().await;
        }
    }

    pub(super) async fn interrupt_again(&mut self) {
        self.guard_control.signal(Signal::Interrupt).await;
        self.cancellable_tasks.spawn_boxed(async {
            tokio::time::sleep(INTERRUPT_INTERVAL).await;
            TaskOutcome::NextInterruptDue
        });
    }

    /// Kills the process when the awaited report arrives. Returns `None` to discard that report if the interrupt is
    /// the spec's only failure, and for requests that it has answered.
    pub(super) async fn filter_last_report(
        &mut self,
        incoming: IncomingRequest,
    ) -> Option<IncomingRequest> {
        // Ginkgo needs these answers to reach the report.
        let is_needed =
            matches!(incoming.request, Request::ShouldAbort | Request::ProgressReport(_));
        if is_needed && self.awaits_last_report && self.kill_reason.is_some() {
            let _ = incoming.reply.send(Answer::Ok);
            return None;
        }
        if let Request::DidRun(report) = &incoming.request
            && self.awaits_last_report
        {
            self.guard_control.kill().await;
            if !is_non_interrupt_failure(&report.header) {
                // Withhold the answer, so that the process cannot continue before it dies.
                let ticket = self.next_ticket();
                self.replies.insert(ticket, incoming.reply);
                return None;
            }
        }
        Some(incoming)
    }
}

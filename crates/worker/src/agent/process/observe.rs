//! Passes on what happens to a process: its reports and its end to its observer, and lost output to the coordinator.

use bytes::Bytes;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_model::incident::OutputCut;
use multibeam_model::link::ProcessEvent;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{ProcessSupervisor, TaskOutcome, send_event};
use crate::driver::Driver;
use crate::guard::wire::Signal;
use crate::spool::Loss;
use crate::suite::progress::{self, survives_progress_signal};

impl ProcessSupervisor {
    pub(super) fn observe_report(&mut self, report: &SpecReport) {
        if !report.header.was_passed_over() {
            self.last_report_times = [self.last_report_times[1], Instant::now()];
        }
        if self.context.observer.as_mut().is_some_and(|observer| observer.on_report(report))
            && !self.interrupted
        {
            self.context.probes.repeat_after_failures();
        }
    }

    /// Lets a late spec begin a probe of its cluster.
    pub(super) fn probe_if_late(&mut self, driver: &Driver) {
        if let (Some(spec), Some(time)) = (driver.running_spec(), self.hang_detector.running_for())
            && !self.interrupted
        {
            self.context.probes.repeat_if_late(&spec.key.text, time);
        }
    }

    /// Asks the running spec for a progress report, which a user waits for.
    pub(super) async fn request_progress(&mut self, pid: i32) {
        if self.suite_started && survives_progress_signal(pid) {
            self.guard_control.signal(Signal::Progress).await;
        }
    }

    /// Passes a progress report on to those who wait for one.
    pub(super) fn forward_progress(&mut self, report: &Bytes) {
        progress::publish(report.clone());
        if let Some(answer) = self.context.progress.answer(report) {
            self.cancellable_tasks.spawn(async move {
                answer.await;
                TaskOutcome::Completed
            });
        }
    }

    /// Reports lost output of the process, unless that was already reported.
    pub(super) async fn report_output_loss(&mut self, loss: &watch::Receiver<Option<Loss>>) {
        let loss = loss.borrow().clone();
        if loss == self.reported_output_loss {
            return;
        }
        self.reported_output_loss = loss.clone();
        if let Some(Loss { bytes, error }) = loss {
            let cut = OutputCut { bytes, error: error.unwrap_or_default() };
            send_event(&self.context, ProcessEvent::OutputCut(cut)).await;
        }
    }

    /// Somebody is waiting for the end of a process that was killed.
    pub(super) async fn finish_observer(&mut self) {
        if let Some(observer) = self.context.observer.take().filter(|_| !self.killed) {
            observer.finish().await;
        }
    }
}

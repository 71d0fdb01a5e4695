//! Passes on what happens to a process: its reports and its end to its observer, and lost output to the coordinator.

use bytes::Bytes;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_model::incident::OutputCut;
use multibeam_model::link::ProcessNews;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Done, Shell, tell};
use crate::driver::Driver;
use crate::guard::wire::Signal;
use crate::spool::Loss;
use crate::suite::progress::{self, survives_progress_signal};

impl Shell {
    pub(super) fn observe(&mut self, report: &SpecReport) {
        if !report.header.was_passed_over() {
            self.last_reports = [self.last_reports[1], Instant::now()];
        }
        if self.context.observer.as_mut().is_some_and(|observer| observer.on_report(report))
            && !self.interrupted
        {
            self.context.probes.again();
        }
    }

    /// Lets a late spec begin a probe of its cluster.
    pub(super) fn probe_if_late(&mut self, driver: &Driver) {
        if let (Some(spec), Some(time)) = (driver.running_spec(), self.hung.running_for())
            && !self.interrupted
        {
            self.context.probes.check_on(&spec.key.text, time);
        }
    }

    /// Asks the running spec for a progress report, which a user waits for.
    pub(super) async fn request_progress(&mut self, pid: i32) {
        if self.has_begun && survives_progress_signal(pid) {
            self.control.signal(Signal::Progress).await;
        }
    }

    /// Passes a progress report on to those who wait for one.
    pub(super) fn pass_on_progress(&mut self, report: &Bytes) {
        progress::publish(report.clone());
        if let Some(answer) = self.context.progress.answer(report) {
            self.waits.spawn(async move {
                answer.await;
                Done::Answered
            });
        }
    }

    /// Reports lost output of the process, unless that was already reported.
    pub(super) async fn tell_loss(&mut self, loss: &watch::Receiver<Option<Loss>>) {
        let loss = loss.borrow().clone();
        if loss == self.loss_told {
            return;
        }
        self.loss_told = loss.clone();
        if let Some(Loss { bytes, error }) = loss {
            let cut = OutputCut { bytes, error: error.unwrap_or_default() };
            tell(&self.context, ProcessNews::OutputCut(cut)).await;
        }
    }

    /// Somebody is waiting for the end of a process that was killed.
    pub(super) async fn end_observer(&mut self) {
        if let Some(observer) = self.context.observer.take().filter(|_| !self.killed) {
            observer.end().await;
        }
    }
}

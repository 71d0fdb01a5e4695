//! Passes on what happens to a process: its reports and its end to its observer, and lost output to the coordinator.

use multibeam_ginkgo::protocol::SpecReport;
use multibeam_model::incident::OutputCut;
use multibeam_model::link::ProcessNews;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Shell, tell};
use crate::spool::Loss;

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

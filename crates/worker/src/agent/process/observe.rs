//! Forwards a suite process's reports and exit to its cluster observer, and its progress and output loss to the
//! coordinator.

use bytes::Bytes;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_kubernetes::Readiness;
use multibeam_model::incident::OutputCut;
use multibeam_model::link::ProcessEvent;
use multibeam_model::remark::ClusterFinding;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::{ProcessSupervisor, TaskOutcome, send_event};
use crate::agent::login::SpecFailure;
use crate::driver::Driver;
use crate::guard::wire::Signal;
use crate::spool::OutputLoss;
use crate::suite::progress::{self, survives_progress_signal};

impl ProcessSupervisor {
    /// Reads the cluster's identity once more before process 1 ends its session, because the build may have just changed.
    pub(super) fn report_final_identity(&mut self) {
        if !self.context.process.number.is_first() {
            return;
        }
        let Some(cluster) = self.context.cluster.clone() else { return };
        let notices = self.context.notices.clone();
        self.required_tasks.spawn_boxed(async move {
            let read = async {
                // Without this check, a cluster that is gone would be asked until the deadline.
                match cluster.check_readiness().await {
                    Readiness::Ready => cluster.identify().await.ok(),
                    _ => None,
                }
            };
            if let Ok(Some(identity)) = timeout(cluster.readiness_config().deadline, read).await {
                notices.send_finding(cluster.name(), ClusterFinding::Identity(identity)).await;
            }
            TaskOutcome::Completed
        });
    }

    pub(super) fn observe_report(&mut self, report: &SpecReport) {
        let header = &report.header;
        let now = Instant::now();
        if header.state.is_failure() && header.is_spec() {
            let run_time =
                std::time::Duration::from_nanos(u64::try_from(header.run_time).unwrap_or(0));
            self.last_failure = Some(SpecFailure {
                spec: header.key().text,
                message: header.failure_message().unwrap_or_default().to_owned(),
                started: now.checked_sub(run_time).unwrap_or(self.last_report),
                previous_report: self.last_report,
            });
        }
        if !header.was_skipped_without_running() {
            self.last_report = now;
        }
        if let Some(need) =
            self.context.observer.as_mut().and_then(|observer| observer.on_report(report))
            && !self.interrupted
        {
            self.context.probes.on_failure_report(need);
        }
    }

    /// Starts a cluster probe if the run has become long, or the running spec is overdue.
    pub(super) fn probe_if_spec_overdue(&mut self, driver: &Driver) {
        if let (Some(spec), Some(time)) = (driver.running_spec(), self.hang_detector.spec_elapsed())
            && !self.interrupted
        {
            self.context.probes.start_if_run_became_long(time);
            self.context.probes.repeat_if_spec_overdue(&spec.key.text, time);
        }
    }

    /// Asks the running spec for a progress report, which a user waits for.
    pub(super) async fn request_progress(&mut self, pid: i32) {
        if self.suite_started && survives_progress_signal(pid) {
            self.guard_control.signal(Signal::Progress).await;
        }
    }

    /// Forwards a progress report to the users who requested one.
    pub(super) fn forward_progress(&mut self, report: &Bytes) {
        progress::publish(report.clone());
        if let Some(answer) = self.context.progress.send_if_requested(report) {
            self.cancellable_tasks.spawn_boxed(async move {
                answer.await;
                TaskOutcome::Completed
            });
        }
    }

    /// Reports lost output of the process, unless that was already reported.
    pub(super) async fn report_output_loss(&mut self, loss: &watch::Receiver<Option<OutputLoss>>) {
        let loss = loss.borrow().clone();
        if loss == self.reported_output_loss {
            return;
        }
        self.reported_output_loss = loss.clone();
        if let Some(OutputLoss { bytes, error }) = loss {
            let cut = OutputCut { bytes, error: error.unwrap_or_default() };
            send_event(&self.context, ProcessEvent::OutputCut(cut)).await;
        }
    }

    /// Waits for the observer's pending evidence, unless the process was killed: then its exit must be reported
    /// promptly.
    pub(super) async fn finish_observer(&mut self) {
        if let Some(observer) = self.context.observer.take()
            && !self.killed
        {
            observer.finish().await;
        }
    }
}

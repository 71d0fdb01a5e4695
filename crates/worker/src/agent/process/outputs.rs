//! Performs the I/O that a process's [`Driver`] asks for, and turns its results into the driver's next inputs.

use multibeam_model::spec_text::collapse_white_space;
use multibeam_rt::tasks::SpawnBoxed as _;
use std::time::Duration;

use multibeam_model::link::ProcessEvent;
use tracing::Instrument as _;

use super::last_report::LAST_REPORT_TIME;
use super::{ProcessSupervisor, TaskOutcome, send_event};
use crate::agent::cluster::Outage;
use crate::agent::login::SpecFailure;
use crate::driver::{Driver, Input, Output, shorten_failure_message};

/// How long a process may take to act on an "abort" answer after reading it. One second is ample, because Ginkgo only
/// has to take a mutex.
const ABORT_REACTION_TIME: Duration = Duration::from_secs(1);

impl ProcessSupervisor {
    /// Sends a warning, even if the process exits meanwhile.
    pub(super) fn warn(&mut self, warning: String) {
        let notices = self.context.notices.clone();
        self.required_tasks.spawn_boxed(async move {
            notices.warn(warning).await;
            TaskOutcome::Completed
        });
    }

    /// Handles the result of a background task, and returns the input for the driver, if there is one.
    pub(in crate::agent) async fn on_task_outcome(
        &mut self,
        outcome: Result<TaskOutcome, tokio::task::JoinError>,
        driver: &mut Driver,
    ) -> Option<Input> {
        match outcome {
            Ok(TaskOutcome::Input(input)) => Some(input),
            Ok(TaskOutcome::ClusterChecked(ticket, outage)) => {
                if outage == Some(Outage::CredentialsRejected) {
                    driver.clear_disruptive_spec_blame();
                }
                if let Some(failure) = self.last_failure.take()
                    && outage.is_some()
                {
                    let message = collapse_white_space(&shorten_failure_message(&failure.message));
                    let spec = &failure.spec;
                    let cluster = &self.context.cluster_name;
                    self.warn(format!(
                        "{spec} failed during an outage of cluster {cluster}: {message}"
                    ));
                }
                Some(Input::ClusterChecked { ticket, unreachable: outage.is_some() })
            }
            Ok(TaskOutcome::GracePeriodEnded) => {
                self.kill_after_last_report(driver, LAST_REPORT_TIME).await;
                None
            }
            Ok(TaskOutcome::NextInterruptDue) => {
                self.interrupt_again().await;
                None
            }
            Ok(TaskOutcome::UploadRefused(message)) => {
                send_event(&self.context, ProcessEvent::Mismatch { message }).await;
                self.guard_control.kill().await;
                None
            }
            Ok(TaskOutcome::PauseEnded) => {
                let answer = self.context.idle_wait_skipper.take_held_answer();
                let mut outputs: Vec<_> = answer.into_iter().collect();
                self.perform_outputs(&mut outputs).await;
                None
            }
            Ok(TaskOutcome::InterruptTimer) => {
                self.advance_interrupt().await;
                None
            }
            Ok(TaskOutcome::Completed) => None,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => None,
        }
    }

    /// Performs the I/O that the driver asks for, such as answering requests, uploading to the ledger (`Ship`),
    /// checking the cluster, and sending events to the coordinator (`News`).
    pub(in crate::agent) async fn perform_outputs(&mut self, outputs: &mut Vec<Output>) {
        for output in outputs.drain(..) {
            match output {
                // A kill takes a moment, in which the process must not start its next spec or its after-suite.
                // `filter_last_report` has already answered what leads only to the report of the running spec.
                Output::Answer(..) if self.kill_reason.is_some() => {}
                Output::Answer(ticket, answer) if self.interrupt_state.is_pending() => {
                    self.interrupt_state.withhold_answer(ticket, answer)
                }
                Output::Answer(ticket, answer) => {
                    self.hang_detector.on_answer(ticket);
                    self.polls.on_answer(ticket);
                    // The process may have exited.
                    let _ = self.replies.remove(&ticket).map(|reply| reply.send(answer));
                }
                Output::Ship(ticket, payload) => {
                    let uploader = self.context.ledger_uploader.clone();
                    let session = self.context.process.session;
                    let span = self.spans.upload_span(&payload);
                    let upload = async move {
                        match uploader.upload(payload, session).await {
                            Ok(reply) => TaskOutcome::Input(Input::Shipped { ticket, reply }),
                            Err(error) => TaskOutcome::UploadRefused(error.to_string()),
                        }
                    };
                    self.required_tasks.spawn_boxed(upload.instrument(span));
                }
                Output::CheckCluster(ticket) => {
                    self.context.probes.on_spec_failure();
                    // A spec also fails if its process never reports it.
                    let started = self.last_report;
                    let previous_report = self.last_report;
                    let unreported = || SpecFailure {
                        spec: "a spec".to_owned(),
                        message: "it has no report".to_owned(),
                        started,
                        previous_report,
                    };
                    let failure = self.last_failure.get_or_insert_with(unreported).clone();
                    let cluster = self.context.cluster.clone();
                    self.cluster_checks.spawn_boxed(async move {
                        let outage = async { cluster?.outage_during(&failure).await };
                        TaskOutcome::ClusterChecked(ticket, outage.await)
                    });
                }
                Output::AwaitCluster(ticket) => {
                    let cluster = self.context.cluster.clone();
                    self.cancellable_tasks.spawn_boxed(async move {
                        if let Some(cluster) = cluster {
                            cluster.wait_until_ready().await;
                        }
                        TaskOutcome::Input(Input::ClusterBack { ticket })
                    });
                }
                Output::AwaitAbort(ticket) => {
                    self.cancellable_tasks.spawn_boxed(async move {
                        tokio::time::sleep(ABORT_REACTION_TIME).await;
                        TaskOutcome::Input(Input::AbortSeen { ticket })
                    });
                }
                Output::KeepReport(report) => {
                    self.context.end_reports.store_report(
                        &self.context.run,
                        self.context.process,
                        report,
                    );
                }
                Output::GatherReports(ticket) => self.gather_reports(ticket),
                Output::News(event) => {
                    self.spans.on_event(&event);
                    self.context.observer.iter().for_each(|observer| observer.on_event(&event));
                    send_event(&self.context, event).await;
                }
            }
        }
    }
}

//! Handles the exit of a suite process: uploads its remaining reports to the ledger (the run's durable record), and
//! notifies the coordinator.

use std::time::Duration;

use multibeam_ginkgo::argv::given;
use multibeam_model::Timestamp;
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_model::remark::Remark;
use multibeam_rt::clock::wall_ns;
use tokio::time::{Instant, sleep_until};

use super::coverage_profiles;
use super::files::merge_omitted_files;
use super::process::{ProcessSupervisor, send_event, to_process_end};
use super::raw_output::{REPORTS_DIR, UnredactedOutput};
use super::start::ProcessContext;
use super::start_queue::ProcessInbox;
use super::start_queue::ProcessMessage;
use crate::discover;
use crate::driver::{Driver, Input, Output, ProcessExitEvent};
use crate::guard::wire::Exit;
use crate::suite::crash_output;
use crate::suite::process::SuiteProcessHandle;

/// How long to wait for a killed process's pending reports to reach the ledger.
const UPLOAD_WAIT_AFTER_KILL: Duration = Duration::from_secs(1);

/// How long to keep waiting for the reports of a process that had already exited when it was to be killed.
const UPLOAD_WAIT_AFTER_LATE_KILL: Duration = Duration::from_secs(5);

/// How long the reports of a process that has ended may delay the teardown of its suite.
const UPLOAD_WAIT_BEFORE_TEARDOWN: Duration = Duration::from_secs(1);

impl ProcessSupervisor {
    /// Waits until the exited process's reports are in the ledger, so that the coordinator gets them before it learns
    /// of the exit. The wait ends early if the worker drops the run, and is short after a kill.
    pub(super) async fn flush_reports(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut ProcessInbox,
    ) {
        if self.killed {
            self.cluster_checks.abort_all();
            let uploads = self.wait_for_uploads(driver, out, inbox);
            // After the timeout, the attempt counts as lost, even if its reports still arrive.
            let _ = tokio::time::timeout(UPLOAD_WAIT_AFTER_KILL, uploads).await;
        } else {
            self.wait_for_uploads(driver, out, inbox).await;
        }
    }

    async fn wait_for_uploads(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut ProcessInbox,
    ) {
        let mut deadline = None;
        while !(self.has_dropped_uploads
            || self.required_tasks.is_empty() && self.cluster_checks.is_empty())
        {
            let result = tokio::select! {
                biased;
                Some(result) = self.required_tasks.join_next() => result,
                Some(result) = self.cluster_checks.join_next() => result,
                message = inbox.recv() => match message {
                    Some(ProcessMessage::Order(ProcessOrder::Stop(StopMode::Kill), _)) => {
                        self.cluster_checks.abort_all();
                        deadline.get_or_insert(Instant::now() + UPLOAD_WAIT_AFTER_LATE_KILL);
                        continue;
                    }
                    Some(ProcessMessage::WorkerShutdown) => {
                        self.is_shutting_down = true;
                        continue;
                    }
                    // Other orders do not apply to a process that has exited.
                    Some(_) => continue,
                    None => return,
                },
                // A worker that shuts down has its own time limit.
                Some(()) = async { sleep_until(deadline?).await; Some(()) }, if !self.is_shutting_down => {
                    self.has_dropped_uploads = true;
                    return;
                }
                // During a shutdown, announce the exit without waiting for slow uploads, because process 1 cannot start
                // its teardown before then. The worker handles this event itself, and does not forward it to the
                // coordinator.
                () = tokio::time::sleep(UPLOAD_WAIT_BEFORE_TEARDOWN), if self.is_shutting_down && self.unreported_exit.is_some() => {
                    if let Some(end) = self.unreported_exit.take() {
                        send_event(&self.context, ProcessEvent::Ended { end, complete: false, last_output: String::new() }).await;
                    }
                    continue;
                }
            };
            if let Some(input) = self.on_task_outcome(result, driver).await {
                driver.handle(input, out);
                self.perform_outputs(out).await;
            }
        }
    }

    /// Collects the coverage profile of the process, and the files in its report directory.
    pub(super) async fn collect_files(&self, raw_output: &UnredactedOutput) {
        let ProcessContext { target, run, process, directory, uploader, start_order, .. } =
            &self.context;
        coverage_profiles::merge_process_profile(target, run, *process).await;
        let reports = directory.join(REPORTS_DIR);
        let args = &target.suite.args;
        // Delete the suite's own JSON and JUnit reports: they cover only the specs that this process knows of. The
        // reports for the whole run are generated from the ledger.
        let junit =
            given::junit_name(&given::last_flag_value(args, "report-prefix").unwrap_or_default());
        if given::wants_complete_reports(args) {
            for name in [given::COMPLETE_JSON, given::COMPLETE_JUNIT] {
                let _ = std::fs::remove_file(raw_output.reports.join(name));
            }
        }
        let _ = std::fs::remove_file(raw_output.reports.join(&*junit));
        let redaction = raw_output
            .redact(target.redactor.scanning_output_file(&raw_output.output).current_redactor())
            .await;
        let upload = uploader.upload_directory(run, start_order.target, &reports, "files").await;
        if let Some(omitted) =
            redaction.err().into_iter().chain(upload.err()).reduce(merge_omitted_files)
        {
            send_event(&self.context, ProcessEvent::OutputCut(omitted)).await;
        }
    }

    /// Tells the run which inherited variables have been redacted from the output of the target's processes.
    pub(super) async fn name_redacted_variables(&self) {
        let variables = self.context.target.redactor.redacted_variables();
        if !variables.is_empty() {
            self.context.notices.send_remark(&Remark::Redacted { variables }).await;
        }
    }

    pub(super) fn build_exit_event(
        &mut self,
        exit: Exit,
        handle: &SuiteProcessHandle,
    ) -> ProcessExitEvent {
        let output = handle.output_tail(crash_output::PIPE_CAPACITY_BYTES.into())
            + &self.stderr_pipe.take_unread();
        self.context.target.redactor.add_masks_of_text(output.as_bytes());
        let mut output =
            crash_output::shorten_crash_output(&self.context.target.redactor.redact(&output));
        // The coordinator did not order this kill, so record the reason in the final output of the process.
        if let Some(reason) = self.kill_reason.take()
            && exit == Exit::Killed
            && !self.killed
        {
            output.push_str(&format!("\n[multibeam: {reason}]"));
        }
        ProcessExitEvent {
            ticket: self.next_ticket(),
            end: to_process_end(exit),
            killed: exit == Exit::Killed,
            at: Timestamp(wall_ns()),
            output,
        }
    }

    /// Tells the coordinator that the process has exited. If the driver creates a report about the exit, that report is
    /// uploaded to the ledger first.
    pub(super) async fn report_exit(
        &mut self,
        mut driver: Driver,
        exit_event: ProcessExitEvent,
        inbox: &mut ProcessInbox,
    ) {
        let target = &self.context.target;
        if driver.discovery_may_be_stale() && discover::is_catalog_reusable(&target.catalog) {
            discover::invalidate_cache(&target.dry_run_report);
        }
        let mut out = Vec::new();
        if !self.has_dropped_uploads {
            // The uploads that are still pending after a kill may never finish.
            self.required_tasks.abort_all();
            driver.handle(Input::Ended(exit_event), &mut out);
            self.perform_outputs(&mut out).await;
            self.flush_reports(&mut driver, &mut out, inbox).await;
        }
        if self.has_dropped_uploads {
            // A dropped report may be a failure, so the process must not count as having finished.
            let last_output = "[multibeam: its last reports could not be stored]".to_owned();
            let end = to_process_end(Exit::Killed);
            return send_event(
                &self.context,
                ProcessEvent::Ended { end, complete: false, last_output },
            )
            .await;
        }
        driver.handle(Input::Closed, &mut out);
        self.perform_outputs(&mut out).await;
    }
}

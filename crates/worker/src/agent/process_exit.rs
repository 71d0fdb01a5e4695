//! Handles the exit of a suite process: uploads its remaining reports to the ledger (the run's durable record), and
//! notifies the coordinator.

use std::time::Duration;

use multibeam_ginkgo::argv::given;
use multibeam_model::Timestamp;
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_rt::clock::wall_ns;

use super::cover;
use super::files::merge_omitted;
use super::process::{ProcessSupervisor, send_event, to_process_end};
use super::raw_output::{REPORTS_DIR, RawOutput};
use super::start::ProcessContext;
use super::start_queue::Inbox;
use super::start_queue::ProcessMessage;
use crate::discover;
use crate::driver::{Driver, Input, Output, ProcessExitEvent};
use crate::guard::wire::Exit;
use crate::suite::crash_output;
use crate::suite::process::Handle;

/// How long to wait for a killed process's pending reports to reach the ledger.
const UPLOAD_WAIT_AFTER_KILL: Duration = Duration::from_secs(1);

/// How long the reports of a process that has ended may delay the teardown of its suite.
const UPLOAD_WAIT_BEFORE_TEARDOWN: Duration = Duration::from_secs(1);

impl ProcessSupervisor {
    /// Waits until the exited process's reports are in the ledger, so that the coordinator gets them before it learns
    /// of the exit. The wait ends early if the worker drops the run, and is short after a kill.
    pub(super) async fn flush_reports(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut Inbox,
    ) {
        if self.killed {
            self.cluster_checks.abort_all();
            let uploads = self.wait_for_uploads(driver, out, inbox);
            // Reports that arrive later belong to a lost attempt.
            let _ = tokio::time::timeout(UPLOAD_WAIT_AFTER_KILL, uploads).await;
        } else {
            self.wait_for_uploads(driver, out, inbox).await;
        }
    }

    async fn wait_for_uploads(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut Inbox,
    ) {
        while !(self.required_tasks.is_empty() && self.cluster_checks.is_empty()) {
            let result = tokio::select! {
                biased;
                Some(result) = self.required_tasks.join_next() => result,
                Some(result) = self.cluster_checks.join_next() => result,
                message = inbox.recv() => match message {
                    Some(ProcessMessage::Order(ProcessOrder::Stop(StopMode::Kill), _)) => {
                        self.cluster_checks.abort_all();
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
                // The teardown of process 1 waits for this exit. A worker that is shutting down handles the event
                // locally, without forwarding it.
                () = tokio::time::sleep(UPLOAD_WAIT_BEFORE_TEARDOWN), if self.is_shutting_down && self.exit.is_some() => {
                    if let Some(end) = self.exit.take() {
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
    pub(super) async fn collect_files(&self, raw_output: &RawOutput) {
        let ProcessContext { target, run, process, directory, files, start_order, .. } =
            &self.context;
        cover::merge_process_profile(target, run, *process).await;
        let (reports, args) = (directory.join(REPORTS_DIR), &target.suite.args);
        // These reports cover only the specs that this process knows of. The complete ones are generated from the
        // ledger.
        let junit = given::junit_name(&given::value_of(args, "report-prefix").unwrap_or_default());
        let complete_reports = [given::COMPLETE_JSON, given::COMPLETE_JUNIT].into_iter();
        for name in
            complete_reports.filter(|_| given::wants_complete_reports(args)).chain([&*junit])
        {
            let _ = std::fs::remove_file(raw_output.reports.join(name));
        }
        let redaction = raw_output
            .redact(target.redactor.with_output(&raw_output.output).current_redactor())
            .await;
        let upload = files.send_directory(run, start_order.target, &reports, "files").await;
        if let Some(omitted) = redaction.err().into_iter().chain(upload.err()).reduce(merge_omitted)
        {
            send_event(&self.context, ProcessEvent::OutputCut(omitted)).await;
        }
    }

    pub(super) fn build_exit_event(&mut self, exit: Exit, handle: &Handle) -> ProcessExitEvent {
        let output = handle.output_tail(crash_output::PIPE_CAPACITY_BYTES.into())
            + &self.stderr_pipe.take_unread();
        self.context.target.redactor.add_masks(|masks| masks.read_text(output.as_bytes()));
        let mut output =
            crash_output::shorten_crash_output(&self.context.target.redactor.redact(&output));
        // The coordinator did not order this kill, so record the reason in the final output of the process.
        if let Some(reason) =
            self.kill_reason.take().filter(|_| exit == Exit::Killed && !self.killed)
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

    /// Tells the coordinator that the process has exited. A report of the exit may have to go to the ledger first.
    pub(super) async fn report_exit(
        &mut self,
        mut driver: Driver,
        exit_event: ProcessExitEvent,
        inbox: &mut Inbox,
    ) {
        let target = &self.context.target;
        if driver.discovery_may_be_stale() && discover::is_catalog_reusable(&target.catalog) {
            discover::invalidate_cache(&target.dry_run);
        }
        let mut out = Vec::new();
        driver.handle(Input::Ended(exit_event), &mut out);
        self.perform_outputs(&mut out).await;
        // A killed process has nothing more to report, and its older reports may never arrive.
        if !self.killed {
            self.wait_for_uploads(&mut driver, &mut out, inbox).await;
            driver.handle(Input::Closed, &mut out);
            self.perform_outputs(&mut out).await;
        }
    }
}

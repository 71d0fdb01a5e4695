//! Handles the end of a suite process: waits for its last reports, and tells the coordinator.

use std::time::Duration;

use multibeam_ginkgo::argv::given;
use multibeam_model::Timestamp;
use multibeam_model::link::{ProcessNews, ProcessOrder, StopHow};
use multibeam_model::outcome::ProcessEnd;
use multibeam_rt::clock::wall_ns;

use super::cover;
use super::files::both;
use super::originals::{Originals, REPORTS};
use super::process::{Shell, tell};
use super::start::Context;
use super::start_queue::Inbox;
use super::start_queue::ToProcess;
use crate::discover;
use crate::driver::{Driver, Ended, Input, Output};
use crate::guard::wire::Exit;
use crate::suite::last_words;
use crate::suite::process::Handle;

const SIGKILL: i32 = nix::sys::signal::Signal::SIGKILL as i32;

/// How long the end of a killed process waits for reports on their way to the ledger.
const SHIPPING_AFTER_KILL: Duration = Duration::from_secs(1);

/// How long the reports of a process that has ended may delay the teardown of its suite.
const SHIPPING_BEFORE_TEARDOWN: Duration = Duration::from_secs(1);

impl Shell {
    /// Waits until the reports of the process are in the ledger, because it may die right after its last one.
    /// Only then does the coordinator hear of the end. The wait ends early if the worker forgets the run, and
    /// it is short after a kill.
    pub(super) async fn ship_rest(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut Inbox,
    ) {
        if self.killed {
            self.checks.abort_all();
            let rest = self.finish_shipping(driver, out, inbox);
            // Reports that arrive later belong to a lost attempt.
            let _ = tokio::time::timeout(SHIPPING_AFTER_KILL, rest).await;
        } else {
            self.finish_shipping(driver, out, inbox).await;
        }
    }

    async fn finish_shipping(
        &mut self,
        driver: &mut Driver,
        out: &mut Vec<Output>,
        inbox: &mut Inbox,
    ) {
        while !(self.tasks.is_empty() && self.checks.is_empty()) {
            let done = tokio::select! {
                biased;
                Some(done) = self.tasks.join_next() => done,
                Some(done) = self.checks.join_next() => done,
                message = inbox.recv() => match message {
                    Some(ToProcess::Order(ProcessOrder::Stop(StopHow::Kill), _)) => {
                        self.checks.abort_all();
                        continue;
                    }
                    Some(ToProcess::Leave) => {
                        self.is_leaving = true;
                        continue;
                    }
                    // Other orders make no sense for a process that is gone.
                    Some(_) => continue,
                    None => return,
                },
                // The teardown of process 1 waits for this end. A worker that leaves keeps such news to itself.
                () = tokio::time::sleep(SHIPPING_BEFORE_TEARDOWN), if self.is_leaving && self.exit.is_some() => {
                    if let Some(end) = self.exit.take() {
                        tell(&self.context, ProcessNews::Ended { end, complete: false, last_output: String::new() }).await;
                    }
                    continue;
                }
            };
            if let Some(input) = self.done(done, driver).await {
                driver.handle(input, out);
                self.perform(out).await;
            }
        }
    }

    /// Collects what the process has written: its coverage profile, and the files in its report directory.
    pub(super) async fn collect_files(&self, originals: &Originals) {
        let Context { target, run, process, directory, files, start, .. } = &self.context;
        cover::collect(target, run, *process).await;
        let (reports, args) = (directory.join(REPORTS), &target.suite.args);
        // These have only the specs that this process has heard of. The whole ones are made from the ledger.
        let junit = given::junit_name(&given::value_of(args, "report-prefix").unwrap_or_default());
        let complete = [given::COMPLETE_JSON, given::COMPLETE_JUNIT].into_iter();
        for name in complete.filter(|_| given::wants_complete_reports(args)).chain([&*junit]) {
            let _ = std::fs::remove_file(originals.reports.join(name));
        }
        let cleaned =
            originals.clean(target.redactor.with_output(&originals.output).current()).await;
        let sent = files.send_folder(run, start.target, &reports, "files").await;
        if let Some(left_out) = cleaned.err().into_iter().chain(sent.err()).reduce(both) {
            tell(&self.context, ProcessNews::OutputCut(left_out)).await;
        }
    }

    pub(super) fn ended(&mut self, exit: Exit, handle: &Handle) -> Ended {
        let output = handle.output_tail(last_words::MAX_BYTES.into()) + &self.errors.take_rest();
        self.context.target.redactor.learn(|masks| masks.read_text(output.as_bytes()));
        let mut output = last_words::shorten(&self.context.target.redactor.redact(&output));
        // Nobody ordered it, so the reason goes to where the last words of a lost process are kept.
        if let Some(why) = self.kill_reason.take().filter(|_| exit == Exit::Killed && !self.killed)
        {
            output.push_str(&format!("\n[multibeam: {why}]"));
        }
        Ended {
            ticket: self.ticket(),
            end: end_of(exit),
            killed: exit == Exit::Killed,
            at: Timestamp(wall_ns()),
            output,
        }
    }

    /// Tells the coordinator that the process is gone. A report about that may have to go to the ledger
    /// first.
    pub(super) async fn end(&mut self, mut driver: Driver, ended: Ended, inbox: &mut Inbox) {
        let target = &self.context.target;
        if driver.doubts_discovery() && discover::is_worth_remembering(&target.catalog) {
            discover::forget(&target.dry_run);
        }
        let mut out = Vec::new();
        driver.handle(Input::Ended(ended), &mut out);
        self.perform(&mut out).await;
        // A killed process has nothing more to report, and its older reports may never arrive.
        if !self.killed {
            self.finish_shipping(&mut driver, &mut out, inbox).await;
            driver.handle(Input::Closed, &mut out);
            self.perform(&mut out).await;
        }
    }
}

pub(super) fn end_of(exit: Exit) -> ProcessEnd {
    match exit {
        Exit::Code(code) => ProcessEnd::Exit(code),
        Exit::Signal(signal) => ProcessEnd::Signal(signal),
        Exit::Killed => ProcessEnd::Signal(SIGKILL),
        Exit::LeaseExpired => ProcessEnd::LeaseExpired,
        // The guard was killed, and the kernel killed its child with it.
        Exit::GuardLost => ProcessEnd::Signal(SIGKILL),
    }
}

//! The server side of Ginkgo's parallel protocol, without I/O: answers the suite processes, and collects their console
//! output and reports.

use std::collections::BTreeMap;
use std::process::ExitStatus;

use bytes::Bytes;
use multibeam_ginkgo::order::GroupTimings;
use multibeam_ginkgo::probe::{ListedSpec, ProbeOutcome};
use multibeam_ginkgo::protocol::{Answer, NO_MORE_GROUPS, Request, SpecReport, SuiteReport};
use multibeam_ginkgo::render::console::Console;
use multibeam_ginkgo::render::{
    ConsoleSettings, MemorySource, Palette, RenderError, ReportDialect, ReportSource as _,
};
use multibeam_ginkgo::report::{
    FailedProcess, GoTime, Report, ReportError, SuiteHeader, SyntheticOutcome,
};
use multibeam_ginkgo::spec::SpecState;
use multibeam_text::ci::escape_ci_commands;
use multibeam_worker::{shorten_crash_output, split_at_crash};
use serde_json::value::RawValue;

use super::counter::{GroupCounter, MIN_LONG_GROUP_TIME};
use crate::suite::SuiteExit;

/// Ginkgo's message for processes whose specs differ.
const DIFFERENT_TREES_MESSAGE: &str = "Parallel processes built different spec trees";

/// Ginkgo's message, before 2.37, for a *lost* process: one that exited without sending its final report.
const TIMED_OUT_MESSAGE: &str = "Ginkgo timed out waiting for all parallel procs to report back";

/// A process has sent a report that cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum SessionError {
    #[error(transparent)]
    Report(#[from] ReportError),
    #[error(transparent)]
    Render(#[from] RenderError),
}

/// How a process exited.
#[derive(Clone, Debug)]
pub(super) struct ProcessExit {
    pub(super) status: ExitStatus,
    /// The tail of the process's output outside of its reports.
    pub(super) output: String,
    /// Whether Go found no test function to run.
    pub(super) has_no_tests: bool,
    pub(super) time: GoTime,
}

impl ProcessExit {
    pub(super) fn outcome(&self) -> SuiteExit {
        SuiteExit::from_process(self.status, self.has_no_tests)
    }
}

#[derive(Debug, Default)]
struct Process {
    has_started: bool,
    /// The spec reports so far. They are used if the process's final report omits its specs, or never arrives.
    specs: Vec<Bytes>,
    /// The running spec or suite node. Ginkgo announces it since 2.37.
    running: Option<Bytes>,
    report: Option<Report>,
    exit: Option<ProcessExit>,
}

impl Process {
    fn take_specs(&mut self) -> Vec<Box<RawValue>> {
        // Parsing cannot fail, because the console has already parsed each report.
        self.specs.drain(..).filter_map(|json| serde_json::from_slice(&json).ok()).collect()
    }
}

/// The merged result of all processes.
pub(super) struct SessionResult {
    pub(super) report: MemorySource,
    pub(super) dialect: ReportDialect,
    /// Whether the report files that process 1 writes are missing or wrong.
    pub(super) needs_report_files: bool,
    /// Ginkgo's lines about processes that have ended without a report.
    pub(super) lost_process_messages: String,
    /// The timings for the next run, if there is anything new to remember.
    pub(super) timings: Option<GroupTimings>,
}

/// The state of one parallel run. Methods take a zero-based process `index`, whereas Ginkgo's process numbers start
/// at 1.
#[derive(Default)]
pub(super) struct ParallelSession {
    processes: Vec<Process>,
    settings: ConsoleSettings,
    palette: Palette,
    earlier_timings: GroupTimings,
    /// The suite report of the first process to start, and the console created from it.
    started_suite: Option<(SuiteReport, Console)>,
    /// Text that is ready to be printed.
    pending_output: Vec<u8>,
    counter: GroupCounter,
    /// The specs of each parallel group (one spec, or an Ordered container), by Ginkgo's group index.
    groups: BTreeMap<u32, Vec<ListedSpec>>,
    /// The serial specs that process 1 has reported. `None` until it has finished its parallel groups.
    serial: Option<Vec<ListedSpec>>,
    report_before_suite_answer: Option<Answer>,
    before_suite_answer: Option<Answer>,
    is_aborted: bool,
    has_different_trees: bool,
    /// The numbers of the processes that have ended without a report.
    lost_processes: Vec<u32>,
}

impl ParallelSession {
    pub(super) fn new(
        processes: u32,
        settings: ConsoleSettings,
        palette: Palette,
        earlier_timings: GroupTimings,
    ) -> Self {
        let processes = (0..processes).map(|_| Process::default()).collect();
        Self { processes, settings, palette, earlier_timings, ..Self::default() }
    }

    /// Answers a request. After [`Answer::TooEarly`], ask again when another process has made progress.
    pub(super) fn answer(
        &mut self,
        index: usize,
        request: Request,
    ) -> Result<Answer, SessionError> {
        let others_have_ended = || self.processes[1..].iter().all(|other| other.report.is_some());
        let unavailable =
            if self.processes[0].exit.is_some() { Answer::Gone } else { Answer::TooEarly };
        match request {
            Request::ShouldAbort if self.is_aborted => return Ok(Answer::Gone),
            Request::Up | Request::ShouldAbort => {}
            Request::Abort => self.is_aborted = true,
            Request::SuiteWillBegin(suite) => self.on_suite_will_begin(index, suite)?,
            Request::Counter => return Ok(self.next_group(index)),
            Request::DidRun(spec) => self.on_did_run(index, spec)?,
            Request::SuiteDidEnd(suite) => {
                self.counter.stop_guessing();
                let process = &mut self.processes[index];
                let mut report = Report::parse(&suite.raw)?;
                let streamed_specs = process.take_specs();
                if report.specs.is_empty() {
                    report.specs = streamed_specs;
                }
                process.report = Some(report);
            }
            Request::EmitOutput(output) => {
                // Pending console output comes first.
                self.pending_output = self.take_console_output();
                self.pending_output.extend_from_slice(&output);
            }
            Request::ProgressReport(report) => {
                self.with_console(|console| console.add_progress_report(&report))?
            }
            Request::ReportBeforeSuiteCompleted(state) => {
                self.report_before_suite_answer = Some(Answer::state(state))
            }
            Request::ReportBeforeSuiteState => {
                return Ok(self.report_before_suite_answer.clone().unwrap_or(unavailable));
            }
            Request::BeforeSuiteCompleted(outcome) => {
                self.before_suite_answer = Some(outcome.answer())
            }
            Request::BeforeSuiteState => {
                return Ok(self.before_suite_answer.clone().unwrap_or(unavailable));
            }
            Request::HaveNonprimaryProcsFinished => {
                self.counter.stop_guessing();
                self.serial.get_or_insert_default();
                if self.processes[1..].iter().any(|other| other.exit.is_none()) {
                    return Ok(Answer::TooEarly);
                }
            }
            Request::AggregatedNonprimaryProcsReport if !others_have_ended() => {
                return Ok(Answer::TooEarly);
            }
            Request::AggregatedNonprimaryProcsReport => {
                let reports = self.processes[1..].iter().filter_map(|other| other.report.clone());
                return Ok(Answer::Json(merge_reports(reports).to_json()?.into()));
            }
        }
        Ok(Answer::Ok)
    }

    /// Notes the spec or suite node that a process announces.
    pub(super) fn on_spec_will_run(&mut self, index: usize, spec: Bytes) {
        self.processes[index].running = Some(spec);
    }

    /// Records a process's exit. All its requests must have been handled.
    pub(super) fn on_exit(&mut self, index: usize, exit: ProcessExit) -> Result<(), SessionError> {
        self.counter.stop_guessing();
        self.processes[index].exit = Some(exit);
        self.report_lost_processes()
    }

    /// Drains the pending console output.
    pub(super) fn take_console_output(&mut self) -> Vec<u8> {
        if let Some((_, console)) = &mut self.started_suite {
            self.pending_output.extend(console.take_output(escape_ci_commands).into_bytes());
        }
        std::mem::take(&mut self.pending_output)
    }

    /// Merges the reports and adds the summary, once all processes have exited. `None` if none of them started a suite.
    pub(super) fn finish(&mut self) -> Result<Option<SessionResult>, SessionError> {
        let Some((suite, console)) = &mut self.started_suite else { return Ok(None) };
        let observed_specs = ProbeOutcome {
            parallel: std::mem::take(&mut self.groups).into_values().collect(),
            serial: self.serial.take().unwrap_or_default(),
            suite: suite.clone(),
        };
        let reports: Vec<_> =
            self.processes.iter_mut().filter_map(|process| process.report.take()).collect();
        let total = reports.iter().map(|report| report.suite.pre_run_stats.total_specs).max();
        let reported = observed_specs.specs().count() as i64;
        let total = total.unwrap_or_default();
        let mut report = merge_reports(reports);
        let failure_reason = if self.has_different_trees {
            Some(DIFFERENT_TREES_MESSAGE.to_owned())
        } else {
            let has_gaps = report.suite.suite_succeeded && reported < total;
            has_gaps.then(|| format!("The processes reported only {reported} of {total} specs"))
        };
        let needs_report_files = self.lost_processes.contains(&1) || failure_reason.is_some();
        report.suite.suite_succeeded &= failure_reason.is_none();
        report.suite.special_suite_failure_reasons.extend(failure_reason);
        let report = MemorySource::try_from(report)?;
        console.add_summary(&report)?;

        let is_long = |group: &Vec<ListedSpec>| {
            group.iter().map(|spec| i128::from(spec.header.run_time)).sum::<i128>()
                >= MIN_LONG_GROUP_TIME.as_nanos().cast_signed()
        };
        // Keep timings only from a complete run, because an interrupt or abort cuts durations short.
        let has_useful_timings = reported == total
            && !self.is_aborted
            && report.suite().special_suite_failure_reasons.is_empty()
            && observed_specs.parallel.iter().any(is_long);
        let timings = has_useful_timings
            .then(|| GroupTimings::from_run(&observed_specs, &self.earlier_timings));
        let lost_process_messages = if suite.spec_identities().is_empty()
            && !self.lost_processes.is_empty()
        {
            format!("\n{TIMED_OUT_MESSAGE}\n")
        } else {
            let line = |number| {
                format!("\nGinkgo parallel process {number} exited before reporting its results.\n")
            };
            self.lost_processes.iter().map(line).collect()
        };
        Ok(Some(SessionResult {
            report,
            dialect: dialect(suite),
            lost_process_messages,
            needs_report_files,
            timings,
        }))
    }

    fn on_suite_will_begin(
        &mut self,
        index: usize,
        suite: SuiteReport,
    ) -> Result<(), SessionError> {
        self.processes[index].has_started = true;
        if let Some((first, _)) = &self.started_suite {
            self.has_different_trees |= first.spec_identities() != suite.spec_identities();
            return Ok(());
        }
        self.counter = GroupCounter::new(
            &self.earlier_timings.expected_durations(&suite.header),
            self.processes.len(),
        );
        let header = SuiteHeader::parse(&suite.raw)?;
        let console = Console::with_palette(&header, dialect(&suite), self.settings, self.palette)?;
        self.started_suite = Some((suite, console));
        self.report_lost_processes()
    }

    fn next_group(&mut self, index: usize) -> Answer {
        // Since Ginkgo 2.37, each process sends its list of specs, and no spec runs until all lists have been compared.
        let compares_spec_trees = self
            .started_suite
            .as_ref()
            .is_some_and(|(suite, _)| !suite.spec_identities().is_empty());
        let is_starting = |process: &Process| !process.has_started && process.exit.is_none();
        if compares_spec_trees && self.processes.iter().any(is_starting) {
            Answer::TooEarly
        } else if self.has_different_trees {
            // Aborting keeps process 1 from running its serial specs.
            self.is_aborted = true;
            Answer::counter(NO_MORE_GROUPS)
        } else {
            Answer::counter(self.counter.assign_next_group(index))
        }
    }

    fn on_did_run(
        &mut self,
        index: usize,
        SpecReport { header, raw }: SpecReport,
    ) -> Result<(), SessionError> {
        self.with_console(|console| console.add_spec_report(&raw))?;
        self.processes[index].running = None;
        self.processes[index].specs.push(raw);
        if header.is_spec() {
            let spec = ListedSpec { header, raw: Bytes::new(), selected: true, questions: 0 };
            if index == 0
                && let Some(serial) = &mut self.serial
            {
                serial.push(spec);
            } else if let Some(group) = self.counter.confirm_current_group(index) {
                self.groups.entry(group).or_default().push(spec);
            }
        }
        Ok(())
    }

    /// Synthesizes the final report of each process that exited without one: its specs so far, and one failure.
    fn report_lost_processes(&mut self) -> Result<(), SessionError> {
        let Some((suite, console)) = &mut self.started_suite else { return Ok(()) };
        for (number, process) in (1..).zip(&mut self.processes) {
            let (Some(exit), None) = (&process.exit, &process.report) else { continue };
            self.lost_processes.push(number);
            self.counter.stop_guessing();
            let reason = format!(
                "Parallel process {number} exited before reporting its results ({})",
                exit.status
            );
            let failure = failure_report(number, exit, &reason, process.running.as_deref())?;
            console.add_spec_report(&failure)?;
            let mut header = SuiteHeader::parse(&suite.raw)?;
            header.suite_succeeded = false;
            header.end_time = exit.time;
            header.special_suite_failure_reasons.push(reason);
            process.specs.push(failure.into());
            let specs = process.take_specs();
            process.report = Some(Report { suite: header, specs });
        }
        Ok(())
    }

    fn with_console(
        &mut self,
        add: impl FnOnce(&mut Console) -> Result<(), RenderError>,
    ) -> Result<(), RenderError> {
        self.started_suite.as_mut().map_or(Ok(()), |(_, console)| add(console))
    }
}

/// Synthesizes a failed report for a lost process. The failure is attributed to the `running` spec if that is known, or
/// else to the process itself.
fn failure_report(
    number: u32,
    exit: &ProcessExit,
    reason: &str,
    running: Option<&[u8]>,
) -> Result<Vec<u8>, ReportError> {
    let output = shorten_crash_output(&exit.output);
    let (output_before_crash, panic) = split_at_crash(&output);
    let message = format!("{reason}\n{panic}").trim_end().to_owned();
    let output = output_before_crash.to_owned();
    let Some(spec) = running else {
        return Ok(
            FailedProcess { reason: message, output, process: number, ended: exit.time }.report()
        );
    };
    let start_time = exit.time;
    let end_time = exit.time;
    let parallel_process = number.into();
    SyntheticOutcome {
        state: SpecState::Failed,
        message,
        start_time,
        end_time,
        parallel_process,
        output,
    }
    .report(spec)
}

fn dialect(suite: &SuiteReport) -> ReportDialect {
    ReportDialect::new(suite.header.ginkgo.exact_or_oldest())
}

fn merge_reports(reports: impl IntoIterator<Item = Report>) -> Report {
    let mut reports = reports.into_iter();
    let mut merged = reports.next().unwrap_or_default();
    reports.for_each(|report| merged.add(report));
    merged
}

//! The discovery probe, which lists a suite's execution groups by acting as the server for process 1 of 2. If
//! `/counter` is answered with 0, 1, 2, and so on, the process reports the specs of each group as skipped before it
//! asks for the next one. The specs reported after `/have-nonprimary-procs-finished` are the serial ones.
//!
//! A *quiet* probe runs no node of the suite, not even reporting nodes. It withholds the answer to the process's first
//! message, and meanwhile interrupts the process. After the third interrupt, Ginkgo skips all nodes.
//!
//! Every spec is then reported as skipped, so the selected specs are detected from *abort polls*: requests that ask the
//! server whether to abort. Ginkgo polls once before each selected spec, and once for each reporting node. It captures
//! output during reporting nodes, so a poll that arrives while output is not captured marks a selected spec. The result
//! is checked against Ginkgo's own count of selected specs. If the suite captures its output in another way, or not at
//! all, a second probe that skips everything (the *baseline*) shows how many polls come from reporting nodes.
//!
//! Ginkgo also polls on a timer, half a second after it starts. A quiet probe waits for that poll, so as not to
//! attribute it to a spec. A *hasty* probe does not wait, because a small suite usually finishes before the timer
//! fires. If the timer fires first, a wrong count of selected specs reveals the mistake. A probe that is only to show
//! the order never waits.
//!
//! If Ginkgo is too old for a quiet probe, a *plain* probe is started with a focus that matches nothing. It runs
//! reporting nodes. No probe runs `BeforeSuite`, so none touches a cluster.

use bytes::Bytes;
use multibeam_text::Hinted;
use thiserror::Error;

use crate::protocol::{Answer, Request, SpecReport, SuiteReport};
use crate::spec::{SpecHeader, SpecState};
use crate::version::Version;

/// How often the process is interrupted. Three interrupts are needed, one can be lost if the machine is
/// busy, and more do no harm.
const INTERRUPT_COUNT: u32 = 5;

/// A hasty probe skips the wait for the timer poll only for suites with at most this many specs. With more specs, the
/// timer would usually fire during the listing, and the probe would have to be repeated.
const HASTY_MAX_SPECS: u32 = 1000;

/// How often a process may ask for a group again without having reported it.
const MAX_COUNTER_REPEATS: u32 = 3;

/// The oldest Ginkgo release for quiet probes. They need the poll before each selected spec, which 2.9.4 added, but
/// 2.12.0 is the first release since then that can be recognised from its reports.
pub const QUIET_MIN_VERSION: Version = Version::new(2, 12, 0);

/// Answers the probed process's requests, and collects the specs that it reports.
#[derive(Debug)]
pub struct Probe {
    kind: ProbeKind,
    /// The probe waits for Ginkgo's timer poll if the suite has more specs than this.
    max_specs_without_wait: u32,
    /// The indices of the groups to list, if not all.
    group_filter: Option<Vec<u32>>,
    phase: Phase,
    parallel: Vec<Vec<ListedSpec>>,
    serial: Vec<ListedSpec>,
    /// The number of abort polls since the last report.
    abort_polls: u32,
    /// Whether an abort poll arrived while the process's output was not captured.
    polled_uncaptured: bool,
    /// How often the process has asked for the same group again.
    counter_repeats: u32,
    suite: Option<SuiteReport>,
    ended: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProbeKind {
    Quiet,
    Baseline,
    CountOnly,
    Plain,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    /// The process waits for an answer while it is interrupted.
    Interrupting {
        /// How many interrupts have arrived.
        received: u32,
        /// Whether Ginkgo's half-second abort poll has been answered, or need not be awaited.
        timer_poll_done: bool,
    },
    Parallel,
    Serial,
}

/// A spec as the process reported it.
#[derive(Debug, Clone)]
pub struct ListedSpec {
    /// The fields that a run needs.
    pub header: SpecHeader,
    /// The complete report, as sent.
    pub raw: Bytes,
    /// Whether the filters select the spec. Only a quiet probe shows this.
    pub selected: bool,
    /// The number of abort polls for this spec and its reporting nodes.
    pub questions: u32,
}

/// The result of a probe.
#[derive(Debug)]
pub struct ProbeOutcome {
    /// Execution groups in the order of `/counter`: the position is the index.
    pub parallel: Vec<Vec<ListedSpec>>,
    /// Serial specs in the order in which process 1 runs them.
    pub serial: Vec<ListedSpec>,
    /// The suite as the process saw it.
    pub suite: SuiteReport,
}

/// The action to take after a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProbeAction {
    /// Answer the request.
    Answer(Answer),
    /// Withhold the answer, and interrupt the process: send SIGINT, then SIGUSR1. SIGUSR1 triggers a progress report,
    /// which confirms that the SIGINT has arrived.
    Hold,
    /// Answer the request, and interrupt the process as for [`Self::Hold`].
    Interrupt(Answer),
    /// Answer this request, and also send [`Answer::Ok`] for the request that [`Self::Hold`] left waiting.
    Release(Answer),
}

/// Why a probe has no result.
#[derive(Debug, Error, Hinted)]
pub enum ProbeError {
    /// A spec ran, although all should be skipped.
    #[message("expected the probe to skip every spec, but {spec} came back as {state}")]
    #[hint("the suite changes its own focus, so it cannot be sharded")]
    SpecRan {
        /// Text of the spec.
        spec: String,
        /// The state that it reported.
        state: SpecState,
    },
    /// A spec was reported before the first group was assigned.
    #[message("expected no spec before the first execution group, got {spec}")]
    EarlySpec {
        /// Text of the spec.
        spec: String,
    },
    /// The filters do not select any spec.
    #[message("no spec selected out of {total}")]
    NothingSelected {
        /// How many specs the suite has.
        total: usize,
    },
    /// A quiet probe is not possible. A plain one may be.
    #[message("the reporting nodes of the suite cannot be prevented from running")]
    NotQuiet,
    /// The suite aborted itself.
    #[message("the suite aborted itself during the probe")]
    #[hint("look for AbortSuite in its ReportBeforeSuite nodes")]
    Aborted,
    /// A request that process 1 does not make, or not at this point.
    #[message("expected only requests from process 1, got {request}")]
    Unexpected {
        /// Name of the request.
        request: &'static str,
    },
    /// The process ended before it reported its suite.
    #[message("the process exited before its suite started")]
    NotBegun,
    /// The process ended too early.
    #[message("the suite ended before the probe was complete, after {seen} groups")]
    #[hint("its output may say why")]
    Incomplete {
        /// How many groups were reported.
        seen: usize,
    },
}

impl Probe {
    /// A probe whose process does not run any node, and has the user's filters.
    pub fn quiet() -> Self {
        Self::new(ProbeKind::Quiet)
    }

    /// A quiet probe that is faster for a small suite. It may count one poll too many in [`ListedSpec::questions`],
    /// which makes [`ProbeOutcome::is_selection_reliable`] false.
    pub fn hasty() -> Self {
        Self { max_specs_without_wait: HASTY_MAX_SPECS, ..Self::quiet() }
    }

    /// A quiet probe that shows the groups and their order, but not reliably which specs are selected.
    pub fn order_only() -> Self {
        Self { max_specs_without_wait: u32::MAX, ..Self::quiet() }
    }

    /// A quiet probe whose process skips everything, for [`ProbeOutcome::select_against`].
    pub fn baseline() -> Self {
        Self::new(ProbeKind::Baseline)
    }

    /// A quiet probe that lists nothing. The process only reports its number of specs, and exits normally.
    pub fn count_only() -> Self {
        Self { kind: ProbeKind::CountOnly, ..Self::for_groups(Vec::new()) }
    }

    /// Like [`Self::order_only`], for the parallel groups with these indices.
    pub(crate) fn for_groups(indices: Vec<u32>) -> Self {
        Self { group_filter: Some(indices), ..Self::order_only() }
    }

    /// A probe whose process runs reporting nodes, but does not select any spec.
    pub fn plain() -> Self {
        Self::new(ProbeKind::Plain)
    }

    fn new(kind: ProbeKind) -> Self {
        Self {
            kind,
            max_specs_without_wait: 0,
            group_filter: None,
            phase: Phase::Starting,
            parallel: Vec::new(),
            serial: Vec::new(),
            abort_polls: 0,
            polled_uncaptured: false,
            counter_repeats: 0,
            suite: None,
            ended: false,
        }
    }

    /// Handles a request of the process, and returns what to do. `captured` is whether Ginkgo currently
    /// captures the standard output of the process; it matters for [`Request::ShouldAbort`].
    ///
    /// # Errors
    /// [`ProbeError`]: the probe has failed, and its process should be killed.
    pub fn handle(&mut self, request: Request, captured: bool) -> Result<ProbeAction, ProbeError> {
        let answer = match request {
            Request::Up
            | Request::ReportBeforeSuiteCompleted(_)
            | Request::BeforeSuiteCompleted(_)
            | Request::EmitOutput(_) => Answer::Ok,
            Request::SuiteWillBegin(suite) => return self.on_suite_will_begin(suite),
            Request::ProgressReport(_) => return Ok(self.on_progress_report()),
            Request::ShouldAbort if self.kind == ProbeKind::Plain => Answer::Ok,
            // In a large suite, the poll timer can fire before the suite has begun. Answering "abort" now would stop
            // the timer, and the probe would never get the timer poll that it waits for later.
            Request::ShouldAbort if self.suite.is_none() => Answer::Ok,
            Request::ShouldAbort => return Ok(self.on_abort_poll(captured)),
            Request::SuiteDidEnd(_) => {
                self.ended = true;
                Answer::Ok
            }
            Request::Counter => self.on_counter()?,
            Request::DidRun(report) => {
                self.on_did_run(report)?;
                Answer::Ok
            }
            Request::HaveNonprimaryProcsFinished => {
                self.phase = Phase::Serial;
                Answer::Ok
            }
            Request::AggregatedNonprimaryProcsReport => Answer::no_report(),
            Request::Abort => return Err(ProbeError::Aborted),
            request @ (Request::ReportBeforeSuiteState | Request::BeforeSuiteState) => {
                return Err(ProbeError::Unexpected { request: request.name() });
            }
        };
        Ok(ProbeAction::Answer(answer))
    }

    fn on_suite_will_begin(&mut self, suite: SuiteReport) -> Result<ProbeAction, ProbeError> {
        let stats = suite.header.pre_run_stats;
        let ginkgo = suite.header.ginkgo;
        self.suite = Some(suite);
        match (self.kind, stats.specs_that_will_run) {
            (ProbeKind::Plain, _) => return Ok(ProbeAction::Answer(Answer::Ok)),
            (ProbeKind::Quiet, 0) => {
                return Err(ProbeError::NothingSelected { total: stats.total_specs as usize });
            }
            (ProbeKind::Quiet | ProbeKind::CountOnly, _) | (ProbeKind::Baseline, 0)
                if ginkgo.at_least >= QUIET_MIN_VERSION => {}
            // Ginkgo is too old, or the suite's own code sets the filters.
            _ => return Err(ProbeError::NotQuiet),
        }
        let timer_poll_done = stats.total_specs <= self.max_specs_without_wait;
        self.phase = Phase::Interrupting { received: 0, timer_poll_done };
        Ok(ProbeAction::Hold)
    }

    /// A progress report shows that the interrupt before it has arrived.
    fn on_progress_report(&mut self) -> ProbeAction {
        match &mut self.phase {
            Phase::Interrupting { received, .. } if *received < INTERRUPT_COUNT => {
                *received += 1;
                if *received < INTERRUPT_COUNT {
                    return ProbeAction::Interrupt(Answer::Ok);
                }
                self.release_if_quiet(Answer::Ok)
            }
            _ => ProbeAction::Answer(Answer::Ok),
        }
    }

    /// Records an abort poll. The answer is always [`Answer::Gone`] (HTTP 410), which tells Ginkgo to abort.
    fn on_abort_poll(&mut self, captured: bool) -> ProbeAction {
        match &mut self.phase {
            Phase::Interrupting { timer_poll_done, .. } => {
                *timer_poll_done = true;
                self.release_if_quiet(Answer::Gone)
            }
            _ => {
                self.abort_polls += 1;
                self.polled_uncaptured |= !captured;
                ProbeAction::Answer(Answer::Gone)
            }
        }
    }

    /// Lets the process continue once all interrupts and the timer poll have arrived.
    fn release_if_quiet(&mut self, answer: Answer) -> ProbeAction {
        if self.phase == (Phase::Interrupting { received: INTERRUPT_COUNT, timer_poll_done: true })
        {
            self.phase = Phase::Starting;
            return ProbeAction::Release(answer);
        }
        ProbeAction::Answer(answer)
    }

    fn on_counter(&mut self) -> Result<Answer, ProbeError> {
        self.phase = Phase::Parallel;
        // If a connection breaks, the process repeats its request and must get the same index. Every group has at least
        // one spec, so the request is a repeat if no spec has been reported for the previous index.
        let is_repeated = self.parallel.last().is_some_and(Vec::is_empty);
        let groups_listed = self.parallel.len() - usize::from(is_repeated);
        let index = match &self.group_filter {
            Some(indices) => indices.get(groups_listed).copied(),
            None => Some(u32::try_from(groups_listed).expect("a suite has fewer than 2^32 groups")),
        };
        // An error answer makes Ginkgo stop iterating over specs, without listing the serial ones.
        let Some(index) = index else { return Ok(Answer::Gone) };
        if !is_repeated {
            self.parallel.push(Vec::new());
            self.counter_repeats = 0;
        } else if self.counter_repeats == MAX_COUNTER_REPEATS {
            return Err(ProbeError::Unexpected { request: Request::Counter.name() });
        } else {
            self.counter_repeats += 1;
        }
        Ok(Answer::counter(index))
    }

    fn on_did_run(&mut self, report: SpecReport) -> Result<(), ProbeError> {
        let SpecReport { header, raw } = report;
        let selected = std::mem::take(&mut self.polled_uncaptured);
        let abort_polls = std::mem::take(&mut self.abort_polls);
        let was_skipped = matches!(header.state, SpecState::Skipped | SpecState::Pending);
        if !header.is_spec() {
            return if was_skipped || self.kind == ProbeKind::Plain {
                Ok(())
            } else {
                Err(ProbeError::NotQuiet)
            };
        }
        let spec = || header.key().to_string();
        if !was_skipped {
            return Err(ProbeError::SpecRan { spec: spec(), state: header.state });
        }
        let list = match (self.phase, self.parallel.last_mut()) {
            (Phase::Serial, _) => &mut self.serial,
            (Phase::Parallel, Some(group)) => group,
            _ => return Err(ProbeError::EarlySpec { spec: spec() }),
        };
        list.push(ListedSpec { header, raw, selected, questions: abort_polls });
        Ok(())
    }

    /// The number of groups and serial specs so far.
    pub fn seen(&self) -> usize {
        self.parallel.len() + self.serial.len()
    }

    /// Ends the probe after its process has ended.
    ///
    /// # Errors
    /// [`ProbeError::NotBegun`] or [`ProbeError::Incomplete`] if the process ended too early, and
    /// [`ProbeError::NotQuiet`] if an interrupt ended it.
    pub fn finish(mut self) -> Result<ProbeOutcome, ProbeError> {
        let listed_count = self.seen();
        match self.suite {
            Some(suite) if self.ended && matches!(self.phase, Phase::Parallel | Phase::Serial) => {
                // The final `/counter` index was past the suite's last group, so the entry created for it stayed empty.
                if self.parallel.last().is_some_and(Vec::is_empty) {
                    self.parallel.pop();
                }
                Ok(ProbeOutcome { parallel: self.parallel, serial: self.serial, suite })
            }
            Some(_) if self.kind != ProbeKind::Plain && listed_count == 0 => {
                Err(ProbeError::NotQuiet)
            }
            Some(_) => Err(ProbeError::Incomplete { seen: listed_count }),
            None => Err(ProbeError::NotBegun),
        }
    }
}

mod outcome;
#[cfg(test)]
mod tests;

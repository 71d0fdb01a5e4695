//! Decides whether a suite process failed in a way that no other report shows.
//!
//! For `ginkgo -p` a suite has failed as soon as one of its processes ends with a failure status. Usually
//! that says nothing new: a spec failed and is in the report, the process was stopped, or its specs run again
//! elsewhere. Otherwise the process itself has failed, for example because of a data race, a Go test other
//! than `RunSpecs`, or an exit in the after-suite.

use multibeam_ginkgo::protocol::SuiteReport;
use multibeam_model::outcome::ProcessEnd;
use nix::sys::signal::Signal;

use crate::suite::crash_output::{
    FAILED_TEST_PREFIX, has_finished_tests, replaced_transport_message,
};

/// Exit status of a suite that passed with programmatic focus.
const FOCUS_EXIT_CODE: i32 = 197;

/// The signals with which people, service managers, and the kernel end a process.
const EXTERNAL_SIGNALS: [Signal; 4] =
    [Signal::SIGKILL, Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP];

/// Ginkgo's message when it cannot request the next group.
const COUNTER_ERROR_MESSAGE: &str = "Failed to iterate over specs";

/// Go's message below a test in which `-race` found a data race.
const RACE_MESSAGE: &str = "race detected during execution of test";

/// The suite result that a process reported at its end.
#[derive(Clone, Debug)]
pub(super) struct SuiteEnd {
    pub(super) succeeded: bool,
    /// Whether the suite's source has focused specs.
    pub(super) focused: bool,
    /// Why the suite failed, besides specs and suite nodes.
    pub(super) reasons: Vec<String>,
}

/// What a process was doing when it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessPhase {
    /// Running a spec, or setting the suite up. That work is repeated if the process was killed from outside.
    Working,
    /// Waiting for a group of specs, or starting up after the suite's set-up. The other processes can continue without
    /// this one.
    Waiting,
    /// Running the nodes after the specs. That work is not repeated.
    Finishing,
}

/// The circumstances of a process's exit.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExitContext<'a> {
    pub(super) end: ProcessEnd,
    /// Whether Multibeam interrupted or killed the process.
    pub(super) stopped: bool,
    /// Whether a failed suite is already explained: a failure was reported, or the coordinator aborted the process to
    /// reassign its specs.
    pub(super) has_known_cause: bool,
    /// What the process reported at the end, if it got that far.
    pub(super) suite_end: Option<&'a SuiteEnd>,
    pub(super) phase: ProcessPhase,
    /// The end of the process's output outside of specs and suite nodes.
    pub(super) output: &'a str,
}

impl From<&SuiteReport> for SuiteEnd {
    fn from(report: &SuiteReport) -> Self {
        let header = &report.header;
        Self {
            succeeded: header.suite_succeeded,
            focused: header.suite_has_programmatic_focus,
            reasons: header.special_suite_failure_reasons.clone(),
        }
    }
}

impl ExitContext<'_> {
    /// Whether the process has ended by itself before the end of its suite.
    pub(super) fn has_crashed(&self) -> bool {
        let by_itself = match self.end {
            ProcessEnd::Exit(_) => true,
            ProcessEnd::Signal(signal) => {
                !EXTERNAL_SIGNALS.iter().any(|external| *external as i32 == signal)
            }
            ProcessEnd::LeaseExpired | ProcessEnd::NotStarted => false,
        };
        by_itself && !self.stopped && self.suite_end.is_none()
    }

    /// Describes a failure of the process that none of its reports shows, as a phrase to follow "suite process N".
    pub(super) fn describe_unreported_failure(&self) -> Option<String> {
        let end = self.end;
        // If Multibeam stopped the process, an early exit or a death by signal is expected. But a stopped process that
        // finished its suite and exited is still checked for other failures, such as a data race.
        let exited_after_suite_end = self.suite_end.is_some() && matches!(end, ProcessEnd::Exit(_));
        if self.stopped && !exited_after_suite_end
            || matches!(end, ProcessEnd::LeaseExpired | ProcessEnd::NotStarted)
        {
            return None;
        }
        let lost_connection = match self.suite_end {
            Some(suite) => {
                suite.reasons.iter().any(|reason| reason.starts_with(COUNTER_ERROR_MESSAGE))
            }
            None => self.has_crashed() && has_finished_tests(self.output),
        };
        if lost_connection && !self.stopped {
            return Some(replaced_transport_message().to_string());
        }
        let Some(suite) = self.suite_end else {
            let has_failed = self.has_crashed() || self.phase == ProcessPhase::Finishing;
            return has_failed.then(|| format!("ended before its suite was over ({end})"));
        };
        let is_unexplained = !suite.succeeded && !self.has_known_cause && !self.stopped;
        if is_unexplained && suite.reasons.is_empty() {
            return Some("says that its suite failed, and not why".to_owned());
        }
        if is_unexplained {
            return Some(format!("failed: {}", suite.reasons.join(", ")));
        }
        match end {
            ProcessEnd::Exit(0) => None,
            ProcessEnd::Exit(FOCUS_EXIT_CODE) if suite.succeeded && suite.focused => None,
            ProcessEnd::Exit(1) if !suite.succeeded => self.describe_go_test_failure(),
            _ => Some(format!("failed after its suite was over ({end})")),
        }
    }

    /// Looks in the output for a failure other than that of the specs: a data race, or a second failed Go test. The
    /// exit status is 1 in all these cases, so it cannot tell them apart.
    fn describe_go_test_failure(&self) -> Option<String> {
        let failed =
            self.output.lines().filter(|line| line.starts_with(FAILED_TEST_PREFIX)).count();
        if self.output.contains(RACE_MESSAGE) {
            Some("has a data race".to_owned())
        } else {
            (failed > 1).then(|| "failed in a test beside its specs".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suite(succeeded: bool) -> SuiteEnd {
        SuiteEnd { succeeded, focused: false, reasons: Vec::new() }
    }

    fn exit_context(end: ProcessEnd, suite: Option<&SuiteEnd>) -> ExitContext<'_> {
        ExitContext {
            end,
            stopped: false,
            has_known_cause: false,
            suite_end: suite,
            phase: ProcessPhase::Finishing,
            output: "FAIL",
        }
    }

    /// Asserts the failure description for one case.
    fn check(case: &str, context: ExitContext<'_>, expected: Option<&str>) {
        assert_eq!(context.describe_unreported_failure().as_deref(), expected, "{case}");
    }

    #[test]
    fn classifies_exits_after_the_end_of_the_suite() {
        use ProcessEnd::{Exit, Signal};

        let (passed, failed) = (suite(true), suite(false));
        let focused = SuiteEnd { focused: true, ..passed.clone() };
        let timed_out = SuiteEnd { reasons: vec!["Suite Timeout Elapsed".into()], ..suite(false) };
        let ended_with = |end, suite| exit_context(end, Some(suite));
        let with_known_cause = |end, suite, output| ExitContext {
            has_known_cause: true,
            output,
            ..ended_with(end, suite)
        };
        let specs = "--- FAIL: TestSpecs (0.10s)\nFAIL";
        let race = "--- FAIL: TestSpecs (0.10s)\n    race detected during execution of test\nFAIL";
        let other = "--- FAIL: TestSpecs (0.10s)\n--- FAIL: TestOther (0.00s)\nFAIL";
        let after = |end: &str| format!("failed after its suite was over ({end})");

        check("passed", ended_with(Exit(0), &passed), None);
        check(
            "race, other test, TestMain",
            ended_with(Exit(1), &passed),
            Some(&after("exit status 1")),
        );
        check("panic after the suite", ended_with(Exit(2), &passed), Some(&after("exit status 2")));
        check(
            "race after the tests",
            ended_with(Exit(66), &passed),
            Some(&after("exit status 66")),
        );
        check("killed", ended_with(Signal(9), &passed), Some(&after("killed by signal 9")));
        check("crashed", ended_with(Signal(11), &passed), Some(&after("killed by signal 11")));
        check("passed, with focus in the source", ended_with(Exit(197), &focused), None);
        check("197 without focus", ended_with(Exit(197), &passed), Some(&after("exit status 197")));
        check("a reported failure", with_known_cause(Exit(1), &failed, specs), None);
        check(
            "TestMain has a status of its own",
            with_known_cause(Exit(3), &failed, specs),
            Some(&after("exit status 3")),
        );
        check("and a race", with_known_cause(Exit(1), &failed, race), Some("has a data race"));
        let beside = Some("failed in a test beside its specs");
        check("and another test", with_known_cause(Exit(1), &failed, other), beside);
        check(
            "and a crash",
            with_known_cause(Signal(6), &failed, specs),
            Some(&after("killed by signal 6")),
        );
        for end in [Exit(0), Exit(1)] {
            let expected = Some("failed: Suite Timeout Elapsed");
            check("the suite's own reason", ended_with(end, &timed_out), expected);
            let expected = Some("says that its suite failed, and not why");
            check("no reason at all", ended_with(end, &failed), expected);
        }
    }

    #[test]
    fn classifies_exits_before_the_end_of_the_suite() {
        use ProcessEnd::{Exit, Signal};

        let at = |at, end| ExitContext { phase: at, output: "", ..exit_context(end, None) };
        let before = |end: &str| format!("ended before its suite was over ({end})");
        for end in [Signal(9), Signal(15)] {
            check("its spec is run again", at(ProcessPhase::Working, end), None);
        }
        for phase in [ProcessPhase::Working, ProcessPhase::Waiting, ProcessPhase::Finishing] {
            check("exit with 0", at(phase, Exit(0)), Some(&before("exit status 0")));
            check("exit", at(phase, Exit(1)), Some(&before("exit status 1")));
            check("panic", at(phase, Exit(2)), Some(&before("exit status 2")));
            check("crash", at(phase, Signal(11)), Some(&before("killed by signal 11")));
            let lost_connection =
                ExitContext { output: "--- FAIL: TestSpecs\nFAIL\n", ..at(phase, Exit(1)) };
            check(
                "its messages were lost",
                lost_connection,
                Some(&replaced_transport_message().to_string()),
            );
        }
        check("others take its place", at(ProcessPhase::Waiting, Signal(9)), None);
        let killed = before("killed by signal 9");
        check(
            "nobody ends the suite for it",
            at(ProcessPhase::Finishing, Signal(9)),
            Some(&killed),
        );
    }

    #[test]
    fn classifies_exits_of_stopped_or_unstarted_processes() {
        use ProcessEnd::{Exit, LeaseExpired, NotStarted, Signal};

        let (passed, failed) = (suite(true), suite(false));
        let stopped = |end, suite| ExitContext { stopped: true, ..exit_context(end, suite) };
        check("interrupted", stopped(Exit(1), Some(&failed)), None);
        let race = ExitContext { output: RACE_MESSAGE, ..stopped(Exit(1), Some(&failed)) };
        check("interrupted after a race", race, Some("has a data race"));
        let after = Some("failed after its suite was over (exit status 1)");
        check("stopped too late to matter", stopped(Exit(1), Some(&passed)), after);
        for suite in [None, Some(&passed), Some(&failed)] {
            for end in [Exit(0), Signal(9)] {
                check("stopped", stopped(end, suite), None);
            }
            check("its worker was cut off", exit_context(LeaseExpired, suite), None);
        }
        check("not started", exit_context(NotStarted, None), None);
    }
}

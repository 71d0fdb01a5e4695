//! A spec, suite node, or other test in one run of a target.

use std::sync::Arc;
use std::time::Duration;

use multibeam_model::outcome::SUITE_PROCESS;
use multibeam_run_format::cause::Cause;
use sha2::{Digest, Sha256};

use crate::attempt::{Attempt, AttemptFailure};
use crate::outcome::Outcome;

/// A test in a run of a target. Its `name` and `occurrence` identify it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Test {
    /// Its full name. Tests that are not Ginkgo's have their class or Go package in front: `pkg/a.TestNew`. Suite nodes
    /// have their type in brackets.
    pub name: String,
    /// Its number among the tests of this name, from 1. They are ordered by their place in the source, and then the
    /// worst outcome comes first. In a JSON report of Ginkgo, those that were not selected count too.
    pub occurrence: u32,
    /// Whether it is a real test, a set-up step, or a wrapper around tests.
    pub role: TestRole,
    /// How the test ended. A pass after a failure counts as a retry only within one suite and class of one file.
    /// Otherwise the two results may come from different machines or browsers, so the worse one counts.
    pub outcome: Outcome,
    /// The attempts that its source describes. A suite node has one for each process.
    pub attempts: Vec<Attempt>,
    /// How often it ran.
    pub times_run: u32,
    /// How long it ran.
    pub took: Option<Duration>,
    /// The raw duration text, if it could not be parsed.
    pub unread_time: Option<Box<str>>,
    /// Its line in its result file, from 1.
    pub line: Option<u64>,
    /// The file and line of its source.
    pub defined_at: Option<String>,
    /// The spec whose failure held it back in their Ordered container.
    pub blocker: Option<String>,
    /// Whether its source lists all tests. Some tools list only failures.
    pub is_listed: bool,
    /// Whether it has the label `Serial`.
    pub is_serial: bool,
    /// Whether it crashed its process, aborted the suite, or was interrupted.
    pub is_cut_short: bool,
    /// The offset in `name` after the class or package prefix.
    pub(crate) unqualified_name_offset: usize,
}

/// The kind of a [`Test`], which decides whether its outcome counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TestRole {
    /// A test.
    Test,
    /// A suite node such as BeforeSuite, or a step of the job such as kubetest's `Up`. It counts only if it failed.
    Setup,
    /// The step of the job that runs the tests. It counts only if it failed, and no test did.
    Runner,
    /// A parent test or job step that failed only because a test within it failed. It does not count.
    Repeat,
}

impl Test {
    /// A test of which only the outcome is known.
    pub fn new(name: String, role: TestRole, outcome: Outcome) -> Self {
        let attempt =
            Some(Attempt::new(outcome.clone(), Vec::new())).filter(Attempt::is_unsuccessful);
        Self {
            name,
            occurrence: 1,
            role,
            attempts: attempt.into_iter().collect(),
            times_run: u32::from(!matches!(outcome, Outcome::Skipped(_))),
            outcome,
            took: None,
            unread_time: None,
            line: None,
            defined_at: None,
            blocker: None,
            is_listed: false,
            is_serial: false,
            is_cut_short: false,
            unqualified_name_offset: 0,
        }
    }

    /// Gives a [new](Self::new) test that has failed its message and its cause.
    #[must_use]
    pub fn with_failure(mut self, message: &str, cause: Option<Arc<Cause>>) -> Self {
        if let Some(attempt) = self.attempts.last_mut() {
            attempt.failures =
                vec![AttemptFailure { message: message.to_owned(), ..AttemptFailure::default() }];
            attempt.cause = cause;
        }
        self
    }

    /// What identifies it in its target. Tests are sorted by this.
    pub fn id(&self) -> (&str, u32) {
        (&self.name, self.occurrence)
    }

    /// Its name for people; see [`title`].
    pub fn title(&self) -> String {
        title(&self.name, self.occurrence)
    }

    /// The attempt that explains a failure or a flake: the last one that ended like the test, or else that failed.
    pub fn failed_attempt(&self) -> Option<&Attempt> {
        let mut failed = self.attempts.iter().filter(|attempt| attempt.is_unsuccessful());
        failed.clone().rfind(|attempt| attempt.outcome == self.outcome).or(failed.next_back())
    }

    /// The [`failed_attempt`](Self::failed_attempt) of a spec, or all of a suite node, which runs in each process.
    pub fn deciding_attempts(&self) -> impl Iterator<Item = &Attempt> {
        let is_spec = self.role == TestRole::Test;
        let of_node =
            self.attempts.iter().filter(move |attempt| !is_spec && attempt.is_unsuccessful());
        let of_spec = if is_spec { self.failed_attempt() } else { None };
        of_spec.into_iter().chain(of_node)
    }

    /// The messages of its [`failed_attempt`](Self::failed_attempt). For a flake, those of all failed attempts.
    pub fn message(&self) -> String {
        let failed = self.attempts.iter().filter(|attempt| attempt.is_unsuccessful());
        match self.outcome {
            Outcome::Flaked => {
                failed.map(Attempt::message).collect::<Vec<_>>().join("\nnext attempt: ")
            }
            _ => self.failed_attempt().map(Attempt::message).unwrap_or_default(),
        }
    }

    /// The cause of its [`failed_attempt`](Self::failed_attempt).
    pub fn cause(&self) -> Option<&Arc<Cause>> {
        self.failed_attempt()?.cause.as_ref()
    }

    /// Whether it counts toward a comparison: a test always does, a suite node or a step only if it failed.
    pub fn is_counted(&self) -> bool {
        self.role == TestRole::Test || self.has_failed()
    }

    /// Whether it stands for the suite processes that failed outside of specs and suite nodes.
    pub fn is_suite_process(&self) -> bool {
        self.role != TestRole::Test && self.name.ends_with(SUITE_PROCESS)
    }

    /// The test's name without its class or package.
    pub fn unqualified_name(&self) -> &str {
        self.name.get(self.unqualified_name_offset..).unwrap_or(&self.name)
    }

    /// The name of the parent test, if this is a Go subtest.
    pub fn parent(&self) -> Option<&str> {
        self.ancestors().next()
    }

    /// The names of all parent tests, the nearest first.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = &str> {
        let short_name = self.unqualified_name();
        // Only in Go test names does a slash separate subtests. In other names, such as `GET /users`, it is just text.
        let is_go =
            ["Test", "Fuzz", "Benchmark"].iter().any(|prefix| short_name.starts_with(prefix))
                && !short_name.contains(' ');
        let slashes = if is_go { short_name } else { "" }.rmatch_indices('/');
        slashes.map(|(at, _)| &self.name[..self.name.len() - short_name.len() + at])
    }

    /// Whether the test failed, other than by repeating another test's failure.
    pub fn has_failed(&self) -> bool {
        self.role != TestRole::Repeat && self.outcome.failed() == Some(true)
    }
}

/// The name of a test, and its number if an earlier one has the same name.
pub fn title(name: &str, occurrence: u32) -> String {
    if occurrence > 1 { format!("{name} (no. {occurrence} of this name)") } else { name.to_owned() }
}

/// The id of a test's place in the HTML report. `directory` is the first of its target's directories.
pub fn anchor(directory: &str, (name, occurrence): (&str, u32)) -> String {
    format!(
        "spec-{}",
        hex::encode(&Sha256::digest(format!("{directory}\0{occurrence}\0{name}"))[..8])
    )
}

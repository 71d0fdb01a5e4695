//! Parses facts that two result files store only inside messages or names: `run.json` (the run's summary) and
//! `triage.json` (retries and known failures). The wording of every Multibeam release is accepted.
//!
//! A *target* is one cluster configuration under test. *Certification* is CNCF conformance certification.

mod methods;

use multibeam_model::LossCause;
use multibeam_model::compat::{Round, has_rounds, idle_waits};
use multibeam_model::outcome::Cause;

use crate::conclusion::Conclusion;
use crate::plugins::ONLY_PLUGINS;
use crate::problem::{Problem, ProblemKind};
use crate::run_json::{RunJson, TargetJson};
use crate::summary::{RunState, Summary};
use crate::triage::{KnownFailureComparison, Triage};

/// The `notCertifiable` reason for a run that has no `--mode` and did not request certification.
pub const UNCERTIFIED_REASON: &str = "it does not ask for a certified run";

/// The substring that all wordings of [`UNCERTIFIED_REASON`] share.
const UNCERTIFIED_MARKER: &str = "does not ask for a certified run";

/// The note on a target whose release has no known list of required tests.
#[doc(hidden)]
pub const REQUIRED_TESTS_UNKNOWN_NOTE: &str =
    "the required tests of its release are not known, so its suite's own list counts";

/// The `cause` of a target whose run was stopped.
pub(crate) const STOPPED_CAUSE: &str = "the run was stopped";

/// Parses a target's `cause` into a [`Cause`], which does not distinguish a stop from a cancellation.
pub(crate) fn parse_cause(text: &str) -> Cause {
    if text == STOPPED_CAUSE { Cause::Cancelled } else { Cause::of_text(text) }
}

/// Whether a target's `cause` mentions a stop or a cancellation. This searches for substrings, because a merged run
/// concatenates the causes of its CI jobs.
pub(crate) fn names_stop_or_cancel(cause: &str) -> bool {
    cause.contains(STOPPED_CAUSE) || cause.contains(&Cause::Cancelled.to_string())
}

impl Summary<'_> {
    /// The `state` in `runs --json`. The value `left` means unfinished: scripts resume such runs, even from a copy of
    /// the results.
    #[must_use]
    pub fn listed_state(&self) -> &'static str {
        match self.state {
            RunState::Starting | RunState::Finishing => RunState::Running.as_str(),
            RunState::Cancelled | RunState::NotStarted => RunState::Ended.as_str(),
            state if state.is_resumable() || self.resume_command.is_some() => "left",
            state => state.as_str(),
        }
    }
}

/// Whether this cause of a lost attempt is [`LossCause::Killed`].
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == LossCause::Killed.to_string()
}

/// The problems in an older `triage.json`, which stores them only as messages.
#[must_use]
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.not_covered);
    messages.map(|reason| Problem::new(ProblemKind::Stated).with_subject(reason)).collect()
}

/// A conclusion's known-failure results, with the summary keys that scripts read filled in.
pub(crate) fn known_failures_with_summary(
    conclusion: &Conclusion,
) -> Option<KnownFailureComparison> {
    conclusion.triage().notes.clone().map(|comparison| KnownFailureComparison {
        only_known_failures: conclusion.has_only_known_failures(),
        not_covered: conclusion.reasons(),
        ..comparison
    })
}

impl Triage {
    /// Whether the file records that all failures were known. [`Conclusion`] computes this value.
    #[must_use]
    pub fn has_only_known_failures(&self) -> bool {
        self.notes.as_ref().is_some_and(|notes| notes.only_known_failures)
    }
}

impl RunJson {
    /// Whether this is a run of `--repeat`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_repeated(&self) -> bool {
        has_rounds(self.mode.as_ref())
    }

    /// Whether the run is a rerun or a `--repeat`, which only investigate failures. Histories and merges omit such
    /// runs.
    #[doc(hidden)]
    #[must_use]
    pub fn is_rerun_or_repeat(&self) -> bool {
        self.rerun_of.is_some() || self.is_repeated()
    }

    /// Splits a target's name into the name that the user gave it and its `--repeat` round.
    #[doc(hidden)]
    #[must_use]
    pub fn round<'a>(&self, target: &'a TargetJson) -> Round<'a> {
        Round::parse(self.mode.as_ref(), &target.name)
    }

    /// Whether any target had `--skip-idle-waits`, which cuts short specs' waits and so prevents certification.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits(&self) -> bool {
        self.not_certifiable.iter().any(|reason| reason.ends_with(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether the run is meant for certification: neither its mode nor its settings say otherwise.
    #[doc(hidden)]
    #[must_use]
    pub fn asks_for_certificate(&self) -> bool {
        self.mode.as_ref().is_none_or(|mode| mode.cannot_certify.is_none())
            && !self
                .not_certifiable
                .iter()
                .chain(&self.notes)
                .any(|reason| reason.contains(UNCERTIFIED_MARKER))
    }

    /// Sets whether a run must have requested certification to be certifiable. If not, a missing request is only a
    /// note.
    #[doc(hidden)]
    pub fn require_certification_request(&mut self, is_required: bool) {
        let (mut from, mut to) = (&mut self.not_certifiable, &mut self.notes);
        if is_required {
            std::mem::swap(&mut from, &mut to);
        }
        for line in from.extract_if(.., |reason| reason.contains(UNCERTIFIED_MARKER)) {
            if !to.contains(&line) {
                to.push(line);
            }
        }
    }

    /// Whether this target had `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits_in(&self, target: &TargetJson) -> bool {
        self.not_certifiable
            .iter()
            .any(|reason| target.strip_name_prefix(reason) == Some(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether certification is blocked for a reason that is not specific to a listed target, such as a missing target.
    #[doc(hidden)]
    #[must_use]
    pub fn has_run_level_blocker(&self) -> bool {
        let is_general = |reason: &String| {
            self.targets.iter().all(|target| target.strip_name_prefix(reason).is_none())
        };
        self.not_certifiable
            .iter()
            .any(|reason| is_general(reason) && !reason.contains(UNCERTIFIED_MARKER))
    }

    /// Whether a target was configured to run only Sonobuoy-style plugins, and no suite.
    #[must_use]
    pub fn has_only_plugins(&self, target: &TargetJson) -> bool {
        let merged_line = format!("{}: {ONLY_PLUGINS}", target.name);
        let is_marker = |line: &String| line == ONLY_PLUGINS || *line == merged_line;
        target.suite.is_none() && self.not_certifiable.iter().any(is_marker)
    }

    /// The part of the run that matters for certification: it omits plugin-only targets, unless there are no others.
    #[must_use]
    pub fn for_certificate(&self) -> Self {
        let (plugin_targets, targets): (Vec<_>, Vec<_>) =
            self.targets.iter().cloned().partition(|target| self.has_only_plugins(target));
        let mut run = self.clone();
        if !targets.is_empty() {
            let prefixes =
                Vec::from_iter(plugin_targets.iter().map(|target| format!("{}: ", target.name)));
            run.not_certifiable
                .retain(|line| !prefixes.iter().any(|prefix| line.starts_with(prefix)));
            run.targets = targets;
        }
        run
    }
}

impl TargetJson {
    /// Strips this target's name from a line of `notes` or `notCertifiable`. `None` if the line is not about this
    /// target.
    #[doc(hidden)]
    #[must_use]
    pub fn strip_name_prefix<'a>(&self, line: &'a str) -> Option<&'a str> {
        line.strip_prefix(&self.name)?.strip_prefix(": ")
    }
}

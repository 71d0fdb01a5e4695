//! What `run.json` and `triage.json` say only in sentences and names, in the wordings of all releases.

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

/// Why a run without a mode is not certifiable, if it was not meant to be.
pub const UNCERTIFIED_REASON: &str = "it does not ask for a certified run";

/// What all wordings of [`UNCERTIFIED_REASON`] have in common.
const UNCERTIFIED_MARKER: &str = "does not ask for a certified run";

/// The note on a target whose release has no known list of required tests.
#[doc(hidden)]
pub const REQUIRED_TESTS_UNKNOWN_NOTE: &str =
    "the required tests of its release are not known, so its suite's own list counts";

/// The cause of a target whose run was stopped.
pub(crate) const STOPPED_CAUSE: &str = "the run was stopped";

/// The cause of a target as events have it. They report a stop as a cancel.
pub(crate) fn parse_cause(text: &str) -> Cause {
    if text == STOPPED_CAUSE { Cause::Cancelled } else { Cause::of_text(text) }
}

/// Whether the cause of a target, which in a merged run joins those of its jobs, has a stop or a cancel.
pub(crate) fn names_stop_or_cancel(cause: &str) -> bool {
    cause.contains(STOPPED_CAUSE) || cause.contains(&Cause::Cancelled.to_string())
}

impl Summary<'_> {
    /// The `state` of `runs --json`. Scripts resume the runs that are `left`, also in a copy.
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

/// The problems of a `triage.json` that has them only as sentences.
#[must_use]
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.not_covered);
    messages.map(|reason| Problem::new(ProblemKind::Stated).with_subject(reason)).collect()
}

/// The notes of a conclusion, with the keys from which scripts read it.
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
    /// What the file says of the job. [`Conclusion`] decides it.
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

    /// Whether the run only looks into failures. Histories and merges leave such runs out.
    #[doc(hidden)]
    #[must_use]
    pub fn is_rerun_or_repeat(&self) -> bool {
        self.rerun_of.is_some() || self.is_repeated()
    }

    /// The user's target and the round that a target of this run stands for.
    #[doc(hidden)]
    #[must_use]
    pub fn round<'a>(&self, target: &'a TargetJson) -> Round<'a> {
        Round::parse(self.mode.as_ref(), &target.name)
    }

    /// Whether a target of the run had `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits(&self) -> bool {
        self.not_certifiable.iter().any(|reason| reason.ends_with(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether neither its mode nor its settings say that it is not meant for a certificate.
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

    /// Says whether it prevents certification that the run did not ask for it. If not, that is only a note.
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

    /// Whether something prevents certification that belongs to none of the targets, such as a missing one.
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

    /// Whether a target was meant to have no suite.
    #[must_use]
    pub fn has_only_plugins(&self, target: &TargetJson) -> bool {
        let merged_line = format!("{}: {ONLY_PLUGINS}", target.name);
        let is_marker = |line: &String| line == ONLY_PLUGINS || *line == merged_line;
        target.suite.is_none() && self.not_certifiable.iter().any(is_marker)
    }

    /// What matters for a certificate: a merged run without the targets that have only plugins, if it has others.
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
    /// The text of a line of `notes` or `notCertifiable`, if that is about this target.
    #[doc(hidden)]
    #[must_use]
    pub fn strip_name_prefix<'a>(&self, line: &'a str) -> Option<&'a str> {
        line.strip_prefix(&self.name)?.strip_prefix(": ")
    }
}

//! Reads facts that `run.json` and `triage.json` store only as sentences. These sentences must not change.

use multibeam_model::idle_waits;
use multibeam_model::outcome::NotRunCause;

use crate::plugins::ONLY_PLUGINS_REASON;
use crate::problem::{Problem, ProblemKind};
use crate::run_json::{RunJson, STOPPED_CAUSE, TargetJson};
use crate::triage::KnownFailureComparison;

/// The `notCertifiable` reason for a run that has no `--mode` and did not request certification.
pub const UNCERTIFIED_REASON: &str = "it does not ask for a certified run";

/// The substring that all wordings of [`UNCERTIFIED_REASON`] share.
const UNCERTIFIED_MARKER: &str = "does not ask for a certified run";

/// The note on a target whose release has no known list of required tests.
pub const REQUIRED_TESTS_UNKNOWN_NOTE: &str =
    "the required tests of its release are not known, so its suite's own list counts";

/// Parses a target's `cause` into a [`NotRunCause`], which does not distinguish a stop from a cancellation.
pub(crate) fn parse_cause(text: &str) -> NotRunCause {
    if text == STOPPED_CAUSE { NotRunCause::Cancelled } else { NotRunCause::of_text(text) }
}

/// Whether the `cause` of a target in a run that version 0.7 or older has merged says that one of its CI jobs was
/// stopped. Later versions give such a target no end time.
pub(crate) fn mentions_stop(cause: &str) -> bool {
    cause.contains("the run was stopped")
}

/// Whether a failure's `cause` is what version 0.7 or older wrote for a forced cancel. Later versions write no cause.
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == "the run was stopped by force"
}

/// The problems in an older `triage.json`, which stores them only as messages.
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.job_failure_reasons);
    messages.map(|reason| Problem::new(ProblemKind::LegacyMessage).with_subject(reason)).collect()
}

impl RunJson {
    /// Whether any target had `--skip-idle-waits`, which cuts short specs' waits and so prevents certification.
    pub fn skips_idle_waits(&self) -> bool {
        self.not_certifiable.iter().any(|reason| reason.ends_with(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether the run is meant for certification: neither its mode nor its settings say otherwise.
    pub fn requests_certification(&self) -> bool {
        self.mode.as_ref().is_none_or(|mode| mode.cannot_certify.is_none())
            && !self
                .not_certifiable
                .iter()
                .chain(&self.notes)
                .any(|reason| reason.contains(UNCERTIFIED_MARKER))
    }

    /// Moves the [`UNCERTIFIED_REASON`] lines to `not_certifiable` if `is_required`, where they block certification, or
    /// else to `notes`, where they do not.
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
    pub fn skips_idle_waits_in(&self, target: &TargetJson) -> bool {
        self.not_certifiable
            .iter()
            .any(|reason| target.strip_name_prefix(reason) == Some(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether certification is blocked for a reason that is not specific to a listed target, such as a missing target.
    pub fn has_run_level_blocker(&self) -> bool {
        let is_general = |reason: &String| {
            self.targets.iter().all(|target| target.strip_name_prefix(reason).is_none())
        };
        self.not_certifiable
            .iter()
            .any(|reason| is_general(reason) && !reason.contains(UNCERTIFIED_MARKER))
    }

    /// Whether a target was configured to run only Sonobuoy-style plugins, and no suite.
    pub fn has_only_plugins(&self, target: &TargetJson) -> bool {
        let merged_line = format!("{}: {ONLY_PLUGINS_REASON}", target.name);
        let is_marker = |line: &String| line == ONLY_PLUGINS_REASON || *line == merged_line;
        target.suite.is_none() && self.not_certifiable.iter().any(is_marker)
    }

    /// The part of the run that matters for certification: it omits plugin-only targets, unless there are no others.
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
    pub fn strip_name_prefix<'a>(&self, line: &'a str) -> Option<&'a str> {
        line.strip_prefix(&self.name)?.strip_prefix(": ")
    }
}

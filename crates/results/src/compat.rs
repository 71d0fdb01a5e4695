//! Recovers information that has no field of its own in `run.json` (the run's summary) or `triage.json` (retries and
//! known failures), by parsing the messages and names in those files. The wording of every Multibeam release is
//! accepted. The wordings in this module are part of the stored format, and must not change.
//!
//! A *target* is one cluster configuration under test. *Certification* is CNCF conformance certification.

mod methods;

use multibeam_model::compat::{Round, idle_waits, is_repeat_mode};
use multibeam_model::outcome::NotRunCause;

use crate::conclusion::Conclusion;
use crate::plugins::ONLY_PLUGINS_REASON;
use crate::problem::{Problem, ProblemKind};
use crate::run_json::{RunJson, STOPPED_CAUSE, TargetJson};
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

/// Parses a target's `cause` into a [`NotRunCause`], which does not distinguish a stop from a cancellation.
pub(crate) fn parse_cause(text: &str) -> NotRunCause {
    if text == STOPPED_CAUSE { NotRunCause::Cancelled } else { NotRunCause::of_text(text) }
}

/// Whether the `cause` of a target in a run that version 0.7 or older has merged says that one of its CI jobs was
/// stopped. Later versions give such a target no end time.
pub(crate) fn mentions_stop(cause: &str) -> bool {
    cause.contains("the run was stopped")
}

impl Summary<'_> {
    /// The `state` value in the output of `multibeam runs --json`. Scripts resume runs whose state is `left` (left
    /// unfinished), so every run that has a resume command gets that value, even if its directory is only a copy of the
    /// results.
    #[must_use]
    pub fn state_for_runs_json(&self) -> &'static str {
        match self.state {
            RunState::Starting | RunState::Finishing => RunState::Running.as_str(),
            RunState::Cancelled | RunState::NotStarted => RunState::Ended.as_str(),
            state if state.is_resumable() || self.resume_command.is_some() => "left",
            state => state.as_str(),
        }
    }
}

/// Whether a failure's `cause` is what version 0.7 or older wrote for a forced cancel. Later versions write no cause.
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == "the run was stopped by force"
}

/// The problems in an older `triage.json`, which stores them only as messages.
#[must_use]
pub fn legacy_problems(comparison: Option<&KnownFailureComparison>) -> Vec<Problem> {
    let messages = comparison.iter().flat_map(|comparison| &comparison.job_failure_reasons);
    messages.map(|reason| Problem::new(ProblemKind::LegacyMessage).with_subject(reason)).collect()
}

/// The conclusion's comparison with the known failures, with `only_known_failures` and `job_failure_reasons` filled in.
/// Both are derived values that scripts read.
pub(crate) fn known_failures_with_summary(
    conclusion: &Conclusion,
) -> Option<KnownFailureComparison> {
    conclusion.triage().known_failures.clone().map(|comparison| KnownFailureComparison {
        only_known_failures: conclusion.has_only_known_failures(),
        job_failure_reasons: conclusion.reasons(),
        ..comparison
    })
}

impl Triage {
    /// Whether the file records that all failures were known. [`Conclusion`] computes this value.
    #[must_use]
    pub fn has_only_known_failures(&self) -> bool {
        self.known_failures.as_ref().is_some_and(|comparison| comparison.only_known_failures)
    }
}

impl RunJson {
    /// Whether this is a run of `--repeat`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_repeated(&self) -> bool {
        is_repeat_mode(self.mode.as_ref())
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
    pub fn target_round<'a>(&self, target: &'a TargetJson) -> Round<'a> {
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
        let merged_line = format!("{}: {ONLY_PLUGINS_REASON}", target.name);
        let is_marker = |line: &String| line == ONLY_PLUGINS_REASON || *line == merged_line;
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

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::input::ArchiveInput as Input;
}

pub(crate) mod build_names {
    pub use crate::build::ProwBuild as Build;
}

pub(crate) mod export_names {
    pub use crate::export::ExportMetadata as Subject;
}

pub(crate) mod export_sonobuoy_names {
    pub use crate::export::sonobuoy::{
        CLUSTER_HEALTH_PATH as HEALTH, E2E_PLUGIN as E2E, INFO_PATH as INFO,
        RESULTS_FILE as RESULTS, SONOBUOY_VERSION as LAYOUT, SonobuoyItem as Item,
    };
}

pub(crate) mod export_testgrid_names {
    pub use crate::export::testgrid::{
        BUILD_FILE_PATHS as PLACES, build_number as build, finished_json as finished,
        started_json as started,
    };
}

pub(crate) mod layout_names {
    pub use crate::layout::{
        E2E_LOG as LOG, HTML_REPORT as PAGE, REPORT_JSON as REPORT,
        is_single_path_component as is_plain_name,
    };
}

pub(crate) mod plugins_names {
    pub use crate::plugins::{
        JOB_NODE_NAME as GLOBAL, ONLY_PLUGINS_REASON as ONLY_PLUGINS,
        PARTIAL_RESULTS_DIR as PARTIAL, PLUGIN_RESULTS_DIR as RESULTS, PluginState as State,
        apply_plugin_verdicts as conclude, latest_time as latest, worst_verdict as worst,
    };
}

pub(crate) mod run_json_names {
    pub use crate::run_json::{ForecastJson as PlannedJson, timestamp_from_go as timestamp};
}

pub(crate) mod status_names {
    pub use crate::status::{final_status as end_status, status_from_run_json as status_of};
}

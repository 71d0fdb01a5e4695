//! Compatibility with earlier releases. Adding a field to [`RunSpec`](crate::run::RunSpec) would break the public API,
//! so newer options are encoded in existing fields: environment variables, the run mode, and target names. Stored runs,
//! scripts, and older services rely on this encoding.

mod methods;

use crate::outcome::NotRunCause;
use crate::run::{RunMode, SuiteSpec, TargetSpec};

/// Makes discovery ask a suite for `--version`, which releases up to 0.3.0 always did.
pub const ASK_VERSION_VARIABLE: &str = "MULTIBEAM_ASK_VERSION";

/// The variable that [`run_as_ginkgo`] sets. Older services always behave as if it were set.
const AS_GINKGO_VARIABLE: &str = "MULTIBEAM_AS_GINKGO";

/// The mode of a repeated run, which stores each round as a separate target.
const REPEAT_MODE: &str = "repeat";

/// Whether an environment variable in a suite's settings is an option for the worker. Such variables are not passed to
/// the suite.
#[must_use]
pub fn is_worker_variable(variable: &str) -> bool {
    [idle_waits::VARIABLE, "MULTIBEAM_PROBE", AS_GINKGO_VARIABLE].contains(&variable)
}

/// Makes a suite run as under `ginkgo`: no flags about the cluster's nodes are added, and only serial specs run alone.
pub fn run_as_ginkgo(suite: &mut SuiteSpec) {
    suite.env.insert(AS_GINKGO_VARIABLE.to_owned(), "1".to_owned());
}

/// Whether [`run_as_ginkgo`] was called for a suite.
#[must_use]
pub fn runs_as_ginkgo(suite: &SuiteSpec) -> bool {
    suite.env.contains_key(AS_GINKGO_VARIABLE)
}

/// The mode of a run that runs each target `rounds` times.
#[must_use]
pub fn repeat_mode(rounds: u32) -> RunMode {
    let times = if rounds == 1 { "time" } else { "times" };
    let cannot_certify = Some(format!("it runs each spec {rounds} {times}"));
    RunMode { name: REPEAT_MODE.to_owned(), cannot_certify }
}

/// Whether this is the mode of a repeated run, whose stored targets are [`Round`]s.
#[must_use]
pub fn is_repeat_mode(mode: Option<&RunMode>) -> bool {
    mode.is_some_and(|mode| mode.name == REPEAT_MODE)
}

/// One repetition of a target in a repeated run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Round<'a> {
    /// The user's name of the target.
    pub target: &'a str,
    /// The round's number, starting at 1.
    pub number: u32,
}

impl<'a> Round<'a> {
    /// Parses a stored target name such as `east#2`. In a run without rounds, every target is round 1.
    #[must_use]
    pub fn parse(mode: Option<&RunMode>, name: &'a str) -> Self {
        let parts = name.rsplit_once('#').filter(|_| is_repeat_mode(mode));
        let round =
            parts.and_then(|(target, number)| Some(Self { target, number: number.parse().ok()? }));
        round.unwrap_or(Self { target: name, number: 1 })
    }

    /// The target that is stored for round `number` of `target`.
    #[must_use]
    pub fn stored_target(target: &TargetSpec, number: u32) -> TargetSpec {
        let name = format!("{}#{number}", target.name);
        TargetSpec {
            name,
            dir_name: format!("{}-round-{number}", target.dir_name),
            ..target.clone()
        }
    }

    /// Recovers the user's target from the target that is stored for this round.
    #[must_use]
    pub fn original_target(self, stored: &TargetSpec) -> TargetSpec {
        let dir = stored.dir_name.strip_suffix(&format!("-round-{}", self.number));
        let dir_name = dir.unwrap_or(&stored.dir_name).to_owned();
        TargetSpec { name: self.target.to_owned(), dir_name, ..stored.clone() }
    }
}

/// The `--skip-idle-waits` option, which creates placeholder pods so that serial specs do not wait a minute for add-on
/// pods that the cluster lacks.
pub mod idle_waits {
    use crate::run::{RunMode, RunSpec, SuiteSpec};

    /// The variable in the settings of a suite that turns the option on. Older workers ignore it.
    pub const VARIABLE: &str = "MULTIBEAM_SKIP_IDLE_WAITS";

    /// The suite label that marks the report files of a run with this option, even after they are copied elsewhere.
    pub const LABEL: &str = "multibeam-skip-idle-waits";

    /// Why a run with this option cannot be used for certification.
    pub const NOT_CERTIFIABLE: &str = "it skips idle waits with placeholder pods";

    /// Whether the option is on for a suite.
    pub fn are_skipped(suite: &SuiteSpec) -> bool {
        suite.env.get(VARIABLE).is_some_and(|value| value == "1")
    }

    /// Whether the user's own variables turn the option on.
    pub fn is_enabled_in(env: &[(String, String)]) -> bool {
        env.iter().any(|(name, value)| name == VARIABLE && value == "1")
    }

    /// Turns the option on for a suite.
    pub fn enable_skipping(suite: &mut SuiteSpec) {
        suite.env.insert(VARIABLE.to_owned(), "1".to_owned());
    }

    /// Marks a run that uses the option as not certifiable by giving it a mode, unless it already has one. This also
    /// works with older services, which do not know the option but copy every mode's warning to `run.json`.
    pub fn set_run_mode(run: &mut RunSpec) {
        if run.targets.iter().any(|target| are_skipped(&target.suite)) {
            let cannot_certify = Some(NOT_CERTIFIABLE.to_owned());
            run.mode.get_or_insert(RunMode { name: "skip-idle-waits".to_owned(), cannot_certify });
        }
    }
}

impl NotRunCause {
    /// Parses a cause from its `Display` text. Even if the text is ambiguous, the result displays as the same text.
    #[must_use]
    pub fn of_text(text: &str) -> Self {
        let without_detail = [Self::FailFast, Self::Aborted, Self::Cancelled];
        if let Some(without_detail) =
            without_detail.into_iter().find(|cause| cause.to_string() == text)
        {
            return without_detail;
        }
        let with_detail: [fn(String) -> Self; 2] = [Self::BeforeSuiteFailed, Self::NoCluster];
        let detail =
            |variant: fn(String) -> Self| text.strip_prefix(&variant(String::new()).to_string());
        let parsed = with_detail
            .into_iter()
            .find_map(|variant| detail(variant).map(|detail| variant(detail.to_owned())));
        parsed.unwrap_or_else(|| Self::Refused(text.to_owned()))
    }
}

/// The warning that some clusters have no worker. It is sent as plain warning text, because the event and status types
/// cannot be extended. Other releases parse the text, so it must not change.
pub(crate) struct MissingWorkers<'a> {
    pub(crate) clusters: Vec<&'a str>,
}

impl<'a> MissingWorkers<'a> {
    const PREFIX: &'static str = "waiting for a worker of cluster ";

    pub(crate) fn encode(&self) -> String {
        format!("{}{}", Self::PREFIX, self.clusters.join(", "))
    }

    /// Returns `None` for any other warning.
    pub(crate) fn decode(warning: &'a str) -> Option<Self> {
        Some(Self { clusters: warning.strip_prefix(Self::PREFIX)?.split(", ").collect() })
    }
}

/// The start of the warning that accompanies [`MissingWorkers`], whose text cannot grow.
pub(crate) const CLUSTERS_WITH_WORKERS_PREFIX: &str = "clusters with a worker: ";

pub(crate) fn names_clusters_with_workers(warning: &str) -> bool {
    warning.starts_with(CLUSTERS_WITH_WORKERS_PREFIX)
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod command_names {
    pub use crate::command::PayloadPart as Part;
    pub use crate::command::ReportId as PartOf;
}

pub(crate) mod counted_names {
    pub use crate::counted::LedgerCounts as Counted;
}

pub(crate) mod event_names {
    pub use crate::event::EventKind as What;
}

pub(crate) mod link_names {
    pub use crate::link::{
        DiscoverySummary as Prepared, ProcessEvent as ProcessNews, StopMode as StopHow,
    };
}

pub(crate) mod measurement_names {
    pub use crate::measurement::SpecTiming as Took;
}

pub(crate) mod plan_names {
    pub use crate::plan::InitialForecast as Planned;
}

pub(crate) mod record_names {
    pub use crate::record::LedgerRunEntry as RunLine;
    pub use crate::record::{CancellationRecord as Cancelled, CleanupRecord as Cleaned};
}

pub(crate) mod remark_names {
    pub use crate::remark::SpecWait as Waiting;
}

pub(crate) mod spec_text_names {
    pub use crate::spec_text::matches_query as finds;
    pub use crate::spec_text::{
        collapse_white_space as squeeze, lowercase_without_tags as fold,
        without_ginkgo_suffixes as without_lists,
    };
}

pub(crate) mod status_names {
    pub use crate::status::UnsealedAttempt as Unsealed;
    pub use crate::status::{
        QueueReason as Queue, RemainingTimeEstimate as Outlook, UnresponsivePeriod as Silence,
        missing_workers_warning as waiting_for,
    };
}

pub(crate) mod root_names {
    pub use crate::outcome::NotRunCause as Cause;
}

pub(crate) mod cleanup_names {
    pub use crate::cleanup::{
        not_removed_line as not_removed, not_started_line as not_begun, removed_line as removed,
    };
}

pub(crate) mod github_names {
    pub use crate::github::{
        escape_legacy_commands as no_command, escape_message as data, escape_property as property,
    };
}

pub(crate) mod markdown_names {
    pub use crate::markdown::code_block as block;
}

pub(crate) mod outcome_names {
    pub use crate::outcome::NotRunCause as Cause;
}

pub(crate) mod same_tests_names {
    pub use crate::same_tests::newest_test_names as same_tests;
}

pub(crate) mod secrets_names {
    pub use crate::secrets::ENCRYPTED_PREFIX as ENCRYPTED;
}

pub(crate) mod timeline_names {
    pub use crate::timeline::{LostAttemptSpan as Loss, TimelineRecorder as Recorder};
}

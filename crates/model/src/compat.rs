//! How options are written into a [`RunSpec`](crate::run::RunSpec), which cannot get new fields: as variables, modes,
//! and names. Stored runs, scripts, and services of earlier releases rely on these bytes.

use crate::outcome::Cause;
use crate::run::{RunMode, SuiteSpec, TargetSpec};

/// Makes discovery ask a suite for `--version`, which releases up to 0.3.0 always did.
pub const ASK_VERSION: &str = "MULTIBEAM_ASK_VERSION";

/// Makes the engine treat Kubernetes' suite as `ginkgo` does. Older services do that anyway.
const AS_GINKGO: &str = "MULTIBEAM_AS_GINKGO";

/// The mode of a run whose targets are rounds.
const REPEAT_MODE: &str = "repeat";

/// Whether a variable in the settings of a suite is an option for its worker. The suite does not get it.
#[must_use]
pub fn is_for_worker(variable: &str) -> bool {
    [idle_waits::VARIABLE, "MULTIBEAM_PROBE", AS_GINKGO].contains(&variable)
}

/// Has a suite run as under `ginkgo`: it gets no flags for its nodes, and only its serial specs run alone.
pub fn run_as_ginkgo(suite: &mut SuiteSpec) {
    suite.env.insert(AS_GINKGO.to_owned(), "1".to_owned());
}

/// Whether [`run_as_ginkgo`] was called for a suite.
#[must_use]
pub fn runs_as_ginkgo(suite: &SuiteSpec) -> bool {
    suite.env.contains_key(AS_GINKGO)
}

/// The mode of a run that has so many rounds of each target.
#[must_use]
pub fn repeat_mode(rounds: u32) -> RunMode {
    let times = if rounds == 1 { "time" } else { "times" };
    let cannot_certify = Some(format!("it runs each spec {rounds} {times}"));
    RunMode { name: REPEAT_MODE.to_owned(), cannot_certify }
}

/// Whether the targets of a run with this mode are rounds.
#[must_use]
pub fn has_rounds(mode: Option<&RunMode>) -> bool {
    mode.is_some_and(|mode| mode.name == REPEAT_MODE)
}

/// One of the times that a target runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Round<'a> {
    /// The user's name of the target.
    pub target: &'a str,
    /// From 1.
    pub number: u32,
}

impl<'a> Round<'a> {
    /// The round that is stored under a name in a run with this mode.
    #[must_use]
    pub fn read(mode: Option<&RunMode>, name: &'a str) -> Self {
        let parts = name.rsplit_once('#').filter(|_| has_rounds(mode));
        let round =
            parts.and_then(|(target, number)| Some(Self { target, number: number.parse().ok()? }));
        round.unwrap_or(Self { target: name, number: 1 })
    }

    /// A round of a target as it is stored.
    #[must_use]
    pub fn store(target: &TargetSpec, number: u32) -> TargetSpec {
        let name = format!("{}#{number}", target.name);
        TargetSpec {
            name,
            dir_name: format!("{}-round-{number}", target.dir_name),
            ..target.clone()
        }
    }

    /// The user's target, from this round as it is stored.
    #[must_use]
    pub fn restore(self, stored: &TargetSpec) -> TargetSpec {
        let dir = stored.dir_name.strip_suffix(&format!("-round-{}", self.number));
        let dir_name = dir.unwrap_or(&stored.dir_name).to_owned();
        TargetSpec { name: self.target.to_owned(), dir_name, ..stored.clone() }
    }
}

/// `--skip-idle-waits`.
pub mod idle_waits {
    use crate::run::{RunMode, RunSpec, SuiteSpec};

    /// The variable in the settings of a suite that turns the option on. Older workers ignore it.
    pub const VARIABLE: &str = "MULTIBEAM_SKIP_IDLE_WAITS";

    /// The suite label that marks the report files of such a run, wherever they are copied to.
    pub const LABEL: &str = "multibeam-skip-idle-waits";

    /// Why such a run cannot be used for a certificate.
    pub const NOT_CERTIFIABLE: &str = "it skips idle waits with placeholder pods";

    /// Whether the option is on for a suite.
    pub fn are_skipped(suite: &SuiteSpec) -> bool {
        suite.env.get(VARIABLE).is_some_and(|value| value == "1")
    }

    /// Whether the user's own variables turn the option on.
    pub fn is_among(env: &[(String, String)]) -> bool {
        env.iter().any(|(name, value)| name == VARIABLE && value == "1")
    }

    /// Turns the option on for a suite.
    pub fn skip(suite: &mut SuiteSpec) {
        suite.env.insert(VARIABLE.to_owned(), "1".to_owned());
    }

    /// Gives a run with the option a mode. Older services do not know the option, but they write the warning of a
    /// mode into `run.json`.
    pub fn mark(run: &mut RunSpec) {
        if run.targets.iter().any(|target| are_skipped(&target.suite)) {
            let cannot_certify = Some(NOT_CERTIFIABLE.to_owned());
            run.mode.get_or_insert(RunMode { name: "skip-idle-waits".to_owned(), cannot_certify });
        }
    }
}

impl Cause {
    /// Finds the cause that has this text. If several could, the result still has the same text.
    #[must_use]
    pub fn of_text(text: &str) -> Self {
        let plain = [Self::FailFast, Self::Aborted, Self::Cancelled];
        if let Some(plain) = plain.into_iter().find(|cause| cause.to_string() == text) {
            return plain;
        }
        let with: [fn(String) -> Self; 2] = [Self::BeforeSuiteFailed, Self::NoCluster];
        let rest = |of: fn(String) -> Self| text.strip_prefix(&of(String::new()).to_string());
        let found = with.into_iter().find_map(|of| rest(of).map(|rest| of(rest.to_owned())));
        found.unwrap_or_else(|| Self::Refused(text.to_owned()))
    }
}

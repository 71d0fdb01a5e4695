//! The metadata that the Sonobuoy and TestGrid exports need about a target.

use std::collections::BTreeMap;

use multibeam_ginkgo::render::ReportDialect;
use multibeam_ginkgo::version::Version;
use multibeam_model::outcome::Verdict;

use crate::run_json::{RunJson, TargetJson};

/// The target that is being exported, as `run.json` describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportMetadata {
    /// The run's id.
    pub run: String,
    /// The target's name.
    pub target: String,
    /// The target's labels.
    pub labels: BTreeMap<String, String>,
    /// When the target started, in seconds since 1970.
    pub started: i64,
    /// When the target ended; `None` if it has not.
    pub ended: Option<i64>,
    /// The target's verdict.
    pub verdict: Option<Verdict>,
    /// Whether the run was cancelled.
    pub cancelled: bool,
    /// The version that the suite reports.
    pub suite_version: Option<String>,
    /// The Ginkgo that the suite was built with.
    pub ginkgo: Version,
    /// The arguments that the suite was given.
    pub arguments: Vec<String>,
}

impl ExportMetadata {
    /// The metadata of a target; `None` if the target has no suite, or its specs were never listed.
    pub fn of(run: &RunJson, target: &TargetJson) -> Option<Self> {
        target.suite.as_ref().map(|_| Self::of_any(run, target))
    }

    /// The metadata of a target, even if it has no suite.
    pub fn of_any(run: &RunJson, target: &TargetJson) -> Self {
        let suite = target.suite.as_ref();
        // Without an exact version, the text is a range such as "2.12.0 or newer, older than 2.18.0".
        let ginkgo = suite.and_then(|suite| Version::parse(suite.ginkgo.split(' ').next()?));
        Self {
            run: run.run.clone(),
            target: target.name.clone(),
            labels: target.labels.clone(),
            started: target.started.unwrap_or(run.started).to_unix().0,
            ended: target.ended.map(|ended| ended.to_unix().0),
            verdict: target.verdict,
            cancelled: run.cancelled_by.is_some(),
            suite_version: suite.and_then(|suite| suite.version.clone()),
            ginkgo: ginkgo.unwrap_or(ReportDialect::OLDEST),
            arguments: suite.map(|suite| suite.arguments.clone()).unwrap_or_default(),
        }
    }
}

//! What the summary of a run shows of its HTML report.

use std::path::PathBuf;

use multibeam_reader::Run;

use crate::clusters::ClusterBreakdown;
use crate::input::ConformanceAnswer;

/// The path and the findings of a run's HTML report.
#[derive(Debug, Default)]
pub struct HtmlReport {
    /// The path of the HTML file, if it was written.
    pub page: Option<PathBuf>,
    /// The results of the run.
    pub results: Run,
    /// For each target, a sentence for each filter that matches no spec.
    pub unmatched_filters: Vec<Vec<String>>,
    /// Results per cluster, for targets with several clusters.
    pub by_cluster: Vec<ClusterBreakdown>,
    /// Whether each target can be certified; empty if the run neither requests nor qualifies for certification.
    pub certification: Vec<CertificationAnswer>,
}

/// Whether one target of a run can be certified.
#[derive(Clone, Debug)]
pub struct CertificationAnswer {
    /// The name of the target.
    pub target: String,
    /// The answer.
    pub answer: ConformanceAnswer,
    /// The number of required tests that passed and, unless the target is certifiable, the reasons why not.
    pub details: Vec<String>,
    /// Whether the suite's own list stood in for the required tests of its release.
    pub uses_suite_list: bool,
}

impl CertificationAnswer {
    /// Whether the target can be certified.
    pub fn is_certifiable(&self) -> bool {
        self.answer == ConformanceAnswer::Yes
    }

    /// The answer in a few words.
    pub fn headline(&self) -> &'static str {
        match self.answer {
            ConformanceAnswer::Yes => "the results can be used for certification",
            ConformanceAnswer::No => "the results cannot be used for certification",
            ConformanceAnswer::Unknown => {
                "cannot tell whether the results can be used for certification"
            }
        }
    }
}

//! What the summary of a run needs of its files: where the page is, and why specs failed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use multibeam_model::spec_text::squeeze;
use multibeam_reader::limits::SUMMARY;
use multibeam_reader::roster::Omissions;
use multibeam_report::causes::{Known, causes};
use multibeam_report::input::Run;
use multibeam_report::reading::Failure;
use multibeam_results::TargetJson;
use multibeam_results::layout::RUN_JSON;
use serde::{Deserialize, Serialize};

use super::own::reported;
use crate::results::runs::read::RunResults;
use crate::support::files::read;

/// The page of a run, and the failures in its reports.
#[derive(Debug, Default)]
pub struct Written {
    /// The page, if there is one.
    pub page: Option<PathBuf>,
    /// The causes that are known, the most frequent first.
    pub causes: Vec<KnownCause>,
    /// The failures, by the index of their target.
    failures: Vec<Vec<Failure>>,
    /// What did not run, by the index of its target.
    #[doc(hidden)]
    pub omissions: Vec<Omissions>,
}

/// A known cause of failures, as in `run.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCause {
    /// What is wrong.
    pub title: String,
    /// What the cluster has shown of it; empty if only the text of the failures shows it.
    pub proof: Vec<String>,
    /// The nodes where it was seen.
    pub nodes: Vec<String>,
    /// What to do.
    pub advice: String,
    /// The specs that failed for this cause.
    pub specs: Vec<String>,
}

/// The part of `run.json` that has the causes.
#[derive(Default, Serialize, Deserialize)]
struct Causes {
    causes: Vec<KnownCause>,
}

// === impl Written ===

impl Written {
    /// Takes the failures from what has been read for the page.
    pub(super) fn new(run: Run, omissions: Vec<Omissions>, page: PathBuf) -> Self {
        let known = causes(&run).into_iter().filter_map(|cause| {
            let Known { title, advice, proof, nodes } = cause.known?;
            let specs = cause.members.iter().map(|spec| spec.name.to_owned()).collect();
            Some(KnownCause { title, proof, nodes: Vec::from_iter(nodes), advice, specs })
        });
        let causes = known.collect();
        let failures = run.targets.into_iter().map(|target| target.reported.failures);
        Self { page: Some(page), causes, failures: failures.collect(), omissions }
    }

    /// Reads the reports of the targets. A summary does not fail if one cannot be read.
    pub(super) fn read(found: &RunResults, page: Option<PathBuf>) -> Self {
        let reports =
            found.summary.targets.iter().map(|target| reported(found, target).unwrap_or_default());
        let (failures, omissions) =
            reports.map(|(reported, omissions)| (reported.failures, omissions)).unzip();
        let summary = read(&found.directory.join(RUN_JSON), SUMMARY as usize).unwrap_or_default();
        let Causes { causes } = serde_json::from_slice(&summary).unwrap_or_default();
        Self { page, causes, failures, omissions }
    }

    /// The text of a `run.json` with the causes as its first key. All else stays as it is.
    #[must_use]
    pub fn with_causes(&self, summary: &str) -> String {
        let has_them = self.causes.is_empty() || serde_json::from_str::<Causes>(summary).is_ok();
        let own = serde_json::to_string_pretty(&Causes { causes: self.causes.clone() })
            .unwrap_or_default();
        match own.strip_suffix("\n}").zip(summary.strip_prefix('{')) {
            Some((causes, rest)) if !has_them => format!("{causes},{rest}"),
            _ => summary.to_owned(),
        }
    }

    /// The message of a failure for a summary. If no cause is known, a last line says where the spec stood.
    #[doc(hidden)]
    #[must_use]
    pub fn message(&self, failure: &Failure) -> String {
        let has_cause = self.causes.iter().any(|cause| cause.specs.contains(&failure.name));
        match failure.stood_at().filter(|_| !has_cause) {
            Some(stood) => {
                format!("{}\nno cause is known; the spec stood for {stood}", failure.message)
            }
            None => failure.message.clone(),
        }
    }

    /// The failures of the target with this index, each with the text of its spec in run.json.
    pub fn failures<'a>(
        &'a self,
        index: usize,
        target: &'a TargetJson,
    ) -> Vec<(&'a str, &'a Failure)> {
        // Versions of Ginkgo join texts with different white space.
        let wanted =
            target.failures.iter().map(|failed| (squeeze(&failed.spec), failed.spec.as_str()));
        let mut wanted: BTreeMap<String, &str> = wanted.collect();
        let failures = self.failures.get(index).into_iter().flatten();
        failures.filter_map(|test| Some((wanted.remove(&squeeze(&test.name))?, test))).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn causes_lead_a_summary_and_are_added_once() {
        let summary = "{\n  \"format\": 1\n}\n";
        assert_eq!(Written::default().with_causes(summary), summary);
        let written = Written { causes: vec![KnownCause::default()], ..Written::default() };
        let once = written.with_causes(summary);
        assert!(
            once.starts_with("{\n  \"causes\": [") && once.ends_with("],\n  \"format\": 1\n}\n"),
            "{once}"
        );
        assert_eq!(written.with_causes(&once), once);
    }

    #[test]
    fn failures_are_found_whatever_white_space_their_names_have() {
        let target: TargetJson = serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["c"], "sessions": [], "lostAttempts": [],
            "failures": [{"spec": "a  b", "state": "failed"}, {"spec": "lost", "state": "interrupted"}],
        }))
        .unwrap();
        assert!(Written::default().failures(0, &target).is_empty(), "there is no report");
        let failure = |name: &str| Failure { name: name.to_owned(), ..Failure::default() };
        let failures = vec![vec![failure("[BeforeSuite] a b"), failure("a b")]];
        let written = Written { failures, ..Written::default() };
        assert_eq!(written.failures(0, &target), [("a  b", &failure("a b"))]);
    }
}

//! Reads the report of `--ginkgo.dry-run --ginkgo.json-report=F`: all specs, whether they would run, and the
//! configuration, including what the suite sets itself.

use std::collections::BTreeMap;

use bytes::Bytes;
use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};
use thiserror::Error;

use crate::probe::{ListedSpec, ProbeOutcome};
pub use crate::protocol::{PreRunStats, SuiteHeader}; // Re-exported for compatibility.
use crate::spec::{SpecHeader, SpecState};

/// Why a dry run cannot be read.
#[derive(Debug, Error, Hinted)]
pub enum DryRunError {
    /// The report is not a list of reports as Ginkgo writes it.
    #[message("expected the JSON report of a Ginkgo dry run")]
    #[hint("the suite may have ended before the report was complete")]
    Json(#[from] serde_json::Error),
    /// The report is not about exactly one suite.
    #[message("expected the report of one suite, got {found}")]
    Suites {
        /// How many reports the file has.
        found: usize,
    },
}

/// A dry run: all specs of a suite in the order in which a single process would run them.
#[derive(Debug, Clone)]
pub struct DryRun {
    /// The suite and its configuration.
    pub suite: SuiteHeader,
    /// The JSON of all of the report's fields except the specs.
    pub suite_json: String,
    /// The specs, without suite nodes.
    pub specs: Vec<PlannedSpec>,
    /// Raw reports of the suite nodes.
    pub suite_nodes: Vec<Bytes>,
}

/// A spec of the dry run.
#[derive(Debug, Clone)]
pub struct PlannedSpec {
    /// Parsed fields.
    pub header: SpecHeader,
    /// The complete report as written, a slice of the file.
    pub raw: Bytes,
}

/// Whether the filters select a spec.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Selection {
    /// The spec will run.
    Selected,
    /// A filter or programmatic focus leaves the spec out.
    Skipped,
    /// The spec is marked as pending, and reported as such whatever the filters say.
    Pending,
}

impl PlannedSpec {
    /// Whether the filters select the spec.
    pub fn selection(&self) -> Selection {
        match self.header.state {
            SpecState::Pending => Selection::Pending,
            SpecState::Skipped => Selection::Skipped,
            _ => Selection::Selected,
        }
    }
}

impl DryRun {
    /// Parses the JSON report of a dry run. The raw spec reports are slices of `file`.
    ///
    /// # Errors
    /// [`DryRunError`].
    pub fn parse(file: &Bytes) -> Result<Self, DryRunError> {
        let mut reports: Vec<BTreeMap<String, &RawValue>> = serde_json::from_slice(file)?;
        let [fields] = &mut reports[..] else {
            return Err(DryRunError::Suites { found: reports.len() });
        };
        // The specs are nearly all of the file, so the header is read without them.
        let raw_specs = fields.remove("SpecReports").map_or("null", RawValue::get);
        let raw_specs: Option<Vec<&RawValue>> = serde_json::from_str(raw_specs)?;
        let suite_json = serde_json::to_string(fields)?;
        let suite = serde_json::from_str(&suite_json)?;

        let mut dry_run = Self { suite, suite_json, specs: Vec::new(), suite_nodes: Vec::new() };
        for raw in raw_specs.unwrap_or_default() {
            let header: SpecHeader = serde_json::from_str(raw.get())?;
            let raw = file.slice_ref(raw.get().as_bytes());
            if header.is_spec() {
                dry_run.specs.push(PlannedSpec { header, raw });
            } else {
                dry_run.suite_nodes.push(raw);
            }
        }
        Ok(dry_run)
    }
}

/// Builds a dry run's report from a probe: a parallel run that lists the specs without running any node.
/// `single_process_order` has the indexes of the probe's specs in the order in which a single process would run them.
/// Suite nodes, and anything that reporting nodes add, are left out. `interceptor_mode` is the user's
/// `--ginkgo.output-interceptor-mode`.
///
/// # Errors
/// If a report is not as Ginkgo sends it.
pub fn report_from_probe(
    probe: &ProbeOutcome,
    single_process_order: &[usize],
    interceptor_mode: Option<String>,
) -> Result<Bytes, DryRunError> {
    let mut fields: BTreeMap<&str, &RawValue> = serde_json::from_slice(&probe.suite.raw)?;
    let config = fields.get("SuiteConfig").map_or("{}", |config| config.get());
    let mut config: Map<String, Value> = serde_json::from_str(config)?;
    // A dry run is a single process without a server.
    let overrides = json!({"DryRun": true, "ParallelTotal": 1, "ParallelHost": ""});
    config.extend(overrides.as_object().cloned().unwrap_or_default());
    config.extend(interceptor_mode.map(|mode| ("OutputInterceptorMode".to_owned(), mode.into())));
    let config = to_raw_value(&config)?;
    let succeeded = to_raw_value(&true)?;
    fields.extend([("SuiteConfig", &*config), ("SuiteSucceeded", &*succeeded)]);
    let listed: Vec<&ListedSpec> = probe.specs().collect();
    let specs = single_process_order
        .iter()
        .map(|index| dry_run_spec_report(listed[*index]))
        .collect::<Result<Vec<_>, _>>()?;
    let specs = to_raw_value(&specs)?;
    fields.insert("SpecReports", &specs);
    Ok(serde_json::to_vec(&[fields])?.into())
}

/// Converts a spec's report from a probe to what a dry run would report: a selected spec has passed, and no spec runs
/// in parallel. All other bytes are preserved.
fn dry_run_spec_report(listed: &ListedSpec) -> Result<Box<RawValue>, DryRunError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct RewrittenFields<'a> {
        #[serde(borrow)]
        state: Option<&'a RawValue>,
        #[serde(borrow)]
        running_in_parallel: Option<&'a RawValue>,
    }
    let text = serde_json::from_slice::<&RawValue>(&listed.raw)?.get();
    let fields: RewrittenFields<'_> = serde_json::from_str(text)?;
    let state = match (listed.selected, listed.header.state) {
        (true, _) => Some("\"passed\""),
        // An unselected spec can be `passed` if its report was reused from an earlier dry run with different filters.
        (false, SpecState::Passed) => Some("\"skipped\""),
        (false, _) => None,
    };
    let state = fields.state.map(RawValue::get).zip(state);
    let parallel = fields.running_in_parallel.map(|old| (old.get(), "false"));
    let mut replacements: Vec<(usize, &str, &str)> = [state, parallel]
        .into_iter()
        .flatten()
        .map(|(old, new)| (old.as_ptr().addr() - text.as_ptr().addr(), old, new))
        .collect();
    replacements.sort_unstable();
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for (offset, old, new) in replacements {
        out.push_str(&text[copied..offset]);
        out.push_str(new);
        copied = offset + old.len();
    }
    out.push_str(&text[copied..]);
    Ok(RawValue::from_string(out)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::version::Version;

    const FILE: &str = r#"[{"SuitePath":"/s","SuiteDescription":"zoo","SuiteHasProgrammaticFocus":true,
        "SuiteComponentSemVerConstraints":null,
        "PreRunStats":{"TotalSpecs":3,"SpecsThatWillRun":1},
        "SuiteConfig":{"RandomSeed":7,"FocusStrings":["a","b"],"SkipStrings":null,"LabelFilter":"x",
          "PollProgressAfter":0,"GracePeriod":30000000000,"MustPassRepeatedly":0,"FailOnEmpty":false,
          "SemVerFilter":"","Timeout":3600000000000},
        "SpecReports":[{"LeafNodeType":"BeforeSuite","State":"passed"},
          {"LeafNodeType":"It","LeafNodeText":"one","State":"passed"},
          {"LeafNodeType":"It","LeafNodeText":"two","State":"skipped"},
          { "LeafNodeType":"It","LeafNodeText":"three","State":"pending"}]}]"#;

    #[test]
    fn reads_a_suite() {
        let dry_run = DryRun::parse(&Bytes::from_static(FILE.as_bytes())).unwrap();
        assert_eq!(dry_run.suite.suite_description, "zoo");
        assert!(dry_run.suite.suite_has_programmatic_focus);
        assert_eq!(dry_run.suite.suite_config.focus_strings, ["a", "b"]);
        assert_eq!(dry_run.suite.suite_config.random_seed, 7);
        assert_eq!(dry_run.suite.ginkgo.at_least, Version::new(2, 28, 0));
        assert_eq!(dry_run.suite.ginkgo.below, Some(Version::new(2, 32, 0)));
        let selections: Vec<_> = dry_run.specs.iter().map(PlannedSpec::selection).collect();
        assert_eq!(selections, [Selection::Selected, Selection::Skipped, Selection::Pending]);
        assert_eq!(dry_run.suite_nodes.len(), 1);
        assert!(dry_run.specs[2].raw.starts_with(b"{ \"Leaf"));
    }

    #[test]
    fn an_incomplete_or_different_file_is_an_error() {
        for end in 0..FILE.len() {
            assert!(DryRun::parse(&Bytes::from_static(&FILE.as_bytes()[..end])).is_err(), "{end}");
        }
        let none = DryRun::parse(&Bytes::from_static(b"[]"));
        assert!(matches!(none, Err(DryRunError::Suites { found: 0 })));
    }
}

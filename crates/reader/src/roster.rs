//! Tracks the specs of a suite that were not selected, and why. Only Ginkgo's reports list such specs.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::labels::LabelFilter;
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_ginkgo::spec::SpecState;
pub use multibeam_ginkgo::terms::{SpecPatternMatcher, split_alternatives};
pub use multibeam_run_format::context::{CLUSTER_FACT_PREFIX, SkipWithReason};
use serde::{Deserialize, Serialize};

use crate::limits::MAX_ROSTER_BYTES;

/// The specs of a target's suites that were not selected. It is empty if no result file is from Ginkgo.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpecRoster {
    /// The specs that filters left out.
    pub filtered: BTreeSet<String>,
    /// The specs that the source marks as pending.
    pub pending: BTreeSet<String>,
    /// Whether the lists are unreliable: specs that look unselected may belong to another shard or may have been
    /// skipped by `--fail-fast`, or the memory limit was reached.
    pub is_partial: bool,
    /// The filters that selected the specs.
    pub filters: Filters,

    /// The unselected specs, grouped by their labels. `add_suites` narrows this to the specs that pass the label
    /// filter, which were therefore excluded by some other filter.
    unselected_by_labels: BTreeMap<Vec<String>, Vec<String>>,
    /// The approximate memory use, which [`MAX_ROSTER_BYTES`] limits.
    pub(crate) bytes: usize,
}

/// The filters that selected the specs of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filters {
    /// The description of the suite. Ginkgo prepends it to a spec's text before matching focus and skip patterns.
    pub description: String,
    /// The `--focus` patterns.
    pub focus: Vec<String>,
    /// The `--skip` patterns.
    pub skip: Vec<String>,
    /// The label filter and the focused files, which cannot be evaluated against spec names.
    #[serde(rename = "others")]
    pub non_name_filters: Vec<String>,
    /// The skips for which the run file gives a reason.
    #[serde(rename = "explained")]
    pub explained_skips: Vec<SkipWithReason>,
    /// The unselected specs that pass the label filter, but match one of `explained_skips`.
    #[serde(rename = "labelled")]
    pub label_selected_skipped_specs: BTreeSet<String>,
}

impl SpecRoster {
    /// Adds an unselected spec of a JSON report.
    pub(crate) fn add(&mut self, summary: &SpecSummary) {
        let name = summary.name();
        let label_bytes = summary.labels.iter().map(|label| label.len() + size_of::<String>());
        if self.try_reserve(name.len() + label_bytes.sum::<usize>()) {
            self.unselected_by_labels.entry(summary.labels.clone()).or_default().push(name.clone());
        }
        self.add_unselected(name, summary.state == SpecState::Pending);
    }

    /// Whether the suite has a spec of this name that was not selected.
    pub fn contains(&self, name: &str) -> bool {
        self.filtered.contains(name) || self.pending.contains(name)
    }

    /// Takes the filters from the suites of a JSON report.
    pub(crate) fn add_suites(&mut self, suites: &[SuiteHeader]) {
        let has_stopped =
            |suite: &SuiteHeader| suite.suite_config.fail_fast && !suite.suite_succeeded;
        self.is_partial |= suites.iter().any(has_stopped);
        let Some(suite) = suites.first() else { return };
        let config = &suite.suite_config;
        let others = config.focus_files.iter().chain([&config.label_filter]);
        self.filters = Filters {
            description: suite.suite_description.clone(),
            focus: config.focus_strings.clone(),
            skip: config.skip_strings.clone(),
            non_name_filters: others.filter(|filter| !filter.is_empty()).cloned().collect(),
            ..Filters::default()
        };
        let filter = LabelFilter::parse(&config.label_filter).ok();
        let filter = filter.filter(|filter| !filter.is_empty() && config.focus_files.is_empty());
        self.unselected_by_labels.retain(|labels, _| {
            let labels = [&labels[..], &suite.suite_labels].concat();
            filter.as_ref().and_then(|filter| filter.matches(&labels)) == Some(true)
        });
    }

    /// Adds the skips for which the run file gives a reason.
    pub(crate) fn set_explained_skips(&mut self, skips: Vec<SkipWithReason>) {
        let matcher = |skip: &SkipWithReason| {
            SpecPatternMatcher::new(&skip.pattern, &self.filters.description)
        };
        let matchers: Vec<_> = skips.iter().filter_map(matcher).collect();
        let labelled = std::mem::take(&mut self.unselected_by_labels).into_values().flatten();
        self.filters.label_selected_skipped_specs =
            labelled.filter(|name| matchers.iter().any(|skip| skip.matches(name))).collect();
        self.filters.explained_skips = skips;
    }

    pub(crate) fn add_unselected(&mut self, name: String, is_pending: bool) {
        if self.try_reserve(name.len()) {
            if is_pending { &mut self.pending } else { &mut self.filtered }.insert(name);
        }
    }

    fn try_reserve(&mut self, bytes: usize) -> bool {
        // An entry needs memory even if its name is empty.
        self.bytes = self.bytes.saturating_add(bytes + size_of::<String>());
        self.is_partial |= self.bytes > MAX_ROSTER_BYTES;
        self.bytes <= MAX_ROSTER_BYTES
    }

    /// Merges in the roster from another file of the same target.
    pub(crate) fn extend(&mut self, other: Self) {
        self.filtered.extend(other.filtered);
        self.pending.extend(other.pending);

        self.is_partial |= other.is_partial;
        if self.filters == Filters::default() {
            self.filters = other.filters;
        }
    }
}

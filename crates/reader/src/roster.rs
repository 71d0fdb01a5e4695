//! Tracks all specs of a suite, including those that did not run, and why. Only Ginkgo's reports list such specs.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_ginkgo::labels::LabelFilter;
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_ginkgo::spec::SpecState;
pub use multibeam_ginkgo::terms::{SpecPatternMatcher, split_alternatives};
pub use multibeam_run_format::context::{CLUSTER_FACT_PREFIX, SkipWithReason};
use multibeam_text::{truncate_to_bytes, without_colours};
use serde::{Deserialize, Serialize};

use crate::formats::ginkgo::spec_name;
use crate::limits::{MAX_ROSTER_BYTES, MAX_SKIP_REASON_BYTES};

/// The list of all specs in a target's suites, whether or not they ran. It is empty if no result file is from Ginkgo.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpecRoster {
    /// The specs that were selected.
    pub selected: BTreeSet<String>,
    /// Why selected specs did not run. Specs that the run did not reach have [`NoResultCause::Unknown`].
    pub no_result_causes: BTreeMap<String, NoResultCause>,
    /// The specs that filters left out.
    pub filtered: BTreeSet<String>,
    /// The specs that the source marks as pending.
    pub pending: BTreeSet<String>,
    /// Whether the lists are unreliable: specs that look unselected may belong to another shard or may have been
    /// skipped by `--fail-fast`, or the memory limit was reached.
    pub is_partial: bool,
    /// The filters that selected the specs.
    pub filters: Filters,
    /// The file name and line of each selected spec.
    pub locations: BTreeMap<String, String>,
    /// Maps each spec that was skipped after a failure in its `Ordered` container to the spec that failed.
    pub blockers: BTreeMap<String, String>,
    /// The specs that crashed their process, aborted the suite, or were interrupted.
    pub crashed_or_cut_short: BTreeSet<String>,
    /// The last failed spec of each process.
    last_failed: BTreeMap<i64, String>,
    /// The unselected specs, grouped by their labels. `add_suites` narrows this to the specs that pass the label
    /// filter, which were therefore excluded by some other filter.
    unselected_by_labels: BTreeMap<Vec<String>, Vec<String>>,
    /// The approximate memory use, which [`MAX_ROSTER_BYTES`] limits.
    pub(crate) bytes: usize,
}

/// Why a selected test has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoResultCause<T = String> {
    /// It skipped itself with this message, which may be empty.
    Skipped(T),
    /// A failure in its Ordered container kept it from running.
    HeldBack,
    /// The run did not reach it.
    Unknown,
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

/// Specs that skipped themselves for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SkippedSpecs {
    /// Their message.
    pub reason: String,
    /// The specs, by name.
    pub specs: Vec<String>,
}

/// The specs of a target that did not run, for the run summary and the HTML report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OmittedSpecs {
    /// The specs that skipped themselves, the largest group first.
    pub skipped: Vec<SkippedSpecs>,
    /// A sentence for each term of the user's focus or skip that matches no spec.
    pub unmatched_term_warnings: Vec<String>,
}

impl SpecRoster {
    /// Adds the next entry of a JSON report.
    pub fn add(&mut self, summary: &SpecSummary) {
        if !summary.is_spec() {
            return;
        }
        let name = spec_name(summary);
        if summary.is_unselected() {
            if self.try_reserve(
                name.len()
                    + summary
                        .labels
                        .iter()
                        .map(|label| label.len() + size_of::<String>())
                        .sum::<usize>(),
            ) {
                self.unselected_by_labels
                    .entry(summary.labels.clone())
                    .or_default()
                    .push(name.clone());
            }
            return self.add_unselected(name, summary.state == SpecState::Pending);
        }
        let file = summary.file.rsplit('/').next().unwrap_or_default();
        let disposition = SpecDisposition::from_summary(summary);
        let blocker = self
            .last_failed
            .get(&summary.parallel_process)
            .filter(|_| disposition == SpecDisposition::HeldBack)
            .cloned();
        if self.try_reserve(2 * name.len() + file.len() + blocker.as_ref().map_or(0, String::len)) {
            self.locations.insert(name.clone(), format!("{file}:{}", summary.line));
            self.blockers.extend(blocker.map(|blocker| (name.clone(), blocker)));
            self.last_failed
                .extend(disposition.is_failure().then(|| (summary.parallel_process, name.clone())));
        }
        // These are failed tests, whose number has its own limit.
        if matches!(disposition, SpecDisposition::Crashed | SpecDisposition::CutShort) {
            self.crashed_or_cut_short.insert(name.clone());
        }
        let message = summary.failure_message.as_deref();
        self.add_selected(name, message.filter(|_| summary.state == SpecState::Skipped));
    }

    /// Takes the filters from the suites of a JSON report.
    pub fn add_suites(&mut self, suites: &[SuiteHeader]) {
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
        let matchers = Vec::from_iter(skips.iter().filter_map(matcher));
        let labelled = std::mem::take(&mut self.unselected_by_labels).into_values().flatten();
        self.filters.label_selected_skipped_specs =
            labelled.filter(|name| matchers.iter().any(|skip| skip.matches(name))).collect();
        self.filters.explained_skips = skips;
    }

    pub(crate) fn add_selected(&mut self, name: String, skip_message: Option<&str>) {
        let cause = skip_message.map(|message| match SpecDisposition::from_skip_message(message) {
            SpecDisposition::HeldBack => NoResultCause::HeldBack,
            SpecDisposition::NotRun => NoResultCause::Unknown,
            _ => NoResultCause::Skipped(first_line(message)),
        });
        if self.try_reserve(name.len() + cause.as_ref().map_or(0, |_| MAX_SKIP_REASON_BYTES)) {
            self.no_result_causes.extend(cause.map(|cause| (name.clone(), cause)));
            self.selected.insert(name);
        }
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
        self.selected.extend(other.selected);
        self.no_result_causes.extend(other.no_result_causes);
        self.filtered.extend(other.filtered);
        self.pending.extend(other.pending);
        self.crashed_or_cut_short.extend(other.crashed_or_cut_short);
        self.is_partial |= other.is_partial;
        if self.filters == Filters::default() {
            self.filters = other.filters;
        }
    }

    /// Why a test that is listed as skipped did not run.
    pub fn no_result_cause(&self, name: &str) -> NoResultCause<&str> {
        self.no_result_causes
            .get(name)
            .map_or(NoResultCause::Skipped(""), |cause| cause.map(String::as_str))
    }

    /// The terms (`|`-separated alternatives) of a pattern that match no spec of the suite, selected or not.
    pub fn unmatched_terms<'a>(&self, pattern: &'a str) -> Vec<&'a str> {
        let all_specs = || self.selected.iter().chain(&self.filtered).chain(&self.pending);
        let is_unmatched = |term: &&str| {
            let matcher = SpecPatternMatcher::new(term, &self.filters.description);
            matcher.is_some_and(|matcher| !all_specs().any(|name| matcher.matches(name)))
        };
        split_alternatives(pattern).into_iter().filter(is_unmatched).collect()
    }
}

fn first_line(message: &str) -> String {
    let plain = without_colours(truncate_to_bytes(message.trim_start(), 4 * MAX_SKIP_REASON_BYTES));
    truncate_to_bytes(plain.lines().next().unwrap_or_default().trim(), MAX_SKIP_REASON_BYTES)
        .to_owned()
}

impl<T> NoResultCause<T> {
    /// Converts the skip message, if there is one.
    pub fn map<'a, U>(&'a self, convert: impl FnOnce(&'a T) -> U) -> NoResultCause<U> {
        match self {
            Self::Skipped(message) => NoResultCause::Skipped(convert(message)),
            Self::HeldBack => NoResultCause::HeldBack,
            Self::Unknown => NoResultCause::Unknown,
        }
    }
}

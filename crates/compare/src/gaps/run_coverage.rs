//! Records which specs of a suite ran in one run of a target, and why the others did not.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_reader::NoResultCause;
use multibeam_reader::recorded::TargetRunMetadata;
use multibeam_reader::roster::Filters;

/// Terminates each name in a packed list.
const SEPARATOR: char = '\0';

/// The status of every spec of the suite in one run of a target.
#[derive(Debug)]
pub struct RunCoverage<'a> {
    /// The run's id.
    pub run: &'a str,
    /// The selected tests, sorted by name. Excludes suite nodes.
    pub selected: Vec<(&'a str, SelectedOutcome<'a>)>,
    /// The specs that filters excluded, [packed into one string](pack_names).
    pub filtered: Cow<'a, str>,
    /// The pending specs, [packed into one string](pack_names).
    pub pending: Cow<'a, str>,
    /// The filters that selected the specs.
    pub filters: &'a Filters,
    /// Whether the run is complete enough to show which tests were filtered out or removed.
    pub is_complete: bool,
    /// How many files had its tests, if another tool has run them.
    pub report_count: Option<usize>,
    /// The run's recorded metadata, if Multibeam ran it.
    pub metadata: Option<&'a TargetRunMetadata>,
    /// For each spec that was skipped after a failure in its Ordered container, the spec that failed.
    pub blockers: BTreeMap<&'a str, &'a str>,
}

/// The outcome of a selected test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SelectedOutcome<'a> {
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It failed, and did not come from a Ginkgo report, which would list all specs. The tool that ran it may report
    /// only failures, so its absence from other runs can mean that it passed.
    FailedOutsideRoster,
    /// It has no result, for this reason.
    NoResult(NoResultCause<&'a str>),
}

/// Joins names into one NUL-separated string. This saves memory: a suite has thousands of unselected specs, and runs
/// with the same selection can share the string.
pub fn pack_names(names: &BTreeSet<String>) -> String {
    names.iter().fold(String::new(), |mut text, name| {
        text.push_str(name);
        text.push(SEPARATOR);
        text
    })
}

/// The names in a string from [`pack_names`].
pub fn unpack_names(names: &str) -> impl Iterator<Item = &str> {
    names.split_terminator(SEPARATOR)
}

impl RunCoverage<'_> {
    /// The names of all specs in the suite.
    pub(super) fn all_spec_names(&self) -> impl Iterator<Item = &str> {
        let selected = self.selected.iter().map(|(name, _)| *name);
        selected.chain(unpack_names(&self.filtered)).chain(unpack_names(&self.pending))
    }

    pub(super) fn outcome(&self, name: &str) -> Option<SelectedOutcome<'_>> {
        let index = self.selected.binary_search_by_key(&name, |(name, _)| *name).ok()?;
        Some(self.selected[index].1)
    }

    pub(super) fn has_same_focus(&self, other: &RunCoverage<'_>) -> bool {
        self.filters.focus == other.filters.focus
            && self.filters.non_name_filters == other.filters.non_name_filters
    }
}

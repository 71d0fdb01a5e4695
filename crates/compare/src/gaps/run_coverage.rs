//! A run of a target with all specs of its suite.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_reader::recorded::TargetRunMetadata;
use multibeam_reader::roster::{Filters, NoResultCause};

/// What follows each name in a list.
const SEPARATOR: char = '\0';

/// A run of a target.
#[derive(Debug)]
pub struct RunCoverage<'a> {
    /// Its id.
    pub run: &'a str,
    /// Its tests, sorted by name. Suite nodes are not among them.
    pub selected: Vec<(&'a str, SelectedOutcome<'a>)>,
    /// The specs that filters left out, [in one text](joined).
    pub filtered: Cow<'a, str>,
    /// The pending specs, [in one text](joined).
    pub pending: Cow<'a, str>,
    /// What has selected its specs.
    pub filters: &'a Filters,
    /// Whether it shows which tests were not selected, and which are gone. One that was cut short does not.
    pub is_complete: bool,
    /// What it has recorded, if it is a run of Multibeam.
    pub recorded: Option<&'a TargetRunMetadata>,
    /// For each spec that was held back, the failed one before it.
    pub blockers: BTreeMap<&'a str, &'a str>,
}

/// What became of a selected test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SelectedOutcome<'a> {
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It failed, and its tool may list it only then.
    FailedUnlisted,
    /// It has no result.
    NoResult(NoResultCause<&'a str>),
}

/// Names in one text. A suite has thousands that do not run, and night after night they are the same text.
#[must_use]
pub fn pack_names(names: &BTreeSet<String>) -> String {
    names.iter().fold(String::new(), |mut text, name| {
        text.push_str(name);
        text.push(SEPARATOR);
        text
    })
}

/// The names in a text of [`pack_names`].
pub fn unpack_names(names: &str) -> impl Iterator<Item = &str> {
    names.split_terminator(SEPARATOR)
}

impl RunCoverage<'_> {
    /// The names of all specs of its suite.
    pub(super) fn all_spec_names(&self) -> impl Iterator<Item = &str> {
        let selected = self.selected.iter().map(|(name, _)| *name);
        selected.chain(unpack_names(&self.filtered)).chain(unpack_names(&self.pending))
    }

    pub(super) fn outcome(&self, name: &str) -> Option<SelectedOutcome<'_>> {
        let index = self.selected.binary_search_by_key(&name, |(name, _)| *name).ok()?;
        Some(self.selected[index].1)
    }

    pub(super) fn has_same_focus(&self, other: &RunCoverage<'_>) -> bool {
        self.filters.focus == other.filters.focus && self.filters.others == other.filters.others
    }
}

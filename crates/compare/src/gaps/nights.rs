//! A run of a target with all specs of its suite.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_reader::recorded::Recorded;
use multibeam_reader::roster::{Excuse, Filters};

/// What follows each name in a list.
const SEPARATOR: char = '\0';

/// A run of a target.
#[derive(Debug)]
pub struct Night<'a> {
    /// Its id.
    pub run: &'a str,
    /// Its tests, sorted by name. Suite nodes are not among them.
    pub selected: Vec<(&'a str, Part<'a>)>,
    /// The specs that filters left out, [in one text](joined).
    pub filtered: Cow<'a, str>,
    /// The pending specs, [in one text](joined).
    pub pending: Cow<'a, str>,
    /// What has selected its specs.
    pub filters: &'a Filters,
    /// Whether it shows which tests were not selected, and which are gone. One that was cut short does not.
    pub is_whole: bool,
    /// What it has recorded, if it is a run of Multibeam.
    pub recorded: Option<&'a Recorded>,
    /// For each spec that was held back, the failed one before it.
    pub blockers: BTreeMap<&'a str, &'a str>,
}

/// What became of a selected test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part<'a> {
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It failed, and its tool may list it only then.
    FailedUnlisted,
    /// It has no result.
    Excused(Excuse<&'a str>),
}

/// Names in one text. A suite has thousands that do not run, and night after night they are the same text.
#[must_use]
pub fn joined(names: &BTreeSet<String>) -> String {
    names.iter().fold(String::new(), |mut text, name| {
        text.push_str(name);
        text.push(SEPARATOR);
        text
    })
}

/// The names in a text of [`joined`].
pub fn split(names: &str) -> impl Iterator<Item = &str> {
    names.split_terminator(SEPARATOR)
}

impl Night<'_> {
    /// The names of all specs of its suite.
    pub(super) fn suite(&self) -> impl Iterator<Item = &str> {
        let selected = self.selected.iter().map(|(name, _)| *name);
        selected.chain(split(&self.filtered)).chain(split(&self.pending))
    }

    pub(super) fn part(&self, name: &str) -> Option<Part<'_>> {
        let at = self.selected.binary_search_by_key(&name, |(name, _)| *name).ok()?;
        Some(self.selected[at].1)
    }

    pub(super) fn has_focus_of(&self, other: &Night<'_>) -> bool {
        self.filters.focus == other.filters.focus && self.filters.others == other.filters.others
    }
}

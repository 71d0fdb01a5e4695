//! The series of all targets, and which names belong to the same test.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::same_tests;
use multibeam_reader::trend::Rules;

use crate::history::{Standing, histories};
use crate::notes::Notes;
use crate::results::{Column, Filled, Results, Text};
use crate::series::{Common, Series};

/// What a grid shows. The default is everything, by target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Only these targets, if there are any.
    pub targets: Vec<String>,
    /// Only targets with all of these labels.
    pub labels: BTreeMap<String, String>,
    /// Only tests with this in their name. The order of tags does not matter.
    pub text: Option<String>,
    /// A series for each value of this label, instead of one for each target.
    pub by: Option<String>,
}

/// Tests × runs for each target.
#[derive(Clone, Debug)]
pub struct Grid<'a> {
    /// The series, by name.
    pub series: Vec<Series<'a>>,
    /// By what the tests were judged.
    pub rules: Rules,
    /// The time of the judgement, in nanoseconds since 1970.
    pub now: i64,
    /// Whether each series is a target, and not a label.
    pub is_by_target: bool,
}

// === impl Grid ===

impl<'a> Grid<'a> {
    /// Makes the grid of these results.
    #[must_use]
    pub fn new(
        results: &'a Results,
        wanted: &'a Wanted,
        notes: &'a Notes,
        rules: Rules,
        now: i64,
    ) -> Self {
        let histories = histories(results, wanted);
        let shown = histories
            .values()
            .filter(|target| wanted.by.is_none() || target.standing != Standing::Retired);
        let mut columns = Vec::from_iter(shown.flat_map(|target| &target.runs).copied());
        columns.sort_by_cached_key(|filled| Reverse(filled.column.order()));
        let names = names(results, &columns);
        let mut series: BTreeMap<String, Vec<&'a Filled>> = BTreeMap::new();
        for filled in columns {
            if let Some(name) = wanted.series_of(&filled.column) {
                series.entry(name).or_default().push(filled);
            }
        }
        let text = wanted.text.as_deref();
        let common = Common { results, histories, names, notes, rules, text, now };
        let make = |(name, columns): (String, Vec<&'a Filled>)| {
            Series::new(name, &runs(&columns, wanted.by.is_some()), &common)
        };
        let series = series.into_iter().filter_map(make).collect();
        Self { series, rules, now, is_by_target: wanted.by.is_none() }
    }
}

// === impl Wanted ===

impl Wanted {
    pub(crate) fn has(&self, column: &Column) -> bool {
        let has = |(key, value)| column.labels.get(key) == Some(value);
        (self.targets.is_empty() || self.targets.contains(&column.target))
            && self.labels.iter().all(has)
    }

    /// The name of the series that a run of a target belongs to. Without the label there is none.
    pub(crate) fn series_of(&self, column: &Column) -> Option<String> {
        match &self.by {
            Some(key) => Some(format!("{key}={}", column.labels.get(key)?)),
            None => Some(column.target.clone()),
        }
    }
}

/// Groups the columns of a series by run. A target has one column for each run anyway.
fn runs<'a>(columns: &[&'a Filled], is_by_label: bool) -> Vec<Vec<&'a Filled>> {
    if !is_by_label {
        return columns.iter().map(|filled| vec![*filled]).collect();
    }
    let mut runs: Vec<Vec<&'a Filled>> = Vec::new();
    let mut places: BTreeMap<&str, usize> = BTreeMap::new();
    for filled in columns {
        let place = *places.entry(&filled.column.run).or_insert(runs.len());
        match runs.get_mut(place) {
            Some(run) => run.push(filled),
            None => runs.push(vec![filled]),
        }
    }
    runs
}

/// For each text, the newest name of the test that it names. Other texts stand for themselves.
fn names(results: &Results, columns: &[&Filled]) -> Vec<Text> {
    let mut names: Vec<Text> = (0..results.texts()).map(Text::at).collect();
    // Most runs have the same tests as the one before, and need no comparison.
    let mut lists: Vec<Vec<Text>> = Vec::new();
    let mut seen: BTreeSet<Vec<Text>> = BTreeSet::new();
    for filled in columns {
        let mut list: Vec<Text> = filled.cells.iter().map(|cell| cell.test).collect();
        list.sort_unstable();
        if !seen.contains(&list) {
            seen.insert(list.clone());
            lists.push(list);
        }
    }
    let tests: BTreeSet<Text> = lists.iter().flatten().copied().collect();
    let places: BTreeMap<&str, Text> =
        tests.iter().map(|test| (results.text(*test), *test)).collect();
    // The newest list has to be the last one.
    let texts = lists.iter().rev().map(|list| list.iter().map(|text| results.text(*text)));
    for (text, newest) in same_tests(texts) {
        if let (Some(text), Some(newest)) = (places.get(text), places.get(newest)) {
            names[text.index()] = *newest;
        }
    }
    names
}

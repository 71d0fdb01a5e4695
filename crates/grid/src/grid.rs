//! Builds the grid: a table of tests × runs (a *series*) for each target, with each test matched across name changes. A
//! *column* holds the results of one target in one run.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::newest_test_names;
use multibeam_reader::trend::TrendThresholds;

use crate::history::{RunFileListing, build_target_histories};
use crate::notes::KnownFailureNotes;
use crate::query::GridQuery;
use crate::results::{ColumnResults, Results, TextId};
use crate::series::{GridContext, Series};

/// Tests × runs for each target.
#[derive(Clone, Debug)]
pub struct Grid<'a> {
    /// One table per target or label value, sorted by name.
    pub series: Vec<Series<'a>>,
    /// The rules by which the tests were classified.
    pub rules: TrendThresholds,
    /// When the grid was computed, in nanoseconds since 1970.
    pub now: i64,
    /// True if there is one series per target; false if targets are merged by the value of a label.
    pub is_by_target: bool,
}

impl<'a> Grid<'a> {
    /// Builds the grid from these results.
    pub fn new(
        results: &'a Results,
        query: &'a GridQuery,
        notes: &'a KnownFailureNotes,
        thresholds: TrendThresholds,
        now: i64,
    ) -> Self {
        let histories = build_target_histories(results, query);
        let shown = histories.values().filter(|target| {
            query.by.is_none() || target.run_file_listing != RunFileListing::Retired
        });
        let mut columns: Vec<_> = shown.flat_map(|target| &target.runs).copied().collect();
        columns.sort_by_cached_key(|entry| Reverse(entry.column.sort_key()));
        let names = newest_names(results, &columns);
        let mut series: BTreeMap<String, Vec<&'a ColumnResults>> = BTreeMap::new();
        for entry in columns {
            if let Some(name) = query.series_name_for(&entry.column) {
                series.entry(name).or_default().push(entry);
            }
        }
        let name_filter = query.text.as_deref();
        let context = GridContext {
            results,
            histories,
            newest_names: names,
            notes,
            thresholds,
            name_filter,
            now,
        };
        let build_series = |(name, columns): (String, Vec<&'a ColumnResults>)| {
            Series::new(name, &group_by_run(&columns, query.by.is_some()), &context)
        };
        let series = series.into_iter().filter_map(build_series).collect();
        Self { series, rules: thresholds, now, is_by_target: query.by.is_none() }
    }
}

/// Groups the columns of a series by run. Only a series that merges targets by label can have several columns in one
/// run.
fn group_by_run<'a>(
    columns: &[&'a ColumnResults],
    is_by_label: bool,
) -> Vec<Vec<&'a ColumnResults>> {
    if !is_by_label {
        return columns.iter().map(|entry| vec![*entry]).collect();
    }
    let mut runs: Vec<Vec<&'a ColumnResults>> = Vec::new();
    let mut index_by_run: BTreeMap<&str, usize> = BTreeMap::new();
    for entry in columns {
        let index = *index_by_run.entry(&entry.column.run).or_insert(runs.len());
        match runs.get_mut(index) {
            Some(run) => run.push(entry),
            None => runs.push(vec![entry]),
        }
    }
    runs
}

/// Maps each interned string that names a test to the test's newest name. Other strings map to themselves.
fn newest_names(results: &Results, columns: &[&ColumnResults]) -> Vec<TextId> {
    let mut names: Vec<TextId> = (0..results.text_count()).map(TextId::from_index).collect();
    // Most runs have the same tests, so collect only the distinct lists of names for rename detection.
    let mut lists: Vec<Vec<TextId>> = Vec::new();
    let mut seen: BTreeSet<Vec<TextId>> = BTreeSet::new();
    for entry in columns {
        let mut list: Vec<TextId> = entry.cells.iter().map(|cell| cell.test).collect();
        list.sort_unstable();
        if !seen.contains(&list) {
            seen.insert(list.clone());
            lists.push(list);
        }
    }
    let tests: BTreeSet<TextId> = lists.iter().flatten().copied().collect();
    let ids: BTreeMap<&str, TextId> =
        tests.iter().map(|test| (results.text(*test), *test)).collect();
    // `columns` is sorted newest first, but `newest_test_names` expects the newest list last.
    let texts = lists.iter().rev().map(|list| list.iter().map(|text| results.text(*text)));
    for (text, newest) in newest_test_names(texts) {
        if let (Some(text), Some(newest)) = (ids.get(text), ids.get(newest)) {
            names[text.index()] = *newest;
        }
    }
    names
}

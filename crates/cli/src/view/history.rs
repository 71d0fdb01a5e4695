//! Durations of earlier runs, as text and as JSON.

pub(crate) mod json;
pub(crate) mod text;

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_durations::{History, Labels, RobustStats, SpecSamples, robust_stats};
use multibeam_model::spec_text::matches_query;

/// Selects the durations to list.
#[derive(Debug, Default)]
pub(crate) struct DurationFilter {
    /// Only specs whose name contains this text.
    pub(crate) spec: Option<String>,
    /// Only durations with all of these labels.
    pub(crate) labels: Labels,
}

/// The durations of one spec on targets with the same labels.
struct DurationEntry<'a> {
    spec: &'a str,
    labels: &'a Labels,
    /// The measured durations, the newest first.
    durations: Vec<Duration>,
    estimate: RobustStats,
}

/// The entries that match the filter, the longest first.
fn matching_entries<'a>(history: &'a History, filter: &DurationFilter) -> Vec<DurationEntry<'a>> {
    let matches_name = |row: &SpecSamples<'_>| {
        filter.spec.as_deref().is_none_or(|text| matches_query(text, row.spec))
    };
    let tests = history.tests().into_values().filter(matches_name);
    let mut entries: Vec<DurationEntry<'a>> =
        tests.flat_map(|row| group_by_labels(&row, &filter.labels)).collect();
    entries.sort_by(|a, b| b.estimate.typical.cmp(&a.estimate.typical).then(a.spec.cmp(b.spec)));
    entries
}

/// Splits the recorded durations of one spec into an entry per label set, keeping only sets that include
/// `required_labels`.
fn group_by_labels<'a>(row: &SpecSamples<'a>, required_labels: &Labels) -> Vec<DurationEntry<'a>> {
    let mut sets: BTreeMap<&'a Labels, Vec<Duration>> = BTreeMap::new();
    for sample in &row.seen {
        if required_labels.iter().all(|(key, value)| sample.labels.get(key) == Some(value)) {
            sets.entry(sample.labels).or_default().push(sample.took);
        }
    }
    let spec = row.spec;
    let entries = sets.into_iter().filter_map(|(labels, durations)| {
        let estimate = robust_stats(durations.iter().copied())?;
        Some(DurationEntry { spec, labels, durations, estimate })
    });
    entries.collect()
}

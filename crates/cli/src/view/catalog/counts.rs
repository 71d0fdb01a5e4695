//! Counts the selected specs in a suite's catalog (its list of specs) by SIG, tag, and label.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::dryrun::Selection;
use multibeam_model::spec_text;

use super::selected_indices;

/// Counts of the selected specs. The fields are keys of `multibeam list --json`.
#[derive(Debug, Default, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Counts {
    pub(super) total: usize,
    pub(super) selected: usize,
    pub(super) pending: usize,
    /// Specs that run alone on their cluster.
    pub(super) serial: usize,
    /// The number of scheduling groups (single specs or `Ordered` containers) that can run in parallel.
    pub(super) parallel_groups: usize,
    /// The number of specs with each `[sig-...]` tag.
    pub(super) sigs: BTreeMap<String, usize>,
    /// The number of specs with each other tag, such as `[Slow]`.
    pub(super) tags: BTreeMap<String, usize>,
    /// The number of specs with each Ginkgo label.
    pub(super) labels: BTreeMap<String, usize>,
}

impl Counts {
    pub(super) fn new(catalog: &Catalog) -> Self {
        let pending = catalog.specs.iter().filter(|spec| spec.selection == Selection::Pending);
        let mut counts = Self {
            total: catalog.specs.len(),
            pending: pending.count(),
            parallel_groups: catalog.selected_groups().count(),
            ..Self::default()
        };
        for index in selected_indices(catalog) {
            let spec = catalog.spec(index);
            counts.selected += 1;
            counts.serial += usize::from(catalog.runs_exclusively(index));
            let text = spec.match_text();
            let tags: BTreeSet<&str> = spec_text::tags(&text).map(str::trim).collect();
            for tag in tags.into_iter().filter(|tag| !tag.is_empty()) {
                let map = if tag.starts_with("sig-") { &mut counts.sigs } else { &mut counts.tags };
                *map.entry(tag.to_owned()).or_default() += 1;
            }
            for label in &spec.labels {
                *counts.labels.entry(label.clone()).or_default() += 1;
            }
        }
        counts
    }
}

/// The entries of `map`, the most frequent first.
pub(super) fn by_frequency(map: &BTreeMap<String, usize>) -> Vec<(&str, usize)> {
    let mut entries: Vec<(&str, usize)> = map.iter().map(|(name, n)| (name.as_str(), *n)).collect();
    entries.sort_by_key(|(_, n)| std::cmp::Reverse(*n));
    entries
}

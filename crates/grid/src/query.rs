//! Selects the targets and tests that a grid of test history shows.

use std::collections::BTreeMap;

use crate::results::Column;

/// Filters and grouping for a grid. The default shows everything, grouped by target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GridQuery {
    /// Only these targets; all targets if empty.
    pub targets: Vec<String>,
    /// Only targets with all of these labels.
    pub labels: BTreeMap<String, String>,
    /// Only tests with this in their name. The order of tags does not matter.
    pub text: Option<String>,
    /// Groups by this label: the grid then has one table (series) for each value of the label, instead of one for each
    /// target.
    pub by: Option<String>,
}

impl GridQuery {
    pub(crate) fn matches(&self, column: &Column) -> bool {
        let has_label = |(key, value)| column.labels.get(key) == Some(value);
        (self.targets.is_empty() || self.targets.contains(&column.target))
            && self.labels.iter().all(has_label)
    }

    /// The name of the table that a column (one run of a target) belongs to; `None` if the target lacks the label to
    /// group by.
    pub(crate) fn series_name_for(&self, column: &Column) -> Option<String> {
        match &self.by {
            Some(key) => Some(format!("{key}={}", column.labels.get(key)?)),
            None => Some(column.target.clone()),
        }
    }
}

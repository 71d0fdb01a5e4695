//! Summarizes how many Kubernetes API operations tests cover, by stability level, category, and kind.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{OperationCoverage, Scope};

/// Numbers of operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Counts {
    /// All operations.
    pub operations: usize,
    /// Operations that any test uses directly.
    pub tested: usize,
    /// Operations that a conformance test uses.
    pub conformance: usize,
    /// Operations that any test uses, directly or through a helper: another client, such as a controller, whose
    /// requests are credited to the test.
    pub tested_with_helpers: usize,
    /// Operations that a conformance test uses, directly or through a helper.
    pub conformance_with_helpers: usize,
}

/// The counts for one API category or object kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NamedCounts {
    /// Its name.
    pub name: String,
    /// Its counts.
    #[serde(flatten)]
    pub counts: Counts,
}

/// The API coverage totals of a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// The release and runs that are summarized.
    #[serde(flatten)]
    pub scope: Scope,
    /// Stable operations that need a conformance test.
    pub eligible: Counts,
    /// All stable operations.
    pub stable: Counts,
    /// Beta operations.
    pub beta: Counts,
    /// Alpha operations.
    pub alpha: Counts,
    /// Operations of custom resources and aggregated APIs.
    pub custom: Counts,
    /// Stable operations by API category, such as `core`.
    pub categories: Vec<NamedCounts>,
    /// Stable operations by the kind of their objects.
    pub kinds: Vec<NamedCounts>,
}

impl Counts {
    /// Counts the given operations, and how many of them are covered.
    pub fn from_operations<'a>(coverage: impl IntoIterator<Item = &'a OperationCoverage>) -> Self {
        let mut counts = Self::default();
        for row in coverage {
            counts.operations += 1;
            counts.tested += usize::from(row.tested);
            counts.conformance += usize::from(row.conformance);
            counts.tested_with_helpers += usize::from(row.tested || row.credited);
            counts.conformance_with_helpers +=
                usize::from(row.conformance || row.credited_conformance);
        }
        counts
    }
}

/// Counts the operations of a release.
pub fn summary(scope: Scope, coverage: &[OperationCoverage]) -> Summary {
    let level = |level: &str| {
        Counts::from_operations(coverage.iter().filter(|row| row.level == level && !row.custom))
    };
    let groups = |name: fn(&OperationCoverage) -> &str| {
        let mut groups: BTreeMap<&str, Vec<&OperationCoverage>> = BTreeMap::new();
        for row in coverage.iter().filter(|row| row.is_stable()) {
            groups.entry(name(row)).or_default().push(row);
        }
        let count_group = |(name, rows): (&str, Vec<&OperationCoverage>)| NamedCounts {
            name: if name.is_empty() { "(discovery)" } else { name }.to_owned(),
            counts: Counts::from_operations(rows),
        };
        groups.into_iter().map(count_group).collect()
    };
    Summary {
        eligible: Counts::from_operations(
            coverage.iter().filter(|row| row.needs_conformance_test()),
        ),
        stable: level("stable"),
        beta: level("beta"),
        alpha: level("alpha"),
        custom: Counts::from_operations(coverage.iter().filter(|row| row.custom)),
        categories: groups(|row| &row.category),
        kinds: groups(|row| &row.kind),
        scope,
    }
}

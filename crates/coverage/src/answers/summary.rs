//! Summarizes how many Kubernetes API operations tests cover, by stability level, category, and kind.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{Coverage, Scope};

/// Numbers of operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Counts {
    /// All operations.
    pub operations: usize,
    /// Operations that a suite uses.
    pub tested: usize,
    /// Operations that a conformance test uses.
    pub conformance: usize,
    /// Operations that a suite uses, directly or through another client.
    pub tested_with_helpers: usize,
    /// Operations that a conformance test uses, directly or through another client.
    pub conformance_with_helpers: usize,
}

/// The counts for one API category or object kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Part {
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
    /// Stable operations by the part of the API.
    pub categories: Vec<Part>,
    /// Stable operations by the kind of their objects.
    pub kinds: Vec<Part>,
}

impl Counts {
    /// Counts some operations.
    pub fn of<'a>(coverage: impl IntoIterator<Item = &'a Coverage>) -> Self {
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
#[must_use]
pub fn summary(scope: Scope, coverage: &[Coverage]) -> Summary {
    let level =
        |level: &str| Counts::of(coverage.iter().filter(|row| row.level == level && !row.custom));
    let parts = |name: fn(&Coverage) -> &str| {
        let mut parts: BTreeMap<&str, Vec<&Coverage>> = BTreeMap::new();
        for row in coverage.iter().filter(|row| row.is_stable()) {
            parts.entry(name(row)).or_default().push(row);
        }
        let part = |(name, rows): (&str, Vec<&Coverage>)| Part {
            name: if name.is_empty() { "(discovery)" } else { name }.to_owned(),
            counts: Counts::of(rows),
        };
        parts.into_iter().map(part).collect()
    };
    Summary {
        eligible: Counts::of(coverage.iter().filter(|row| row.is_eligible())),
        stable: level("stable"),
        beta: level("beta"),
        alpha: level("alpha"),
        custom: Counts::of(coverage.iter().filter(|row| row.custom)),
        categories: parts(|row| &row.category),
        kinds: parts(|row| &row.kind),
        scope,
    }
}

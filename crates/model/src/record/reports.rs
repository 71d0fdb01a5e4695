//! A compact map for the spec reports of one attempt to run a group of specs.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::ReportRecord;

/// Reports by ordinal, in a sorted `Vec` that is encoded as a map. This saves memory: a ledger has hundreds of
/// thousands of attempts, nearly all with one report, and even the smallest `BTreeMap` node has room for eleven
/// entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Reports(Vec<(u32, ReportRecord)>);

impl Reports {
    /// The number of reports.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no reports.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn search(&self, ordinal: u32) -> Result<usize, usize> {
        self.0.binary_search_by_key(&ordinal, |(ordinal, _)| *ordinal)
    }

    /// The report with this ordinal.
    pub fn get(&self, ordinal: u32) -> Option<&ReportRecord> {
        let index = self.search(ordinal).ok()?;
        self.0.get(index).map(|(_, report)| report)
    }

    /// Whether there is a report with this ordinal.
    pub fn contains(&self, ordinal: u32) -> bool {
        self.search(ordinal).is_ok()
    }

    /// Adds a report, or replaces the one with the same ordinal.
    pub fn insert(&mut self, ordinal: u32, report: ReportRecord) {
        match self.search(ordinal) {
            Ok(index) => self.0[index].1 = report,
            Err(index) => {
                // Allocate only one slot at first. Later insertions double the capacity.
                if self.0.is_empty() {
                    self.0.reserve_exact(1);
                }
                self.0.insert(index, (ordinal, report));
            }
        }
    }

    /// All reports with their ordinals, in ascending order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (u32, &ReportRecord)> {
        self.0.iter().map(|(ordinal, report)| (*ordinal, report))
    }

    /// All reports without their ordinals, in ascending order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &ReportRecord> {
        self.iter().map(|(_, report)| report)
    }
}

impl FromIterator<(u32, ReportRecord)> for Reports {
    fn from_iter<I: IntoIterator<Item = (u32, ReportRecord)>>(reports: I) -> Self {
        let mut sorted = Self::default();
        for (ordinal, report) in reports {
            sorted.insert(ordinal, report);
        }
        sorted
    }
}

impl<'de> Deserialize<'de> for Reports {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reports = Vec::<(u32, ReportRecord)>::deserialize(deserializer)?;
        // Binary search needs them in order.
        if reports.is_sorted_by(|(a, _), (b, _)| a < b) {
            Ok(Self(reports))
        } else {
            Err(D::Error::custom("reports that are not in the order of their ordinals"))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::ids::SpecIndex;
    use crate::outcome::SpecState;
    use crate::record::PayloadRef;

    fn report(spec: u32) -> ReportRecord {
        ReportRecord {
            spec: SpecIndex(spec),
            state: SpecState::Passed,
            explained: false,
            cluster_lost: false,
            payload: PayloadRef { index: 7 },
            len: 3,
        }
    }

    #[test]
    fn reports_behave_like_a_map() {
        let mut map = BTreeMap::new();
        let mut reports = Reports::default();
        for (ordinal, spec) in [(3, 1), (1, 2), (2, 3), (3, 4), (0, 5)] {
            map.insert(ordinal, report(spec));
            reports.insert(ordinal, report(spec));
        }
        assert!(reports.iter().eq(map.iter().map(|(ordinal, report)| (*ordinal, report))));
        assert_eq!((reports.len(), reports.get(3), reports.get(4)), (4, map.get(&3), None));
        let bytes = postcard::to_vec(&map).unwrap();
        assert_eq!(postcard::to_vec(&reports).unwrap(), bytes);
        assert_eq!(postcard::from_bytes::<Reports>(&bytes).unwrap(), reports);
        let wrong = postcard::to_vec(&vec![(2_u32, report(1)), (1, report(2))]).unwrap();
        assert!(postcard::from_bytes::<Reports>(&wrong).is_err());
    }
}

//! Measured spec durations, the input of the timing history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// The spec durations of one target of one run, or a subset of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurement {
    /// The run and target that were measured, such as `20261129-141422-a1b2/v1.36`. The history keeps one duration per
    /// spec and source.
    pub source: String,
    /// When the target ended. The newest measurements are kept.
    pub at: Timestamp,
    /// The labels of the target.
    pub labels: BTreeMap<String, String>,
    /// The specs, in no particular order.
    pub durations: Vec<SpecTiming>,
}

/// How long one spec took.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SpecTiming {
    /// The spec's full text.
    pub spec: String,
    /// How long, in milliseconds.
    pub millis: u32,
}

/// The approximate size of a part of a measurement, in bytes. Parts are far smaller than the ledger's limit for a log
/// entry, so that writing one does not delay the scheduling of specs.
const PART_BYTES: usize = 128 << 10;

impl Measurement {
    /// Divides the measurement into parts of a bounded size. There are none if it has no durations.
    pub fn parts(self) -> Vec<Self> {
        let Self { source, at, labels, durations } = self;
        let mut parts: Vec<Self> = Vec::new();
        let mut bytes = PART_BYTES;
        for timing in durations {
            bytes += timing.spec.len() + size_of::<u32>();
            match parts.last_mut() {
                Some(part) if bytes <= PART_BYTES => part.durations.push(timing),
                _ => {
                    bytes = timing.spec.len();
                    let source = source.clone();
                    let labels = labels.clone();
                    parts.push(Self { source, at, labels, durations: vec![timing] });
                }
            }
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_measurement_comes_in_parts_and_an_empty_one_not_at_all() {
        let timing = |n: u32| SpecTiming { spec: format!("{n:0200}"), millis: n };
        let durations: Vec<SpecTiming> = (0..2000).map(timing).collect();
        let measurement =
            Measurement { source: "r/t".to_owned(), durations, ..Measurement::default() };
        let parts = measurement.clone().parts();
        assert_eq!(parts.len(), 4);
        assert!(parts.iter().all(|part| part.source == measurement.source));
        let together: Vec<SpecTiming> = parts.into_iter().flat_map(|part| part.durations).collect();
        assert_eq!(together, measurement.durations);
        assert_eq!(Measurement::default().parts(), []);
    }
}

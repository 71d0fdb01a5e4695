//! The built-in durations and load weights of Kubernetes' conformance tests, for users without a timing history. An
//! ordinary spec weighs 1. `data/README.md` says where the data comes from.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use multibeam_model::spec_text::{lowercase_without_tags, sig};

const TABLE: &str = include_str!("../data/durations.csv");

/// The built-in durations and weights, by spec and by SIG.
#[derive(Debug, Default)]
pub(crate) struct BuiltInTable {
    /// Durations by the spec's text in lower case and without tags, because names change between versions mostly in
    /// their white space and tags.
    pub(crate) specs: BTreeMap<String, Duration>,
    /// The weights that do not follow from the duration, with the same keys as `specs`.
    pub(crate) weights: BTreeMap<String, f64>,
    /// The durations of each SIG.
    pub(crate) sigs: BTreeMap<String, Vec<Duration>>,
}

impl BuiltInTable {
    /// The built-in table, parsed on first use.
    pub(crate) fn built_in() -> &'static Self {
        static BUILT_IN: OnceLock<BuiltInTable> = OnceLock::new();
        BUILT_IN.get_or_init(|| {
            let mut table = Self::default();
            for row in csv::Reader::from_reader(TABLE.as_bytes()).deserialize() {
                let (text, _source, weight, seconds): (String, String, Option<f64>, f64) =
                    row.expect("the built-in table has these columns");
                let duration = Duration::from_millis((seconds * 1000.0).round() as u64);
                table.sigs.entry(sig(&text).to_owned()).or_default().push(duration);
                table.weights.extend(weight.map(|weight| (lowercase_without_tags(&text), weight)));
                table.specs.insert(lowercase_without_tags(&text), duration);
            }
            table
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_rows_are_of_the_same_test() {
        assert_eq!(BuiltInTable::built_in().specs.len(), TABLE.lines().count() - 1);
    }
}

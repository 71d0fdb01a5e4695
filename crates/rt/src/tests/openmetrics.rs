//! A strict reader of OpenMetrics text: enough of the specification to catch what scrapers refuse.

use std::collections::{BTreeMap, BTreeSet};

/// Returns the sample values, keyed by the literal name and labels of each series.
pub(crate) fn parse(text: &str) -> BTreeMap<String, f64> {
    let body = text.strip_suffix("# EOF\n").expect("the text ends with `# EOF`");
    let mut types: BTreeMap<&str, &str> = BTreeMap::new();
    let mut with_help = BTreeSet::new();
    let mut samples = BTreeMap::new();
    for line in body.lines() {
        if let Some(comment) = line.strip_prefix("# ") {
            let (keyword, rest) = comment.split_once(' ').unwrap();
            let (name, value) = rest.split_once(' ').unwrap();
            match keyword {
                "TYPE" => {
                    let kinds = ["counter", "gauge", "histogram", "info"];
                    assert!(kinds.contains(&value), "{line}");
                    assert_eq!(types.insert(name, value), None, "{name} is there twice");
                }
                "UNIT" => assert!(name.ends_with(&format!("_{value}")), "{line}"),
                "HELP" => assert!(with_help.insert(name), "{name} is explained twice"),
                _ => panic!("unknown comment: {line}"),
            }
            continue;
        }
        let (series, value) = line.rsplit_once(' ').unwrap();
        let name = series.split('{').next().unwrap();
        let (family, kind) = types
            .iter()
            .find(|(family, _)| sample_suffix(name, family).is_some())
            .unwrap_or_else(|| panic!("{name} has no type"));
        let suffix = sample_suffix(name, family).unwrap();
        let suffix_matches = match *kind {
            "counter" => suffix == "_total",
            "gauge" => suffix.is_empty(),
            "histogram" => ["_bucket", "_sum", "_count"].contains(&suffix),
            _ => suffix == "_info",
        };
        assert!(suffix_matches, "{line} is no sample of a {kind}");
        assert!(with_help.contains(family), "{family} is not explained");
        let value = value.parse().unwrap_or_else(|_| panic!("no number: {line}"));
        assert_eq!(samples.insert(series.to_owned(), value), None, "{series} is there twice");
    }
    samples
}

fn sample_suffix<'a>(name: &'a str, family: &str) -> Option<&'a str> {
    let suffix = name.strip_prefix(family)?;
    ["", "_total", "_bucket", "_sum", "_count", "_info"].contains(&suffix).then_some(suffix)
}

//! Builds a fake Ginkgo suite's catalog (its specs and their scheduling groups) from a list of spec names, for tests
//! and benchmarks.

use serde_json::json;

use crate::admission::DiscoveryRecord;
use crate::argv::Filters;
use crate::catalog::{Catalog, FORMAT, GroupIndex, Placement, Spec, SpecIndex};
use crate::dryrun::{PreRunStats, Selection};
use crate::spec::CodeLocation;
use crate::version::{GinkgoVersion, Version};

/// The catalog of a suite whose specs have these names. Each spec is a parallel group of its own.
pub fn catalog<'a>(names: impl IntoIterator<Item = &'a str>) -> Catalog {
    let spec = |(index, name): (u32, &str)| Spec {
        containers: Vec::new(),
        leaf: name.to_owned(),
        location: CodeLocation { file: "sample_test.go".to_owned(), line: index },
        ordinal: 0,
        labels: Vec::new(),
        selection: Selection::Selected,
        placement: Placement::Parallel(GroupIndex(index)),
    };
    let specs: Vec<Spec> = (0..).zip(names).map(spec).collect();
    let count = u32::try_from(specs.len()).unwrap_or(u32::MAX);
    Catalog {
        format: FORMAT,
        suite_digest: "abc".to_owned(),
        arguments: vec!["--ginkgo.seed=7".to_owned()],
        seed: 7,
        randomize_all: true,
        ginkgo: GinkgoVersion {
            exact: Some(Version::new(2, 28, 3)),
            at_least: Version::new(2, 28, 0),
            below: None,
        },
        suite_version: Some("v1.36.2".to_owned()),
        suite_description: "Sample suite".to_owned(),
        suite_path: "/suites".to_owned(),
        programmatic_focus: false,
        pre_run_stats: PreRunStats { total_specs: count, specs_that_will_run: count },
        filters: Filters::default(),
        specs,
        groups: (0..count).map(|index| vec![SpecIndex(index)]).collect(),
        serial_groups: Vec::new(),
        required_tests: Vec::new(),
        own_settings: Vec::new(),
        own_seed: None,
        may_fail_in_test_main: None,
    }
}

/// An encoded [`DiscoveryRecord`] (a catalog and its dry run report) for specs with these names.
pub fn encoded_discovery_record<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<u8> {
    let catalog = catalog(names);
    let reports = catalog.specs.iter();
    let reports = reports
        .map(|spec| json!({"LeafNodeType": "It", "LeafNodeText": spec.leaf, "State": "passed"}));
    let dry_run = json!([{
        "SuitePath": catalog.suite_path,
        "SuiteConfig": {"RandomSeed": catalog.seed},
        "SpecReports": reports.collect::<Vec<_>>(),
    }]);
    DiscoveryRecord::encode(&catalog, dry_run.to_string().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_decodes_like_a_real_discovery_record() {
        let read = DiscoveryRecord::decode(&encoded_discovery_record(["a", "b"]).into()).unwrap();
        assert_eq!(read.catalog, catalog(["a", "b"]));
        assert_eq!(read.dry_run.specs.len(), 2);
    }
}

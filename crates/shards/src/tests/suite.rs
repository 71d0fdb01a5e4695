//! Synthetic suites for the sharding tests.

use std::time::Duration;

use multibeam_ginkgo::catalog::{Catalog, GroupIndex, Placement, SerialIndex, Spec, SpecIndex};
use multibeam_ginkgo::dryrun::Selection;
use multibeam_ginkgo::sample;
use proptest::collection::vec;
use proptest::prelude::*;

/// A group of specs: whether it is serial, and for each spec the number in its text and its selection.
pub(crate) type Group = (bool, Vec<(u32, Selection)>);

/// Up to 30 groups. Some specs have the same text, also across groups.
pub(crate) fn groups() -> impl Strategy<Value = Vec<Group>> {
    let selection = prop_oneof![6 => Just(Selection::Selected), 2 => Just(Selection::Skipped), 1 => Just(Selection::Pending)];
    vec((proptest::bool::weighted(0.2), vec((0..150_u32, selection), 1..4)), 1..30)
}

pub(crate) fn catalog(groups: &[Group]) -> Catalog {
    let mut catalog = sample::catalog([]);
    for (is_serial, specs) in groups {
        let list = if *is_serial { &mut catalog.serial_groups } else { &mut catalog.groups };
        let index = list.len() as u32;
        let placement = if *is_serial {
            Placement::Serial(SerialIndex(index))
        } else {
            Placement::Parallel(GroupIndex(index))
        };
        list.push((catalog.specs.len() as u32..).take(specs.len()).map(SpecIndex).collect());
        for (number, selection) in specs {
            let mut spec = sample::catalog([format!("spec {number}").as_str()]).specs.remove(0);
            spec.location.line = catalog.specs.len() as u32;
            catalog.specs.push(Spec { selection: *selection, placement, ..spec });
        }
    }
    catalog.pre_run_stats.total_specs = catalog.specs.len() as u32;
    catalog.pre_run_stats.specs_that_will_run = catalog.selected_spec_count() as u32;
    catalog
}

/// Derives a duration from a spec's text: zero to a few minutes, with many ties.
pub(crate) fn duration(text: &str) -> Duration {
    let number: u64 = text.strip_prefix("spec ").unwrap().parse().unwrap();
    Duration::from_secs((number % 7).pow(3))
}

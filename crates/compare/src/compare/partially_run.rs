//! Finds specs with a result in only some of the compared targets. Suite versions have different specs, and some specs
//! skip themselves.

use multibeam_reader::test::title;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::PartiallyRunSpecs;
use super::table::OutcomeTable;
use crate::bits::TargetSet;

/// Finds the specs that lack a result in some targets, and groups them by the targets where they ran. The largest group
/// comes first.
pub(super) fn partially_run_specs(table: &OutcomeTable<'_>) -> Vec<PartiallyRunSpecs> {
    let mut by_targets: BTreeMap<TargetSet, Vec<String>> = BTreeMap::new();
    let mut tested = TargetSet::empty(table.target_count());
    for test in &table.tests {
        let ran = test.failing.union(&test.passing);
        tested = tested.union(&ran);
        by_targets.entry(ran).or_default().push(title(test.name, test.occurrence));
    }
    // Targets without any result were not tested, and are ignored.
    let groups = by_targets.into_iter().filter(|(ran, _)| *ran != tested);
    let groups = groups.map(|(ran, specs)| PartiallyRunSpecs {
        absent: table.ids_of_targets(&tested.difference(&ran)),
        ran: table.ids_of_targets(&ran),
        specs,
    });
    let mut groups: Vec<PartiallyRunSpecs> = groups.collect();
    groups.sort_by(|a, b| (Reverse(a.specs.len()), &a.ran).cmp(&(Reverse(b.specs.len()), &b.ran)));
    groups
}

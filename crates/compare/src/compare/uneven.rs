//! Specs with a result in only some of the targets: different versions have different specs, and some
//! specs skip themselves.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::Uneven;
use super::table::Table;
use crate::bits::Bits;

/// Groups the specs that lack a result in some targets by the targets where they have one, the largest group first.
pub(super) fn uneven(table: &Table<'_>) -> Vec<Uneven> {
    let mut by_targets: BTreeMap<Bits, Vec<String>> = BTreeMap::new();
    let mut any = Bits::none(table.size());
    for test in &table.tests {
        let ran = test.failing.or(&test.passing);
        any = any.or(&ran);
        by_targets.entry(ran).or_default().push(test.name.to_owned());
    }
    // Targets without any result were not tested, and are ignored.
    let groups = by_targets.into_iter().filter(|(ran, _)| *ran != any);
    let groups = groups.map(|(ran, specs)| Uneven {
        absent: table.names(&any.without(&ran)),
        ran: table.names(&ran),
        specs,
    });
    let mut groups: Vec<Uneven> = groups.collect();
    groups.sort_by(|a, b| (Reverse(a.specs.len()), &a.ran).cmp(&(Reverse(b.specs.len()), &b.ran)));
    groups
}

//! Which parallel groups begin first, according to `SpecPriority`.
//!
//! Ginkgo has priorities since 2.27, but reports them only since 2.33.1. For the releases in between they are
//! inferred from shuffled orders: groups that come before all others in every order have a higher priority.
//! That never misses a priority. It may see one where there is none, and those groups then begin in an order
//! that Ginkgo had.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::GroupId;
use serde::Deserialize;

use crate::admission::Admission;
use crate::catalog::SpecIndex;
use crate::order::Order;
use crate::probe::{ListedSpec, Probe, ProbeOutcome};
use crate::spec::SpecKey;
use crate::version::Version;

/// The key of an inferred priority in the dry run's report of a selected spec.
pub(crate) const INFERRED: &str = "MultibeamPriority";

/// The number of groups above which one shuffled order without signs of priorities is trusted. A group with a priority
/// is in its place by chance in one of this many orders.
const FEW_GROUPS: usize = 100;

/// The most shuffled orders of a suite with few groups. Two groups have the same order in all of them once in
/// 512 times.
const ORDERS: usize = 10;

/// From this many groups on, listing all takes longer than another start.
const MANY_GROUPS: usize = 1_000;

/// How many groups are compared at each end. If half of all have a priority, each is in its place by chance every other time.
const END_GROUPS: usize = 16;

/// How many more probes with all groups shuffled are needed, each with a new seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MoreProbes(pub usize);

/// Whether this release has priorities and does not report them.
#[must_use]
pub fn is_hidden(ginkgo: Version) -> bool {
    (Version::new(2, 27, 0)..Version::new(2, 33, 1)).contains(&ginkgo)
}

/// Infers the priorities of the first probe's parallel groups, and writes them into the reports of their
/// selected specs. The other probes had the argument to shuffle all groups, each with another seed.
///
/// # Errors
/// [`MoreProbes`] if these are not enough.
pub fn infer(probes: &mut [ProbeOutcome]) -> Result<(), MoreProbes> {
    let priorities = priorities(probes)?;
    let groups = probes.iter_mut().take(1).flat_map(|probe| &mut probe.parallel);
    for (group, priority) in groups.zip(priorities).filter(|(_, priority)| *priority != 0) {
        for listed in group.iter_mut().filter(|listed| listed.selected) {
            if let Some(fields) = listed.raw.strip_prefix(b"{") {
                listed.raw =
                    [format!("{{\"{INFERRED}\":{priority},").as_bytes(), fields].concat().into();
            }
        }
    }
    Ok(())
}

/// The groups at both ends of a large suite, if it is shuffled and has no priorities. Any priority would move other
/// groups there, so a probe of only these can rule priorities out.
#[doc(hidden)]
#[derive(Debug)]
pub struct Ends(Vec<(u32, SpecKey)>);

impl Ends {
    /// `None` if the suite is small, or its order cannot be computed.
    #[must_use]
    pub fn expected(first: &ProbeOutcome, seed: i64) -> Option<Self> {
        let is_worth = first.parallel.len() >= MANY_GROUPS
            && !first.suite.header.suite_config.randomize_all_specs;
        let order = is_worth.then(|| Order::of(first).without_priorities(seed))??;
        let inner = END_GROUPS..order.len() - END_GROUPS;
        let ends = (0..).zip(order).filter(|(at, _)| !inner.contains(&(*at as usize)));
        Some(Self(ends.map(|(at, spec)| (at, spec.key())).collect()))
    }

    /// The probe that lists them.
    #[must_use]
    pub fn probe(&self) -> Probe {
        Probe::only(self.0.iter().map(|(at, _)| *at).collect())
    }

    /// Whether that probe has found them.
    #[must_use]
    pub fn are_in(&self, probe: &ProbeOutcome) -> bool {
        let found = probe.parallel.iter().filter_map(|group| Some(group.first()?.header.key()));
        found.eq(self.0.iter().map(|(_, key)| key.clone()))
    }
}

/// Takes out of a spec's report what [`infer`] has written there.
pub(crate) fn forget_inferred(listed: &mut ListedSpec) {
    let marked = listed.raw.strip_prefix(format!("{{\"{INFERRED}\":").as_bytes());
    if let Some(fields) = marked.and_then(|rest| rest.splitn(2, |byte| *byte == b',').nth(1)) {
        listed.raw = [b"{", fields].concat().into();
    }
}

fn priorities(probes: &[ProbeOutcome]) -> Result<Vec<i64>, MoreProbes> {
    let Some(first) = probes.first().filter(|first| first.parallel.len() > 1) else {
        return Ok(Vec::new());
    };
    let shuffle = |probe: &ProbeOutcome| {
        let config = &probe.suite.header.suite_config;
        config.randomize_all_specs.then_some(config.random_seed)
    };
    let mut seeds = BTreeSet::new();
    let is_new = |probe: &&ProbeOutcome| shuffle(probe).is_some_and(|seed| seeds.insert(seed));
    let shuffled: Vec<&ProbeOutcome> = probes.iter().filter(is_new).collect();
    // The suite's own code sets the seed, or prevents shuffling.
    let is_fixed = probes.len() > shuffled.len() + usize::from(shuffle(first).is_none());
    let is_small = first.parallel.len() <= FEW_GROUPS;
    let by_group = |probe: &ProbeOutcome, priorities: Vec<i64>| {
        let of: BTreeMap<SpecKey, i64> = keys(probe).zip(priorities).collect();
        keys(first).map(|key| of.get(&key).copied().unwrap_or_default()).collect()
    };
    if is_fixed || !is_small {
        let Some(probe) = shuffled.first().copied().or(is_fixed.then_some(first)) else {
            return Err(MoreProbes(1));
        };
        if let Some(priorities) = Order::of(probe).explaining_priorities() {
            return Ok(by_group(probe, priorities));
        }
        if is_fixed {
            return Ok(lasting_ranks(&[first]));
        }
    }
    if shuffled.len() < 2 {
        return Err(MoreProbes(2 - shuffled.len()));
    }
    let ranks = lasting_ranks(&shuffled);
    if is_small && shuffled.len() < ORDERS && ranks.iter().any(|rank| *rank != 0) {
        return Err(MoreProbes((ORDERS - shuffled.len()).min(4)));
    }
    Ok(by_group(shuffled[0], ranks))
}

/// What identifies each parallel group in every order.
fn keys(probe: &ProbeOutcome) -> impl Iterator<Item = SpecKey> {
    let key = |group: &Vec<ListedSpec>| group.iter().map(|listed| listed.header.key()).min();
    probe.parallel.iter().filter_map(key)
}

/// A rank for each group of the first probe, from 0 for the last one. It rises at each place where all probes
/// have the same groups behind it.
fn lasting_ranks(probes: &[&ProbeOutcome]) -> Vec<i64> {
    let orders: Vec<Vec<SpecKey>> = probes.iter().map(|probe| keys(probe).collect()).collect();
    let Some((first, others)) = orders.split_first() else { return Vec::new() };
    let mut lasts = vec![true; first.len()];
    for other in others {
        let mut unmatched: BTreeMap<&SpecKey, i32> = BTreeMap::new();
        for ((own, theirs), lasts) in first.iter().zip(other).zip(&mut lasts).rev() {
            for (key, change) in [(own, 1), (theirs, -1)] {
                let count = unmatched.remove(key).unwrap_or_default() + change;
                unmatched.extend((count != 0).then_some((key, count)));
            }
            *lasts &= unmatched.is_empty();
        }
    }
    let mut ranks = vec![0; first.len()];
    for at in (1..first.len()).rev() {
        ranks[at - 1] = ranks[at] + i64::from(lasts[at]);
    }
    ranks
}

/// The inferred priority in a spec's report.
pub(crate) fn inferred(raw: &[u8]) -> Option<i64> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Fields {
        multibeam_priority: Option<i64>,
    }
    serde_json::from_slice::<Fields>(raw).ok()?.multibeam_priority
}

/// The selected parallel groups that begin after others, each with its turn: a group does not begin while one
/// with a lower number waits. Groups that are not listed have 0, so this is empty without priorities.
///
/// As in Ginkgo, a top-level container has the highest priority of its specs, unless all groups are shuffled.
#[must_use]
pub fn turns(admission: &Admission) -> BTreeMap<GroupId, u32> {
    let Admission { catalog, dry_run, .. } = admission;
    let specs = || dry_run.specs.iter().zip(&catalog.specs);
    let own: Vec<i64> = specs()
        .map(|(planned, spec)| {
            let inferred = spec.is_selected().then(|| inferred(&planned.raw)).flatten();
            inferred.unwrap_or(planned.header.spec_priority)
        })
        .collect();
    let container = |at: usize| {
        let header = &dry_run.specs.get(at).filter(|_| !catalog.randomize_all)?.header;
        header.container_hierarchy_locations.first().zip(header.container_hierarchy_texts.first())
    };
    let mut highest = BTreeMap::new();
    for (at, priority) in own.iter().enumerate() {
        if let Some(container) = container(at) {
            let highest = highest.entry(container).or_insert(*priority);
            *highest = (*highest).max(*priority);
        }
    }
    let of_spec = |spec: &SpecIndex| {
        let at = spec.0 as usize;
        let own = *own.get(at)?;
        Some((container(at).and_then(|node| highest.get(&node).copied()).unwrap_or(own), own))
    };
    let groups: Vec<_> = catalog
        .selected_groups()
        .map(|group| {
            let priority = catalog.groups[group.0 as usize].iter().filter_map(of_spec).max();
            (GroupId(group.0), Reverse(priority))
        })
        .collect();
    let priorities: BTreeSet<_> = groups.iter().map(|(_, priority)| *priority).collect();
    let turns: BTreeMap<_, u32> = priorities.into_iter().zip(0..).collect();
    let groups = groups.into_iter().map(|(group, priority)| (group, turns[&priority]));
    groups.filter(|(_, turn)| *turn > 0).collect()
}

#[cfg(test)]
mod tests;

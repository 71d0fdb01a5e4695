//! Determines which parallel groups start first, according to Ginkgo's `SpecPriority` decorator. A *group* is one spec,
//! or an Ordered container. A *probe* is a run of the suite that only lists its groups in order.
//!
//! Ginkgo has priorities since 2.27, but reports them only since 2.33.1. For the releases in between they are inferred
//! from shuffled orders: groups that come before all others in every order have a higher priority. This never misses a
//! priority. Wrongly inferring one is harmless: the groups still start in an order that Ginkgo produced.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::GroupId;
use serde::Deserialize;

use crate::admission::DiscoveryRecord;
use crate::catalog::SpecIndex;
use crate::order::ObservedOrder;
use crate::probe::{ListedSpec, Probe, ProbeOutcome};
use crate::spec::SpecKey;
use crate::version::Version;

/// The key of an inferred priority in the dry run's report of a selected spec.
pub(crate) const INFERRED_PRIORITY_KEY: &str = "MultibeamPriority";

/// For a suite with more groups than this, one shuffled order that matches the order predicted without priorities is
/// enough to rule priorities out. A priority goes unnoticed only if the shuffle happens to put its group in the same
/// position, a chance of less than 1 in 100.
const SMALL_SUITE_MAX_GROUPS: usize = 100;

/// Maximum number of shuffled orders to probe for a small suite. The chance that two groups keep their order in all of
/// them is 1 in 512.
const MAX_SHUFFLED_ORDERS: usize = 10;

/// From this many groups, it pays to probe only the ends of the order first (see [`BoundaryGroups`]), because listing
/// all groups takes longer than starting the suite again.
const LARGE_SUITE_MIN_GROUPS: usize = 1_000;

/// How many groups at each end of the order are compared with the prediction. Several are needed: if half of all groups
/// have a priority, a single comparison misses that half of the time.
const GROUPS_PER_END: usize = 16;

/// How many more probes with all groups shuffled are needed, each with a new seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MoreProbes(pub usize);

/// Whether this release has priorities and does not report them.
pub fn has_unreported_priorities(ginkgo: Version) -> bool {
    (Version::new(2, 27, 0)..Version::new(2, 33, 1)).contains(&ginkgo)
}

/// Infers the priorities of the first probe's parallel groups, and writes them into the reports of their selected
/// specs. The other probes must have used `--ginkgo.randomize-all`, each with a different seed.
///
/// # Errors
/// [`MoreProbes`] if `probes` are too few to decide.
pub fn infer_priorities(probes: &mut [ProbeOutcome]) -> Result<(), MoreProbes> {
    let priorities = infer_group_priorities(probes)?;
    let groups = probes.iter_mut().take(1).flat_map(|probe| &mut probe.parallel);
    for (group, priority) in groups.zip(priorities).filter(|(_, priority)| *priority != 0) {
        for listed in group.iter_mut().filter(|listed| listed.selected) {
            if let Some(fields) = listed.raw.strip_prefix(b"{") {
                listed.raw =
                    [format!("{{\"{INFERRED_PRIORITY_KEY}\":{priority},").as_bytes(), fields]
                        .concat()
                        .into();
            }
        }
    }
    Ok(())
}

/// The groups that a large, shuffled suite runs first and last if it has no priorities. Any priority would move other
/// groups to these positions, so probing only them can rule priorities out.
#[derive(Debug)]
pub struct BoundaryGroups(Vec<(u32, SpecKey)>);

impl BoundaryGroups {
    /// Predicts the groups for `seed`. `None` if the suite is small, or its order cannot be computed.
    pub fn predict(first_probe: &ProbeOutcome, seed: i64) -> Option<Self> {
        let is_worthwhile = first_probe.parallel.len() >= LARGE_SUITE_MIN_GROUPS
            && !first_probe.suite.header.suite_config.randomize_all_specs;
        let order = is_worthwhile
            .then(|| ObservedOrder::from_probe(first_probe).shuffled_first_specs(seed))??;
        let inner = GROUPS_PER_END..order.len() - GROUPS_PER_END;
        let ends = (0..).zip(order).filter(|(index, _)| !inner.contains(&(*index as usize)));
        Some(Self(ends.map(|(index, spec)| (index, spec.key())).collect()))
    }

    /// A probe that lists only these positions.
    pub fn probe(&self) -> Probe {
        Probe::for_groups(self.0.iter().map(|(index, _)| *index).collect())
    }

    /// Whether the probe found exactly the predicted groups.
    pub fn are_confirmed_by(&self, probe: &ProbeOutcome) -> bool {
        let actual = probe.parallel.iter().filter_map(|group| Some(group.first()?.header.key()));
        actual.eq(self.0.iter().map(|(_, key)| key.clone()))
    }
}

/// Removes the priority that [`infer_priorities`] added to a spec's report.
pub(crate) fn remove_inferred_priority(listed: &mut ListedSpec) {
    let marked = listed.raw.strip_prefix(format!("{{\"{INFERRED_PRIORITY_KEY}\":").as_bytes());
    if let Some(fields) = marked.and_then(|rest| rest.splitn(2, |byte| *byte == b',').nth(1)) {
        listed.raw = [b"{", fields].concat().into();
    }
}

/// The priority of each parallel group of the first probe, or the number of further probes needed to decide.
fn infer_group_priorities(probes: &[ProbeOutcome]) -> Result<Vec<i64>, MoreProbes> {
    let Some(first) = probes.first().filter(|first| first.parallel.len() > 1) else {
        return Ok(Vec::new());
    };
    let shuffle_seed = |probe: &ProbeOutcome| {
        let config = &probe.suite.header.suite_config;
        config.randomize_all_specs.then_some(config.random_seed)
    };
    let mut seeds = BTreeSet::new();
    let has_new_seed =
        |probe: &&ProbeOutcome| shuffle_seed(probe).is_some_and(|seed| seeds.insert(seed));
    let shuffled: Vec<&ProbeOutcome> = probes.iter().filter(has_new_seed).collect();
    // Every probe after the first requested a full shuffle with a new seed. If any probe did not get one, the suite's
    // code fixes the seed or prevents shuffling.
    let has_fixed_order =
        probes.len() > shuffled.len() + usize::from(shuffle_seed(first).is_none());
    let is_small = first.parallel.len() <= SMALL_SUITE_MAX_GROUPS;
    let in_first_probe_order = |probe: &ProbeOutcome, priorities: Vec<i64>| {
        let priority_by_key: BTreeMap<SpecKey, i64> = group_keys(probe).zip(priorities).collect();
        group_keys(first)
            .map(|key| priority_by_key.get(&key).copied().unwrap_or_default())
            .collect()
    };
    if has_fixed_order || !is_small {
        let Some(probe) = shuffled.first().copied().or(has_fixed_order.then_some(first)) else {
            return Err(MoreProbes(1));
        };
        if let Some(priorities) = ObservedOrder::from_probe(probe).consistent_priorities() {
            return Ok(in_first_probe_order(probe, priorities));
        }
        if has_fixed_order {
            return Ok(stable_ranks(&[first]));
        }
    }
    if shuffled.len() < 2 {
        return Err(MoreProbes(2 - shuffled.len()));
    }
    let ranks = stable_ranks(&shuffled);
    if is_small && shuffled.len() < MAX_SHUFFLED_ORDERS && ranks.iter().any(|rank| *rank != 0) {
        return Err(MoreProbes((MAX_SHUFFLED_ORDERS - shuffled.len()).min(4)));
    }
    Ok(in_first_probe_order(shuffled[0], ranks))
}

/// A key for each parallel group that does not depend on the order.
fn group_keys(probe: &ProbeOutcome) -> impl Iterator<Item = SpecKey> {
    let key = |group: &Vec<ListedSpec>| group.iter().map(|listed| listed.header.key()).min();
    probe.parallel.iter().filter_map(key)
}

/// Derives a priority rank for each group of the first probe. The order is split at every position that no shuffle
/// moved a group across. Groups in the last segment get rank 0, those in the segment before it rank 1, and so on.
fn stable_ranks(probes: &[&ProbeOutcome]) -> Vec<i64> {
    let orders: Vec<Vec<SpecKey>> =
        probes.iter().map(|probe| group_keys(probe).collect()).collect();
    let Some((first, others)) = orders.split_first() else { return Vec::new() };
    let mut is_boundary = vec![true; first.len()];
    for other in others {
        let mut unmatched: BTreeMap<&SpecKey, i32> = BTreeMap::new();
        for ((first_key, other_key), is_boundary) in
            first.iter().zip(other).zip(&mut is_boundary).rev()
        {
            for (key, change) in [(first_key, 1), (other_key, -1)] {
                let count = unmatched.remove(key).unwrap_or_default() + change;
                if count != 0 {
                    unmatched.insert(key, count);
                }
            }
            *is_boundary &= unmatched.is_empty();
        }
    }
    let mut ranks = vec![0; first.len()];
    for index in (1..first.len()).rev() {
        ranks[index - 1] = ranks[index] + i64::from(is_boundary[index]);
    }
    ranks
}

/// The inferred priority in a spec's report.
pub(crate) fn inferred_priority(raw: &[u8]) -> Option<i64> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Fields {
        multibeam_priority: Option<i64>,
    }
    serde_json::from_slice::<Fields>(raw).ok()?.multibeam_priority
}

/// The priority tier of each selected parallel group: a group does not start while one in a lower tier is waiting.
/// Groups in tier 0 are omitted, so the map is empty without priorities.
///
/// As in Ginkgo, a top-level container has the highest priority of its specs, unless all groups are shuffled.
pub fn priority_tiers(discovery: &DiscoveryRecord) -> BTreeMap<GroupId, u32> {
    let DiscoveryRecord { catalog, dry_run, .. } = discovery;
    let specs = || dry_run.specs.iter().zip(&catalog.specs);
    let spec_priority: Vec<i64> = specs()
        .map(|(planned, spec)| {
            let inferred = spec.is_selected().then(|| inferred_priority(&planned.raw)).flatten();
            inferred.unwrap_or(planned.header.spec_priority)
        })
        .collect();
    let container = |index: usize| {
        if catalog.randomize_all {
            return None;
        }
        let header = &dry_run.specs.get(index)?.header;
        header.container_hierarchy_locations.first().zip(header.container_hierarchy_texts.first())
    };
    let mut highest = BTreeMap::new();
    for (index, priority) in spec_priority.iter().enumerate() {
        if let Some(container) = container(index) {
            let highest = highest.entry(container).or_insert(*priority);
            *highest = (*highest).max(*priority);
        }
    }
    let priority_of = |spec: &SpecIndex| {
        let index = spec.0 as usize;
        let spec_priority = *spec_priority.get(index)?;
        Some((
            container(index).and_then(|node| highest.get(&node).copied()).unwrap_or(spec_priority),
            spec_priority,
        ))
    };
    let groups: Vec<_> = catalog
        .selected_groups()
        .map(|group| {
            let priority = catalog.groups[group.0 as usize].iter().filter_map(priority_of).max();
            (GroupId(group.0), Reverse(priority))
        })
        .collect();
    let priorities: BTreeSet<_> = groups.iter().map(|(_, priority)| *priority).collect();
    let tiers: BTreeMap<_, u32> = priorities.into_iter().zip(0..).collect();
    let groups = groups.into_iter().map(|(group, priority)| (group, tiers[&priority]));
    groups.filter(|(_, tier)| *tier > 0).collect()
}

#[cfg(test)]
mod tests;

//! Divides the serial groups of a target among its clusters. A group is a single spec or an Ordered container.
//!
//! Longest first, each group goes to the least loaded cluster. The groups that a cluster gets are its *share*. Groups
//! with specs of equal text (twins) stay together, because a share is selected by text.
//!
//! All clusters take parallel groups from one pool before they run their shares, so even shares normally let them
//! finish together. The exception is a parallel group so long that it does not fit before an even share. To make room
//! for it, a few clusters get a *lead*: a fictitious initial load, which results in a smaller share.
//!
//! Several leads are tried, and the division with the earliest estimated finish wins. If no lead clearly helps, the
//! even division is kept.
//!
//! A share is also kept for a cluster that is expected but has not joined. If it never joins, the next free cluster
//! takes that share.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::Duration;

use multibeam_model::GroupId;
use multibeam_model::plan::GroupPlan;

use super::horizon::water_filling_level;
use crate::tuning::{
    DIVISION_GAIN_DIVISOR, LEADS_IN_QUARTER_SHARES, MAX_CLUSTERS_WITH_LEAD, MIN_GROUP_TIME,
};

/// A cluster's load before the division.
#[derive(Clone, Debug)]
pub(crate) struct ClusterLoad {
    /// The duration of the serial groups that the cluster already has.
    pub(crate) serial: Duration,
    /// Whether the cluster has its share already and gets nothing more.
    pub(crate) has_share: bool,
    /// The remaining work of each process that takes parallel groups.
    pub(crate) processes: Vec<Duration>,
}

impl ClusterLoad {
    /// The load of a cluster with nothing to do.
    pub(crate) fn idle(slots: u32) -> Self {
        let processes = vec![Duration::ZERO; slots as usize];
        Self { serial: Duration::ZERO, has_share: false, processes }
    }
}

/// Serial groups that stay together.
struct TwinSet {
    time: Duration,
    groups: Vec<GroupId>,
}

/// Divides `groups` among `clusters`, and returns the share of `clusters[0]`. `pool` has the expected durations of the
/// waiting parallel groups, longest first.
pub(crate) fn first_cluster_serial_share<'a>(
    groups: impl Iterator<Item = &'a GroupPlan>,
    clusters: &[ClusterLoad],
    pool: &[Duration],
) -> BTreeSet<GroupId> {
    let sets = twin_sets(groups);
    if sets.is_empty() {
        return BTreeSet::new();
    }
    let recipients = clusters.iter().filter(|cluster| !cluster.has_share).count();
    let total: Duration = sets.iter().map(|set| set.time).sum();
    let even_share = total / u32::try_from(recipients).unwrap_or(u32::MAX).max(1);
    let mut best = divide(&sets, clusters, 0, Duration::ZERO);
    let mut best_end = best.finish_time(&sets, clusters, pool);
    let lower_bound = earliest_end(clusters, pool).max(even_share);
    for clusters_with_lead in 1..recipients.min(MAX_CLUSTERS_WITH_LEAD + 1) {
        for lead in LEADS_IN_QUARTER_SHARES {
            if best_end <= lower_bound + lower_bound / DIVISION_GAIN_DIVISOR {
                return best.first_cluster_share(&sets);
            }
            let candidate = divide(&sets, clusters, clusters_with_lead, even_share * lead / 4);
            let candidate_end = candidate.finish_time(&sets, clusters, pool);
            if candidate_end + candidate_end / DIVISION_GAIN_DIVISOR < best_end {
                best = candidate;
                best_end = candidate_end;
            }
        }
    }
    best.first_cluster_share(&sets)
}

/// How long the longest share takes when `groups` are divided over this many idle clusters.
pub(crate) fn longest_serial_share_time<'a>(
    groups: impl Iterator<Item = &'a GroupPlan>,
    clusters: u32,
) -> Duration {
    let sets = twin_sets(groups);
    let clusters = vec![ClusterLoad::idle(0); clusters as usize];
    divide(&sets, &clusters, 0, Duration::ZERO).finish_time(&sets, &clusters, &[])
}

/// Combines twins into sets, sorted longest first. A group without twins forms its own set.
fn twin_sets<'a>(groups: impl Iterator<Item = &'a GroupPlan>) -> Vec<TwinSet> {
    let mut sets: BTreeMap<(bool, u32), TwinSet> = BTreeMap::new();
    for group in groups {
        let key = match group.twin {
            Some(twin) => (true, twin),
            None => (false, group.id.0),
        };
        let new = || TwinSet { time: Duration::ZERO, groups: Vec::new() };
        let set = sets.entry(key).or_insert_with(new);
        set.time += group.expected.max(MIN_GROUP_TIME);
        set.groups.push(group.id);
    }
    let mut sets: Vec<_> = sets.into_values().collect();
    sets.sort_by(|a, b| b.time.cmp(&a.time).then_with(|| a.groups.cmp(&b.groups)));
    sets
}

/// A division: the index of the cluster for each [`TwinSet`].
struct Division(Vec<usize>);

/// Divides `sets` among the clusters that have no share yet. The first `clusters_with_lead` of them start with an extra
/// load of `lead`. Cluster 0 wins ties, so it always gets a set if it has no load.
fn divide(
    sets: &[TwinSet],
    clusters: &[ClusterLoad],
    clusters_with_lead: usize,
    lead: Duration,
) -> Division {
    let mut loads = BinaryHeap::new();
    let recipients = clusters.iter().enumerate().filter(|(_, cluster)| !cluster.has_share);
    for (nth, (index, cluster)) in recipients.enumerate() {
        let lead = if nth < clusters_with_lead { lead } else { Duration::ZERO };
        loads.push(Reverse((cluster.serial + lead, index)));
    }
    let assign_to_least_loaded = |set: &TwinSet| {
        let Reverse((load, index)) = loads.pop().unwrap_or_default();
        loads.push(Reverse((load + set.time, index)));
        index
    };
    Division(sets.iter().map(assign_to_least_loaded).collect())
}

/// A lower bound for the end of any division, from the fixed shares and the longest group.
fn earliest_end(clusters: &[ClusterLoad], pool: &[Duration]) -> Duration {
    let fixed = clusters.iter().filter(|cluster| cluster.has_share).map(|cluster| cluster.serial);
    fixed.max().unwrap_or_default().max(pool.first().copied().unwrap_or_default())
}

impl Division {
    /// The groups of the first cluster.
    fn first_cluster_share(&self, sets: &[TwinSet]) -> BTreeSet<GroupId> {
        let first = self.0.iter().zip(sets).filter(|(cluster, _)| **cluster == 0);
        first.flat_map(|(_, set)| set.groups.iter().copied()).collect()
    }

    /// Estimates the time until all clusters have finished. Each process starts out with its cluster's serial share and
    /// its own remaining work. The long parallel groups then go one by one to the least loaded process, and the total
    /// time of the short groups is spread to even out the loads.
    fn finish_time(
        &self,
        sets: &[TwinSet],
        clusters: &[ClusterLoad],
        pool: &[Duration],
    ) -> Duration {
        let mut serial: Vec<Duration> = clusters.iter().map(|cluster| cluster.serial).collect();
        for (cluster, set) in self.0.iter().zip(sets) {
            serial[*cluster] += set.time;
        }
        let mut process_loads: BinaryHeap<Reverse<Duration>> = clusters
            .iter()
            .zip(&serial)
            .flat_map(|(cluster, serial)| {
                cluster.processes.iter().map(|load| Reverse(*serial + *load))
            })
            .collect();
        let (long, short) = pool.split_at(pool.len().min(2 * process_loads.len()));
        let mut end = serial.into_iter().max().unwrap_or_default();
        for time in long {
            if let Some(Reverse(at)) = process_loads.pop() {
                end = end.max(at + *time);
                process_loads.push(Reverse(at + *time));
            }
        }
        let final_loads = process_loads.into_iter().map(|Reverse(at)| at).collect();
        end.max(water_filling_level(final_loads, short.iter().sum()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(id: u32, secs: u64, twin: Option<u32>) -> GroupPlan {
        GroupPlan {
            id: GroupId(id),
            serial: true,
            reports: 1,
            expected: Duration::from_secs(secs),
            twin,
            avoid_first: false,
            limit: None,
            tag_limits: Vec::new(),
        }
    }

    fn ids(share: &BTreeSet<GroupId>) -> Vec<u32> {
        share.iter().map(|id| id.0).collect()
    }

    fn two_idle() -> [ClusterLoad; 2] {
        [ClusterLoad::idle(4), ClusterLoad::idle(4)]
    }

    #[test]
    fn one_cluster_takes_everything() {
        let groups = [group(1, 5, None), group(2, 3, None)];
        assert_eq!(
            ids(&first_cluster_serial_share(groups.iter(), &[ClusterLoad::idle(4)], &[])),
            [1, 2]
        );
    }

    #[test]
    fn loads_are_balanced() {
        let groups = [group(1, 6, None), group(2, 3, None), group(3, 3, None)];
        assert_eq!(ids(&first_cluster_serial_share(groups.iter(), &two_idle(), &[])), [1]);
        let busy = ClusterLoad { serial: Duration::from_secs(100), ..ClusterLoad::idle(4) };
        let clusters = [ClusterLoad::idle(4), busy];
        assert_eq!(ids(&first_cluster_serial_share(groups.iter(), &clusters, &[])), [1, 2, 3]);
    }

    #[test]
    fn twins_stay_together() {
        let groups =
            [group(1, 4, Some(9)), group(2, 3, None), group(3, 4, Some(9)), group(4, 3, None)];
        assert_eq!(ids(&first_cluster_serial_share(groups.iter(), &two_idle(), &[])), [1, 3]);
    }

    #[test]
    fn a_cluster_that_has_time_for_long_groups_gets_a_smaller_share() {
        let groups: Vec<_> = (0..20).map(|id| group(id, 10, None)).collect();
        let short = [Duration::from_secs(10); 4];
        assert_eq!(first_cluster_serial_share(groups.iter(), &two_idle(), &short).len(), 10);
        let long = [Duration::from_secs(150); 4];
        let share = first_cluster_serial_share(groups.iter(), &two_idle(), &long).len();
        assert!((3..=6).contains(&share), "{share}");
    }

    #[test]
    fn a_cluster_with_a_share_gets_nothing_more() {
        let groups = [group(1, 5, None), group(2, 3, None)];
        let has_share = ClusterLoad { has_share: true, ..ClusterLoad::idle(4) };
        let clusters = [ClusterLoad::idle(4), has_share];
        assert_eq!(ids(&first_cluster_serial_share(groups.iter(), &clusters, &[])), [1, 2]);
    }
}

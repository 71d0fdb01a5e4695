//! The theoretical lower bound on a target's duration, for any schedule. A group is a single spec or an Ordered
//! container.

use std::time::Duration;

use multibeam_model::plan::TargetPlan;

/// The shortest time that a target can take on this many interchangeable clusters with this many processes
/// each, without start-up times; `None` if either is zero.
///
/// Let `P` be the total duration of the parallel groups, `S` that of the serial ones, `N` the number of
/// processes, and `K` the number of clusters. Then the limit is `max(longest parallel group, P/N) + S` on one
/// cluster, because nothing runs next to a serial group, and `max(longest group, (P/N + S)/K)` on several.
pub fn uniform_lower_bound(plan: &TargetPlan, clusters: u32, processes: u32) -> Option<Duration> {
    lower_bound(plan, &vec![processes; clusters as usize])
}

/// [`uniform_lower_bound`] for clusters with different numbers of processes (`sizes`).
///
/// A serial group idles all processes of its cluster, so it wastes less on a small cluster. To get a bound, pick a size
/// `n` and enlarge all smaller clusters to `n` processes, which can only speed up the run. Serial groups then use at
/// least `n × S` of process time, so the target takes at least `(P + n × S) / total processes`. The result is the
/// highest such bound over all cluster sizes.
pub(crate) fn lower_bound(plan: &TargetPlan, sizes: &[u32]) -> Option<Duration> {
    let sizes: Vec<u32> = sizes.iter().copied().filter(|size| *size > 0).collect();
    let groups = |serial: bool| {
        plan.groups.iter().filter(move |group| group.needs_exclusive_cluster() == serial)
    };
    let sum = |serial| groups(serial).map(|group| group.expected).sum::<Duration>();
    let longest = |serial| groups(serial).map(|group| group.expected).max().unwrap_or_default();
    let parallel = sum(false);
    let serial = sum(true);
    if let [processes] = sizes[..] {
        return Some(longest(false).max(parallel / processes) + serial);
    }
    let bound_for_size = |min_size: &u32| {
        let processes = sizes.iter().map(|size| *size.max(min_size)).fold(0, u32::saturating_add);
        parallel.saturating_add(serial.saturating_mul(*min_size)) / processes
    };
    Some(sizes.iter().map(bound_for_size).max()?.max(longest(false)).max(longest(true)))
}

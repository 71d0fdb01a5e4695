//! Per-cluster concurrency limits, which can delay a group of specs although a process is free. A group's weight is its
//! load relative to an ordinary spec. A session is one Ginkgo run on one cluster.
//!
//! - *Tag limits*: the run file can limit how many groups with a tag run on a cluster at once. Such groups are never
//!   queued on a busy process, where they would use up the limit without running.
//! - *The cluster's overall limit* (module `limit`): with `processes: auto`, this limits the total weight of the
//!   running groups. Heavy groups may use only half of the limit, and no group is queued.
//! - *The load of other clusters on the same host* (module `hosts`).
//! - *Groups that need the cluster to themselves* (module `alone`).
//!
//! Only parallel groups are held back. A serial one has its cluster to itself anyway.

use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::run::TagLimit;

use super::limit::{ConcurrencyBounds, weight_for_unknown_load};
use crate::hints::Hints;
use crate::state::cluster::Cluster;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::HEAVY_WEIGHT;

/// A cluster's current load and its concurrency limits.
#[derive(Clone, Debug)]
pub(crate) struct ClusterUsage<'a> {
    rules: &'a [TagLimit],
    cluster: &'a Cluster,
    /// Whether a group has the cluster to itself.
    is_exclusive: bool,
    /// The maximum number of processes that may have a group.
    max_busy: u32,
    /// The number of processes that have a group.
    busy: u32,
    /// How many groups there are for each rule.
    groups_per_rule: Vec<u32>,
    /// The weights of the running groups; only with `processes: auto`.
    weights: Option<Weights<'a>>,
}

/// The summed load weights of the groups on a cluster.
#[derive(Clone, Debug)]
struct Weights<'a> {
    hints: &'a Hints,
    /// The weight of a group of unknown load.
    unknown_load_weight: f64,
    limit: f64,
    total: f64,
    heavy: f64,
    /// The part of `heavy` that comes from groups that have not overrun their expected duration.
    heavy_on_time: f64,
}

impl ClusterUsage<'_> {
    /// Whether a process may get another group. Assigning to an idle process increases the busy count.
    pub(crate) fn admits_process(&self, process: &Process) -> bool {
        if process.has_no_attempts() {
            !self.is_full()
        } else {
            self.busy <= self.max_busy && !self.is_exclusive
        }
    }

    /// Whether no further process may become busy. A group may start as long as the total weight is below the limit,
    /// even if that group takes the total above it. Otherwise a few very light groups could block an ordinary one for
    /// minutes.
    pub(crate) fn is_full(&self) -> bool {
        self.is_exclusive
            || self.busy >= self.max_busy
            || self.weights.as_ref().is_some_and(|weights| weights.total >= weights.limit)
    }

    /// Whether more than a quarter of the weight limit is unused.
    pub(crate) fn is_lightly_loaded(&self) -> bool {
        self.weights.as_ref().is_some_and(|weights| weights.total < weights.limit * 0.75)
    }

    /// Whether the limits allow a group to start, or to be queued on a busy process if `queued` is set. A group with
    /// limits is never queued, because its start time would be unknown.
    pub(crate) fn admits_group(&self, plan: &GroupPlan, queued: bool) -> bool {
        let is_rule_at_limit = |rule: &u32| {
            let rule = *rule as usize;
            let limit = self.rules.get(rule).map_or(u32::MAX, |rule| rule.at_once);
            self.groups_per_rule.get(rule).is_some_and(|tagged| *tagged >= limit)
        };
        let is_too_heavy = |weights: &Weights<'_>| {
            let weight = weights.hints.weight(plan.id);
            weights.heavy > 0.0
                && weight >= HEAVY_WEIGHT
                && weights.heavy + weight > weights.limit / 2.0
        };
        !self.is_exclusive
            && (self.busy == 0 || !self.cluster.must_run_alone(plan))
            && !self.weights.as_ref().is_some_and(is_too_heavy)
            && if queued {
                !plan.is_limited()
            } else {
                !plan.tag_limits.iter().any(is_rule_at_limit)
            }
    }

    /// Counts one more busy process, which has these groups.
    pub(crate) fn add_busy_process<'p>(&mut self, plans: impl Iterator<Item = &'p GroupPlan>) {
        self.busy += 1;
        for plan in plans {
            self.is_exclusive |= self.cluster.must_run_alone(plan);
            for rule in &plan.tag_limits {
                if let Some(count) = self.groups_per_rule.get_mut(*rule as usize) {
                    *count += 1;
                }
            }
            if let Some(weights) = &mut self.weights {
                let weight = weights.weight_of(plan);
                weights.total += weight;
                weights.heavy += if weight >= HEAVY_WEIGHT { weight } else { 0.0 };
            }
        }
    }

    /// The total and heavy weights that this cluster contributes to [`Run::neighbor_weights`].
    pub(crate) fn host_contribution(&self) -> (f64, f64) {
        let weights = self.weights.as_ref();
        weights.map_or((0.0, 0.0), |sum| (sum.total.min(sum.limit), sum.heavy_on_time))
    }

    /// The weight of all groups.
    pub(crate) fn weight(&self) -> f64 {
        self.weights.as_ref().map_or(0.0, |weights| weights.total)
    }
}

impl Weights<'_> {
    fn weight_of(&self, plan: &GroupPlan) -> f64 {
        if plan.has_limit(BuiltInLimit::UnknownLoad) {
            self.unknown_load_weight
        } else {
            self.hints.weight(plan.id)
        }
    }
}

impl Run {
    /// The usage of a session's cluster.
    pub(crate) fn cluster_usage(&self, session: &Session) -> ClusterUsage<'_> {
        self.apply_host_budget(session, self.standalone_usage(session))
    }

    /// Lowers a session's limit by the load of the other clusters on its host.
    fn apply_host_budget<'a>(
        &self,
        session: &Session,
        mut usage: ClusterUsage<'a>,
    ) -> ClusterUsage<'a> {
        if let Some(weights) = &mut usage.weights {
            let (total, heavy) = self.neighbor_weights(session.cluster);
            weights.limit = weights.limit.min(self.allowed_weight(session.cluster, total));
            weights.heavy += heavy;
        }
        usage
    }

    /// Like [`Self::cluster_usage`], but ignores the load of other clusters on the same host.
    pub(crate) fn standalone_usage(&self, session: &Session) -> ClusterUsage<'_> {
        self.count_usage(session, self.shares_host(session.cluster))
    }

    /// Computes a session's usage. If `ramps_up` is set, a process that has just started, or has just started a group,
    /// counts with a weight of at least 1.
    fn count_usage(&self, session: &Session, ramps_up: bool) -> ClusterUsage<'_> {
        let concurrency = &self.limits.concurrency;
        let rules = concurrency.by_tag.as_slice();
        let groups_per_rule = vec![0; rules.len()];
        let cluster = &self.clusters[&session.cluster];
        let target = &self.targets[&session.target];
        let mut usage = ClusterUsage {
            rules,
            cluster,
            is_exclusive: false,
            max_busy: u32::MAX,
            busy: 0,
            groups_per_rule,
            weights: None,
        };
        if let Some(bounds) = cluster.auto_bounds {
            let limit = cluster.concurrency_limit.current(bounds);
            usage.weights = Some(Weights {
                hints: &target.hints,
                unknown_load_weight: weight_for_unknown_load(limit, bounds, cluster.capacity),
                limit: limit.into(),
                total: 0.0,
                heavy: 0.0,
                heavy_on_time: 0.0,
            });
            usage.max_busy = bounds.specs;
        } else if concurrency.adaptive {
            usage.max_busy = cluster
                .concurrency_limit
                .current(ConcurrencyBounds::fixed(session.active_process_count()));
        } else if rules.is_empty() && !session.has_only_first_process() {
            // No limit can apply, so skip the counting. In particular, a disruptive group runs only if process 1 is the
            // only process.
            return usage;
        }
        for process in session.processes.values() {
            let weights_before =
                usage.weights.as_ref().map(|weights| (weights.total, weights.heavy));
            let running = process.running_attempts().iter().map(|running| running.attempt);
            let attempts =
                running.chain(process.queued_attempt()).chain(process.pre_failover_attempts());
            if !process.has_no_attempts() {
                usage.add_busy_process(
                    attempts.filter_map(|id| Some(&target.groups.get(&id.group)?.plan)),
                );
            }
            let Some((weights, (total, heavy))) = usage.weights.as_mut().zip(weights_before) else {
                continue;
            };
            if ramps_up && self.ramp_up_end(process).is_some() {
                weights.total = weights.total.max(total + 1.0);
            }
            if weights.heavy > heavy
                && !process.running_attempts().iter().any(|run| self.is_overdue(run))
            {
                weights.heavy_on_time += weights.heavy - heavy;
            }
        }
        usage
    }

    /// How many processes of a session may run groups at the same time.
    pub(crate) fn max_busy_processes(&self, session: &Session) -> u32 {
        let usage = self.apply_host_budget(session, self.count_usage(session, false));
        let target = &self.targets[&session.target];
        if !target.parallel_pool.is_empty() && target.count_non_disruptive_waiting() == 0 {
            return 1;
        }
        if usage.weights.is_some() && usage.is_full() { usage.busy } else { usage.max_busy }
    }
}

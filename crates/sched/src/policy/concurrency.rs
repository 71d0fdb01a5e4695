//! How much runs on a cluster at once: what holds groups back although a process is free.
//!
//! - *By tag*: a group waits while as many groups with one of its tags run on the cluster as the run file
//!   allows. Such groups are never queued on a busy process, where they would count without running.
//! - *By the cluster's limit* (`limit`), if it has one. With `processes: auto` groups count by their weight, heavy
//!   ones may take only half of the limit, and none is queued.
//! - *By what other clusters on the same host run* (`hosts`).
//! - *By groups that need the cluster to themselves* (`alone`).
//!
//! Only parallel groups are held back. A serial one has its cluster to itself anyway.

use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::run::TagLimit;

use super::limit::{Bounds, unknown_weight};
use crate::hints::Hints;
use crate::state::cluster::Cluster;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::HEAVY;

/// What runs on a cluster, and what the limits are.
#[derive(Clone, Debug)]
pub(crate) struct Usage<'a> {
    rules: &'a [TagLimit],
    cluster: &'a Cluster,
    /// Whether a group has the cluster to itself.
    is_taken: bool,
    /// How many processes get groups.
    most_busy: u32,
    /// How many have one.
    busy: u32,
    /// How many groups there are for each rule.
    tagged: Vec<u32>,
    /// The weights of the running groups; only with `processes: auto`.
    weights: Option<Weights<'a>>,
}

/// The weight of what runs on a cluster.
#[derive(Clone, Debug)]
struct Weights<'a> {
    hints: &'a Hints,
    /// The weight of a group of unknown load.
    unknown: f64,
    limit: f64,
    all: f64,
    heavy: f64,
    /// The part of `heavy` that is not overdue.
    on_time: f64,
}

// === impl Usage ===

impl Usage<'_> {
    /// Whether a process may get another group. An idle one would be one more that is busy.
    pub(crate) fn admits_to(&self, process: &Process) -> bool {
        if process.is_empty() {
            !self.is_full()
        } else {
            self.busy <= self.most_busy && !self.is_taken
        }
    }

    /// Whether no further process may be busy. The last group may go beyond the limit, or a few that only wait
    /// would keep an ordinary one out for minutes.
    pub(crate) fn is_full(&self) -> bool {
        self.is_taken
            || self.busy >= self.most_busy
            || self.weights.as_ref().is_some_and(|sum| sum.all >= sum.limit)
    }

    /// Whether a good part of a limit on the weight is unused.
    pub(crate) fn is_light(&self) -> bool {
        self.weights.as_ref().is_some_and(|sum| sum.all < sum.limit * 0.75)
    }

    /// Whether a group may begin. If it is queued behind another one, nobody knows when that will be.
    pub(crate) fn admits(&self, plan: &GroupPlan, queued: bool) -> bool {
        let full = |rule: &u32| {
            let rule = *rule as usize;
            let limit = self.rules.get(rule).map_or(u32::MAX, |rule| rule.at_once);
            self.tagged.get(rule).is_some_and(|tagged| *tagged >= limit)
        };
        let is_too_heavy = |sum: &Weights<'_>| {
            let weight = sum.hints.weight(plan.id);
            sum.heavy > 0.0 && weight >= HEAVY && sum.heavy + weight > sum.limit / 2.0
        };
        !self.is_taken
            && (self.busy == 0 || !self.cluster.is_taken_by(plan))
            && !self.weights.as_ref().is_some_and(is_too_heavy)
            && if queued { !plan.is_limited() } else { !plan.tag_limits.iter().any(full) }
    }

    /// Counts one more busy process, which has these groups.
    pub(crate) fn add<'p>(&mut self, plans: impl Iterator<Item = &'p GroupPlan>) {
        self.busy += 1;
        for plan in plans {
            self.is_taken |= self.cluster.is_taken_by(plan);
            for rule in &plan.tag_limits {
                if let Some(count) = self.tagged.get_mut(*rule as usize) {
                    *count += 1;
                }
            }
            if let Some(weights) = &mut self.weights {
                let weight = weights.of(plan);
                weights.all += weight;
                weights.heavy += if weight >= HEAVY { weight } else { 0.0 };
            }
        }
    }

    /// What [`Run::weights_beside`] adds up.
    pub(crate) fn for_others(&self) -> (f64, f64) {
        let weights = self.weights.as_ref();
        weights.map_or((0.0, 0.0), |sum| (sum.all.min(sum.limit), sum.on_time))
    }

    /// The weight of all groups.
    pub(crate) fn weight(&self) -> f64 {
        self.weights.as_ref().map_or(0.0, |sum| sum.all)
    }
}

impl Weights<'_> {
    fn of(&self, plan: &GroupPlan) -> f64 {
        if plan.has(BuiltInLimit::UnknownLoad) { self.unknown } else { self.hints.weight(plan.id) }
    }
}

impl Run {
    /// What runs in a session, and so on its cluster.
    pub(crate) fn usage(&self, session: &Session) -> Usage<'_> {
        self.on_host(session, self.own_usage(session))
    }

    /// Limits the usage of a session to what the other clusters on its host leave.
    fn on_host<'a>(&self, session: &Session, mut usage: Usage<'a>) -> Usage<'a> {
        if let Some(weights) = &mut usage.weights {
            let (all, heavy) = self.weights_beside(session.cluster);
            weights.limit = weights.limit.min(self.allowance(session.cluster, all));
            weights.heavy += heavy;
        }
        usage
    }

    /// [`Self::usage`], as if the cluster had a host of its own.
    pub(crate) fn own_usage(&self, session: &Session) -> Usage<'_> {
        self.count_usage(session, self.shares_host(session.cluster))
    }

    /// If the load `ramps_up`, new groups and processes weigh at least 1.
    fn count_usage(&self, session: &Session, ramps_up: bool) -> Usage<'_> {
        let concurrency = &self.limits.concurrency;
        let rules = concurrency.by_tag.as_slice();
        let tagged = vec![0; rules.len()];
        let (cluster, target) = (&self.clusters[&session.cluster], &self.targets[&session.target]);
        let mut usage = Usage {
            rules,
            cluster,
            is_taken: false,
            most_busy: u32::MAX,
            busy: 0,
            tagged,
            weights: None,
        };
        if let Some(bounds) = cluster.auto {
            let limit = cluster.limit.current(bounds);
            usage.weights = Some(Weights {
                hints: &target.hints,
                unknown: unknown_weight(limit, bounds, cluster.room),
                limit: limit.into(),
                all: 0.0,
                heavy: 0.0,
                on_time: 0.0,
            });
            usage.most_busy = bounds.specs;
        } else if concurrency.adaptive {
            usage.most_busy = cluster.limit.current(Bounds::all(session.serving()));
        } else if rules.is_empty() && !session.only_first() {
            // A disruptive group runs only in a process that is alone.
            return usage;
        }
        for process in session.processes.values() {
            let before = usage.weights.as_ref().map(|sum| (sum.all, sum.heavy));
            let running = process.running().iter().map(|running| running.attempt);
            let attempts = running.chain(process.queued()).chain(process.inherited_attempts());
            if !process.is_empty() {
                usage.add(attempts.filter_map(|id| Some(&target.groups.get(&id.group)?.plan)));
            }
            let Some((sum, (all, heavy))) = usage.weights.as_mut().zip(before) else { continue };
            if ramps_up && self.new_until(process).is_some() {
                sum.all = sum.all.max(all + 1.0);
            }
            if sum.heavy > heavy && !process.running().iter().any(|run| self.is_overdue(run)) {
                sum.on_time += sum.heavy - heavy;
            }
        }
        usage
    }

    /// How many processes of a session get groups.
    pub(crate) fn process_limit(&self, session: &Session) -> u32 {
        let usage = self.on_host(session, self.count_usage(session, false));
        let target = &self.targets[&session.target];
        match usage.weights {
            _ if !target.pool.is_empty() && target.ordinary_waiting() == 0 => 1,
            Some(_) if usage.is_full() => usage.busy,
            _ => usage.most_busy,
        }
    }
}

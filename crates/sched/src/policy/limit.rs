//! Adapts the number of specs that run at once on a cluster to the cluster's load.
//!
//! The limit falls by a quarter when the cluster is overloaded, and rises in small steps when it is calm:
//! - With `processes: auto`, it follows the load that workers measure, which shows trouble long before specs fail. It
//!   starts from the cluster's free capacity, and counts specs by their weight (an ordinary spec weighs 1).
//! - With a fixed number of processes and `concurrency.adaptive`, it starts with all processes, and follows how late
//!   groups are. A group is a spec, or several specs that must run together.

use std::time::Duration;

use multibeam_model::Moment;
use multibeam_model::load::{Capacity, Load, MAX_PROCESSES};
use multibeam_model::outcome::SpecState;

use crate::state::pace::PaceHistogram;
use crate::state::process::RunningAttempt;
use crate::tuning::{
    DEFAULT_CONCURRENCY, LATE_RATIO, LIMIT_SETTLE_TIME, MAX_API_DELAY, MAX_HOST_SLOWDOWN,
    MAX_INITIAL_UNKNOWN_SPECS, MAX_POD_WAIT, MEMORY_PER_SPEC, MIN_CONCURRENCY,
    MIN_GROUPS_PER_PROCESS, MIN_GROUPS_TO_ADAPT, ON_TIME_RATIO, OVERLOAD_WARNING_DELAY,
    PODS_PER_SPEC, TIMED_OUT_PERCENT, UNKNOWN_SPECS_PER_CPU,
};

/// Phrases in the timeout messages of Ginkgo, Gomega, Go's contexts, and the polls in Kubernetes' tests.
const TIMEOUT_PHRASES: [&str; 3] = ["timed out", "deadline exceeded", "i/o timeout"];

/// The initial and maximum concurrency limit of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConcurrencyBounds {
    /// The initial number of concurrent ordinary specs.
    pub first: u32,
    /// The maximum number of concurrent ordinary specs.
    pub most: u32,
    /// The maximum number of concurrent specs regardless of their weight. Even mostly idle specs use up pod capacity.
    pub specs: u32,
}

/// How loaded a cluster is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LoadLevel {
    Calm,
    /// Neither calm nor overloaded.
    Busy,
    Overloaded {
        /// The symptom of the overload, as a message for users.
        symptom: String,
        /// How far the limit may fall.
        floor: u32,
    },
}

/// How many specs may run at once on a cluster, with statistics since that limit was set.
#[derive(Clone, Debug, Default)]
pub(crate) struct AdaptiveLimit {
    /// The current limit; `None` stands for [`ConcurrencyBounds::first`].
    limit: Option<u32>,
    /// When the limit was last set.
    since: Option<Moment>,
    /// Whether the last change lowered the limit, and the cluster has not been calm since.
    was_lowered: bool,
    /// When the cluster became overloaded, if it has not been calm since.
    pub(crate) overloaded_since: Option<Moment>,
    /// How many groups have started and finished since the limit was set.
    groups: u32,
    /// How many of the finished groups timed out.
    timed_out: u32,
    /// The actual and expected run times of the finished groups.
    run_times: PaceHistogram,
}

impl ConcurrencyBounds {
    /// The bounds for a cluster with this free capacity, or cautious ones if it is unknown.
    pub fn for_cluster(capacity: Option<Capacity>) -> Self {
        let host = Self::for_host(capacity);
        let Some(Capacity { pods, .. }) = capacity else { return host };
        let max = host.most.min(pods / PODS_PER_SPEC).clamp(MIN_CONCURRENCY, MAX_PROCESSES);
        Self { first: host.first.min(max), most: max, specs: (pods / 2).max(MIN_CONCURRENCY) }
    }

    /// The combined bounds for all clusters on a host, given the free capacity of any one of them. Pod capacity is
    /// ignored, because the clusters share only CPUs and memory.
    pub fn for_host(capacity: Option<Capacity>) -> Self {
        let Some(Capacity { millicores, memory, .. }) = capacity else {
            return Self {
                first: DEFAULT_CONCURRENCY,
                most: 4 * DEFAULT_CONCURRENCY,
                specs: u32::MAX,
            };
        };
        // The limit starts at 1.5 specs per CPU, and may rise to 4 specs per CPU.
        let max = (millicores / 250)
            .max(4 * DEFAULT_CONCURRENCY)
            .min(specs_that_fit_memory(memory))
            .max(MIN_CONCURRENCY);
        let initial = (millicores.saturating_mul(3) / 2000).max(DEFAULT_CONCURRENCY).min(max);
        Self { first: initial, most: max, specs: u32::MAX }
    }

    /// The bounds for a fixed number of processes.
    pub(crate) fn fixed(processes: u32) -> Self {
        Self { first: processes, most: processes, specs: u32::MAX }
    }
}

/// How many ordinary specs fit in a cluster's memory and pod capacity.
fn specs_that_fit(capacity: Capacity) -> u32 {
    specs_that_fit_memory(capacity.memory).min(capacity.pods / PODS_PER_SPEC)
}

fn specs_that_fit_memory(bytes: u64) -> u32 {
    u32::try_from(bytes / MEMORY_PER_SPEC).unwrap_or(u32::MAX)
}

/// How many CPUs specs can count on. At least two, because pods seldom use what they request.
pub(crate) fn usable_cpus(capacity: Capacity) -> f64 {
    f64::from(capacity.millicores.max(2000)) / 1000.0
}

/// The weight of a spec whose load is unknown. A cluster may run some more of these specs at once than the `limit` for
/// ordinary specs, so the weight is `limit / (limit + extra)`. `extra` shrinks proportionally when `limit` falls below
/// its initial value. If the cluster's capacity is unknown, the weight is 1.
pub(crate) fn weight_for_unknown_load(
    limit: u32,
    bounds: ConcurrencyBounds,
    capacity: Option<Capacity>,
) -> f64 {
    let Some(capacity) = capacity else { return 1.0 };
    let max_specs = specs_that_fit(capacity);
    let initial =
        ((usable_cpus(capacity) * UNKNOWN_SPECS_PER_CPU) as u32).min(MAX_INITIAL_UNKNOWN_SPECS);
    let extra = initial.min(max_specs).saturating_sub(bounds.first);
    let extra = extra * limit.min(bounds.first) / bounds.first;
    f64::from(limit) / f64::from((limit + extra).min(max_specs).max(limit))
}

impl LoadLevel {
    /// Classifies a cluster by the worst of its workers' load samples. Overload starts at `tolerance` times the
    /// thresholds.
    pub(crate) fn from_loads<'a>(loads: impl Iterator<Item = &'a Load>, tolerance: f64) -> Self {
        let mut api_delay = Duration::ZERO;
        let mut pod_wait = Duration::ZERO;
        let mut slowdown = 0.0_f64;
        for load in loads {
            api_delay = api_delay.max(load.api_delay);
            pod_wait = pod_wait.max(load.pod_wait);
            slowdown = slowdown.max(f64::from(load.host_slowdown) / 100.0);
        }
        // Each reading is divided by its threshold, so that they can be compared.
        let api_ratio = api_delay.div_duration_f64(MAX_API_DELAY);
        let pod_ratio = pod_wait.div_duration_f64(MAX_POD_WAIT);
        let worst = api_ratio.max(pod_ratio).max(slowdown / MAX_HOST_SLOWDOWN);
        if worst <= tolerance {
            return if worst < 0.5 { Self::Calm } else { Self::Busy };
        }
        // A busy host also delays its worker's measurements, and any cluster that runs on it.
        let symptom = if slowdown / MAX_HOST_SLOWDOWN > tolerance {
            format!("its worker's host is overloaded (work takes {slowdown:.0} times as long)")
        } else if pod_ratio >= api_ratio {
            format!("its pods take over {} s to start", pod_wait.as_secs())
        } else {
            format!("its API server is {:.1} s late", api_delay.as_secs_f64())
        };
        Self::Overloaded {
            symptom,
            floor: if worst > 2.0 * tolerance { MIN_CONCURRENCY } else { DEFAULT_CONCURRENCY },
        }
    }

    /// The load level after a spec has timed out. The limit does not fall below the default, because a bug can cause a
    /// timeout, too.
    pub(crate) fn after_timeout() -> Self {
        Self::Overloaded { symptom: "a spec has timed out".to_owned(), floor: DEFAULT_CONCURRENCY }
    }
}

impl AdaptiveLimit {
    /// The current limit, within these bounds.
    pub(crate) fn current(&self, bounds: ConcurrencyBounds) -> u32 {
        self.limit.unwrap_or(bounds.first).min(bounds.most)
    }

    /// Whether the limit was lowered, and the cluster has not been calm since.
    pub(crate) fn is_lowered(&self) -> bool {
        self.was_lowered
    }

    pub(crate) fn note_load_level(&mut self, now: Moment, level: &LoadLevel) {
        self.overloaded_since = match level {
            LoadLevel::Overloaded { .. } => self.overloaded_since.or(Some(now)),
            LoadLevel::Busy => self.overloaded_since,
            LoadLevel::Calm => None,
        };
    }

    /// Adapts the limit to the cluster's load, while specs with a total weight of `used_weight` run. Returns the
    /// symptom if an overload has persisted and made the limit unusually low.
    pub(crate) fn adapt_to_load<'a>(
        &mut self,
        now: Moment,
        level: &'a LoadLevel,
        used_weight: u32,
        bounds: ConcurrencyBounds,
    ) -> Option<&'a str> {
        let limit = self.current(bounds);
        let has_settled = self.since.is_none_or(|since| now.since(since) >= LIMIT_SETTLE_TIME);
        let next_limit = match level {
            // Lower the limit relative to the weight in use, since a limit that stays above it would have no effect.
            // The first reduction is immediate, and each further one waits for the previous one to take effect.
            LoadLevel::Overloaded { floor, .. } if has_settled || !self.was_lowered => {
                lowered(limit.min(used_weight), *floor).min(limit)
            }
            // Raise the limit only if it is nearly reached. A cluster that is calm far below its limit may not cope
            // with more.
            LoadLevel::Calm if has_settled && used_weight + 1 >= limit => {
                (limit + (limit / 8).max(1)).min(bounds.most)
            }
            _ => limit,
        };
        self.was_lowered &= *level != LoadLevel::Calm;
        if next_limit != limit {
            self.set(now, limit, next_limit, bounds);
        }
        self.note_load_level(now, level);
        let has_lasted =
            self.overloaded_since.is_some_and(|since| now.since(since) >= OVERLOAD_WARNING_DELAY);
        match level {
            // Warn only if the limit is below the default. Smaller reductions are normal tuning.
            LoadLevel::Overloaded { symptom, .. }
                if has_lasted && next_limit < DEFAULT_CONCURRENCY =>
            {
                Some(symptom)
            }
            _ => None,
        }
    }

    /// Counts a finished group, and adapts the limit once enough groups have finished. Returns a message for users if
    /// the limit changes.
    pub(crate) fn adapt_to_finished_group(
        &mut self,
        now: Moment,
        group: &RunningAttempt,
        processes: u32,
    ) -> Option<String> {
        // A group that started before the last change says nothing about the new limit.
        if Some(group.started_at) < self.since || group.expected.is_zero() {
            return None;
        }
        self.groups += 1;
        self.timed_out += u32::from(group.timed_out);
        self.run_times.add_group(now.since(group.started_at), group.expected);
        let limit = self.current(ConcurrencyBounds::fixed(processes));
        if self.groups < MIN_GROUPS_TO_ADAPT.max(limit * MIN_GROUPS_PER_PROCESS) {
            return None;
        }
        let ratio = self.run_times.ratio(Duration::ZERO, 1.0);
        let (next, reason) = if self.timed_out * 100 >= self.groups * TIMED_OUT_PERCENT {
            let reason = format!("{} of its last {} groups timed out", self.timed_out, self.groups);
            (lowered(limit, 1), reason)
        } else if ratio > LATE_RATIO {
            (lowered(limit, 1), format!("its specs take {ratio:.1} times as long as expected"))
        } else {
            let next = (limit + u32::from(ratio < ON_TIME_RATIO)).min(processes);
            (next, "its specs keep to what was expected".to_owned())
        };
        self.set(now, limit, next, ConcurrencyBounds::fixed(processes));
        (next != limit).then(|| format!("{reason}: {next} of {processes} processes get specs"))
    }

    /// Sets the limit to `next`, and resets the statistics.
    fn set(&mut self, now: Moment, before: u32, next: u32, bounds: ConcurrencyBounds) {
        let limit = (next != bounds.first).then_some(next);
        let since = Some(now);
        let was_lowered = next < before;
        *self = Self {
            limit,
            since,
            was_lowered,
            overloaded_since: self.overloaded_since,
            ..Self::default()
        };
    }
}

fn lowered(limit: u32, floor: u32) -> u32 {
    (limit * 3 / 4).max(floor)
}

/// Whether a spec failed because something took too long.
pub(crate) fn is_timeout(state: SpecState, message: &str) -> bool {
    let mentions_timeout = || {
        let message = message.to_ascii_lowercase();
        TIMEOUT_PHRASES.iter().any(|word| message.contains(word))
    };
    state == SpecState::TimedOut || (state.is_failure() && mentions_timeout())
}

#[cfg(test)]
mod tests;

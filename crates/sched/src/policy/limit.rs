//! How many specs a cluster gets at once, where that follows the cluster.
//!
//! The limit falls by a quarter when the cluster is overloaded, and rises in small steps when it is calm. Two kinds of
//! signs move it:
//! - With `processes: auto`, what the workers measure. That shows trouble long before specs fail. The limit begins
//!   with what the cluster has free, and counts specs by their weight.
//! - With a number of processes and `concurrency.adaptive`, how late specs are. The limit begins with all processes.

use std::time::Duration;

use multibeam_model::Moment;
use multibeam_model::load::{Load, MOST_PROCESSES, Room};
use multibeam_model::outcome::SpecState;

use crate::state::pace::Record;
use crate::state::process::Running;

/// Groups that take this many times longer than expected show that a cluster is overloaded.
const OVERLOADED: f64 = 2.0;

/// Groups that take no more than this show that it is not.
const ON_TIME: f64 = 1.25;

/// One group in this many that times out shows that it is.
const TIMED_OUT: u32 = 5;

/// How many groups have to finish before their times change the limit: this many for each process that gets groups,
/// and no fewer than [`FEWEST`].
const ROUNDS: u32 = 2;
const FEWEST: u32 = 4;

/// What failures say when something took too long: those of Ginkgo and Gomega, of Go's contexts, and of
/// the polls in Kubernetes' tests.
const TIMEOUT_WORDS: [&str; 3] = ["timed out", "deadline exceeded", "i/o timeout"];

/// Readings above one of these show overload, and twice as much is severe. Below half of all, the cluster is calm.
/// Kubernetes' own objectives are 1 s for nearly all requests and 5 s for the start of a pod. Specs give up after 30 s
/// or more. No conformance spec failed on a host with about 14 runnable threads for each processor.
const API_DELAY: Duration = Duration::from_millis(500);
const POD_WAIT: Duration = Duration::from_secs(5);
const HOST_SLOWDOWN: f64 = 16.0;

/// How long it takes until readings show what a change has done.
const SETTLE: Duration = Duration::from_secs(10);

/// Only severe overload takes the limit below the usual number of processes.
const USUAL: u32 = 4;

/// The lowest limit that readings lead to. They may be high for reasons that have nothing to do with the run.
const LEAST: u32 = 2;

/// Where the limit of a cluster begins, and how far it may rise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// How many ordinary specs run at once at first.
    pub first: u32,
    /// How many at most.
    pub most: u32,
    /// The most specs of any weight: those that wait have pods, too.
    pub specs: u32,
}

/// What signs say about a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Calm,
    /// Neither calm nor overloaded.
    Busy,
    Overloaded {
        /// The sign, for people.
        why: String,
        /// How far the limit may fall.
        least: u32,
    },
}

/// The limit of a cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Limit {
    /// `None` for that at the beginning.
    limit: Option<u32>,
    /// When it was set last.
    since: Option<Moment>,
    /// Whether it was lowered then.
    fell: bool,
    /// The lowest limit that people were told of, until it has recovered.
    announced: Option<u32>,
    /// How many groups have begun and finished since it was set.
    groups: u32,
    /// How many of them timed out.
    timed_out: u32,
    record: Record,
}

// === impl Bounds ===

impl Bounds {
    /// For a cluster with this much free, if that is known.
    #[must_use]
    pub fn of(room: Option<Room>) -> Self {
        /// What the pods of an ordinary spec may need.
        const MEMORY: u64 = 256 << 20;
        const PODS: u32 = 4;
        let Some(Room { millicores, memory, pods, .. }) = room else {
            return Self { first: USUAL, most: 4 * USUAL, specs: u32::MAX };
        };
        let fitting = u32::try_from(memory / MEMORY).unwrap_or(u32::MAX).min(pods / PODS);
        // Three specs for two processors at first, and up to four for each.
        let most = (millicores / 250).max(4 * USUAL).min(fitting).clamp(LEAST, MOST_PROCESSES);
        let first = (millicores.saturating_mul(3) / 2000).max(USUAL).min(most);
        Self { first, most, specs: (pods / 2).max(LEAST) }
    }

    /// For a fixed number of processes.
    pub(crate) fn all(processes: u32) -> Self {
        Self { first: processes, most: processes, specs: u32::MAX }
    }
}

// === impl State ===

impl State {
    /// What the worst of these readings says.
    pub(crate) fn of<'a>(loads: impl Iterator<Item = &'a Load>) -> Self {
        let (mut api, mut pods, mut host) = (Duration::ZERO, Duration::ZERO, 0.0_f64);
        for load in loads {
            (api, pods) = (api.max(load.api_delay), pods.max(load.pod_wait));
            host = host.max(f64::from(load.host_slowdown) / 100.0);
        }
        let (of_api, of_pods) = (api.div_duration_f64(API_DELAY), pods.div_duration_f64(POD_WAIT));
        let worst = of_api.max(of_pods).max(host / HOST_SLOWDOWN);
        let why = match worst {
            ..0.5 => return Self::Calm,
            ..=1.0 => return Self::Busy,
            _ if of_pods >= worst => format!("its pods take over {} s to start", pods.as_secs()),
            _ if of_api >= worst => format!("its API server is {:.1} s late", api.as_secs_f64()),
            _ => {
                format!("the host of its worker is so busy that work takes {host:.0} times as long")
            }
        };
        Self::Overloaded { why, least: if worst > 2.0 { LEAST } else { USUAL } }
    }

    /// A spec has failed because something took too long. That may be a fault of the product, too.
    pub(crate) fn after_timeout() -> Self {
        Self::Overloaded { why: "a spec has timed out".to_owned(), least: USUAL }
    }
}

// === impl Limit ===

impl Limit {
    /// Its value within these bounds.
    pub(crate) fn of(&self, bounds: Bounds) -> u32 {
        self.limit.unwrap_or(bounds.first).min(bounds.most)
    }

    /// Whether its last change was down.
    pub(crate) fn has_fallen(&self) -> bool {
        self.fell
    }

    /// Follows a reading, while specs with a weight of `used` run. Returns what people should know.
    pub(crate) fn follow(
        &mut self,
        now: Moment,
        state: &State,
        used: u32,
        bounds: Bounds,
    ) -> Option<String> {
        let limit = self.of(bounds);
        let has_settled = self.since.is_none_or(|since| now.since(since) >= SETTLE);
        let next = match state {
            // From what is used, or the cut might change nothing. After a rise it does not wait.
            State::Overloaded { least, .. } if has_settled || !self.fell => {
                lowered(limit.min(used), *least).min(limit)
            }
            // A limit that is not reached has not been tried.
            State::Calm if has_settled && used + 1 >= limit => {
                (limit + (limit / 8).max(1)).min(bounds.most)
            }
            _ => limit,
        };
        self.fell &= *state != State::Calm;
        if next == limit {
            return None;
        }
        self.set(now, limit, next, bounds);
        match state {
            // Steps down to the usual number are how the limit is found, and nothing to act on.
            State::Overloaded { why, .. } if next < self.announced.unwrap_or(USUAL) => {
                self.announced = Some(next);
                Some(format!("{why}: down to {next} specs at once, besides those that only wait"))
            }
            State::Calm if next >= bounds.first => {
                self.announced.take().map(|_| format!("it has recovered: {next} specs at once"))
            }
            _ => None,
        }
    }

    /// A group has finished on one of this many processes. Returns what changes because of that, for people.
    pub(crate) fn adapt(&mut self, now: Moment, group: &Running, processes: u32) -> Option<String> {
        // One that began before the last change says nothing about the time after it.
        if Some(group.since) < self.since || group.expected.is_zero() {
            return None;
        }
        self.groups += 1;
        self.timed_out += u32::from(group.timed_out);
        self.record.add_group(now.since(group.since), group.expected);
        let limit = self.of(Bounds::all(processes));
        if self.groups < FEWEST.max(limit * ROUNDS) {
            return None;
        }
        let ratio = self.record.ratio(Duration::ZERO, 1.0);
        let (next, why) = if self.timed_out * TIMED_OUT >= self.groups {
            let why = format!("{} of its last {} groups timed out", self.timed_out, self.groups);
            (lowered(limit, 1), why)
        } else if ratio > OVERLOADED {
            (lowered(limit, 1), format!("its specs take {ratio:.1} times as long as expected"))
        } else {
            let next = (limit + u32::from(ratio < ON_TIME)).min(processes);
            (next, "its specs keep to what was expected".to_owned())
        };
        self.set(now, limit, next, Bounds::all(processes));
        (next != limit).then(|| format!("{why}: {next} of {processes} processes get specs"))
    }

    fn set(&mut self, now: Moment, before: u32, next: u32, bounds: Bounds) {
        let limit = (next != bounds.first).then_some(next);
        let (since, fell, announced) = (Some(now), next < before, self.announced);
        *self = Self { limit, since, fell, announced, ..Self::default() };
    }
}

fn lowered(limit: u32, least: u32) -> u32 {
    (limit * 3 / 4).max(least)
}

/// Whether a spec failed because something took too long.
pub(crate) fn is_timeout(state: SpecState, message: &str) -> bool {
    let says = || {
        let message = message.to_ascii_lowercase();
        TIMEOUT_WORDS.iter().any(|word| message.contains(word))
    };
    state == SpecState::TimedOut || state.is_failure() && says()
}

#[cfg(test)]
mod tests {
    use multibeam_model::{AttemptId, GroupId, TargetId};

    use super::*;

    fn s(seconds: u64) -> Moment {
        Moment::default() + Duration::from_secs(seconds)
    }

    fn group(since: Moment, timed_out: bool) -> Running {
        let attempt = AttemptId { target: TargetId(0), group: GroupId(0), number: 1 };
        let expected = Duration::from_secs(10);
        Running { attempt, since, last_report: since, expected, limit: None, timed_out }
    }

    /// The limit after groups that took this many seconds, one after the other.
    fn after(limit: &mut Limit, from: u64, takes: &[u64]) -> u32 {
        for secs in takes {
            let _ = limit.adapt(s(from + secs), &group(s(from), false), 4);
        }
        limit.of(Bounds::all(4))
    }

    #[test]
    fn late_groups_lower_the_limit_down_to_one_process_and_timely_ones_raise_it() {
        let mut limit = Limit::default();
        assert_eq!(after(&mut limit, 0, &[30; 7]), 4, "too few to tell");
        assert_eq!(after(&mut limit, 0, &[30]), 3);
        assert_eq!(after(&mut limit, 0, &[30; 9]), 3, "they began before the change");
        assert_eq!(after(&mut limit, 100, &[30; 6]), 2);
        assert_eq!(after(&mut limit, 200, &[30; 4]), 1);
        assert_eq!(after(&mut limit, 300, &[90; 20]), 1, "one always goes on");
        assert_eq!(after(&mut limit, 500, &[15; 4]), 1, "neither late nor on time");
        for (from, expected) in [(600, 2), (700, 3), (800, 4)] {
            assert_eq!(after(&mut limit, from, &[10; 6]), expected);
        }
    }

    #[test]
    fn groups_that_time_out_lower_the_limit_however_fast_they_are() {
        let mut limit = Limit::default();
        let said: Vec<String> =
            (0..8).filter_map(|n| limit.adapt(s(5), &group(s(0), n % 4 == 0), 4)).collect();
        assert_eq!(said, ["2 of its last 8 groups timed out: 3 of 4 processes get specs"]);
    }

    #[test]
    fn the_limit_begins_with_what_the_cluster_has_free() {
        let of = |millicores, gib: u64, pods| {
            let room = Room { nodes: 2, millicores, memory: gib << 30, pods };
            let Bounds { first, most, specs } = Bounds::of(Some(room));
            (first, most, specs)
        };
        assert_eq!(of(8000, 16, 220), (12, 32, 110));
        assert_eq!(of(1500, 16, 220), (4, 16, 110), "few processors");
        assert_eq!(of(8000, 1, 220), (4, 4, 110), "little memory");
        assert_eq!(of(8000, 16, 24), (6, 6, 12), "few pods");
        assert_eq!(of(0, 0, 0), (2, 2, 2), "something always runs");
        assert_eq!(of(u32::MAX, 1 << 20, u32::MAX).0, MOST_PROCESSES);
    }

    #[test]
    fn readings_lower_the_limit_step_by_step_and_it_comes_back() {
        let (mut limit, bounds) = (Limit::default(), Bounds::of(Load::ASSUMED.room));
        let mut said = Vec::new();
        let mut read = |at: u64, pod_wait: u64, used: u32| {
            let load = Load { pod_wait: Duration::from_secs(pod_wait), ..Load::default() };
            said.extend(limit.follow(s(at), &State::of([load].iter()), used, bounds));
            limit.of(bounds)
        };
        assert_eq!(read(0, 0, 5), 12, "it is not reached");
        assert_eq!(read(5, 0, 12), 13);
        assert_eq!(read(6, 6, 12), 9, "at once after a rise");
        assert_eq!(read(11, 6, 9), 9, "the cut has not shown yet");
        assert_eq!([16, 26, 36].map(|at| read(at, 6, 9)), [6, 4, 4]);
        assert_eq!([46, 56, 66].map(|at| read(at, 30, 9)), [3, 2, 2], "severe");
        assert_eq!(read(76, 4, 9), 2, "busy");
        assert_eq!((8..18).map(|at| read(at * 10, 1, 12)).last(), Some(12));
        assert_eq!(said.len(), 3, "{said:?}");
        assert!(said[0].starts_with("its pods take over 30 s to start: down to 3 specs"));
        assert_eq!(said[2], "it has recovered: 12 specs at once");
    }

    #[test]
    fn a_timeout_is_recognised_by_state_or_message() {
        assert!(is_timeout(SpecState::TimedOut, ""));
        assert!(is_timeout(SpecState::Failed, "Timed out after 300.001s."));
        assert!(is_timeout(SpecState::Failed, "client rate limiter: context deadline exceeded"));
        assert!(!is_timeout(SpecState::Failed, "expected timeoutSeconds to equal 2"));
        assert!(!is_timeout(SpecState::Passed, "timed out"));
    }
}

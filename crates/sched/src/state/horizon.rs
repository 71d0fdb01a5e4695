//! A target's *horizon*: its estimated finish time, which `policy/horizon.rs` computes.
//!
//! A session (one Ginkgo run on one cluster) runs parallel groups of specs, and then its share of the serial ones. A
//! process's load is the duration of its remaining work.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::{Moment, SessionId};

/// The estimated finish times of a target's clusters. Durations count from `computed_at`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Horizon {
    pub(crate) computed_at: Moment,
    /// When all work would finish if the waiting parallel groups (the pool) could be split freely.
    pub(crate) ideal_end: Duration,
    /// The later of `ideal_end` and the earliest end of the longest group of the pool.
    pub(crate) end: Duration,
    /// For each session that takes parallel groups, the duration of its serial share.
    pub(crate) serial_time: BTreeMap<SessionId, Duration>,
    /// For each session that takes parallel groups: the load of its least loaded process, plus its serial share. Only
    /// processes that are allowed to run every waiting group are considered.
    pub(crate) earliest_finish: BTreeMap<SessionId, Duration>,
    /// How many processes may be assigned groups.
    pub(crate) processes: usize,
}

impl Horizon {
    /// The longest group that a process with this load can take, so that its session still finishes by `end`.
    pub(crate) fn max_group_duration(&self, session: SessionId, load: Duration) -> Duration {
        self.end.saturating_sub(self.finish_time(session, load))
    }

    /// The longest group that a session may queue behind a running one.
    pub(crate) fn max_prefetch_duration(&self, session: SessionId, load: Duration) -> Duration {
        self.ideal_end.saturating_sub(self.finish_time(session, load))
    }

    /// The finish time of a session in which a process has this load: the load plus the session's serial share.
    pub(crate) fn finish_time(&self, session: SessionId, load: Duration) -> Duration {
        load + self.serial_time.get(&session).copied().unwrap_or_default()
    }

    /// Whether giving a group to another session would finish earlier than giving it to a process with this `load` in
    /// `session`. `age` is the time since the horizon was computed.
    pub(crate) fn others_finish_earlier(
        &self,
        session: SessionId,
        load: Duration,
        age: Duration,
    ) -> bool {
        let finish = self.finish_time(session, load);
        let is_earlier = |(other, earliest_finish): (&SessionId, &Duration)| {
            *other != session && self.finish_time(*other, age).max(*earliest_finish) < finish
        };
        self.earliest_finish.iter().any(is_earlier)
    }

    /// How long ago the horizon was computed.
    pub(crate) fn age(&self, now: Moment) -> Duration {
        now.since(self.computed_at)
    }
}

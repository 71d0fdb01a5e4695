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
    /// The serial load of each session that works on the pool.
    pub(crate) serial_time: BTreeMap<SessionId, Duration>,
    /// When each session that works on the pool could be done if its first free process took nothing more. Only
    /// processes that may run any group count.
    pub(crate) earliest_finish: BTreeMap<SessionId, Duration>,
    /// How many processes may be assigned groups.
    pub(crate) processes: usize,
}

// === impl Horizon ===

impl Horizon {
    /// How long a group may take on a process with this load if its session is to keep within the horizon.
    pub(crate) fn max_group_duration(&self, session: SessionId, load: Duration) -> Duration {
        self.end.saturating_sub(self.finish_time(session, load))
    }

    /// The longest group that a session may queue behind a running one.
    pub(crate) fn max_prefetch_duration(&self, session: SessionId, load: Duration) -> Duration {
        self.ideal_end.saturating_sub(self.finish_time(session, load))
    }

    /// When a session is done if one of its processes has this load: its serial share comes after that.
    pub(crate) fn finish_time(&self, session: SessionId, load: Duration) -> Duration {
        load + self.serial_time.get(&session).copied().unwrap_or_default()
    }

    /// Whether another session could finish any group earlier. `now` counts from when the horizon was computed; no
    /// process can be free before `now`.
    pub(crate) fn others_finish_earlier(
        &self,
        session: SessionId,
        load: Duration,
        now: Duration,
    ) -> bool {
        let finish = self.finish_time(session, load);
        let is_earlier = |(other, free): (&SessionId, &Duration)| {
            *other != session && self.finish_time(*other, now).max(*free) < finish
        };
        self.earliest_finish.iter().any(is_earlier)
    }

    /// How long ago the horizon was computed.
    pub(crate) fn age(&self, now: Moment) -> Duration {
        now.since(self.computed_at)
    }
}

//! Estimates a target's finish time, to balance its clusters so that they finish together. A group is a single spec or
//! an Ordered container, and a session is one Ginkgo run on one cluster.
//!
//! All clusters draw parallel groups from one pool, and then run their share of the serial groups. So a cluster with a
//! small share can work on the pool for longer than one with a large share. The *horizon* is the earliest estimated
//! finish time. It is computed by water-filling: the water is the pool, and the ground is each process's remaining work
//! plus its cluster's serial share. Then
//! - a process takes the longest group with which its cluster keeps within the horizon. So long groups go
//!   to clusters with small shares, and the shares are divided with that in mind (`division`);
//! - a process for which no group fits waits, as long as another cluster could finish the group earlier. When all
//!   processes of a session are waiting, the session leaves the pool to the others and starts its serial share.
//!
//! Every full pass recomputes the horizon, so it adjusts as soon as an estimate proves wrong.

use std::time::Duration;

use multibeam_model::{SessionId, TargetId};

use crate::state::horizon::Horizon;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::MAX_EXPECTED_START_UP;

/// The level that results from pouring `water` over columns of these `heights`, filling the lowest first.
pub(crate) fn water_level(mut heights: Vec<Duration>, water: Duration) -> Duration {
    loop {
        let Ok(count @ 1..) = u32::try_from(heights.len()) else {
            return water;
        };
        let level = (heights.iter().sum::<Duration>() + water) / count;
        let before = heights.len();
        heights.retain(|height| *height <= level);
        // The lowest one is never above the average, so some always remain.
        if heights.len() == before {
            return level;
        }
    }
}

/// Keeps only the `limit` highest loads. Returns how many were dropped.
pub(super) fn keep_busiest<T: Ord>(loads: &mut Vec<T>, limit: usize) -> usize {
    let excess = loads.len().saturating_sub(limit);
    if excess > 0 {
        loads.sort_unstable_by(|a, b| b.cmp(a));
        loads.truncate(limit);
    }
    excess
}

impl Run {
    /// Computes the horizon of a target.
    pub(crate) fn horizon(&self, target: TargetId) -> Horizon {
        let mut horizon = Horizon { computed_at: self.now, ..Horizon::default() };
        let state = &self.targets[&target];
        horizon.processes =
            self.processes_of(target).filter(|(_, process)| process.accepts_groups()).count();
        let mut heights = Vec::new();
        for session in self.sessions_of(target).filter(|session| self.works_on_pool(session)) {
            let serial = self.serial_time_left(session);
            horizon.serial_time.insert(session.id, serial);
            let mut finish_times = Vec::new();
            let is_clean = self.clusters[&session.cluster].cleanups.is_empty();
            for process in session.processes.values().filter(|process| process.accepts_groups()) {
                let finish = serial + self.remaining_work(process);
                let worker = self.workers.get(&process.worker);
                let exclusive = worker.is_none_or(|worker| worker.is_exclusive());
                let may_run_any = is_clean
                    && !exclusive
                    && !(process.id.number.is_first() && state.has_groups_avoiding_first)
                    && self.candidate(session, process).accepts_any_group()
                    && self.is_ready_soon(process);
                finish_times.push((finish, may_run_any));
            }
            horizon.processes -=
                keep_busiest(&mut finish_times, self.process_limit(session) as usize);
            heights.extend(finish_times.iter().map(|(finish, _)| *finish));
            let earliest_free = finish_times
                .iter()
                .filter(|(_, runs_any)| *runs_any)
                .map(|(finish, _)| *finish)
                .min();
            horizon
                .earliest_finish
                .extend(earliest_free.map(|earliest_free| (session.id, earliest_free)));
        }
        horizon.ideal_end = water_level(heights, state.pool.total_duration());
        let first_free = horizon.earliest_finish.values().min().copied().unwrap_or_default();
        horizon.end = horizon.ideal_end.max(first_free + state.pool.longest_duration());
        horizon
    }

    /// Whether a process has asked for a group, or may be expected to do so soon.
    fn is_ready_soon(&self, process: &Process) -> bool {
        process.has_requested_group() || self.now.since(process.since) < MAX_EXPECTED_START_UP
    }

    /// Whether a session takes groups from the pool of its target.
    pub(crate) fn works_on_pool(&self, session: &Session) -> bool {
        !session.is_lost()
            && !session.has_left_pool
            && self.can_serve_target(session.target, session.cluster)
    }

    /// Whether a session leaves the pool to other clusters: all its processes are idle, it has a serial share left, and
    /// no waiting group is better run here.
    pub(crate) fn should_leave_pool(&self, session: &Session, horizon: &Horizon) -> bool {
        if session.has_left_pool {
            return true;
        }
        let (mut processes, state) = (session.processes.values(), &self.targets[&session.target]);
        let longest = horizon.max_group_duration(session.id, Duration::ZERO);
        !state.pool.is_empty()
            && processes.all(Process::has_nothing_to_do)
            && horizon.others_finish_earlier(session.id, Duration::ZERO, Duration::ZERO)
            && state
                .pool
                .batches()
                .all(|(_, batch)| batch.groups_no_longer_than(longest).next().is_none())
            && self.has_serial_groups_left(session)
    }

    /// The sessions that left the pool and must return to it, because their serial share is done or no other session
    /// works on the pool.
    pub(crate) fn sessions_to_return_to_pool(&self) -> Vec<SessionId> {
        let has_working_peer = |absent: &Session| {
            self.sessions_of(absent.target)
                .any(|peer| self.works_on_pool(peer) && peer.active_process_count() > 0)
        };
        let sessions = self.sessions.values().filter(|session| session.has_left_pool);
        let returning = sessions
            .filter(|other| !self.has_serial_groups_left(other) || !has_working_peer(other));
        returning.map(|session| session.id).collect()
    }
}

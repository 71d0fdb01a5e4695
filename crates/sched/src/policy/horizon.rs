//! Estimates a target's finish time, to balance its clusters so that they finish together. A group is a single spec or
//! an Ordered container, and a session is one Ginkgo run on one cluster.
//!
//! All clusters draw parallel groups from one pool, and then run their share of the serial groups. A cluster with a
//! small share can therefore work on the pool for longer. The *horizon* is the finish time that results if the pool's
//! work is spread evenly, on top of each process's remaining work and its cluster's serial share. It is used in two
//! ways:
//! - A process takes the longest group that lets its cluster finish by the horizon. Long groups thus go to clusters
//!   with small shares.
//! - If no group fits and another cluster could finish earlier, the process waits. Once all processes of a session are
//!   waiting, the session leaves the pool to the other clusters and starts its serial share.
//!
//! Every full scheduling pass recomputes the horizon, so wrong estimates are soon corrected.

use std::time::Duration;

use multibeam_model::{SessionId, TargetId};

use crate::state::horizon::Horizon;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::MAX_EXPECTED_START_UP;

/// Water-filling: the level that results from pouring `water` over columns of these `heights`, lowest first. The
/// columns are the current loads of processes, the water is the work to distribute, and the level is their common
/// finish time.
pub(crate) fn water_filling_level(mut heights: Vec<Duration>, water: Duration) -> Duration {
    loop {
        let Ok(count @ 1..) = u32::try_from(heights.len()) else {
            return water;
        };
        let level = (heights.iter().sum::<Duration>() + water) / count;
        let before = heights.len();
        heights.retain(|height| *height <= level);
        // The lowest column is never above the level, so `heights` never becomes empty.
        if heights.len() == before {
            return level;
        }
    }
}

/// Keeps only the `limit` highest loads. Returns how many were dropped.
pub(super) fn keep_highest_loads<T: Ord>(loads: &mut Vec<T>, limit: usize) -> usize {
    let excess = loads.len().saturating_sub(limit);
    if excess > 0 {
        loads.sort_unstable_by(|a, b| b.cmp(a));
        loads.truncate(limit);
    }
    excess
}

impl Run {
    /// Computes the horizon of a target.
    pub(crate) fn compute_horizon(&self, target: TargetId) -> Horizon {
        let mut horizon = Horizon { computed_at: self.now, ..Horizon::default() };
        let state = &self.targets[&target];
        horizon.processes =
            self.processes_of(target).filter(|(_, process)| process.accepts_groups()).count();
        let mut all_finish_times = Vec::new();
        for session in
            self.sessions_of(target).filter(|session| self.takes_parallel_groups(session))
        {
            let serial = self.serial_time_left(session);
            horizon.serial_time.insert(session.id, serial);
            let mut finish_times = Vec::new();
            let has_no_pending_cleanup = self.clusters[&session.cluster].cleanups.is_empty();
            for process in session.processes.values().filter(|process| process.accepts_groups()) {
                let finish = serial + self.remaining_work(process);
                let worker = self.workers.get(&process.worker);
                let exclusive = worker.is_none_or(|worker| worker.is_held_exclusively());
                let may_run_any = has_no_pending_cleanup
                    && !exclusive
                    && !(process.id.number.is_first() && state.has_groups_avoiding_process_1)
                    && self.candidate(session, process).accepts_any_group()
                    && self.is_ready_soon(process);
                finish_times.push((finish, may_run_any));
            }
            horizon.processes -=
                keep_highest_loads(&mut finish_times, self.max_busy_processes(session) as usize);
            all_finish_times.extend(finish_times.iter().map(|(finish, _)| *finish));
            let earliest_free = finish_times
                .iter()
                .filter(|(_, runs_any)| *runs_any)
                .map(|(finish, _)| *finish)
                .min();
            horizon
                .earliest_finish
                .extend(earliest_free.map(|earliest_free| (session.id, earliest_free)));
        }
        horizon.ideal_end =
            water_filling_level(all_finish_times, state.parallel_pool.total_duration());
        let first_free = horizon.earliest_finish.values().min().copied().unwrap_or_default();
        horizon.end = horizon.ideal_end.max(first_free + state.parallel_pool.longest_duration());
        horizon
    }

    /// Whether a process has asked for a group, or may be expected to do so soon.
    fn is_ready_soon(&self, process: &Process) -> bool {
        process.has_requested_group() || self.now.since(process.started_at) < MAX_EXPECTED_START_UP
    }

    /// Whether a session takes groups from the pool of its target.
    pub(crate) fn takes_parallel_groups(&self, session: &Session) -> bool {
        !session.is_lost()
            && !session.declines_parallel_groups
            && self.can_serve_target(session.target, session.cluster)
    }

    /// Whether a session should leave the remaining parallel groups to other clusters and start its serial share. It
    /// should if all its processes are idle, no waiting group fits within the horizon, and other clusters finish
    /// earlier.
    pub(crate) fn should_leave_pool(&self, session: &Session, horizon: &Horizon) -> bool {
        if session.declines_parallel_groups {
            return true;
        }
        let mut processes = session.processes.values();
        let state = &self.targets[&session.target];
        let longest = horizon.max_group_duration(session.id, Duration::ZERO);
        !state.parallel_pool.is_empty()
            && processes.all(Process::has_nothing_to_do)
            && horizon.others_finish_earlier(session.id, Duration::ZERO, Duration::ZERO)
            && state
                .parallel_pool
                .batches()
                .all(|(_, batch)| batch.groups_no_longer_than(longest).next().is_none())
            && self.has_serial_groups_left(session)
    }

    /// The sessions that left the pool and must return to it, because their serial share is done or no other session
    /// works on the pool.
    pub(crate) fn sessions_to_return_to_pool(&self) -> Vec<SessionId> {
        let has_working_peer = |declining_session: &Session| {
            self.sessions_of(declining_session.target)
                .any(|peer| self.takes_parallel_groups(peer) && peer.active_process_count() > 0)
        };
        let sessions = self
            .sessions
            .values()
            .filter(|session| session.declines_parallel_groups && !session.is_side);
        let returning = sessions.filter(|candidate| {
            !self.has_serial_groups_left(candidate) || !has_working_peer(candidate)
        });
        returning.map(|session| session.id).collect()
    }
}

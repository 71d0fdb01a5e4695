//! When all clusters of a target could be done, so that they finish at about the same time.
//!
//! All clusters draw from one pool, and each has a serial share after that. So a cluster with a small
//! share can work on the pool for longer than one with a large share. The *horizon* is when everything
//! could be over by the estimates. It is found like the level of water poured over uneven ground: the
//! water is the pool, and the ground is what each process still has to do, with the serial share of its
//! cluster on top. Then
//! - a process takes the longest group with which its cluster keeps within the horizon. So long groups go
//!   to clusters with small shares, and the shares are divided with that in mind (`division`);
//! - a process for which no group fits waits, as long as another cluster could be done with the group
//!   earlier. When all processes of a session have come to that point, the session leaves the pool to the
//!   others and goes on to its serial share.
//!
//! Every full pass computes the horizon again, so a wrong estimate moves it as soon as it shows.

use std::time::Duration;

use multibeam_model::{SessionId, TargetId};

use crate::state::horizon::Horizon;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::MAX_EXPECTED_START_UP;

/// The level to which `water` fills the ground above `heights`.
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

/// Only so many processes get groups: those that have most to do. Returns how many were dropped.
pub(super) fn keep_busiest<T: Ord>(loads: &mut Vec<T>, limit: usize) -> usize {
    let excess = loads.len().saturating_sub(limit);
    if excess > 0 {
        loads.sort_unstable_by(|a, b| b.cmp(a));
        loads.truncate(limit);
    }
    excess
}

impl Run {
    /// What the clusters of a target have before them.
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

    /// Whether a session leaves the pool to other clusters: all its processes have nothing to do, it has a
    /// serial share to go on to, and there is no group that it should rather run.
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

    /// The sessions that have left a pool and have to work on it again: their serial share is done, or nobody
    /// else works on it.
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

//! With `processes: auto`: when a process starts, and when it ends although there is work.
//!
//! A process starts if the cluster's limit leaves room for a group that no other process takes, and if the target
//! would otherwise be late. No target ends before its longest group, so there is no use in hurrying the others. Processes
//! start in waves, so that the memory and the load of one wave are known before the next.
//!
//! A start costs seconds of CPU time, so an idle process stays while groups wait, unless memory is short.

use std::collections::BTreeSet;
use std::time::Duration;

use super::horizon::keep_busiest;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{GOAL_PART, MIN_PROCESS_GAIN, SMALL_WAVE};

impl Run {
    /// How many more processes a session should start now; `None` if its number of processes is fixed.
    pub(crate) fn demand(&self, session: &Session) -> Option<usize> {
        let (cluster, target) = (&self.clusters[&session.cluster], &self.targets[&session.target]);
        let limit = cluster.auto_limit()?;
        let wave = if cluster.limit.has_fallen() { SMALL_WAVE } else { limit } as usize;
        let wave = wave.div_ceil(self.starting_clusters(session.cluster));
        let serving = || session.processes.values().filter(|process| process.serves());
        let starting = serving().filter(|process| !process.has_asked()).count();
        let free = serving().filter(|process| process.is_empty()).count();
        let (mut usage, mut admitted) = (self.usage(session), 0);
        let most =
            if usage.is_full() { 0 } else { self.lacking(session, wave.saturating_sub(starting)) };
        if most == 0 {
            return Some(0);
        }
        let batches =
            target.pool_for(session.cluster).filter(|(of, _)| !cluster.is_taken_by(&of.plan));
        let firsts = batches.flat_map(|(_, batch)| batch.up_to(Duration::MAX).take(free + most));
        for rank in BTreeSet::from_iter(firsts) {
            let plan = &target.groups[&rank.id].plan;
            if usage.is_full() || admitted == free + most {
                break;
            }
            if usage.admits(plan, false) {
                usage.add([plan].into_iter());
                admitted += 1;
            }
        }
        Some(admitted.saturating_sub(free))
    }

    /// How many more processes a target needs to be done with its other groups before the longest one, or as soon as
    /// a shared host allows. At most `most`.
    fn lacking(&self, session: &Session, most: usize) -> usize {
        let (id, target) = (session.target, &self.targets[&session.target]);
        let mut loads = Vec::new();
        for other in self.sessions_of(id).filter(|other| !other.left_pool) {
            let serving = other.processes.values().filter(|process| process.serves());
            let mut here = Vec::from_iter(serving.map(|process| self.load(process)));
            if other.id != session.id {
                // Processes that a low limit keeps idle are of no use.
                let starting = other.starting().count();
                keep_busiest(
                    &mut here,
                    (self.process_limit(other) as usize).saturating_add(starting),
                );
            }
            loads.extend(here);
        }
        let longest = loads.iter().copied().fold(target.pool.longest(), Duration::max);
        // Only one cluster has to wait for the longest. The others can begin their serial groups.
        let has_serial = target.parallel_groups < target.groups.len();
        let clusters = if has_serial { target.clusters.len().max(1) } else { 1 };
        let busy = self.busy_time(id, session.cluster);
        let goal =
            longest.div_f64(clusters as f64).max(busy).mul_f64(GOAL_PART).max(MIN_PROCESS_GAIN);
        // A group needs one process, however long it is. So may each of unknown length.
        let long = target.pool.batches().flat_map(|(_, batch)| {
            batch.up_to(Duration::MAX).map(|rank| rank.expected.0).take_while(|time| *time > goal)
        });
        let long = long.take(loads.len() + most);
        let waiting = target.pool.time().saturating_sub(long.map(|time| time - goal).sum());
        let work = waiting + loads.iter().map(|load| goal.min(*load)).sum::<Duration>();
        let needed = (work.div_duration_f64(goal).ceil() as usize).max(1);
        (needed + target.pool.count(|kind| kind.is_guessed)).saturating_sub(loads.len()).min(most)
    }

    /// Whether a process should end as soon as it has nothing to do, because its worker is short of memory.
    pub(crate) fn is_too_many(&self, session: &Session, process: &Process) -> bool {
        let Some(load) = self.loads.get(&process.worker) else { return false };
        // One more is put up with, or each swing of the reading would end a process and start another.
        let most = load.processes as usize + 1;
        let here =
            session.processes.values().filter(|of| of.worker == process.worker && of.serves());
        !process.id.number.is_first() && session.processes.len() > most && here.count() > most
    }
}

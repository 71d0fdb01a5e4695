//! Simulates an unhealthy cluster: it is reachable, but its groups behave differently than on the others.

use std::time::Duration;

use multibeam_fixtures::Rng;
use multibeam_model::{AttemptId, ClusterId, GroupId, Moment, ProcessId};

use super::plan::{GroupBehavior, SimGroup};
use super::world::World;

pub(crate) const STALL_TIME: Duration = Duration::from_secs(3 * 3600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Symptom {
    Skips,
    Fails,
    Loses,
    Hangs,
    /// Its before-suite takes [`STALL_TIME`].
    Stalls,
    Crawls,
    None,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterFault {
    pub(crate) cluster: ClusterId,
    pub(crate) symptom: Symptom,
    pub(crate) from: Moment,
    /// Every `one_in`-th group is affected.
    pub(crate) one_in: u32,
}

impl ClusterFault {
    pub(crate) fn random(rng: &mut Rng, clusters: usize) -> Self {
        use Symptom::{Crawls, Fails, Hangs, Loses, None, Skips, Stalls};
        let symptoms = [Skips, Skips, Fails, Loses, Hangs, Stalls, Crawls, None];
        Self {
            cluster: ClusterId(rng.range(0, clusters as u64 - 1) as u32),
            symptom: symptoms[rng.range(0, 7) as usize],
            from: Moment(if rng.chance(60) { 0 } else { rng.range(0, 200_000_000) }),
            one_in: if rng.chance(60) { 1 } else { rng.range(2, 4) as u32 },
        }
    }
}

impl World {
    /// The current symptom of a process's cluster, for `group` or, with `None`, for the whole cluster.
    pub(crate) fn symptom(&self, process: ProcessId, group: Option<GroupId>) -> Symptom {
        let active_fault = self.cluster_fault.filter(|fault| {
            fault.cluster == self.target_and_cluster(process.session).1
                && fault.from <= self.now
                && group.is_none_or(|group| (group.0 / 2).is_multiple_of(fault.one_in))
        });
        active_fault.map_or(Symptom::None, |fault| fault.symptom)
    }

    /// Returns the attempt's group, modified by the current symptom of the process's cluster.
    pub(crate) fn effective_group(&self, process: ProcessId, attempt: AttemptId) -> SimGroup {
        let group = self.scenario.groups[&attempt.target][&attempt.group].clone();
        let at_once = Duration::from_millis(3);
        let (behavior, duration) = match self.symptom(process, Some(attempt.group)) {
            Symptom::Skips => (GroupBehavior::Skip, at_once),
            Symptom::Fails => (GroupBehavior::Fail, at_once),
            Symptom::Loses => (GroupBehavior::Killed, at_once),
            Symptom::Hangs if group.plan.limit.is_some() => {
                (GroupBehavior::HardHang, group.duration)
            }
            Symptom::Crawls => (group.behavior, group.duration * 6),
            Symptom::Hangs | Symptom::Stalls | Symptom::None => return group,
        };
        SimGroup { behavior, duration, ..group }
    }
}

//! What the readings of workers with `processes: auto` change.

use multibeam_model::event::What;
use multibeam_model::load::Load;
use multibeam_model::{ClusterId, Moment, WorkerId};

use crate::messages::{Input, Output};
use crate::policy::limit::{Bounds, State};
use crate::state::run::Run;
use crate::state::target::Target;
use crate::tuning::UNKNOWN_TOLERANCE;

impl Run {
    pub(crate) fn observe(
        &mut self,
        now: Moment,
        worker: WorkerId,
        load: Load,
        out: &mut Vec<Output>,
    ) {
        self.now = self.now.max(now);
        self.loads.insert(worker.clone(), load);
        // Most readings change nothing, and need no pass.
        if !self.over && !self.fenced && self.follow_reading(&worker) {
            self.handle(now, Input::Tick, out);
        }
    }

    /// Follows the last reading of a worker that has joined. Returns whether that changes anything.
    pub(super) fn follow_reading(&mut self, id: &WorkerId) -> bool {
        let cluster = self.workers.get(id).map(|worker| worker.cluster);
        let session = cluster.and_then(|cluster| self.session_on(cluster));
        let target = session.and_then(|session| self.target(session.target));
        let tolerance =
            if target.is_some_and(Target::has_unknown_waiting) { UNKNOWN_TOLERANCE } else { 1.0 };
        let Some((worker, load)) = self.workers.get_mut(id).zip(self.loads.get(id)) else {
            return false;
        };
        let slots = std::mem::replace(&mut worker.slots, load.processes);
        let Some(cluster) = self.clusters.get_mut(&worker.cluster) else { return false };
        let loads = || cluster.workers.iter().filter_map(|id| self.loads.get(id));
        let room = loads().find_map(|load| load.room);
        let (state, bounds) = (State::from_loads(loads(), tolerance), Bounds::of(room));
        cluster.room = room;
        let has_changed = cluster.auto.replace(bounds) != Some(bounds) || slots != load.processes;
        let cluster = worker.cluster;
        self.follow_state(cluster, &state) || has_changed
    }

    /// Moves the limit of a cluster with `processes: auto`. Returns whether it has moved.
    pub(super) fn follow_state(&mut self, id: ClusterId, state: &State) -> bool {
        let session = self.session_on(id);
        // Serial groups run alone, whatever the limit is. So do disruptive ones, and the last parallel ones.
        let has_pool =
            |target| self.target(target).is_some_and(|target| target.ordinary_waiting() > 0);
        let goes_on = !self.is_disrupted(id)
            && session.is_none_or(|session| has_pool(session.target) && session.serving() > 0);
        let used = session.map_or(0.0, |session| self.own_usage(session).weight());
        let used = (used + self.weights_beside(id).0).ceil() as u32;
        let is_known = self.neighbors(id).any(|(_, other)| other.has_warned);
        let Some(cluster) = self.clusters.get_mut(&id) else { return false };
        let Some(bounds) = cluster.auto.filter(|_| goes_on && !self.fixed_concurrency) else {
            cluster.limit.note_state(self.now, state);
            return false;
        };
        let before = (cluster.auto_limit(), cluster.host_budget());
        cluster.host_limit.adapt_to_load(self.now, state, used, Bounds::of_host(cluster.room));
        let overload = cluster.limit.adapt_to_load(self.now, state, used, bounds);
        let has_moved = (cluster.auto_limit(), cluster.host_budget()) != before;
        if let Some(why) = overload
            && !is_known
            && !std::mem::replace(&mut cluster.has_warned, true)
        {
            let name = &cluster.name;
            let message = format!(
                "cluster {name} is overloaded, so fewer specs run at once while that lasts: {why}"
            );
            self.emit(What::Warning { message });
        }
        has_moved
    }
}

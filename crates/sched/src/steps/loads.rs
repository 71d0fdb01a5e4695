//! Adjusts worker slots and cluster concurrency limits to the load samples of workers with `processes: auto`. A limit
//! applies to the total weight of the running spec groups, where an ordinary spec weighs 1.

use multibeam_model::event::EventKind;
use multibeam_model::load::Load;
use multibeam_model::{ClusterId, Moment, WorkerId};

use crate::messages::{Input, Output};
use crate::policy::limit::{ConcurrencyBounds, LoadLevel};
use crate::state::run::Run;
use crate::state::target::Target;
use crate::tuning::UNKNOWN_SPEC_TOLERANCE;

impl Run {
    pub(crate) fn handle_load_sample(
        &mut self,
        now: Moment,
        worker: WorkerId,
        load: Load,
        out: &mut Vec<Output>,
    ) {
        self.now = self.now.max(now);
        self.loads.insert(worker.clone(), load);
        // Most samples change nothing, and need no scheduling pass.
        if !self.is_over && !self.is_fenced && self.apply_load_sample(&worker) {
            self.handle(now, Input::Tick, out);
        }
    }

    /// Applies the latest load sample of a worker that has joined. Returns whether anything changed.
    pub(super) fn apply_load_sample(&mut self, id: &WorkerId) -> bool {
        let cluster = self.workers.get(id).map(|worker| worker.cluster);
        let session = cluster.and_then(|cluster| self.session_on(cluster));
        let target = session.and_then(|session| self.target(session.target));
        let overload_tolerance = if target.is_some_and(Target::has_waiting_group_of_unknown_cost) {
            UNKNOWN_SPEC_TOLERANCE
        } else {
            1.0
        };
        let Some((worker, load)) = self.workers.get_mut(id).zip(self.loads.get(id)) else {
            return false;
        };
        let old_slots = std::mem::replace(&mut worker.slots, load.processes);
        let Some(cluster) = self.clusters.get_mut(&worker.cluster) else { return false };
        let loads = || cluster.workers.iter().filter_map(|id| self.loads.get(id));
        let capacity = loads().find_map(|load| load.room);
        let load_level = LoadLevel::from_loads(loads(), overload_tolerance);
        let bounds = ConcurrencyBounds::for_cluster(capacity);
        cluster.capacity = capacity;
        let has_changed =
            cluster.auto_bounds.replace(bounds) != Some(bounds) || old_slots != load.processes;
        let cluster = worker.cluster;
        self.adapt_auto_limit(cluster, &load_level) || has_changed
    }

    /// Adapts the limit of a cluster with `processes: auto`. Returns whether it changed.
    pub(super) fn adapt_auto_limit(&mut self, id: ClusterId, load_level: &LoadLevel) -> bool {
        let session = self.session_on(id);
        // The limit matters only while ordinary parallel groups wait. Serial and disruptive groups run alone anyway.
        let has_waiting_groups = |target| {
            self.target(target).is_some_and(|target| target.count_non_disruptive_waiting() > 0)
        };
        let limit_applies = !self.is_disrupted(id)
            && session.is_none_or(|session| {
                has_waiting_groups(session.target) && session.active_process_count() > 0
            });
        let used_weight = session.map_or(0.0, |session| self.standalone_usage(session).weight());
        let used_weight = (used_weight + self.neighbor_weights(id).0).ceil() as u32;
        let neighbor_has_warned =
            self.host_neighbors(id).any(|(_, other)| other.has_warned_of_overload);
        let Some(cluster) = self.clusters.get_mut(&id) else { return false };
        let bounds = match cluster.auto_bounds {
            Some(bounds) if limit_applies && !self.fixed_concurrency => bounds,
            _ => {
                cluster.concurrency_limit.note_load_level(self.now, load_level);
                return false;
            }
        };
        let limits_before = (cluster.auto_concurrency_limit(), cluster.host_budget());
        cluster.host_limit.adapt_to_load(
            self.now,
            load_level,
            used_weight,
            ConcurrencyBounds::for_host(cluster.capacity),
        );
        let overload =
            cluster.concurrency_limit.adapt_to_load(self.now, load_level, used_weight, bounds);
        let has_changed =
            (cluster.auto_concurrency_limit(), cluster.host_budget()) != limits_before;
        if let Some(symptom) = overload
            && !neighbor_has_warned
            && !std::mem::replace(&mut cluster.has_warned_of_overload, true)
        {
            let name = &cluster.name;
            let message =
                format!("fewer specs run at once on cluster {name} for now, because {symptom}");
            self.emit(EventKind::warning(message));
        }
        has_changed
    }
}

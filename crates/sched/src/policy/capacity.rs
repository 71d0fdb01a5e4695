//! Decides whether another suite process can be started in a session (one Ginkgo run on one cluster), and on which
//! worker. The pool holds a target's waiting parallel groups of specs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::event::Phase;
use multibeam_model::link::StartProcess;
use multibeam_model::load::MAX_PROCESSES;
use multibeam_model::plan::GroupPlan;
use multibeam_model::{ClusterId, GroupId, ProcessNumber, SessionId, TargetId, WorkerId};

use crate::state::cluster::Worker;
use crate::state::group::Group;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::{ProcessNumberState, Session};

impl Run {
    /// The process to add to an open session, with its worker, if there is work and a free slot for it.
    pub(crate) fn process_to_add(&self, id: SessionId) -> Option<(ProcessNumber, WorkerId)> {
        let session = self.sessions.get(&id)?;
        // After a coordinator failover, process 1 may already be running its serial groups. That is unknown until its
        // worker sends its process inventory.
        let first_is_parallel = |first: &Process| {
            !first.was_told_peers_exited()
                && first.stop_order().is_none()
                && !first.is_unknown_since_failover()
        };
        if session.is_lost()
            || session.is_side
            || session.closing
            || session.skip_message.is_some()
            || session.phase == Phase::Serial
            || session.processes.is_empty()
            || !session.first_process().is_none_or(first_is_parallel)
            || session.is_first_process_restarting()
            || self.is_disrupted(session.cluster)
            || !self.can_serve_target(session.target, session.cluster)
        {
            return None;
        }
        // A single-process suite may not tolerate a second process, even if the first is about to exit.
        let is_single_process = || self.max_processes(session.target, session.cluster) <= 1;
        if session.first_process().is_some_and(Process::is_skipping) && is_single_process() {
            return None;
        }
        let worker = self.worker_with_free_slot(session.target, session.cluster)?;
        let unclaimed = || {
            self.count_unclaimed_where(session.target, session.cluster, |plan| {
                !plan.needs_exclusive_cluster()
            })
        };
        if self.processes_to_start(session) == Some(0) || unclaimed() == 0 {
            return None;
        }
        let is_reusable = |(number, entry): (&ProcessNumber, &ProcessNumberState)| {
            let is_free = !session.processes.contains_key(number);
            (!number.is_first() && !entry.finished && is_free).then_some(*number)
        };
        let next = session.process_numbers.keys().next_back().map_or(1, |last| last.0 + 1);
        let number = session.process_numbers.iter().find_map(is_reusable);
        // Ginkgo was started with `parallel.total` processes. A higher process number is used only if the cluster has
        // gained slots since then.
        let is_number_allowed = || {
            next <= session.parallel_total.max(StartProcess::MIN_TOTAL)
                || next <= self.max_processes(session.target, session.cluster)
        };
        Some((number.or_else(|| is_number_allowed().then_some(ProcessNumber(next)))?, worker))
    }

    /// The maximum number of processes that a target can use on a cluster, with its current or expected workers.
    pub(crate) fn max_processes(&self, target: TargetId, id: ClusterId) -> u32 {
        let target = &self.targets[&target];
        let cluster = &self.clusters[&id];
        let slots = self.workers_on(id).map(|(id, worker)| {
            if self.loads.contains_key(id) { MAX_PROCESSES } else { worker.slots }
        });
        let slots = slots.fold(0, u32::saturating_add);
        let groups = u32::try_from(target.parallel_group_count).unwrap_or(u32::MAX);
        let allowed = self.limits.concurrency.per_cluster.unwrap_or(u32::MAX);
        slots.max(cluster.expected_slots).min(groups).min(allowed)
    }

    /// The workers of a cluster that can take another process of a target, each with its number of free slots.
    pub(crate) fn free_slots(&self, target: TargetId, id: ClusterId) -> Vec<(u32, WorkerId)> {
        let slot_holders = || self.slot_holders(id);
        // Fast path: usually every slot is taken, and counting per worker is unnecessary.
        let slots: usize = self.workers_on(id).map(|(_, worker)| worker.slots as usize).sum();
        if slot_holders().filter(|process| !process.is_unknown_since_failover()).count() >= slots {
            return Vec::new();
        }
        let mut taken: BTreeMap<&WorkerId, u32> = BTreeMap::new();
        for process in slot_holders() {
            *taken.entry(&process.worker).or_default() += 1;
        }
        let allowed = self.additional_processes_allowed(id);
        let free = |(id, worker): (&WorkerId, &Worker)| {
            let taken = taken.get(id).copied().unwrap_or_default();
            let free = worker.slots.saturating_sub(taken).min(allowed);
            let is_available = worker.prepared_targets.contains(&target)
                && !worker.is_held_exclusively()
                && free > 0;
            (is_available && !worker.is_shutting_down).then(|| (free, id.clone()))
        };
        self.workers_on(id).filter_map(free).collect()
    }

    /// The processes that occupy a slot. That of a side session keeps it while it waits for the other session.
    fn slot_holders(&self, id: ClusterId) -> impl Iterator<Item = &Process> {
        self.sessions_on(id).flat_map(|session| {
            session.processes.values().filter(|process| session.is_side || process.takes_slot())
        })
    }

    /// How many more processes of a target a cluster can take.
    pub(crate) fn count_free_slots(&self, target: TargetId, id: ClusterId) -> u32 {
        let free = self.free_slots(target, id).into_iter().map(|(free, _)| free);
        free.fold(0, u32::saturating_add).min(self.additional_processes_allowed(id))
    }

    /// The worker of a cluster with the most free slots for a target.
    pub(crate) fn worker_with_free_slot(
        &self,
        target: TargetId,
        cluster: ClusterId,
    ) -> Option<WorkerId> {
        let slots = self.free_slots(target, cluster).into_iter();
        slots.max_by_key(|(free, id)| (*free, Reverse(id.clone()))).map(|(_, id)| id)
    }

    /// How many more processes the run file allows on a cluster.
    pub(crate) fn additional_processes_allowed(&self, id: ClusterId) -> u32 {
        let Some(limit) = self.limits.concurrency.per_cluster else { return u32::MAX };
        // Count processes by session, because after a coordinator failover some workers may not have reconnected yet.
        let taken = self.slot_holders(id).count();
        limit.saturating_sub(u32::try_from(taken).unwrap_or(u32::MAX))
    }

    /// How many parallel groups of a target could start on a cluster now and are unclaimed. Each idle process is about
    /// to take a group, and so claims one.
    pub(crate) fn count_unclaimed_groups(&self, target: TargetId, id: ClusterId) -> usize {
        let ordinary =
            self.count_unclaimed_where(target, id, |plan| !plan.needs_exclusive_cluster());
        // One process runs all disruptive groups.
        if ordinary > 0 || self.targets[&target].parallel_pool.count(|kind| kind.is_disruptive) == 0
        {
            return ordinary;
        }
        self.count_unclaimed_where(target, id, |_| true).min(1)
    }

    /// Like [`Self::count_unclaimed_groups`], but counts only the groups that match `predicate`.
    fn count_unclaimed_where(
        &self,
        target: TargetId,
        id: ClusterId,
        predicate: fn(&GroupPlan) -> bool,
    ) -> usize {
        let state = &self.targets[&target];
        let cluster = &self.clusters[&id];
        let declines_groups =
            |session: &Session| session.target == target && session.declines_parallel_groups;
        if state.parallel_pool.is_empty() || self.session_on(id).is_some_and(declines_groups) {
            return 0;
        }
        // If Ginkgo's process 1 cannot run any of the waiting groups, an idle process 1 on another cluster does not
        // claim a group. Otherwise two clusters could each wait for ever for the other to run those groups.
        let all_avoid_first_process = state.sample_groups().all(|group| group.plan.avoid_first);
        let claims_a_group = |session: &Session, process: &Process| {
            let candidate = self.candidate(session, process);
            candidate.check_in_service().is_ok()
                && process.has_no_attempts()
                && (session.cluster == id
                    || candidate.accepts_any_group()
                        && !(all_avoid_first_process && process.id.number.is_first()))
        };
        let mut local_claims = 0;
        let mut remote_claims = 0;
        for (session, _) in
            self.processes_of(target).filter(|(entry, process)| claims_a_group(entry, process))
        {
            *if session.cluster == id { &mut local_claims } else { &mut remote_claims } += 1;
        }
        // Workers are reserved only for retries of lost groups, so no other group needs checking.
        let reserved = state
            .loss_retries
            .iter()
            .copied()
            .filter(|entry| self.has_reserved_worker(target, *entry));
        let cleaning = cluster.cleanups.values().flat_map(|job| &job.groups);
        let blocked = cleaning.filter(|(entry, _)| *entry == target).map(|(_, group)| *group);
        let held_back: BTreeSet<_> = reserved.chain(blocked).collect();
        let count_waiting = |is_skip_retry: bool| {
            let is_counted = |entry: &Group| {
                entry.skip_retry.is_some() == is_skip_retry && predicate(&entry.plan)
            };
            let batches = state.waiting_batches_for(id).filter(|(sample, _)| is_counted(sample));
            let held_back = held_back
                .iter()
                .filter(|entry| state.parallel_pool.contains(**entry))
                .map(|entry| &state.groups[entry]);
            let held_back = held_back
                .filter(|entry| is_counted(entry) && state.check_cluster_allowed(entry, id).is_ok())
                .count();
            batches.map(|(_, batch)| batch.len()).sum::<usize>() - held_back
        };
        // A self-skipped group waits for this cluster even while another cluster retries it, so remote claims do not
        // reduce the number of such groups.
        (count_waiting(false).saturating_sub(remote_claims) + count_waiting(true))
            .saturating_sub(local_claims)
    }

    /// Whether a worker is reserved for a group.
    pub(crate) fn has_reserved_worker(&self, target: TargetId, group: GroupId) -> bool {
        self.workers.values().any(|worker| worker.reserved_for == Some((target, group)))
    }
}

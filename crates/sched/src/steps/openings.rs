//! Opens sessions (Ginkgo runs of one target on one cluster) on free clusters, and starts their processes.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use multibeam_model::command::Decision;
use multibeam_model::event::EventKind;
use multibeam_model::link::{ProcessOrder, StartProcess};
use multibeam_model::{
    ClusterId, GroupId, ProcessId, ProcessNumber, SessionId, TargetId, WorkerId,
};

use crate::messages::{Order, Output};
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;

impl Run {
    /// Opens a session on each free cluster. If several targets share the cluster, the one that ran there least
    /// recently goes first.
    pub(super) fn open_sessions(&mut self) {
        let clusters: Vec<_> = self.clusters.keys().copied().collect();
        for cluster in clusters {
            let state = &self.clusters[&cluster];
            if !state.is_free() || !state.is_usable() {
                continue;
            }
            let mut candidates: Vec<(Option<SessionId>, TargetId)> = self
                .targets
                .iter()
                .filter(|(_, target)| target.clusters.contains(&cluster))
                .map(|(&id, _)| (state.last_session_by_target.get(&id).copied(), id))
                .collect();
            candidates.sort();
            for (_, target) in candidates {
                if self.open_session(target, cluster) {
                    break;
                }
            }
        }
    }

    /// Opens a session if the target has work for the cluster. Returns whether the target claims the cluster: either a
    /// session was opened, or one will be once the ledger has confirmed the target's lost attempts.
    fn open_session(&mut self, target: TargetId, cluster: ClusterId) -> bool {
        let runs_groups = self.can_serve_target(target, cluster);
        if !runs_groups && !self.needs_teardown_session(target, cluster) {
            return false;
        }
        let free_slots = self.free_slots(target, cluster);
        if free_slots.is_empty() {
            return false;
        }
        let (mut serial_share, parallel_groups) = if runs_groups {
            (
                self.choose_serial_share(target, cluster),
                self.count_unclaimed_groups(target, cluster),
            )
        } else {
            Default::default()
        };
        if serial_share.is_empty()
            && parallel_groups == 0
            && !self.needs_teardown_session(target, cluster)
        {
            return false;
        }
        if self.unconfirmed_attempts.contains_target(target) {
            return true;
        }
        let is_serial_only = !serial_share.is_empty()
            && (self.runs_serial_first(target, cluster)
                || self.should_run_only_serial_groups(target, cluster, &serial_share));
        let parallel_groups = if is_serial_only { 0 } else { parallel_groups };
        let overlapping = if parallel_groups > 0 {
            self.group_to_overlap(target, cluster, &serial_share)
        } else {
            None
        };
        serial_share.retain(|group| Some(*group) != overlapping);
        let id = self.new_session_id();
        serial_share
            .iter()
            .for_each(|group| self.target_mut(target).add_to_serial_share(*group, id));
        if let Some(state) = self.clusters.get_mut(&cluster) {
            state.session = Some(id);
            state.last_session_by_target.insert(target, id);
        }
        let session = Session::new(id, target, cluster, serial_share);
        let needed = parallel_groups.min(self.processes_to_start(&session).unwrap_or(usize::MAX));
        let slots = self.count_free_slots(target, cluster) - u32::from(overlapping.is_some());
        let max_processes = needed.min(slots as usize).max(1);
        let workers = spread_over_workers(free_slots, max_processes);
        let processes = u32::try_from(workers.len()).unwrap_or(u32::MAX);
        // A before-suite may prepare something for each process number, so the total includes processes that start
        // later.
        let parallel_total = self.max_processes(target, cluster).max(processes);
        let repeats_suite = self.targets[&target].unfinished_suites.completed.contains(&cluster);
        self.sessions.insert(
            id,
            Session {
                parallel_total,
                repeats_suite,
                declines_parallel_groups: is_serial_only,
                ..session
            },
        );
        self.start_session(id, &workers);
        if let Some(group) = overlapping {
            self.open_side_session(target, cluster, group);
        }
        true
    }

    fn new_session_id(&mut self) -> SessionId {
        self.next_session += 1;
        SessionId(self.next_session - 1)
    }

    /// Opens a side session. It comes second, so that it counts as a repeat of the suite, and not the other session.
    fn open_side_session(&mut self, target: TargetId, cluster: ClusterId, group: GroupId) {
        let Some(worker) = self.worker_with_free_slot(target, cluster) else { return };
        let id = self.new_session_id();
        let mut session = Session::new(id, target, cluster, BTreeSet::from([group]));
        session.make_side();
        self.target_mut(target).add_to_serial_share(group, id);
        self.clusters.entry(cluster).and_modify(|state| state.side_session = Some(id));
        self.sessions.insert(id, session);
        self.start_session(id, &[worker]);
    }

    /// Records a new session in the ledger, and starts a process on each of these workers.
    fn start_session(&mut self, id: SessionId, workers: &[WorkerId]) {
        let Session { target, cluster, .. } = self.sessions[&id];
        let mut decisions = vec![Decision::OpenSession { session: id, target, cluster }];
        let mut orders = Vec::new();
        for (number, worker) in (1..).map(ProcessNumber).zip(workers) {
            let (decision, order) = self.new_process(id, number, worker);
            decisions.push(decision);
            orders.push(order);
        }
        self.outputs.push(Output::Commit { decisions, then: orders });
        let processes = u32::try_from(workers.len()).unwrap_or(u32::MAX);
        self.emit(EventKind::SessionOpened { session: id, target, cluster, processes });
    }

    /// Starts more processes in open sessions that have both waiting groups and free slots. This happens after a
    /// process exits, a worker joins, or a group is requeued.
    pub(super) fn add_processes(&mut self) {
        for id in self.session_ids() {
            while let Some((number, worker)) = self.process_to_add(id) {
                self.start_process(id, number, &worker);
            }
        }
    }

    /// Starts a process in an open session.
    pub(super) fn start_process(
        &mut self,
        session: SessionId,
        number: ProcessNumber,
        worker: &WorkerId,
    ) {
        let (decision, order) = self.new_process(session, number, worker);
        self.outputs.push(Output::Commit { decisions: vec![decision], then: vec![order] });
    }

    /// Adds a process to a session. Returns the decision to record in the ledger, and the start order for the worker.
    /// Process 1 gets the session's remaining serial groups as its `share`.
    fn new_process(
        &mut self,
        session: SessionId,
        number: ProcessNumber,
        worker: &WorkerId,
    ) -> (Decision, Order) {
        let share = number.is_first().then(|| self.serial_groups_left(&self.sessions[&session]));
        let session = self.sessions.get_mut(&session).expect("the session is open");
        let entry = session.process_numbers.entry(number).or_default();
        entry.incarnations += 1;
        entry.finished = false;
        let id = ProcessId { session: session.id, number, incarnation: entry.incarnations };
        session.processes.insert(number, Process::new(id, worker.clone(), self.now));
        if let Some(groups) = &share {
            session.serial_share.clone_from(groups);
        }
        let share: Vec<_> = share.unwrap_or_default().into_iter().collect();
        let total = StartProcess::total_for(session.parallel_total, number);
        let start = StartProcess {
            target: session.target,
            total,
            serial_share: share.clone(),
            facts: session.facts.clone(),
        };
        let decision = Decision::StartProcess { process: id, worker: worker.clone(), total, share };
        let order = ProcessOrder::Start(start);
        (decision, Order { worker: worker.clone(), process: id, order })
    }
}

/// Spreads up to `max_processes` processes over free slots. Returns the worker of each process.
fn spread_over_workers(free: Vec<(u32, WorkerId)>, max_processes: usize) -> Vec<WorkerId> {
    let mut free: BinaryHeap<_> = free.into_iter().map(|(n, id)| (n, Reverse(id))).collect();
    let mut workers = Vec::new();
    while workers.len() < max_processes
        && let Some((slots, Reverse(id))) = free.pop()
    {
        workers.push(id.clone());
        if slots > 1 {
            free.push((slots - 1, Reverse(id)));
        }
    }
    workers
}

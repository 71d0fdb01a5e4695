//! Assigns groups of specs to suite processes, takes queued groups back, and releases processes that have no work left.
//!
//! A session is one Ginkgo run on one cluster. A target's pool holds its waiting parallel groups, and its horizon holds
//! its estimated finish times.

use std::sync::Arc;

use multibeam_model::event::Phase;
use multibeam_model::link::ProcessOrder;
use multibeam_model::{AttemptId, GroupId, ProcessId, TargetId};

use crate::messages::{Order, Output};
use crate::policy::assignment::ExclusivePlacement;
use crate::state::horizon::Horizon;
use crate::state::run::Run;

impl Run {
    pub(super) fn assign_groups(&mut self) {
        self.pass_schedule.has_waiting_process = false;
        for target in self.targets.keys().copied().collect::<Vec<_>>() {
            self.assign_exclusive_groups(target);
            // Assignments only move work from the pool to a process, so the estimated finish times stay valid.
            let horizon = Arc::new(self.compute_horizon(target));
            self.target_mut(target).horizon = Arc::clone(&horizon);
            let requesting = self.processes_of(target).filter(|(session, suite_process)| {
                self.candidate(session, suite_process).is_requesting()
            });
            let processes: Vec<_> = requesting.map(|(_, process)| process.id).collect();
            // Serve idle processes first. The remaining groups can be queued on busy ones.
            for is_idle_round in [true, false] {
                let mut full_session = None;
                for id in &processes {
                    let process =
                        self.process(*id).filter(|process| process.is_idle() == is_idle_round);
                    if process.is_none() || full_session == Some(id.session) {
                        continue;
                    }
                    if let Some(group) = self.next_group(*id, &horizon) {
                        self.assign(*id, target, group);
                    } else if is_idle_round
                        && self.cluster_usage(&self.sessions[&id.session]).is_full()
                    {
                        full_session = Some(id.session);
                    }
                }
            }
            self.take_back(target, &horizon);
            for id in processes {
                self.release_if_done(id, &horizon);
            }
        }
    }

    /// Assigns a parallel group to a process.
    pub(super) fn assign(&mut self, id: ProcessId, target: TargetId, group: GroupId) {
        let Some((attempt, decision)) = self.create_attempt(id, target, group) else {
            return;
        };
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.queue(attempt);
        let worker = process.worker.clone();
        let then = vec![Order { worker, process: id, order: ProcessOrder::HandOut { attempt } }];
        self.outputs.push(Output::Commit { decisions: vec![decision], then });
    }

    /// Assigns groups that have to run alone, or reserves workers for them.
    fn assign_exclusive_groups(&mut self, target: TargetId) {
        for worker in self.stale_reservations(target) {
            self.pass_schedule.changed = true;
            if let Some(worker) = self.workers.get_mut(&worker) {
                worker.reserved_for = None;
            }
        }
        for group in self.groups_to_run_alone(target) {
            match self.exclusive_placement(target, group) {
                Some(ExclusivePlacement::Assign(process, worker)) => {
                    for worker in self.workers.values_mut() {
                        worker.reserved_for.take_if(|reserved| *reserved == (target, group));
                    }
                    self.assign(process, target, group);
                    let attempt =
                        self.process(process).and_then(|process| process.queued_attempt());
                    if let Some(worker) = self.workers.get_mut(&worker) {
                        worker.exclusive_attempt = attempt;
                    }
                }
                Some(ExclusivePlacement::Reserve(worker)) => {
                    if let Some(worker) = self.workers.get_mut(&worker) {
                        worker.reserved_for = Some((target, group));
                        self.pass_schedule.changed = true;
                    }
                }
                None => {}
            }
        }
    }

    /// Asks busy processes to give back queued groups that another process could start sooner.
    fn take_back(&mut self, target: TargetId, horizon: &Horizon) {
        for (holder, attempt) in self.groups_behind_overdue(target, horizon) {
            self.request_take_back(holder, attempt);
        }
        for (holder, attempt) in self.groups_for_idle_processes(target, horizon) {
            self.request_take_back(holder, attempt);
        }
        // Cache this, so that each process need not search for pending returns.
        let has_pending_take_back =
            self.processes_of(target).any(|(_, holder)| self.has_pending_take_back(holder));
        self.target_mut(target).has_pending_take_back = has_pending_take_back;
        for session in self.sessions.values_mut().filter(|session| session.target == target) {
            let mut holders = session.processes.values();
            session.has_prefetched = holders.any(|holder| holder.prefetched_attempt().is_some());
        }
    }

    fn request_take_back(&mut self, holder: ProcessId, attempt: AttemptId) {
        let now = self.now;
        if let Some(process) = self.process_mut(holder) {
            process.request_take_back(attempt, now);
            self.send_to_process(holder, ProcessOrder::TakeBack { attempt });
        }
    }

    /// Tells a process with nothing to do that there are no more groups, unless it may still get one.
    pub(super) fn release_if_done(&mut self, id: ProcessId, horizon: &Horizon) {
        let Some((session, process)) = self.sessions.get(&id.session).zip(self.process(id)) else {
            return;
        };
        let candidate = self.candidate(session, process);
        if !candidate.is_waiting() {
            return;
        }
        let leaves_groups_to_other_clusters = self.should_leave_pool(session, horizon);
        if !leaves_groups_to_other_clusters && candidate.may_get_group() {
            self.pass_schedule.has_waiting_process = true;
            return;
        }
        if let Some(session) = self.sessions.get_mut(&id.session) {
            session.declines_parallel_groups |= leaves_groups_to_other_clusters;
        }
        let now = self.now;
        if let Some(process) = self.process_mut(id) {
            process.release(now);
        }
        self.send_to_process(id, ProcessOrder::NoMoreGroups);
        if id.number.is_first() {
            self.set_phase(id.session, Phase::Draining);
        }
    }
}

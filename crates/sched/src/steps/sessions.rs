//! Advances a session: the suite processes that run one target on one cluster.
//!
//! Ginkgo runs serial specs only in process 1, and only after the other processes have exited. At that point, process 1
//! is assigned the session's share of the serial spec groups, and is restarted if it has died. The session closes when
//! no work is left.

use multibeam_model::command::Decision;
use multibeam_model::event::{EventKind, Phase};
use multibeam_model::link::{ProcessOrder, StopMode};
use multibeam_model::{ProcessId, ProcessNumber, SessionId};

use crate::messages::{Order, Output};
use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::session::{BeforeSuiteState, Session};
use crate::state::target::{Exclusion, Target};
use crate::tuning::MAX_UNPRODUCTIVE_STARTS;

impl Run {
    /// Performs a session's next step.
    pub(super) fn advance_session(&mut self, id: SessionId) {
        let now = self.now;
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        session.update_alone_since(now);
        if session.processes.is_empty() {
            self.restart_or_close(id);
        } else if session.has_only_first_process() {
            self.enter_serial_phase(id);
        }
    }

    pub(super) fn set_phase(&mut self, id: SessionId, phase: Phase) {
        if let Some(session) = self.sessions.get_mut(&id)
            && session.phase != phase
        {
            session.phase = phase;
            self.emit(EventKind::PhaseBegan { session: id, phase });
        }
    }

    /// Starts the serial phase of a session in which only process 1 is left, once that process can get no further
    /// parallel group. If the process is stopping or skipping, it gets no serial groups, which lets it exit.
    fn enter_serial_phase(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let is_killed = |process: &Process| {
            process.stop_order().is_some_and(|stop| stop.mode == StopMode::Kill)
        };
        let first_process = session.first_process().filter(|first_process| {
            !first_process.was_told_peers_exited() && !is_killed(first_process)
        });
        let Some(first_process) = first_process else {
            return;
        };
        let process = first_process.id;
        let worker = first_process.worker.clone();
        let target = session.target;
        let cluster = session.cluster;
        let is_stopped = first_process.stop_order().is_some();
        // Process 1 may still get parallel groups.
        if !is_stopped && !first_process.is_released() {
            return;
        }
        // Delay the serial phase while another process is needed for groups that process 1 cannot run.
        if !is_stopped && self.process_to_add(id).is_some() {
            return;
        }
        let runs_share =
            !is_stopped && !first_process.is_skipping() && self.is_session_active(session);
        if runs_share && self.waits_for_other_session(session) {
            return;
        }
        if runs_share && self.has_stale_serial_share(session) {
            // Process 1 was started with serial groups that have since finished or moved elsewhere. Replace it with a
            // new process 1, which runs only the remaining groups.
            return self.stop_process(process, StopMode::Interrupt, StopReason::SessionUnusable);
        }
        // In a suite of only serial specs, a process 1 without a share runs one of them again, or Ginkgo would skip the
        // suite nodes. That must not be a spec that was given up, or one after a `failFast`.
        let state = &self.targets[&target];
        if !is_stopped
            && state.parallel_group_count == 0
            && session.serial_share.is_empty()
            && (state.halt_mode().is_some() || state.has_given_up())
        {
            // The exit of a stopped process is not counted, so an after-suite that dies would be tried for ever.
            self.sessions.entry(id).and_modify(|session| session.unproductive_exits += 1);
            return self.stop_process(process, StopMode::Interrupt, StopReason::SessionUnusable);
        }
        let mut attempts = Vec::new();
        let mut decisions = Vec::new();
        if runs_share {
            let share = self.serial_groups_left(session);
            let cluster_state = &self.clusters[&cluster];
            let is_blocked =
                share.iter().any(|group| cluster_state.has_pending_cleanup_for(target, *group));
            let has_attempt_numbers = share
                .iter()
                .all(|group| self.targets[&target].groups[group].has_next_attempt_number());
            if !share.is_empty()
                && (!cluster_state.is_usable() || is_blocked || !has_attempt_numbers)
            {
                return;
            }
            for group in share {
                if let Some((attempt, decision)) = self.create_attempt(process, target, group) {
                    attempts.push(attempt);
                    decisions.push(decision);
                }
            }
        }
        let order = ProcessOrder::SerialPhase { attempts: attempts.clone() };
        let now = self.now;
        if let Some(first_process) = self.process_mut(process) {
            first_process.enter_serial_phase(attempts, now);
        }
        if decisions.is_empty() {
            self.send_order(worker, process, order);
        } else {
            let then = vec![Order { worker, process, order }];
            self.outputs.push(Output::Commit { decisions, then });
            self.set_phase(id, Phase::Serial);
        }
    }

    /// In the serial phase, each attempt starts when the previous one has ended.
    pub(super) fn start_serial_attempts(&mut self) {
        let first = self.sessions.values().filter_map(Session::first_process);
        for process in first.map(|first| first.id).collect::<Vec<_>>() {
            self.start_next_serial(process);
        }
    }

    pub(super) fn start_next_serial(&mut self, id: ProcessId) {
        let process = self
            .process(id)
            .filter(|process| process.running_attempts().is_empty() && !process.is_recalled());
        if let Some(attempt) = process.and_then(|process| process.waiting_serial_attempts().next())
        {
            self.start_attempt(id, attempt);
        }
    }

    /// Handles a session without processes: starts a new process 1 for the remaining work, or closes the session.
    fn restart_or_close(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let target = session.target;
        let cluster = session.cluster;
        let share = self.serial_groups_left(session);
        let first_process =
            session.process_numbers.get(&ProcessNumber::FIRST).copied().unwrap_or_default();
        let has_work = !share.is_empty() || self.count_unclaimed_groups(target, cluster) > 0;
        let cluster_state = &self.clusters[&cluster];
        if !cluster_state.given_up
            && session.before_suite == BeforeSuiteState::Done
            && !first_process.finished
            && !session.closing
            && !session.is_side
            && has_work
            && self.is_session_active(session)
            && let Some(worker) = self.worker_with_free_slot(target, cluster)
        {
            let is_blocked =
                share.iter().any(|group| cluster_state.has_pending_cleanup_for(target, *group));
            if self.unconfirmed_attempts.contains_target(target)
                || !cluster_state.is_ready()
                || is_blocked
            {
                // Keep the session open until process 1 can restart.
                return;
            }
            self.start_process(id, ProcessNumber::FIRST, &worker);
            return self.set_phase(id, Phase::Parallel);
        }
        self.close_session(id);
    }

    fn close_session(&mut self, id: SessionId) {
        let Some(session) = self.sessions.remove(&id) else {
            return;
        };
        let lost = session.discards_suite_nodes();
        self.pass_schedule.needs_full_pass = true;
        if let Some(cluster) = self.clusters.get_mut(&session.cluster) {
            cluster.session.take_if(|open| *open == id);
            cluster.side_session.take_if(|open| *open == id);
        }
        let target = self.target_mut(session.target);
        session.serial_share.iter().for_each(|group| target.remove_from_serial_share(*group, id));
        if !session.is_side {
            record_session_end(target, &session);
        }
        if lost && session.has_failed_suite_node {
            let name = &self.clusters[&session.cluster].name;
            let message = format!(
                "the failed suite node on cluster {name} does not count, because Multibeam started the suite there again only for specs that skipped themselves"
            );
            self.emit(EventKind::warning(message));
        }
        self.commit(vec![Decision::CloseSession { session: id, lost }]);
        self.emit(EventKind::SessionClosed { session: id, lost });
    }
}

/// Records what a closed session shows about its target on its cluster.
fn record_session_end(target: &mut Target, session: &Session) {
    if session.process_numbers.get(&ProcessNumber::FIRST).is_some_and(|first| first.finished) {
        target.unfinished_suites.completed.insert(session.cluster);
    }
    // Count the sessions in a row whose processes ended without getting anything done.
    let unproductive_sessions = target.unproductive_sessions.entry(session.cluster).or_default();
    if session.finished_attempts > 0 {
        *unproductive_sessions = 0;
    } else if session.unproductive_exits > 0 {
        *unproductive_sessions += 1;
    }
    if let Some(exclusion) = cluster_exclusion(session, *unproductive_sessions) {
        target.excluded_clusters.entry(session.cluster).or_insert(exclusion);
    }
}

/// Decides after a session has closed whether its target must stop using the cluster, and returns the reason.
/// `unproductive_sessions` counts the consecutive sessions there that finished no group.
fn cluster_exclusion(session: &Session, unproductive_sessions: u32) -> Option<Exclusion> {
    if session.finished_attempts == 0 {
        if let Some(reason) = &session.before_suite_failure {
            return Some(Exclusion::BeforeSuite(reason.clone()));
        }
        if let Some(message) = &session.skip_message {
            let is_silent = message.is_empty();
            let message = if is_silent { "its BeforeSuite calls Skip()" } else { message };
            return Some(Exclusion::Skipped(message.to_owned()));
        }
    }
    (unproductive_sessions >= MAX_UNPRODUCTIVE_STARTS).then(|| {
        let output_suffix = match session.last_output.trim() {
            "" => String::new(),
            text => format!("; last output: {text}"),
        };
        Exclusion::Refused(format!(
            "its suite processes ended {MAX_UNPRODUCTIVE_STARTS} times before they ran anything{output_suffix}"
        ))
    })
}

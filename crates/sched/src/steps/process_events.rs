//! Handles the suite process events that workers report. A session is one Ginkgo run on one cluster. An attempt is one
//! execution of a group (a single spec or an Ordered container).

use std::collections::BTreeSet;
use std::mem::discriminant;

use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessEvent, SessionFact};
use multibeam_model::outcome::{SUITE_PROCESS, SpecState, Verdict};
use multibeam_model::{NotRunCause, ProcessId, SessionId};

use crate::messages::Output;
use crate::policy::limit::is_timeout;
use crate::state::run::Run;
use crate::state::session::BeforeSuiteState;
use crate::state::target::{Exclusion, HaltMode};

impl Run {
    pub(super) fn handle_process_event(&mut self, id: ProcessId, event: ProcessEvent) {
        let now = self.now;
        let Some(process) =
            self.process_mut(id).filter(|process| !process.is_unknown_since_failover())
        else {
            // The process has exited, or its state is unknown after a coordinator failover, in which case its worker
            // will resend the event. Only `Sealed`, which says that an attempt has completed, is handled anyway.
            if let ProcessEvent::Sealed { attempt, failed } = event {
                self.handle_attempt_completed(attempt, failed);
            }
            return;
        };
        match event {
            ProcessEvent::Up | ProcessEvent::OutputCut(_) => {}
            ProcessEvent::SuiteNodeDone { node, state, message, .. } => {
                if node.ends_with("BeforeSuite") {
                    self.handle_before_suite_end(id, &node, state, message);
                } else if node == SUITE_PROCESS && !process.has_requested_group() {
                    self.handle_set_up_crash(id.session);
                } else if state.is_failure() && !self.ignores_node_failures(id) {
                    self.sessions
                        .entry(id.session)
                        .and_modify(|session| session.has_failed_suite_node = true);
                }
            }
            ProcessEvent::Fact(fact) => self.broadcast_fact(id.session, fact),
            ProcessEvent::WantsGroup => {
                let start_up =
                    (!process.has_requested_group()).then(|| now.since(process.started_at));
                process.request_group();
                if !process.predates_failover
                    && let Some((_, target)) = self.session_and_target_mut(id.session)
                {
                    target.suite_node_times.start_up =
                        target.suite_node_times.start_up.max(start_up);
                }
                if id.number.is_first() {
                    self.mark_before_suite_done(id.session);
                }
            }
            ProcessEvent::Started { attempt } => {
                process.last_group_failed = false;
                self.start_attempt(id, attempt);
            }
            ProcessEvent::SpecDone { attempt, spec, state, message, .. } => {
                process.has_timed_out |=
                    state == SpecState::Interrupted && process.stop_order().is_none();
                self.start_attempt(id, attempt);
                if let Some(tallies) = self.tallies_mut(attempt.target) {
                    tallies.note_state(attempt, spec, state);
                }
                let process = self.process_mut(id);
                if let Some(running) =
                    process.and_then(|process| process.running_attempt_mut(attempt))
                {
                    running.last_report = now;
                    running.timed_out |= is_timeout(state, &message);
                    running.has_failed |= state.is_failure();
                }
                // Do not wait for the end of an Ordered container, which may be late or never come.
                if state.is_failure() && self.live_process(attempt).is_some() {
                    self.apply_fail_fast(attempt.target);
                }
            }
            ProcessEvent::Sealed { attempt, failed } => {
                process.last_group_failed = failed;
                self.handle_attempt_completed(attempt, failed);
            }
            ProcessEvent::Lost { attempt, cause } => {
                process.has_leftovers = true;
                self.lose_attempt(attempt, cause);
            }
            ProcessEvent::NotRun { attempt } => self.handle_not_run(id, attempt),
            ProcessEvent::GivenBack { attempt } => self.handle_given_back(id, attempt),
            ProcessEvent::Mismatch { message } => {
                // The target is incomplete even if all specs have passed by now.
                self.stop_target(id.session, NotRunCause::Refused(message), Verdict::Incomplete);
            }
            ProcessEvent::Aborted => {
                self.stop_target(id.session, NotRunCause::Aborted, Verdict::Passed)
            }
            ProcessEvent::Ended { end, complete, last_output } => {
                self.handle_process_exit(id, end, complete, &last_output);
            }
        }
    }

    /// Handles the end of a process's before-suite. Unless it passed, Ginkgo skips all specs in that process.
    fn handle_before_suite_end(
        &mut self,
        id: ProcessId,
        node: &str,
        state: SpecState,
        message: String,
    ) {
        let is_skipped = state == SpecState::Skipped;
        let is_stopped = self.process(id).is_some_and(|process| process.stop_order().is_some());
        if is_stopped || !is_skipped && !state.is_failure() {
            return;
        }
        if let Some(process) = self.process_mut(id).filter(|process| !process.has_requested_group())
        {
            process.start_skipping();
        }
        let Some(session) = self.sessions.get_mut(&id.session) else {
            return;
        };
        if is_skipped {
            let skip_message = session.skip_message.get_or_insert_default();
            // Only process 1 reports the message of `Skip()`, so keep the first message that is not empty.
            if skip_message.is_empty() {
                *skip_message = message;
            }
        } else {
            let reason = format!("the {node} of a suite process ended as {state}");
            session.before_suite_failure.get_or_insert(reason);
        }
    }

    /// Whether the failed suite nodes of a process do not count.
    pub(crate) fn ignores_node_failures(&self, id: ProcessId) -> bool {
        let session_and_process = self.sessions.get(&id.session).zip(self.process(id));
        session_and_process
            .is_some_and(|(session, process)| session.ignores_suite_node_failures(process))
    }

    /// Records that a process crashed before its first group. This counts as a failed before-suite, so the session
    /// starts no further process.
    fn handle_set_up_crash(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session
                .before_suite_failure
                .get_or_insert_with(|| "a suite process crashed in it".to_owned());
            session.closing = true;
        }
    }

    fn stop_target(&mut self, session: SessionId, cause: NotRunCause, min_verdict: Verdict) {
        if let Some((_, target)) = self.session_and_target_mut(session) {
            target.stop(HaltMode::Interrupt, cause);
            target.worsen_verdict(min_verdict);
        }
    }

    /// Records that process 1 has completed its before-suite.
    pub(super) fn mark_before_suite_done(&mut self, id: SessionId) {
        let now = self.now;
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        if session.before_suite == BeforeSuiteState::Pending {
            session.before_suite = BeforeSuiteState::Done;
        }
        let start_up = session.first_process().map(|first| now.since(first.started_at));
        session.start_up_time = session.start_up_time.or(start_up);
        if session.phase == Phase::Starting {
            self.set_phase(id, Phase::Parallel);
        }
    }

    /// Passes a fact (a set-up result that all processes of a session share) to the session's other workers. The ledger
    /// already has it.
    fn broadcast_fact(&mut self, id: SessionId, fact: SessionFact) {
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        let is_known =
            session.facts.iter().any(|existing| discriminant(existing) == discriminant(&fact));
        if !is_known {
            session.facts.push(fact.clone());
            let first_worker = session.first_process().map(|process| process.worker.clone());
            let workers = session.processes.values().map(|process| process.worker.clone());
            let others: BTreeSet<_> =
                workers.filter(|worker| Some(worker) != first_worker.as_ref()).collect();
            for worker in others {
                self.outputs.push(Output::SendFact { worker, session: id, fact: fact.clone() });
            }
        }
        self.apply_set_up_result(id, &fact);
    }

    /// Updates a session and its target with the result of a set-up node.
    pub(super) fn apply_set_up_result(&mut self, id: SessionId, fact: &SessionFact) {
        let Some((session, target)) = self.session_and_target_mut(id) else { return };
        let (state, node) = match fact {
            SessionFact::ReportBeforeSuite { state } => (*state, "ReportBeforeSuite"),
            SessionFact::BeforeSuite { state, .. } => (*state, "BeforeSuite"),
        };
        let is_before_suite = matches!(fact, SessionFact::BeforeSuite { .. });
        if is_before_suite && state == SpecState::Skipped {
            // A skipped before-suite skips all specs in all processes.
            session.skip_message.get_or_insert_default();
        } else if state.is_failure() {
            let exclusion = Exclusion::BeforeSuite(format!("its {node} ended as {state}"));
            if target.halt_mode().is_none() && !session.is_side {
                target.excluded_clusters.entry(session.cluster).or_insert(exclusion);
            }
        } else if is_before_suite {
            self.mark_before_suite_done(id);
        }
    }
}

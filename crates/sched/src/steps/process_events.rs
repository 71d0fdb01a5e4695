//! Handles the suite process events that workers report. A session is one Ginkgo run on one cluster. An attempt is one
//! execution of a group (a single spec or an Ordered container).

use std::collections::BTreeSet;
use std::mem::discriminant;

use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessEvent, SessionFact};
use multibeam_model::outcome::{SUITE_PROCESS, SpecState, Verdict};
use multibeam_model::{Cause, ProcessId, SessionId};

use crate::messages::Output;
use crate::policy::limit::is_timeout;
use crate::state::run::Run;
use crate::state::session::BeforeSuite;
use crate::state::target::{Exclusion, Halt};

impl Run {
    pub(super) fn handle_process_event(&mut self, id: ProcessId, event: ProcessEvent) {
        let now = self.now;
        let Some(process) = self.process_mut(id).filter(|process| !process.awaits_inventory())
        else {
            // The process has exited, or its worker will resend this event after a coordinator failover. Only the
            // completion of an attempt is handled now.
            if let ProcessEvent::Sealed { attempt, failed } = event {
                self.handle_sealed(attempt, failed);
            }
            return;
        };
        match event {
            ProcessEvent::Up | ProcessEvent::OutputCut(_) => {}
            ProcessEvent::SuiteNodeDone { node, state, message } => {
                if node.ends_with("BeforeSuite") {
                    self.handle_before_suite_end(id, &node, state, message);
                } else if node == SUITE_PROCESS && !process.has_requested_group() {
                    self.handle_set_up_crash(id.session);
                } else if state.is_failure() && !self.ignores_node_failures(id) {
                    self.sessions
                        .entry(id.session)
                        .and_modify(|session| session.has_failed_node = true);
                }
            }
            ProcessEvent::Fact(fact) => self.broadcast_fact(id.session, fact),
            ProcessEvent::WantsGroup => {
                let start_up = (!process.has_requested_group()).then(|| now.since(process.since));
                process.request_group();
                if !process.is_inherited
                    && let Some((_, target)) = self.session_mut(id.session)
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
                self.start_attempt(id, attempt);
                if let Some(tallies) = self.tallies_mut(attempt.target) {
                    tallies.note_state(attempt, spec, state);
                }
                let process = self.process_mut(id);
                if let Some(running) = process.and_then(|process| process.running_mut(attempt)) {
                    running.last_report = now;
                    running.timed_out |= is_timeout(state, &message);
                }
            }
            ProcessEvent::Sealed { attempt, failed } => {
                process.last_group_failed = failed;
                self.handle_sealed(attempt, failed);
            }
            ProcessEvent::Lost { attempt, cause } => {
                process.has_leftovers = true;
                self.lose_attempt(attempt, cause);
            }
            ProcessEvent::NotRun { attempt } => self.handle_not_run(id, attempt),
            ProcessEvent::GivenBack { attempt } => self.handle_given_back(id, attempt),
            ProcessEvent::Mismatch { message } => {
                // The target is incomplete even if all specs have passed by now.
                self.stop_target(id.session, Cause::Refused(message), Verdict::Incomplete);
            }
            ProcessEvent::Aborted => self.stop_target(id.session, Cause::Aborted, Verdict::Passed),
            ProcessEvent::Ended { end, complete, last_output } => {
                self.handle_process_exit(id, end, complete, &last_output);
            }
        }
    }

    /// A before-suite has ended in one process. If it did not pass, the process runs no spec: Ginkgo skips
    /// everything but the after-suite.
    fn handle_before_suite_end(
        &mut self,
        id: ProcessId,
        node: &str,
        state: SpecState,
        message: String,
    ) {
        let skips = state == SpecState::Skipped;
        let is_stopped = self.process(id).is_some_and(|process| process.stop_order().is_some());
        if is_stopped || !skips && !state.is_failure() {
            return;
        }
        if let Some(process) = self.process_mut(id).filter(|process| !process.has_requested_group())
        {
            process.start_skipping();
        }
        let Some(session) = self.sessions.get_mut(&id.session) else {
            return;
        };
        if skips {
            let skip_message = session.skip_message.get_or_insert_default();
            // Only process 1 has the message. The others merely hear that it skipped the suite.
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
        session_and_process.is_some_and(|(session, process)| session.ignores_node_failures(process))
    }

    /// Records that a process has crashed before its first group. That counts as a failed before-suite, so it is not
    /// tried again.
    fn handle_set_up_crash(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session
                .before_suite_failure
                .get_or_insert_with(|| "a suite process crashed in it".to_owned());
            session.closing = true;
        }
    }

    fn stop_target(&mut self, session: SessionId, cause: Cause, min_verdict: Verdict) {
        if let Some((_, target)) = self.session_mut(session) {
            target.stop(Halt::Interrupt, cause);
            target.worsen_verdict(min_verdict);
        }
    }

    /// Records that process 1 has completed its before-suite.
    pub(super) fn mark_before_suite_done(&mut self, id: SessionId) {
        let now = self.now;
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        if session.before_suite == BeforeSuite::Pending {
            session.before_suite = BeforeSuite::Done;
        }
        let start_up = session.first_process().map(|first| now.since(first.since));
        session.start_up = session.start_up.or(start_up);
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
            let others = workers.filter(|worker| Some(worker) != first_worker.as_ref());
            for worker in BTreeSet::from_iter(others) {
                self.out.push(Output::SendFact { worker, session: id, fact: fact.clone() });
            }
        }
        self.apply_fact(id, &fact);
    }

    /// Updates a session and its target with the result of a set-up node.
    pub(super) fn apply_fact(&mut self, id: SessionId, fact: &SessionFact) {
        let Some((session, target)) = self.session_mut(id) else { return };
        let (state, node) = match fact {
            SessionFact::ReportBeforeSuite { state } => (*state, "ReportBeforeSuite"),
            SessionFact::BeforeSuite { state, .. } => (*state, "BeforeSuite"),
        };
        let is_before_suite = matches!(fact, SessionFact::BeforeSuite { .. });
        if is_before_suite && state == SpecState::Skipped {
            // No process runs any spec then.
            session.skip_message.get_or_insert_default();
        } else if state.is_failure() {
            let exclusion = Exclusion::BeforeSuite(format!("its {node} ended as {state}"));
            if target.halt_mode().is_none() {
                target.excluded_clusters.entry(session.cluster).or_insert(exclusion);
            }
        } else if is_before_suite {
            self.mark_before_suite_done(id);
        }
    }
}

//! What a worker tells of its processes.

use std::collections::BTreeSet;
use std::mem::discriminant;

use multibeam_model::event::Phase;
use multibeam_model::link::{ProcessNews, SessionFact};
use multibeam_model::outcome::{SUITE_PROCESS, SpecState, Verdict};
use multibeam_model::{Cause, ProcessId, SessionId};

use crate::messages::Output;
use crate::policy::limit::is_timeout;
use crate::state::run::Run;
use crate::state::session::BeforeSuite;
use crate::state::target::{Exclusion, Halt};

impl Run {
    pub(super) fn news(&mut self, id: ProcessId, news: ProcessNews) {
        let now = self.now;
        let Some(process) = self.process_mut(id).filter(|process| !process.awaits_inventory())
        else {
            // The process has ended, or its worker's inventory will say all this again. Only a seal counts.
            if let ProcessNews::Sealed { attempt, failed } = news {
                self.hear_of_seal(attempt, failed);
            }
            return;
        };
        match news {
            ProcessNews::Up | ProcessNews::OutputCut(_) => {}
            ProcessNews::SuiteNodeDone { node, state, message } => {
                if node.ends_with("BeforeSuite") {
                    self.before_suite_ended(id, &node, state, message);
                } else if node == SUITE_PROCESS && !process.has_asked() {
                    self.crashed_in_set_up(id.session);
                } else if state.is_failure() && !self.excuses(id) {
                    self.sessions.entry(id.session).and_modify(|of| of.has_failed_node = true);
                }
            }
            ProcessNews::Fact(fact) => self.learn(id.session, fact),
            ProcessNews::WantsGroup => {
                let start_up = (!process.has_asked()).then(|| now.since(process.since));
                process.ask();
                if !process.is_inherited
                    && let Some((_, target)) = self.session_mut(id.session)
                {
                    target.node_times.start_up = target.node_times.start_up.max(start_up);
                }
                if id.number.is_first() {
                    self.before_suite_done(id.session);
                }
            }
            ProcessNews::Started { attempt } => {
                process.has_failed_last = false;
                self.begin(id, attempt);
            }
            ProcessNews::SpecDone { attempt, spec, state, message, .. } => {
                self.begin(id, attempt);
                if let Some(tallies) = self.tallies(attempt.target) {
                    tallies.note(attempt, spec, state);
                }
                let process = self.process_mut(id);
                if let Some(running) = process.and_then(|process| process.running_mut(attempt)) {
                    running.last_report = now;
                    running.timed_out |= is_timeout(state, &message);
                }
            }
            ProcessNews::Sealed { attempt, failed } => {
                process.has_failed_last = failed;
                self.hear_of_seal(attempt, failed);
            }
            ProcessNews::Lost { attempt, cause } => {
                process.has_leftovers = true;
                self.lose(attempt, cause);
            }
            ProcessNews::NotRun { attempt } => self.not_run(id, attempt),
            ProcessNews::GivenBack { attempt } => self.given_back(id, attempt),
            ProcessNews::Mismatch { message } => {
                // Even if all specs have passed by now.
                self.stop_target(id.session, Cause::Refused(message), Verdict::Incomplete);
            }
            ProcessNews::Aborted => self.stop_target(id.session, Cause::Aborted, Verdict::Passed),
            ProcessNews::Ended { end, complete, last_output } => {
                self.process_ended(id, end, complete, &last_output);
            }
        }
    }

    /// A before-suite has ended in one process. If it did not pass, the process runs no spec: Ginkgo skips
    /// everything but the after-suite.
    fn before_suite_ended(&mut self, id: ProcessId, node: &str, state: SpecState, message: String) {
        let skips = state == SpecState::Skipped;
        let is_stopped = self.process(id).is_some_and(|process| process.stopping().is_some());
        if is_stopped || !skips && !state.is_failure() {
            return;
        }
        if let Some(process) = self.process_mut(id).filter(|process| !process.has_asked()) {
            process.skip();
        }
        let Some(session) = self.sessions.get_mut(&id.session) else {
            return;
        };
        if skips {
            let known = session.skipped.get_or_insert_default();
            // Only process 1 has the message. The others merely hear that it skipped the suite.
            if known.is_empty() {
                *known = message;
            }
        } else {
            let reason = format!("the {node} of a suite process ended as {state}");
            session.failure.get_or_insert(reason);
        }
    }

    /// Whether the failed suite nodes of a process do not count.
    pub(crate) fn excuses(&self, id: ProcessId) -> bool {
        let known = self.sessions.get(&id.session).zip(self.process(id));
        known.is_some_and(|(session, process)| session.excuses(process))
    }

    /// Records that a process has crashed before its first group. That counts as a failed before-suite, so it is not
    /// tried again.
    fn crashed_in_set_up(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.failure.get_or_insert_with(|| "a suite process crashed in it".to_owned());
            session.closing = true;
        }
    }

    fn stop_target(&mut self, session: SessionId, cause: Cause, at_least: Verdict) {
        if let Some((_, target)) = self.session_mut(session) {
            target.stop(Halt::Interrupt, cause);
            target.worsen(at_least);
        }
    }

    /// Process 1 has got past its before-suite.
    pub(super) fn before_suite_done(&mut self, id: SessionId) {
        let now = self.now;
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        if session.before_suite == BeforeSuite::Pending {
            session.before_suite = BeforeSuite::Done;
        }
        let start_up = session.first().map(|first| now.since(first.since));
        session.start_up = session.start_up.or(start_up);
        if session.phase == Phase::Starting {
            self.set_phase(id, Phase::Parallel);
        }
    }

    /// Passes a fact about a session, which is in the ledger now, to the session's other workers.
    fn learn(&mut self, id: SessionId, fact: SessionFact) {
        let Some(session) = self.sessions.get_mut(&id) else {
            return;
        };
        let is_known = session.facts.iter().any(|known| discriminant(known) == discriminant(&fact));
        if !is_known {
            session.facts.push(fact.clone());
            let first = session.first().map(|process| process.worker.clone());
            let workers = session.processes.values().map(|process| process.worker.clone());
            let others = workers.filter(|worker| Some(worker) != first.as_ref());
            for worker in BTreeSet::from_iter(others) {
                self.out.push(Output::SendFact { worker, session: id, fact: fact.clone() });
            }
        }
        self.consider(id, &fact);
    }

    /// What a fact means for its session and target.
    pub(super) fn consider(&mut self, id: SessionId, fact: &SessionFact) {
        let Some((session, target)) = self.session_mut(id) else { return };
        let (state, node) = match fact {
            SessionFact::ReportBeforeSuite { state } => (*state, "ReportBeforeSuite"),
            SessionFact::BeforeSuite { state, .. } => (*state, "BeforeSuite"),
        };
        let is_before_suite = matches!(fact, SessionFact::BeforeSuite { .. });
        if is_before_suite && state == SpecState::Skipped {
            // No process runs any spec then.
            session.skipped.get_or_insert_default();
        } else if state.is_failure() {
            let exclusion = Exclusion::BeforeSuite(format!("its {node} ended as {state}"));
            if target.halt().is_none() {
                target.excluded.entry(session.cluster).or_insert(exclusion);
            }
        } else if is_before_suite {
            self.before_suite_done(id);
        }
    }
}

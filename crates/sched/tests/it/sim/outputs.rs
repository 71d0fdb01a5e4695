//! Performs the scheduler's outputs and checks them.

use std::time::Duration;

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::event::EventKind;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{AttemptId, LossCause, ProcessId, SessionId, WorkerId};
use multibeam_sched::{Input, Order, Output};

use super::ledger::State;
use super::world::{Event, SimWorker, World};

impl World {
    pub(crate) fn perform(&mut self, output: Output) {
        match output {
            Output::Commit { decisions, then } => self.commit(&decisions, then),
            Output::Send(order) => self.send(order),
            Output::SendFact { worker, session, fact } => {
                if let multibeam_model::link::SessionFact::BeforeSuite { state, .. } = fact {
                    let fact =
                        Event::Fact(self.epoch, worker.clone(), session, !state.is_failure());
                    self.send_to_worker(&worker, fact);
                }
            }
            Output::CleanUp { worker, process } => {
                let Some(SimWorker { is_partitioned: false, .. }) = self.workers.get(&worker)
                else {
                    return self.cover("clean-up by another worker needed");
                };
                self.cover("clean-up");
                let delay = if self.rng.chance(5) { 1_000 } else { self.rng.range(0, 60) };
                if delay > 60 {
                    // The scheduler does not wait that long for a clean-up.
                    self.leftovers.remove(&process);
                }
                let input = Input::CleanedUp { process };
                self.schedule_in(
                    Duration::from_secs(delay),
                    Event::WorkerMessage(self.epoch, worker, input),
                );
            }
            Output::Event(EventKind::ClusterGivenUp { .. }) => self.cover("cluster given up"),
            Output::Event(EventKind::SessionClosed { lost: true, .. }) => {
                self.cover("session lost")
            }
            Output::Event(EventKind::ProcessEnded { end: ProcessEnd::NotStarted, .. })
                if self.adopting =>
            {
                self.cover("takeover: a process never started");
            }
            Output::Event(EventKind::Warning { message, .. }) if message.contains("get specs") => {
                self.cover("concurrency adapted");
            }
            Output::Event(_) => {}
            Output::AttemptLost { cause, given_up, .. } => {
                if given_up {
                    self.cover("given up");
                }
                self.cover(match cause {
                    LossCause::ProcessDied { .. } => "lost: process",
                    LossCause::WorkerLost { .. } => "lost: worker",
                    LossCause::ClusterLost { .. } => "lost: cluster",
                    LossCause::Hung { .. } => "lost: hung",
                    LossCause::Killed => "lost: killed",
                });
            }
            Output::TargetEnded { target, verdict, cause } => {
                let belongs_to_target = |id: &SessionId| self.sessions[id].0 == target;
                assert!(
                    !self.ledger.open.iter().any(belongs_to_target),
                    "a target ends after its sessions"
                );
                let previous = self.ended.insert(target, (verdict, cause));
                assert!(previous.is_none(), "a target ends once");
            }
            Output::SkipRetriesEnded { .. } => self.cover("an offer ended"),
            Output::QuarantineLifted { .. } => self.cover("a cluster restored"),
            Output::SetAside { .. } => self.cover("a cluster set aside"),
            // Here a refusal can overtake the seal that explains it.
            Output::SkipRetryRefused => {}
            Output::RunEnded { verdict } => self.verdict = Some(verdict),
        }
    }

    fn commit(&mut self, decisions: &[Decision], then: Vec<Order>) {
        let (mut refused, mut confirmed) = (Vec::new(), Vec::new());
        for decision in decisions {
            if self.crash_if_due() {
                return;
            }
            if let Decision::HandOut { attempt, process, worker, .. } = decision {
                assert!(!self.cancelled, "{attempt} handed out after the cancel");
                let (target, cluster) = self.sessions[&process.session];
                assert_eq!(target, attempt.target);
                let ready = !self.unready.contains(&cluster);
                assert!(ready, "{attempt} handed out to a cluster that is not ready");
                let is_same_cluster = self.workers.get(worker).is_none_or(|w| w.cluster == cluster);
                assert!(is_same_cluster, "{attempt} goes to a worker of another cluster");
                if let Err(refusal) = self.hand_out(*attempt, *process, worker) {
                    refused.push((*attempt, refusal));
                }
                continue;
            }
            if let Decision::OpenSession { session, target, cluster } = decision {
                let is_partner = |id: &multibeam_model::SessionId| {
                    id.0 + 1 == session.0
                        && self.sessions[id].0 == *target
                        && self.overlapping.contains_key(target)
                };
                let shared = self
                    .ledger
                    .open
                    .iter()
                    .any(|id| self.sessions[id].1 == *cluster && !is_partner(id));
                assert!(!shared, "one session per cluster at a time, and its side session");
                if self.sessions.values().any(|existing| *existing == (*target, *cluster)) {
                    self.cover("session reopened");
                }
                self.sessions.insert(*session, (*target, *cluster));
            }
            match decision {
                Decision::Return { attempt } => {
                    self.assert_not_running(*attempt);
                    self.cover("returned");
                    if self.adopting {
                        self.cover("takeover: an order never arrived");
                    }
                }
                Decision::Lose { attempt, .. } => self.assert_not_running(*attempt),
                Decision::GiveUp { cause: LossCause::ClusterLost { .. }, .. } => {
                    self.cover("lost to the cluster twice")
                }
                _ => {}
            }
            if let Some((attempt, failed)) = self.ledger.decide(decision) {
                self.cover("loss voided");
                let delay = self.latency();
                self.schedule_in(delay, Event::Input(Input::LossVoided { attempt, failed }));
            } else if let Decision::Lose { attempt, .. } | Decision::Return { attempt } = decision {
                confirmed.push(*attempt);
            }
        }
        if !confirmed.is_empty() {
            let delay = Duration::from_micros(self.scenario.latency.0);
            self.schedule_in(delay, Event::Input(Input::EndsTaken { attempts: confirmed }));
        }
        if self.crash_if_due() {
        } else if refused.is_empty() {
            then.into_iter().for_each(|order| self.send(order));
        } else {
            self.cover("commit refused");
            let delay = self.latency();
            self.schedule_in(delay, Event::Input(Input::CommitRefused { refused }));
        }
    }

    /// The scheduler ends an attempt, so it must not run any more.
    fn assert_not_running(&self, attempt: AttemptId) {
        let runs = self.running.values().any(|running| *running == attempt);
        assert!(!runs, "{attempt} is lost although it runs");
    }

    fn hand_out(
        &mut self,
        attempt: AttemptId,
        process: ProcessId,
        worker: &WorkerId,
    ) -> Result<(), Refusal> {
        if self.rng.chance(self.scenario.faults.refuse) {
            let attempts = self.ledger.groups.entry((attempt.target, attempt.group)).or_default();
            match self.rng.range(0, 2) {
                // Another writer took the attempt number.
                0 => attempts.push(State::Foreign),
                1 => return Err(Refusal::LiveAttempt),
                _ if attempts.iter().all(|s| !matches!(s, State::Sealed { .. })) => {
                    attempts.push(State::Sealed { failed: false });
                }
                _ => {}
            }
        }
        self.ledger.hand_out(attempt, process, worker)
    }

    fn send(&mut self, order: Order) {
        let worker = order.worker.clone();
        self.send_to_worker(&worker, Event::Order(self.epoch, order));
    }
}

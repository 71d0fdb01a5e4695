//! Performs what the scheduler asks for.

use multibeam_model::command::{Command, Decision};
use multibeam_model::event::What;
use multibeam_model::link::{CoordinatorMessage, ProcessOrder, StopHow};
use multibeam_model::outcome::Verdict;
use multibeam_model::{Cause, TargetId, Timestamp, WorkerId};
use multibeam_sched::{Order, Output};

use super::ActiveRun;
use crate::clock::wall;
use crate::effects::Effect;

impl ActiveRun {
    /// Performs what the scheduler has made of an input.
    pub(super) fn perform_all(&mut self, outputs: Vec<Output>) {
        outputs.into_iter().for_each(|output| self.perform(output));
        self.act_on_notices();
    }

    /// Performs one output. Everything whose order matters goes through the committer.
    fn perform(&mut self, output: Output) {
        match output {
            Output::Commit { decisions, then } => {
                let clusters = &self.spec.clusters;
                for decision in &decisions {
                    self.spans.decided(decision, |id| {
                        clusters
                            .get(id.0 as usize)
                            .map_or_else(String::new, |spec| spec.name.clone())
                    });
                }
                self.unconfirmed.decided(&decisions);
                then.iter().for_each(|order| self.show_share(order));
                let sends = then.into_iter().map(|order| self.message(order)).collect();
                self.effect(Effect { decisions, sends, ..Effect::default() });
            }
            // The teardown of a suite needs no ledger, so it does not wait behind commits.
            Output::Send(order) if self.scheduler.is_leaving(&order.worker) => {
                let send = self.message(order);
                self.sends.push(send);
            }
            Output::Send(order) => {
                self.show_share(&order);
                if order.order == ProcessOrder::Stop(StopHow::Hung) {
                    self.warn_of_hung(order.process);
                }
                let send = self.message(order);
                self.effect(Effect { sends: vec![send], ..Effect::default() });
            }
            Output::SendFact { worker, session, fact } => {
                let message = CoordinatorMessage::Fact { run: self.id.clone(), session, fact };
                self.effect(Effect { sends: vec![(worker, message)], ..Effect::default() });
            }
            Output::CleanUp { worker, process } => {
                let message = CoordinatorMessage::CleanUp { run: self.id.clone(), process };
                self.effect(Effect { sends: vec![(worker, message)], ..Effect::default() });
            }
            Output::Event(what) => {
                self.note(&what);
                self.show(what);
            }
            Output::AttemptLost { attempt, cause, given_up } => {
                self.unconfirmed.lost(attempt, cause, given_up);
            }
            Output::TargetEnded { target, verdict, cause } => {
                self.target_ended(target, verdict, cause);
            }
            Output::RunEnded { verdict } => {
                self.store_timeline();
                self.effect(Effect {
                    decisions: vec![Decision::EndRun { at: wall() }],
                    events: vec![What::RunEnded { verdict }],
                    ..Effect::default()
                });
            }
        }
    }

    /// Shows how long the serial share of a process 1 should take when it begins.
    fn show_share(&mut self, order: &Order) {
        let ProcessOrder::SerialPhase { attempts } = &order.order else { return };
        let expected = attempts.iter().map(|attempt| self.expected_of(*attempt)).sum();
        self.show(What::SerialShare { session: order.process.session, expected });
    }

    fn message(&self, order: Order) -> (WorkerId, CoordinatorMessage) {
        let Order { worker, process, order } = order;
        (worker, CoordinatorMessage::Process { run: self.id.clone(), process, order })
    }

    /// Remembers what later events need.
    fn note(&mut self, what: &What) {
        if let What::SessionOpened { session, target, cluster, .. } = what {
            self.sessions.insert(*session, (*target, *cluster));
        }
    }

    /// Records that a target has ended. The committer corrects the verdict if the ledger knows of a failure.
    fn target_ended(&mut self, target: TargetId, verdict: Verdict, cause: Option<Cause>) {
        let at = wall();
        let records = self.measurement_of(target, at);
        self.effect(Effect {
            records,
            decisions: vec![Decision::EndTarget { target, verdict, cause: cause.clone(), at }],
            events: vec![What::TargetEnded { target, verdict, cause }],
            ..Effect::default()
        });
    }

    /// The durations of a target, for the history in the ledger.
    fn measurement_of(&mut self, target: TargetId, at: Timestamp) -> Vec<Command> {
        let place = target.0 as usize;
        let catalog = self.targets.get(place).and_then(|target| target.catalog.as_deref());
        let Some((spec, catalog)) = self.spec.targets.get(place).zip(catalog) else {
            return Vec::new();
        };
        let measurement = self.measurements.take(&self.id, target, spec, catalog, at);
        measurement.parts().into_iter().map(Command::Learn).collect()
    }
}

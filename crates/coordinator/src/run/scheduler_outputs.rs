//! Executes the scheduler's outputs: ledger commits, orders to workers, and events for watchers.

use multibeam_model::command::{Command, Decision};
use multibeam_model::event::EventKind;
use multibeam_model::link::{CoordinatorMessage, ProcessOrder, StopMode};
use multibeam_model::outcome::Verdict;
use multibeam_model::{NotRunCause, TargetId, Timestamp, WorkerId};
use multibeam_sched::{Order, Output};

use super::ActiveRun;
use crate::clock::wall_time;
use crate::effects::Effect;

impl ActiveRun {
    /// Performs the outputs of one scheduler step.
    pub(super) fn execute_scheduler_outputs(&mut self, outputs: Vec<Output>) {
        outputs.into_iter().for_each(|output| self.execute_output(output));
    }

    /// Executes one output. Most messages to workers are queued, so that they cannot overtake earlier ledger writes. A
    /// `fact` is shared state, such as the `BeforeSuite` result, that is relayed between the workers of one Ginkgo
    /// session.
    fn execute_output(&mut self, output: Output) {
        match output {
            Output::Commit { decisions, then: orders } => {
                let clusters = &self.spec.clusters;
                for decision in &decisions {
                    self.spans.on_decision(decision, |id| {
                        clusters
                            .get(id.0 as usize)
                            .map_or_else(String::new, |spec| spec.name.clone())
                    });
                }
                decisions.iter().for_each(|decision| self.track_session_identity(decision));
                self.unconfirmed_losses.track_decisions(&decisions);
                orders.iter().for_each(|order| self.show_serial_estimate(order));
                let messages = orders.into_iter().map(|order| self.order_message(order)).collect();
                self.queue_effect(Effect {
                    decisions,
                    worker_messages: messages,
                    ..Effect::default()
                });
            }
            // Orders to a worker that is shutting down only tear down its suite, which does not depend on the ledger.
            // Send them at once.
            Output::Send(order) if self.scheduler.is_worker_shutting_down(&order.worker) => {
                let addressed_message = self.order_message(order);
                self.outgoing_messages.push(addressed_message);
            }
            Output::Send(order) => {
                self.show_serial_estimate(&order);
                if order.order == ProcessOrder::Stop(StopMode::Hung) {
                    self.warn_of_spec_timeout(order.process);
                }
                // A forced cancel does not wait for the ledger. The order is queued too, because its process's start may be.
                if self.is_killing && order.order == ProcessOrder::Stop(StopMode::Kill) {
                    self.outgoing_messages.push(self.order_message(order.clone()));
                }
                let addressed_message = self.order_message(order);
                self.queue_effect(Effect {
                    worker_messages: vec![addressed_message],
                    ..Effect::default()
                });
            }
            Output::SendFact { worker, session, fact } => {
                let message = CoordinatorMessage::Fact { run: self.id.clone(), session, fact };
                self.queue_effect(Effect {
                    worker_messages: vec![(worker, message)],
                    ..Effect::default()
                });
            }
            Output::CleanUp { worker, process } => {
                let message = CoordinatorMessage::CleanUp { run: self.id.clone(), process };
                self.queue_effect(Effect {
                    worker_messages: vec![(worker, message)],
                    ..Effect::default()
                });
            }
            Output::Event(event) => {
                self.track_session(&event);
                self.publish(event);
            }
            Output::AttemptLost { attempt, cause, given_up } => {
                self.unconfirmed_losses.set_loss_cause(attempt, cause, given_up);
            }
            Output::TargetEnded { target, verdict, cause } => {
                self.record_target_end(target, verdict, cause);
            }
            Output::SkipRetriesEnded { target, group } => self.show_final_skips(target, group),
            Output::SkipRetryRefused => self.warn_once("skipped specs are not tried on other clusters while an aggregator is older than 0.7".to_owned()),
            Output::SetAside { target, cluster, reason } => self.quarantine_cluster(target, cluster, &reason),
            Output::QuarantineLifted { target, cluster } => self.lift_quarantine(target, cluster),
            Output::RunEnded { verdict } => {
                self.store_timeline();
                self.queue_effect(Effect {
                    decisions: vec![Decision::EndRun { at: wall_time() }],
                    events: vec![EventKind::RunEnded { verdict }],
                    ..Effect::default()
                });
            }
        }
    }

    /// If the order tells Ginkgo's process 1 to run the serial specs, publishes how long those specs should take.
    fn show_serial_estimate(&mut self, order: &Order) {
        let ProcessOrder::SerialPhase { attempts } = &order.order else { return };
        let expected = attempts.iter().map(|attempt| self.expected_duration(*attempt)).sum();
        self.publish(EventKind::SerialShare { session: order.process.session, expected });
    }

    fn order_message(&self, order: Order) -> (WorkerId, CoordinatorMessage) {
        let Order { worker, process, order } = order;
        (worker, CoordinatorMessage::Process { run: self.id.clone(), process, order })
    }

    /// Remembers the target and cluster of a new session, which later events need.
    fn track_session(&mut self, event: &EventKind) {
        if let EventKind::SessionOpened { session, target, cluster, .. } = event {
            self.sessions.insert(*session, (*target, *cluster));
        }
    }

    /// Records that a target has ended. Before the verdict is committed, it is downgraded if the ledger holds a failure
    /// that the scheduler missed.
    fn record_target_end(
        &mut self,
        target: TargetId,
        verdict: Verdict,
        cause: Option<NotRunCause>,
    ) {
        let at = wall_time();
        let history_commands = self.timing_history_commands(target, at);
        self.queue_effect(Effect {
            best_effort_commands: history_commands,
            decisions: vec![Decision::EndTarget { target, verdict, cause: cause.clone(), at }],
            events: vec![EventKind::TargetEnded { target, verdict, cause }],
            ..Effect::default()
        });
    }

    /// The commands that add a target's spec durations to the ledger's timing history.
    fn timing_history_commands(&mut self, target: TargetId, at: Timestamp) -> Vec<Command> {
        let index = target.0 as usize;
        let catalog = self.targets.get(index).and_then(|target| target.catalog.as_deref());
        let Some((spec, catalog)) = self.spec.targets.get(index).zip(catalog) else {
            return Vec::new();
        };
        let measurement =
            self.measured_durations.take_for_target(&self.id, target, spec, catalog, at);
        measurement.parts().into_iter().map(Command::Learn).collect()
    }
}

//! Applies a coordinator's orders to simulated suite processes.

use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{GroupId, ProcessId};

use crate::suite::Stage;
use crate::world::{Host, World};

impl World {
    pub(crate) fn order_suite(&mut self, host: Host, process: ProcessId, order: ProcessOrder) {
        match &order {
            ProcessOrder::HandOut { attempt } => self.rules.check_assigned(*attempt, process),
            ProcessOrder::SerialPhase { attempts } => {
                for attempt in attempts {
                    self.rules.check_assigned(*attempt, process);
                }
            }
            _ => {}
        }
        let Some(suite) = self.suite_mut(host, process) else { return };
        if matches!(suite.stage, Stage::Dying(_)) {
            return;
        }
        match &order {
            ProcessOrder::Stop(mode) => return self.stop_suite(host, process, *mode),
            ProcessOrder::HandOut { attempt } if suite.orders.is_interrupted() => {
                return self.send_event(host, process, ProcessEvent::NotRun { attempt: *attempt });
            }
            ProcessOrder::SerialPhase { attempts } if suite.orders.stop.is_none() => {
                let assigned: Vec<GroupId> = attempts.iter().map(|attempt| attempt.group).collect();
                let (target, share) = suite.share.clone();
                for group in share.into_iter().filter(|group| !assigned.contains(group)) {
                    self.rules.record_unassigned_group(process, target, group);
                }
            }
            _ => {}
        }
        let Some(suite) = self.suite_mut(host, process) else { return };
        if let Some(event) = suite.orders.apply(order) {
            self.counts.count("group taken back");
            self.send_event(host, process, event);
        } else if suite.stage == Stage::Idle {
            self.advance_process(host, process);
        }
    }

    fn stop_suite(&mut self, host: Host, process: ProcessId, mode: StopMode) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.orders.apply(ProcessOrder::Stop(mode));
        let stage = suite.stage;
        match mode {
            // It is held at the end of its group, and then skips the rest.
            StopMode::Recall => return self.counts.count("process 1 recalled"),
            StopMode::Kill => return self.kill(host, process, ProcessEnd::Signal(9), 60),
            StopMode::Interrupt | StopMode::Hung => {}
        }
        if let Some(attempt) = suite.orders.queued.take() {
            self.send_event(host, process, ProcessEvent::NotRun { attempt });
        }
        match stage {
            Stage::Running { attempt, ordinal } => {
                let time = self.random_ms(1, 1_500);
                self.step_after(host, process, Stage::Running { attempt, ordinal }, time);
            }
            Stage::Idle | Stage::Held | Stage::WaitingForFact => {
                self.advance_process(host, process)
            }
            _ => {}
        }
    }
}

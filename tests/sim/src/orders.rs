//! Orders for suite processes.

use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{GroupId, ProcessId};

use crate::suite::Stage;
use crate::world::{Host, World};

impl World {
    pub(crate) fn order_suite(&mut self, host: Host, process: ProcessId, order: ProcessOrder) {
        match &order {
            ProcessOrder::HandOut { attempt } => self.rules.handed(*attempt, process),
            ProcessOrder::SerialPhase { attempts } => {
                for attempt in attempts {
                    self.rules.handed(*attempt, process);
                }
            }
            _ => {}
        }
        let Some(suite) = self.suite_mut(host, process) else { return };
        if matches!(suite.stage, Stage::Dying(_)) {
            return;
        }
        match &order {
            ProcessOrder::Stop(how) => return self.stop_suite(host, process, *how),
            ProcessOrder::HandOut { attempt } if suite.orders.is_interrupted() => {
                return self.tell(host, process, ProcessEvent::NotRun { attempt: *attempt });
            }
            ProcessOrder::SerialPhase { attempts } if suite.orders.stop.is_none() => {
                let given: Vec<GroupId> = attempts.iter().map(|attempt| attempt.group).collect();
                let (target, share) = suite.share.clone();
                for group in share.into_iter().filter(|group| !given.contains(group)) {
                    self.rules.runs_unasked(process, target, group);
                }
            }
            _ => {}
        }
        let Some(suite) = self.suite_mut(host, process) else { return };
        if let Some(news) = suite.orders.take(order) {
            self.seen.count("group taken back");
            self.tell(host, process, news);
        } else if suite.stage == Stage::Idle {
            self.go_on(host, process);
        }
    }

    fn stop_suite(&mut self, host: Host, process: ProcessId, how: StopMode) {
        let Some(suite) = self.suite_mut(host, process) else { return };
        suite.orders.take(ProcessOrder::Stop(how));
        let stage = suite.stage;
        match how {
            // It is held at the end of its group, and then skips the rest.
            StopMode::Recall => return self.seen.count("process 1 recalled"),
            StopMode::Kill => return self.kill(host, process, ProcessEnd::Signal(9), 60),
            StopMode::Interrupt | StopMode::Hung => {}
        }
        if let Some(attempt) = suite.orders.queued.take() {
            self.tell(host, process, ProcessEvent::NotRun { attempt });
        }
        match stage {
            Stage::Running { attempt, ordinal } => {
                let time = self.some_ms(1, 1_500);
                self.step_after(host, process, Stage::Running { attempt, ordinal }, time);
            }
            Stage::Idle | Stage::Held | Stage::WaitingForFact => self.go_on(host, process),
            _ => {}
        }
    }
}

//! Models how a suite process responds to the scheduler's orders.
//!
//! This model is shared by forecasts and by the simulations of the scheduler (`crates/sched/tests`) and of the whole
//! system (`tests/sim`). Each adds its own durations, failures, and event delivery. An attempt is one execution of a
//! group (a single spec or an Ordered container).

use std::collections::VecDeque;

use multibeam_model::AttemptId;
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};

/// The pending orders of one suite process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingOrders {
    /// The attempt that the process runs next.
    pub queued: Option<AttemptId>,
    /// Whether the process has asked for a group since it got the last one.
    pub asked: bool,
    /// Whether the process was told that there are no more groups.
    pub released: bool,
    /// For process 1: its serial groups, once the others have ended.
    pub serial: Option<VecDeque<AttemptId>>,
    /// How the process is being stopped, if it is.
    pub stop: Option<StopMode>,
    /// Whether the process skips every group without being stopped, for example because its before-suite failed.
    pub skips: bool,
}

/// The next action of a process that is not running a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessAction {
    /// Start a group.
    Begin {
        /// The group.
        attempt: AttemptId,
        /// Whether the process also asks for another group.
        asks: bool,
    },
    /// Report a group as not run.
    Skip {
        /// The group.
        attempt: AttemptId,
        /// Whether the process also asks for another group.
        asks: bool,
    },
    /// Ask for a group.
    Ask,
    /// Wait for a group or, as process 1, for the others to exit.
    Wait,
    /// Run the after-suite, and exit.
    Finish,
}

impl PendingOrders {
    /// Applies an order. Returns the event that the process responds with, if any.
    pub fn apply(&mut self, order: ProcessOrder) -> Option<ProcessEvent> {
        match order {
            ProcessOrder::Start(_) => {}
            ProcessOrder::HandOut { attempt } => {
                self.queued = Some(attempt);
                self.asked = false;
            }
            ProcessOrder::TakeBack { attempt } => {
                self.queued.take_if(|queued| *queued == attempt)?;
                self.asked = true;
                return Some(ProcessEvent::GivenBack { attempt });
            }
            ProcessOrder::NoMoreGroups => self.released = true,
            ProcessOrder::SerialPhase { attempts } => self.serial = Some(attempts.into()),
            ProcessOrder::Stop(mode) => self.stop = self.stop.max(Some(mode)),
        }
        None
    }

    /// Whether a stop order interrupts the running group. The mildest mode, `Recall`, lets that group finish.
    pub fn is_interrupted(&self) -> bool {
        self.stop > Some(StopMode::Recall)
    }

    /// Decides what the process does now.
    pub fn next(&mut self, is_first_process: bool) -> ProcessAction {
        let skips = self.skips || self.stop.is_some();
        let (attempt, asks) = if let Some(serial) = &mut self.serial {
            let Some(attempt) = serial.pop_front() else { return ProcessAction::Finish };
            (attempt, false)
        } else if let Some(attempt) = self.queued.take() {
            self.asked = !self.released;
            (attempt, self.asked)
        } else if self.released || self.stop.is_some() {
            return if is_first_process { ProcessAction::Wait } else { ProcessAction::Finish };
        } else if std::mem::replace(&mut self.asked, true) {
            return ProcessAction::Wait;
        } else {
            return ProcessAction::Ask;
        };
        if skips {
            ProcessAction::Skip { attempt, asks }
        } else {
            ProcessAction::Begin { attempt, asks }
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::{GroupId, TargetId};

    use super::*;

    fn attempt(group: u32) -> AttemptId {
        AttemptId { target: TargetId(0), group: GroupId(group), number: 1 }
    }

    #[test]
    fn a_process_runs_what_it_is_given_and_then_ends() {
        let mut orders = PendingOrders::default();
        assert_eq!(
            (orders.next(false), orders.next(false)),
            (ProcessAction::Ask, ProcessAction::Wait)
        );
        orders.apply(ProcessOrder::HandOut { attempt: attempt(1) });
        assert_eq!(orders.next(false), ProcessAction::Begin { attempt: attempt(1), asks: true });
        orders.apply(ProcessOrder::HandOut { attempt: attempt(2) });
        let given_back = orders.apply(ProcessOrder::TakeBack { attempt: attempt(2) });
        assert_eq!(given_back, Some(ProcessEvent::GivenBack { attempt: attempt(2) }));
        assert_eq!(orders.apply(ProcessOrder::TakeBack { attempt: attempt(2) }), None);
        assert_eq!(orders.next(false), ProcessAction::Wait, "it is known that it needs a group");
        orders.apply(ProcessOrder::HandOut { attempt: attempt(3) });
        orders.apply(ProcessOrder::NoMoreGroups);
        assert_eq!(orders.next(false), ProcessAction::Begin { attempt: attempt(3), asks: false });
        assert_eq!(orders.next(false), ProcessAction::Finish);
    }

    #[test]
    fn process_1_waits_for_the_others_and_skips_its_remaining_groups_when_stopped() {
        let mut orders = PendingOrders::default();
        orders.apply(ProcessOrder::NoMoreGroups);
        assert_eq!(orders.next(true), ProcessAction::Wait);
        orders.apply(ProcessOrder::SerialPhase { attempts: vec![attempt(7), attempt(8)] });
        assert_eq!(orders.next(true), ProcessAction::Begin { attempt: attempt(7), asks: false });
        orders.apply(ProcessOrder::Stop(StopMode::Recall));
        assert!(!orders.is_interrupted(), "the running group goes on");
        assert_eq!(orders.next(true), ProcessAction::Skip { attempt: attempt(8), asks: false });
        assert_eq!(orders.next(true), ProcessAction::Finish);
    }
}

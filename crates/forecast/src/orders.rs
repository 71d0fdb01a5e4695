//! What a suite process was told to do, and what it does next.
//!
//! Forecasts share this with the simulations of the scheduler (`crates/sched/tests`) and of the whole system
//! (`tests/sim`). How long something takes, what fails, and how news travels differs between them.

use std::collections::VecDeque;

use multibeam_model::AttemptId;
use multibeam_model::link::{ProcessEvent, ProcessOrder, StopMode};

/// The orders of one suite process that it has not carried out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    /// The group that it runs next.
    pub queued: Option<AttemptId>,
    /// Whether it has asked for a group since it got the last one.
    pub asked: bool,
    /// Whether it was told that there are no more groups.
    pub released: bool,
    /// For process 1: its serial groups, once the others have ended.
    pub serial: Option<VecDeque<AttemptId>>,
    /// How it is being stopped, if it is.
    pub stop: Option<StopMode>,
    /// Whether it skips every group without being stopped, for example because its before-suite has failed.
    pub skips: bool,
}

/// What a process does that runs no group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// It begins a group.
    Begin {
        /// The group.
        attempt: AttemptId,
        /// Whether it asks for another one.
        asks: bool,
    },
    /// It reports a group as not run.
    Skip {
        /// The group.
        attempt: AttemptId,
        /// Whether it asks for another one.
        asks: bool,
    },
    /// It asks for a group.
    Ask,
    /// It waits for a group, or as process 1 for the end of the others.
    Wait,
    /// It runs its after-suite, and ends.
    Finish,
}

impl Orders {
    /// Takes an order. Returns its news, if there is any.
    pub fn take(&mut self, order: ProcessOrder) -> Option<ProcessEvent> {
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

    /// Whether the running group is stopped as well, and not only what comes after it.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        self.stop > Some(StopMode::Recall)
    }

    /// Decides what the process does now. `is_first_process` says whether it is process 1.
    pub fn next(&mut self, is_first_process: bool) -> Next {
        let skips = self.skips || self.stop.is_some();
        let (attempt, asks) = if let Some(serial) = &mut self.serial {
            let Some(attempt) = serial.pop_front() else { return Next::Finish };
            (attempt, false)
        } else if let Some(attempt) = self.queued.take() {
            self.asked = !self.released;
            (attempt, self.asked)
        } else if self.released || self.stop.is_some() {
            return if is_first_process { Next::Wait } else { Next::Finish };
        } else if std::mem::replace(&mut self.asked, true) {
            return Next::Wait;
        } else {
            return Next::Ask;
        };
        if skips { Next::Skip { attempt, asks } } else { Next::Begin { attempt, asks } }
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
        let mut orders = Orders::default();
        assert_eq!((orders.next(false), orders.next(false)), (Next::Ask, Next::Wait));
        orders.take(ProcessOrder::HandOut { attempt: attempt(1) });
        assert_eq!(orders.next(false), Next::Begin { attempt: attempt(1), asks: true });
        orders.take(ProcessOrder::HandOut { attempt: attempt(2) });
        let given_back = orders.take(ProcessOrder::TakeBack { attempt: attempt(2) });
        assert_eq!(given_back, Some(ProcessEvent::GivenBack { attempt: attempt(2) }));
        assert_eq!(orders.take(ProcessOrder::TakeBack { attempt: attempt(2) }), None);
        assert_eq!(orders.next(false), Next::Wait, "it is known that it needs a group");
        orders.take(ProcessOrder::HandOut { attempt: attempt(3) });
        orders.take(ProcessOrder::NoMoreGroups);
        assert_eq!(orders.next(false), Next::Begin { attempt: attempt(3), asks: false });
        assert_eq!(orders.next(false), Next::Finish);
    }

    #[test]
    fn process_1_waits_for_the_others_and_skips_its_remaining_groups_when_stopped() {
        let mut orders = Orders::default();
        orders.take(ProcessOrder::NoMoreGroups);
        assert_eq!(orders.next(true), Next::Wait);
        orders.take(ProcessOrder::SerialPhase { attempts: vec![attempt(7), attempt(8)] });
        assert_eq!(orders.next(true), Next::Begin { attempt: attempt(7), asks: false });
        orders.take(ProcessOrder::Stop(StopMode::Recall));
        assert!(!orders.is_interrupted(), "the running group goes on");
        assert_eq!(orders.next(true), Next::Skip { attempt: attempt(8), asks: false });
        assert_eq!(orders.next(true), Next::Finish);
    }
}

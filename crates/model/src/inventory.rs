//! The inventory of a worker's suite processes, which lets a new coordinator adopt the running ones.
//!
//! A worker tracks each process's state from the orders sent to the process and the events received from it
//! ([`ProcessInventory`]). A new coordinator receives the whole inventory in one message, so it does not matter which
//! events its predecessor had handled. If it records something a second time, the ledger ignores the duplicate.
//!
//! A group is a single spec or an Ordered container, and an attempt is one execution of a group.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::{AttemptId, ProcessId, RunId};
use crate::outcome::SpecState;
use crate::process::{ProcessEvent, ProcessOrder, StopMode};
use crate::time::Moment;

/// A suite process as its worker knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedProcess {
    /// The process.
    pub process: ProcessId,
    /// Whether the process has ever asked for a group, which means that its before-suite has finished.
    pub asked: bool,
    /// Whether the process waits for a group.
    pub wants: bool,
    /// The attempt that is assigned to the process but has not started.
    pub queued: Option<AttemptId>,
    /// The attempts that the process runs.
    pub running: Vec<ListedAttempt>,
    /// Serial attempts that have not started, in suite order.
    pub serial: Vec<AttemptId>,
    /// Whether the process was told that there are no more groups.
    pub released: bool,
    /// For Ginkgo's process 1: whether it was told that the other processes have ended, so that it may run serial
    /// specs.
    pub others_ended: bool,
    /// How the process is being stopped, if it is.
    pub stop: Option<StopMode>,
    /// Whether Ginkgo would skip any further group in this process. That is the case once the process has reported a
    /// spec as not run, or if its before-suite did not pass.
    pub skips: bool,
    /// The past events that a new coordinator needs, oldest first: before-suite results, suite nodes that did not pass,
    /// and the events that ended an attempt, the suite, or the process.
    pub news: Vec<ProcessEvent>,
}

/// An attempt that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedAttempt {
    /// The attempt.
    pub attempt: AttemptId,
    /// How long the attempt has run.
    pub elapsed: Duration,
    /// The time since the attempt started or last reported a spec.
    pub quiet: Duration,
}

/// All processes of a worker, including exited ones, until their runs are forgotten.
#[derive(Clone, Debug, Default)]
pub struct ProcessInventory {
    processes: BTreeMap<(RunId, ProcessId), Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    state: ListedProcess,
    /// Each running attempt, with its start time and the time of its last spec report.
    running: Vec<(AttemptId, Moment, Moment)>,
}

impl ListedProcess {
    /// A process that has just been ordered to start.
    pub fn new(process: ProcessId) -> Self {
        Self {
            process,
            asked: false,
            wants: false,
            queued: None,
            running: Vec::new(),
            serial: Vec::new(),
            released: false,
            others_ended: false,
            stop: None,
            skips: false,
            news: Vec::new(),
        }
    }

    /// Whether the process has exited.
    pub fn has_ended(&self) -> bool {
        matches!(self.news.last(), Some(ProcessEvent::Ended { .. }))
    }
}

impl ProcessInventory {
    /// Records an order for a process. A start order adds the process to the inventory.
    pub fn note_order(&mut self, run: &RunId, process: ProcessId, order: &ProcessOrder) {
        let key = (run.clone(), process);
        if let ProcessOrder::Start(_) = order {
            let entry = || Entry { state: ListedProcess::new(process), running: Vec::new() };
            self.processes.entry(key).or_insert_with(entry);
        } else if let Some(entry) = self.processes.get_mut(&key) {
            entry.apply_order(order);
        }
    }

    /// Updates a process with one of its events.
    pub fn note_event(
        &mut self,
        run: &RunId,
        process: ProcessId,
        event: &ProcessEvent,
        now: Moment,
    ) {
        if let Some(entry) = self.processes.get_mut(&(run.clone(), process)) {
            entry.apply_event(event, now);
        }
    }

    /// Forgets the processes of a run.
    pub fn forget(&mut self, run: &RunId) {
        self.processes.retain(|(process_run, _), _| process_run != run);
    }

    /// All processes as of now, by run.
    pub fn processes(&self, now: Moment) -> Vec<(RunId, ListedProcess)> {
        let entries = self.processes.iter();
        entries.map(|((run, _), entry)| (run.clone(), entry.snapshot(now))).collect()
    }
}

impl Entry {
    fn apply_order(&mut self, order: &ProcessOrder) {
        let state = &mut self.state;
        match order {
            // `TakeBack` only asks for a queued group to be returned. If that succeeds, a `GivenBack` event follows.
            ProcessOrder::Start(_) | ProcessOrder::TakeBack { .. } => {}
            ProcessOrder::HandOut { attempt } => {
                state.queued = Some(*attempt);
                state.wants = false;
            }
            ProcessOrder::NoMoreGroups => state.released = true,
            ProcessOrder::SerialPhase { attempts } => {
                state.others_ended = true;
                state.serial.clone_from(attempts);
            }
            ProcessOrder::Stop(mode) => state.stop = state.stop.max(Some(*mode)),
        }
    }

    /// Updates the process's state. Events that a new coordinator needs are also appended to `news`. The match arms for
    /// all other events return early.
    fn apply_event(&mut self, event: &ProcessEvent, now: Moment) {
        match event {
            ProcessEvent::Up => return,
            ProcessEvent::WantsGroup => {
                self.state.asked = true;
                self.state.wants = self.state.queued.is_none();
                return;
            }
            ProcessEvent::Started { attempt } => {
                self.start_attempt(*attempt, now);
                return;
            }
            ProcessEvent::GivenBack { attempt } => {
                self.remove_attempt(*attempt);
                self.state.wants = true;
                return;
            }
            ProcessEvent::SpecDone { attempt, .. } => {
                self.start_attempt(*attempt, now);
                for (running, _, last_activity) in &mut self.running {
                    if running == attempt {
                        *last_activity = now;
                    }
                }
                return;
            }
            ProcessEvent::SuiteNodeDone { node, state, .. } => {
                if *state == SpecState::Passed {
                    return;
                }
                self.state.skips |= node.ends_with("BeforeSuite") && !self.state.asked;
            }
            ProcessEvent::Sealed { attempt, .. } | ProcessEvent::Lost { attempt, .. } => {
                self.remove_attempt(*attempt);
            }
            ProcessEvent::NotRun { attempt } => {
                self.state.skips = true;
                self.remove_attempt(*attempt);
            }
            ProcessEvent::OutputCut(_) => {
                self.state.news.retain(|event| !matches!(event, ProcessEvent::OutputCut(_)));
            }
            ProcessEvent::Fact(_)
            | ProcessEvent::Mismatch { .. }
            | ProcessEvent::Aborted
            | ProcessEvent::Ended { .. } => {}
        }
        self.state.news.push(event.clone());
    }

    fn start_attempt(&mut self, attempt: AttemptId, now: Moment) {
        let is_assigned =
            self.state.queued == Some(attempt) || self.state.serial.contains(&attempt);
        if is_assigned {
            self.remove_attempt(attempt);
            self.running.push((attempt, now, now));
        }
    }

    fn remove_attempt(&mut self, attempt: AttemptId) {
        self.state.queued.take_if(|queued| *queued == attempt);
        self.state.serial.retain(|serial| *serial != attempt);
        self.running.retain(|(running, ..)| *running != attempt);
    }

    fn snapshot(&self, now: Moment) -> ListedProcess {
        let running =
            self.running.iter().map(|&(attempt, started_at, last_activity)| ListedAttempt {
                attempt,
                elapsed: now.since(started_at),
                quiet: now.since(last_activity),
            });
        ListedProcess { running: running.collect(), ..self.state.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{GroupId, ProcessNumber, SessionId, SpecIndex, TargetId};
    use crate::link::StartProcess;
    use crate::outcome::ProcessEnd;

    fn start() -> ProcessOrder {
        let (target, share) = (TargetId(0), Vec::new());
        ProcessOrder::Start(StartProcess { target, total: 2, serial_share: share, facts: vec![] })
    }

    #[test]
    fn the_inventory_reflects_orders_and_events() {
        let run = RunId::from("r");
        let (session, number) = (SessionId(1), ProcessNumber(1));
        let process = ProcessId { session, number, incarnation: 1 };
        let attempt = |group| AttemptId { target: TargetId(0), group: GroupId(group), number: 1 };
        let mut inventory = ProcessInventory::default();
        let at = |secs: u64| Moment(secs * 1_000_000);
        inventory.note_event(&run, process, &ProcessEvent::WantsGroup, at(0));
        assert_eq!(inventory.processes(at(0)), [], "nobody has started it");

        inventory.note_order(&run, process, &start());
        inventory.note_event(&run, process, &ProcessEvent::Up, at(1));
        inventory.note_event(&run, process, &ProcessEvent::WantsGroup, at(2));
        inventory.note_order(&run, process, &ProcessOrder::HandOut { attempt: attempt(3) });
        let state = inventory.processes(at(3)).remove(0).1;
        assert_eq!((state.asked, state.wants, state.queued), (true, false, Some(attempt(3))));

        inventory.note_event(&run, process, &ProcessEvent::Started { attempt: attempt(3) }, at(4));
        inventory.note_event(&run, process, &ProcessEvent::WantsGroup, at(4));
        inventory.note_order(&run, process, &ProcessOrder::HandOut { attempt: attempt(5) });
        inventory.note_order(&run, process, &ProcessOrder::TakeBack { attempt: attempt(5) });
        let state = inventory.processes(at(4)).remove(0).1;
        assert_eq!((state.wants, state.queued), (false, Some(attempt(5))), "it may have begun");
        inventory.note_event(
            &run,
            process,
            &ProcessEvent::GivenBack { attempt: attempt(5) },
            at(4),
        );
        let done = ProcessEvent::SpecDone {
            attempt: attempt(3),
            spec: SpecIndex(0),
            state: SpecState::Passed,
            run_time_us: 1,
            message: String::new(),
        };
        inventory.note_event(&run, process, &done, at(7));
        let state = inventory.processes(at(9)).remove(0).1;
        let secs = Duration::from_secs;
        let running = ListedAttempt { attempt: attempt(3), elapsed: secs(5), quiet: secs(2) };
        assert_eq!((state.wants, state.queued, state.running), (true, None, vec![running]));

        let sealed = ProcessEvent::Sealed { attempt: attempt(3), failed: false };
        inventory.note_event(&run, process, &sealed, at(10));
        inventory.note_order(&run, process, &ProcessOrder::NoMoreGroups);
        let attempts = vec![attempt(7), attempt(8)];
        inventory.note_order(&run, process, &ProcessOrder::SerialPhase { attempts });
        inventory.note_event(&run, process, &ProcessEvent::Started { attempt: attempt(7) }, at(11));
        inventory.note_order(&run, process, &ProcessOrder::Stop(StopMode::Interrupt));
        inventory.note_event(&run, process, &ProcessEvent::NotRun { attempt: attempt(7) }, at(12));
        let ended = ProcessEvent::Ended {
            end: ProcessEnd::Exit(1),
            complete: true,
            last_output: String::new(),
        };
        inventory.note_event(&run, process, &ended, at(13));
        let state = inventory.processes(at(14)).remove(0).1;
        assert!(state.released && state.others_ended && state.skips && state.has_ended());
        assert_eq!((state.running.len(), state.serial), (0, vec![attempt(8)]));
        assert_eq!(state.news, [sealed, ProcessEvent::NotRun { attempt: attempt(7) }, ended]);

        inventory.forget(&run);
        assert_eq!(inventory.processes(at(15)), []);
    }
}

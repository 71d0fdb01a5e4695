//! Full and quick scheduling passes: in large runs, most process events affect only that process.
//!
//! A full pass evaluates everything, which takes longer the more processes there are. With many processes, a routine
//! event only triggers a *quick pass* over its process, which gets a group or is released, and whose session advances.
//! A full pass follows
//! - at once if the event turns out to affect others (`PassSchedule::needs_full_pass`): a group was lost, a session closed,
//!   a target stops or has nothing left;
//! - after half as many routine events as there are processes, so that the cost per event stays constant;
//! - after `DELAY_PER_PROCESS` for each process, at most `MAX_PASS_DELAY`; after `IDLE_PASS_DELAY` if a process waits
//!   for it; and whenever a timer expires.
//!
//! So deferred work is late by at most that much. Quick passes use the finish-time estimates of the last full pass,
//! adjusted for the elapsed time. A full pass blocks all requests, so full passes must be rare enough to delay fewer
//! than one request in a hundred.

use std::sync::Arc;

use multibeam_model::link::ProcessEvent;
use multibeam_model::{ProcessId, SpecState};

use super::timers::hang_deadline;
use crate::messages::Input;
use crate::state::run::Run;
use crate::state::session::Session;

/// The process that an input comes from, if the input is a routine process event.
pub(crate) fn routine_event_source(input: &Input) -> Option<ProcessId> {
    let Input::Process { process, news: event } = input else {
        return None;
    };
    let is_routine = match event {
        ProcessEvent::Up
        | ProcessEvent::OutputCut(_)
        | ProcessEvent::WantsGroup
        | ProcessEvent::Started { .. }
        | ProcessEvent::GivenBack { .. }
        | ProcessEvent::SpecDone { .. }
        | ProcessEvent::Sealed { .. } => true,
        ProcessEvent::SuiteNodeDone { state, .. } => *state == SpecState::Passed,
        ProcessEvent::Ended { complete, .. } => *complete,
        ProcessEvent::Fact(_)
        | ProcessEvent::Lost { .. }
        | ProcessEvent::NotRun { .. }
        | ProcessEvent::Mismatch { .. }
        | ProcessEvent::Aborted => false,
    };
    is_routine.then_some(*process)
}

impl Run {
    /// Runs a full pass after an input, or a quick pass for the source of a routine event.
    pub(super) fn run_pass(&mut self, event_source: Option<ProcessId>) {
        match event_source
            .filter(|_| self.passes.may_defer(self.now) && !self.passes.needs_full_pass)
        {
            Some(process) => self.quick_pass(process),
            None => self.passes.needs_full_pass = true,
        }
        if self.passes.needs_full_pass {
            self.full_pass();
            let processes = self.sessions.values().map(|session| session.processes.len()).sum();
            let due = if self.is_over { None } else { self.next_timer_deadline() };
            self.passes.restart(self.now, processes, due);
        }
    }

    /// The steps of a full pass, for one process.
    fn quick_pass(&mut self, id: ProcessId) {
        self.passes.events += 1;
        loop {
            let output_count = self.out.len();
            self.passes.changed = false;
            // When another process exits, process 1 may have to continue or stop.
            let first = self.sessions.get(&id.session).and_then(Session::first_process);
            for process in [Some(id), first.map(|first| first.id)].into_iter().flatten() {
                self.start_next_serial(process);
                self.stop_if_obsolete(process);
            }
            self.advance_session(id.session);
            self.assign_or_release(id);
            if self.passes.needs_full_pass || self.out.len() == output_count && !self.passes.changed
            {
                break;
            }
        }
        let hung = self.process(id).and_then(hang_deadline).map(|(at, _)| at);
        let latest = self.passes.last_full_pass + self.passes.max_delay;
        self.passes.due = hung.into_iter().chain(self.passes.due).chain([latest]).min();
        let Some(process) = self.process(id) else { return };
        let (is_idle, has_prefetched) = (process.is_idle(), process.prefetched().is_some());
        if let Some(session) = self.sessions.get_mut(&id.session) {
            session.has_prefetched |= has_prefetched;
        }
        if is_idle {
            self.passes.schedule_soon(self.now);
        }
    }

    /// Assigns a group to a process, or releases the process if the pool is empty.
    fn assign_or_release(&mut self, id: ProcessId) {
        let Some(target) = self.sessions.get(&id.session).map(|session| session.target) else {
            return;
        };
        let state = &self.targets[&target];
        let horizon = Arc::clone(&state.horizon);
        if state.pool.is_empty() {
            self.release_if_done(id, &horizon);
        } else if let Some(group) = self.next_group(id, &horizon) {
            self.assign(id, target, group);
        }
    }
}

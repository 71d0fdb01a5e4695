//! Chooses between a full and a quick scheduling pass after each input.
//!
//! A full pass evaluates the whole state, which takes longer the more processes there are. In large runs, a routine
//! event therefore triggers only a *quick pass*, which looks at the sending process and its session (Ginkgo run). The
//! next full pass runs at the earliest of these times:
//! - immediately, if the event affects other processes (`PassSchedule::needs_full_pass`);
//! - after half as many routine events as there are processes, which keeps the average cost per event constant;
//! - after `DELAY_PER_PROCESS` times the number of processes, but at most `MAX_PASS_DELAY`;
//! - after `IDLE_PASS_DELAY`, if a process is idle;
//! - when a timer expires.
//!
//! Quick passes reuse the finish-time estimates of the last full pass, adjusted for the elapsed time. A full pass
//! blocks all requests for work, so the limits above are chosen to delay fewer than one request in a hundred.

use std::sync::Arc;

use multibeam_model::link::ProcessEvent;
use multibeam_model::{ProcessId, SpecState};

use super::timers::hang_deadline;
use crate::messages::Input;
use crate::state::run::Run;
use crate::state::session::Session;

/// The process that sent an input, if the input is a routine event: normal progress that usually affects no other
/// process.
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
        if let Some(process) = event_source
            && self.pass_schedule.may_defer(self.now)
            && !self.pass_schedule.needs_full_pass
        {
            self.quick_pass(process);
        } else {
            self.pass_schedule.needs_full_pass = true;
        }
        if self.pass_schedule.needs_full_pass {
            self.run_full_pass();
            let processes = self.sessions.values().map(|session| session.processes.len()).sum();
            let due = if self.is_over { None } else { self.next_timer_deadline() };
            self.pass_schedule.restart(self.now, processes, due);
        }
    }

    /// The steps of a full pass, for one process.
    fn quick_pass(&mut self, id: ProcessId) {
        self.pass_schedule.events += 1;
        loop {
            let output_count = self.outputs.len();
            self.pass_schedule.changed = false;
            // When another process exits, process 1 may have to continue or stop.
            let first = self.sessions.get(&id.session).and_then(Session::first_process);
            for process in [Some(id), first.map(|first| first.id)].into_iter().flatten() {
                self.start_next_serial(process);
                self.stop_if_obsolete(process);
            }
            self.advance_session(id.session);
            self.assign_or_release(id);
            if self.pass_schedule.needs_full_pass
                || self.outputs.len() == output_count && !self.pass_schedule.changed
            {
                break;
            }
        }
        let hangs_at = self.process(id).and_then(hang_deadline).map(|(at, _)| at);
        let latest = self.pass_schedule.last_full_pass + self.pass_schedule.max_delay;
        self.pass_schedule.due =
            hangs_at.into_iter().chain(self.pass_schedule.due).chain([latest]).min();
        let Some(process) = self.process(id) else { return };
        let is_idle = process.is_idle();
        let has_prefetched = process.prefetched_attempt().is_some();
        if let Some(session) = self.sessions.get_mut(&id.session) {
            session.has_prefetched |= has_prefetched;
        }
        if is_idle {
            self.pass_schedule.schedule_soon(self.now);
        }
    }

    /// Assigns a group to a process. If no parallel group is waiting, tells the process that there are no more.
    fn assign_or_release(&mut self, id: ProcessId) {
        let Some(target) = self.sessions.get(&id.session).map(|session| session.target) else {
            return;
        };
        let state = &self.targets[&target];
        let finish_estimates = Arc::clone(&state.horizon);
        if state.parallel_pool.is_empty() {
            self.release_if_done(id, &finish_estimates);
        } else if let Some(group) = self.next_group(id, &finish_estimates) {
            self.assign(id, target, group);
        }
    }
}

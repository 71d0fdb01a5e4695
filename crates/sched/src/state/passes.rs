//! Tracks when the next *full pass*, an evaluation of the whole scheduler state, is due. Full passes are costly in
//! large runs, so routine process events, such as a request for more work, do not each trigger one.

use std::time::Duration;

use multibeam_model::Moment;

use crate::tuning::{
    DELAY_PER_PROCESS, IDLE_PASS_DELAY, MAX_PASS_DELAY, PROCESSES_PER_EVENT, QUICK_PASS_THRESHOLD,
};

/// The time of the last full pass, and the triggers of the next one.
#[derive(Clone, Debug, Default)]
pub(crate) struct PassSchedule {
    pub(crate) last_full_pass: Moment,
    /// The number of routine process events since the last full pass.
    pub(crate) events: usize,
    /// How many routine events may arrive before the next full pass.
    pub(crate) max_events: usize,
    /// The longest time from the last full pass to the next one.
    pub(crate) max_delay: Duration,
    /// The lower bounds of `max_events` and `max_delay`, which otherwise depend on the number of processes.
    pub(crate) min_deferral: (usize, Duration),
    /// When the next full pass is due at the latest, if one is.
    pub(crate) due: Option<Moment>,
    /// Set if an event affects more than the process that sent it, so that the full pass cannot be deferred.
    pub(crate) needs_full_pass: bool,
    /// Set if the current pass changed the state without producing an output, so that the state must be evaluated
    /// again.
    pub(crate) changed: bool,
    /// A process is idle although specs are waiting, because another cluster should finish them earlier. That estimate
    /// changes with time, so it must be rechecked even without an event.
    pub(crate) has_waiting_process: bool,
}

impl PassSchedule {
    /// Whether one more routine event may be handled without a full pass.
    pub(crate) fn may_defer(&self, now: Moment) -> bool {
        let is_recent = now < self.last_full_pass + self.max_delay;
        self.events < self.max_events && is_recent && self.due.is_none_or(|due| now < due)
    }

    /// Whether events have arrived since the last full pass.
    pub(crate) fn is_deferred(&self) -> bool {
        self.events > 0
    }

    /// Schedules a full pass soon, because a process is waiting for one.
    pub(crate) fn schedule_soon(&mut self, now: Moment) {
        let soon = now + IDLE_PASS_DELAY;
        self.due = Some(self.due.map_or(soon, |due| due.min(soon)));
    }

    /// Resets the schedule after a full pass over this many processes.
    pub(crate) fn restart(&mut self, now: Moment, processes: usize, due: Option<Moment>) {
        self.last_full_pass = now;
        self.events = 0;
        let (events, delay) = deferral(processes);
        self.max_events = events.max(self.min_deferral.0);
        self.max_delay = delay.max(self.min_deferral.1);
        self.due = due;
        self.needs_full_pass = false;
    }
}

/// The maximum number of routine events, and the maximum time, between two full passes over this many processes.
fn deferral(processes: usize) -> (usize, Duration) {
    let events = if processes > QUICK_PASS_THRESHOLD { processes / PROCESSES_PER_EVENT } else { 0 };
    let processes = u32::try_from(processes).unwrap_or(u32::MAX);
    (events, DELAY_PER_PROCESS.saturating_mul(processes).min(MAX_PASS_DELAY))
}

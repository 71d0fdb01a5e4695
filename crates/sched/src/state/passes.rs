//! When the next full pass is due. `steps/passes.rs` says what passes are.

use std::time::Duration;

use multibeam_model::Moment;

use crate::tuning::{
    DELAY_PER_PROCESS, IDLE_PASS_DELAY, MAX_PASS_DELAY, PROCESSES_PER_EVENT, QUICK_PASS_THRESHOLD,
};

/// When the last full pass was, and what leads to the next one.
#[derive(Clone, Debug, Default)]
pub(crate) struct PassSchedule {
    pub(crate) last_full_pass: Moment,
    /// Pieces of routine news since the last full pass.
    pub(crate) events: usize,
    /// How many pieces of routine news may come before the next full pass.
    pub(crate) max_events: usize,
    /// The longest time from the last full pass to the next one.
    pub(crate) max_delay: Duration,
    /// The least values of `max_news` and `max_delay`, which otherwise depend on the number of processes.
    pub(crate) min_deferral: (usize, Duration),
    /// When the next full pass is due at the latest, if one is.
    pub(crate) due: Option<Moment>,
    /// What changed concerns more than the process that the news is from.
    pub(crate) needs_full_pass: bool,
    /// The current pass changed something without an output.
    pub(crate) changed: bool,
    /// A process waits although there are groups. Whether they are done earlier elsewhere depends on the time, so
    /// that has to be reconsidered without any news.
    pub(crate) has_waiting_process: bool,
}

// === impl PassSchedule ===

impl PassSchedule {
    /// Whether one more piece of routine news may go without a full pass.
    pub(crate) fn may_defer(&self, now: Moment) -> bool {
        let is_recent = now < self.last_full_pass + self.max_delay;
        self.events < self.max_events && is_recent && self.due.is_none_or(|due| now < due)
    }

    /// Whether there was news since the last full pass.
    pub(crate) fn is_deferred(&self) -> bool {
        self.events > 0
    }

    /// Somebody waits for what only a full pass can bring.
    pub(crate) fn schedule_soon(&mut self, now: Moment) {
        let soon = now + IDLE_PASS_DELAY;
        self.due = Some(self.due.map_or(soon, |due| due.min(soon)));
    }

    /// A full pass over this many processes is done.
    pub(crate) fn restart(&mut self, now: Moment, processes: usize, due: Option<Moment>) {
        self.last_full_pass = now;
        self.events = 0;
        let (events, delay) = deferral(processes);
        (self.max_events, self.max_delay) =
            (events.max(self.min_deferral.0), delay.max(self.min_deferral.1));
        self.due = due;
        self.needs_full_pass = false;
    }
}

/// How much routine news may come between two full passes over this many processes, and how much time.
fn deferral(processes: usize) -> (usize, Duration) {
    let events = if processes > QUICK_PASS_THRESHOLD { processes / PROCESSES_PER_EVENT } else { 0 };
    let processes = u32::try_from(processes).unwrap_or(u32::MAX);
    (events, DELAY_PER_PROCESS.saturating_mul(processes).min(MAX_PASS_DELAY))
}

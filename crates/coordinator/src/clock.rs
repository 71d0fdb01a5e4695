//! The coordinator's clocks.

use std::time::Duration;

use multibeam_model::event::{Event, EventKind};
use multibeam_model::{Moment, Timestamp};
use multibeam_rt::clock::{Stopwatch, wall_ns};

/// Monotonic time since this coordinator became active. The clock stops while the process is suspended or the
/// in-process ledger waits for the disk, so neither counts against a timeout. Stopping is safe for leases: they can
/// only expire later, never earlier.
#[derive(Debug)]
pub(crate) struct Clock {
    stopwatch: Stopwatch,
    /// The part of the stopwatch's time that does not count.
    skipped: Duration,
    /// The clock's reading while it is stopped.
    stopped_at: Option<Duration>,
}

impl Clock {
    /// The clock's first reading, taken no earlier than this coordinator became active.
    pub(crate) const START: Moment = Moment(0);

    pub(crate) fn start() -> Self {
        Self { stopwatch: Stopwatch::start(), skipped: Duration::ZERO, stopped_at: None }
    }

    pub(crate) fn now(&mut self) -> Moment {
        Self::START + self.elapsed()
    }

    /// Stops or resumes the clock.
    pub(crate) fn set_stopped(&mut self, is_stopped: bool) {
        let elapsed = self.elapsed();
        self.stopped_at = is_stopped.then_some(elapsed);
    }

    fn elapsed(&mut self) -> Duration {
        let total = self.stopwatch.elapsed();
        self.skipped = self.stopped_at.map_or(self.skipped, |at| total.saturating_sub(at));
        total.saturating_sub(self.skipped)
    }

    /// Sleeps until `moment`. Sleeps forever if `moment` is `None`, or if the clock is stopped before `moment`. If the
    /// clock stops during the sleep, this returns before the clock reads `moment`.
    pub(crate) async fn sleep_until(&mut self, moment: Option<Moment>) {
        let now = self.now();
        match moment.filter(|moment| self.stopped_at.is_none() || *moment <= now) {
            Some(moment) => tokio::time::sleep(moment.since(now)).await,
            None => std::future::pending().await,
        }
    }
}

/// Creates an event with the current time.
pub(crate) fn timestamped_event(kind: EventKind) -> Event {
    Event { at: wall_time(), what: kind }
}

/// The wall clock, for reports only.
pub(crate) fn wall_time() -> Timestamp {
    Timestamp(wall_ns())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stopped_clock_resumes_at_the_same_reading() {
        let mut clock = Clock::start();
        for (is_stopped, reading) in
            [(false, 1), (true, 1), (true, 1), (false, 2), (true, 2), (false, 3)]
        {
            clock.set_stopped(is_stopped);
            tokio::time::advance(Duration::from_secs(1)).await;
            assert_eq!(clock.now(), Clock::START + Duration::from_secs(reading));
        }
    }
}

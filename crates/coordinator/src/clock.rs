//! The coordinator's clocks.

use multibeam_model::event::{Event, What};
use multibeam_model::{Moment, Timestamp};
use multibeam_rt::clock::{Stopwatch, wall_ns};

/// Monotonic time since the hub began. It stands still while the program is paused, so a pause counts against no time
/// limit. That is safe for leases, because a worker is then given up later, never earlier.
#[derive(Debug)]
pub(crate) struct Clock(Stopwatch);

impl Clock {
    /// When this coordinator became active, or a moment later.
    pub(crate) const START: Moment = Moment(0);

    pub(crate) fn start() -> Self {
        Self(Stopwatch::start())
    }

    pub(crate) fn now(&mut self) -> Moment {
        Self::START + self.0.read()
    }

    /// Waits until a moment, or for ever without one. After a pause it ends early.
    pub(crate) async fn sleep_until(&mut self, moment: Option<Moment>) {
        let now = self.now();
        match moment {
            Some(moment) => tokio::time::sleep(moment.since(now)).await,
            None => std::future::pending().await,
        }
    }
}

/// An event that happens now.
pub(crate) fn event(what: What) -> Event {
    Event { at: wall(), what }
}

/// The wall clock, for reports only.
pub(crate) fn wall() -> Timestamp {
    Timestamp(wall_ns())
}

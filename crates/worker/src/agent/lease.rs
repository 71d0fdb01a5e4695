//! Computes when the worker's lease expires: the time at which its specs must stop if the coordinator is unreachable.
//!
//! The worker counts from when it *sent* the last acknowledged heartbeat. The coordinator counts from when it received
//! that heartbeat, and adds a margin, so the lease always expires on the worker first.

use std::time::Duration;

use multibeam_model::Moment;

use crate::guard::clock::BootMillis;

/// The current time on the lease clock, `CLOCK_BOOTTIME`, which also advances while the host is suspended.
pub(super) fn now() -> Moment {
    Moment(BootMillis::now().0 * 1000)
}

/// When a lease ends if its last acknowledged heartbeat was sent at this time.
pub(super) fn deadline(sent_at: Moment, lease: Duration) -> BootMillis {
    BootMillis((sent_at + lease).0 / 1000)
}

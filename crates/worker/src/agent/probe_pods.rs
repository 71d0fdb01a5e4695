//! Counts the places that a worker's probes take in its cluster. `auto` leaves them out, and causes allow for them.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32};

use multibeam_model::Timestamp;
use multibeam_rt::clock::wall_ns;

/// The pods of the probes of one target.
#[derive(Debug, Default)]
pub(super) struct ProbePods {
    reserved: AtomicU32,
    /// When the last pods went, in nanoseconds since 1970.
    released_at: AtomicI64,
    /// Whether a probe has left something out, because specs needed the room.
    pub(super) lacked_capacity: AtomicBool,
}

/// Counts places as taken until it is dropped.
pub(super) struct PodReservation<'a>(&'a ProbePods, u32);

impl ProbePods {
    pub(super) fn reserve(&self, count: u32) -> PodReservation<'_> {
        self.reserved.fetch_add(count, Relaxed);
        PodReservation(self, count)
    }

    /// How many places are taken now.
    pub(super) fn reserved(&self) -> u32 {
        self.reserved.load(Relaxed)
    }

    /// Whether places were taken at some time since then.
    pub(super) fn existed_since(&self, since: Timestamp) -> bool {
        self.reserved() > 0 || self.released_at.load(Relaxed) > since.0
    }
}

impl Drop for PodReservation<'_> {
    fn drop(&mut self) {
        let Self(pods, count) = *self;
        if count > 0 {
            pods.released_at.store(wall_ns(), Relaxed);
            pods.reserved.fetch_sub(count, Relaxed);
        }
    }
}

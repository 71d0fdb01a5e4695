//! Counts the pods that a worker's probes (cluster health checks) use. `processes: auto` subtracts them from the free
//! pod capacity, and failure analysis takes them into account.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32};

use multibeam_model::Timestamp;
use multibeam_rt::clock::wall_ns;

/// The pods of the probes of one target.
#[derive(Debug, Default)]
pub(super) struct ProbePods {
    reserved: AtomicU32,
    /// When pods were last released, in nanoseconds since the Unix epoch.
    released_at: AtomicI64,
    /// Whether a probe has skipped checks, because specs needed the pod capacity.
    pub(super) lacked_capacity: AtomicBool,
}

/// Counts pods as reserved until it is dropped.
pub(super) struct PodReservation<'a>(&'a ProbePods, u32);

impl ProbePods {
    pub(super) fn reserve(&self, count: u32) -> PodReservation<'_> {
        self.reserved.fetch_add(count, Relaxed);
        PodReservation(self, count)
    }

    /// How many pods are reserved now.
    pub(super) fn reserved(&self) -> u32 {
        self.reserved.load(Relaxed)
    }

    /// Whether any pods were reserved at some time after `since`.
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

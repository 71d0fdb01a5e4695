//! The simulation's timing constants. Leases and waits are shorter than in production, in the same proportions, so that
//! a whole run with its faults fits into two virtual minutes.

use std::time::Duration;

use multibeam_model::run::{Concurrency, Limits};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// The interval of a node's election clock.
pub(crate) const TICK: Duration = ms(200);
/// How many ticks without a leader lead to an election, from and to.
pub(crate) const ELECTION: (u64, u64) = (6, 12);
/// The number of ticks between a leader's heartbeats.
pub(crate) const HEARTBEAT_TICKS: u32 = 2;
/// How long the active coordinator may be silent before another one is admitted.
pub(crate) const SILENCE: Duration = ms(7_500);
/// The interval between two signs of life of the active coordinator.
pub(crate) const ATTEND: Duration = ms(1_500);
/// How long a coordinator considers itself active after it sent its last answered sign of life. This is
/// shorter than the silence, because clocks run at different speeds.
pub(crate) const CONFIRMED: Duration = ms(6_000);
/// The interval between two attempts of a standby to become active.
pub(crate) const CLAIM: Duration = ms(1_200);
/// How often the coordinator looks for silent workers.
pub(crate) const LEASE_CHECK: Duration = ms(500);
/// How long a call waits for its answer before the next endpoint is asked.
pub(crate) const CALL: Duration = ms(1_500);
/// How long a worker waits for a welcome or an acknowledgement before it tries another coordinator.
pub(crate) const STREAM: Duration = ms(3_500);
/// How many heartbeats in a row may find a worker with a coordinator that serves nobody: as many as there are in
/// [`STREAM`], and some for messages that were on their way. A lease has more of them.
pub(crate) const UNSERVED: u32 = 9;
/// How long a run may take after all faults were repaired.
pub(crate) const BOUND: Duration = ms(1_200_000);

/// How long the nodes may take after the run until all have the same data.
pub(crate) const AFTERWARDS: Duration = ms(8_000);

/// The run's limits.
pub(crate) fn limits(cleanup: bool) -> Limits {
    Limits {
        attempts: 3,
        lease: ms(12_000),
        heartbeat: ms(1_000),
        no_worker: ms(120_000),
        cluster_unready: ms(60_000),
        grace: ms(3_000),
        spec_timeouts: Vec::new(),
        spool: 0,
        cleanup,
        concurrency: Concurrency::default(),
    }
}

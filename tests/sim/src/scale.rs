//! The simulation's timing constants. Leases and waits are shorter than in production, in the same proportions, so that
//! a whole run with its faults fits into two virtual minutes.

use std::time::Duration;

use multibeam_model::run::{Concurrency, Limits};

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// The interval of a node's election clock.
pub(crate) const TICK: Duration = ms(200);
/// The range of election timeouts, in ticks.
pub(crate) const ELECTION_TICKS: (u64, u64) = (6, 12);
/// The number of ticks between a leader's heartbeats.
pub(crate) const HEARTBEAT_TICKS: u32 = 2;
/// How long the active coordinator may be silent before another one is admitted.
pub(crate) const COORDINATOR_TIMEOUT: Duration = ms(7_500);
/// The interval between heartbeats of the active coordinator.
pub(crate) const COORDINATOR_HEARTBEAT: Duration = ms(1_500);
/// How long a coordinator considers itself active after sending its last acknowledged heartbeat. This is shorter than
/// [`COORDINATOR_TIMEOUT`], because clocks run at different speeds.
pub(crate) const COORDINATOR_LEASE: Duration = ms(6_000);
/// The interval between two attempts of a standby to become active.
pub(crate) const CLAIM_INTERVAL: Duration = ms(1_200);
/// How often the coordinator looks for silent workers.
pub(crate) const LEASE_CHECK: Duration = ms(500);
/// How long a call waits for its answer before the next endpoint is asked.
pub(crate) const CALL_TIMEOUT: Duration = ms(1_500);
/// How long a worker waits for a welcome or an acknowledgement before it tries another coordinator.
pub(crate) const STREAM_TIMEOUT: Duration = ms(3_500);
/// For how many consecutive heartbeats a worker may stay with a coordinator that is not serving: those within
/// [`STREAM_TIMEOUT`], plus some for messages in flight. A lease lasts longer.
pub(crate) const MAX_UNSERVED_HEARTBEATS: u32 = 9;
/// How long a run may take after all faults were repaired.
pub(crate) const RUN_TIMEOUT: Duration = ms(1_200_000);

/// How long the nodes may take after the run until all have the same data.
pub(crate) const CONVERGENCE_TIME: Duration = ms(8_000);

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

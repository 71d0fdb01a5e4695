//! What workers with `processes: auto` measure of their host and their cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Stands for `auto` wherever a number of processes is set.
pub const AUTO: u32 = 0;

/// The most processes of a worker with `auto`.
pub const MAX_PROCESSES: u32 = 64;

/// The earlier name of [`MAX_PROCESSES`].
#[deprecated(note = "use `MAX_PROCESSES`")]
pub const MOST_PROCESSES: u32 = MAX_PROCESSES;

/// One reading of a worker. What it cannot measure is zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// How many suite processes the worker has memory for, including those that run.
    pub processes: u32,
    /// What the worker's cluster has free for specs, if that is known.
    pub room: Option<Capacity>,
    /// How much later than at its best the API server answers.
    pub api_delay: Duration,
    /// How long the pods that are starting have waited so far.
    pub pod_wait: Duration,
    /// How long work on the worker's host takes, in percent of the processor time that it needs.
    pub host_slowdown: u32,
}

/// What the nodes that can run specs have, without what other pods have requested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// How many nodes can run specs.
    pub nodes: u32,
    /// Thousandths of a processor.
    pub millicores: u32,
    /// Bytes of memory.
    pub memory: u64,
    /// Places for pods.
    pub pods: u32,
}

/// The earlier name of [`Capacity`].
pub use Capacity as Room;

impl Load {
    /// What plans assume of a host and a cluster that they cannot ask: enough memory, and two idle nodes with 4
    /// processors and 8 GB each.
    pub const ASSUMED: Self = Self {
        processes: MAX_PROCESSES,
        room: Some(Capacity { nodes: 2, millicores: 8000, memory: 16_000_000_000, pods: 220 }),
        api_delay: Duration::ZERO,
        pod_wait: Duration::ZERO,
        host_slowdown: 0,
    };
}

/// Identifies the machine that has all nodes of a cluster, as with kind. Several clusters can share one.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostId(pub String);

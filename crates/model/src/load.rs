//! Host and cluster load, as measured by workers with `processes: auto`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Stands for `auto` wherever a number of processes is set.
pub const AUTO: u32 = 0;

/// The maximum number of processes of a worker with `auto`.
pub const MAX_PROCESSES: u32 = 64;

/// One load sample from a worker. Values that it cannot measure are zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// How many suite processes the worker has memory for, including those that run.
    pub processes: u32,
    /// The cluster's free capacity for specs, if known.
    pub room: Option<Capacity>,
    /// How much the API server's current latency exceeds the lowest latency measured.
    pub api_delay: Duration,
    /// How long the pods that are starting have waited so far.
    pub pod_wait: Duration,
    /// CPU contention on the worker's host: wall time as a percentage of CPU time, so 100 means no contention.
    pub host_slowdown: u32,
}

/// The resources of the nodes that can run specs, minus the requests of other pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// How many nodes can run specs.
    pub nodes: u32,
    /// Thousandths of a CPU.
    pub millicores: u32,
    /// Bytes of memory.
    pub memory: u64,
    /// Free pod capacity.
    pub pods: u32,
}

impl Load {
    /// The load that forecasts assume if they cannot query the host and cluster: enough memory, and two idle nodes with
    /// 4 CPUs and 8 GB each.
    pub const ASSUMED: Self = Self {
        processes: MAX_PROCESSES,
        room: Some(Capacity { nodes: 2, millicores: 8000, memory: 16_000_000_000, pods: 220 }),
        api_delay: Duration::ZERO,
        pod_wait: Duration::ZERO,
        host_slowdown: 0,
    };
}

/// Identifies the machine on which all nodes of a cluster run, as with kind. Several clusters can share a machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostId(pub String);

//! Converts workers' load measurements between model and protobuf types. The `room` field is the cluster's capacity.

use std::time::Duration;

use multibeam_model::load::{Capacity, Load, MAX_PROCESSES};

use crate::coordinator::v1 as wire;

impl From<Load> for wire::Load {
    fn from(load: Load) -> Self {
        let millis = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
        let convert_capacity = |Capacity { nodes, millicores, memory, pods }| wire::Room {
            nodes,
            millicores,
            memory,
            pods,
        };
        Self {
            processes: load.processes,
            room: load.room.map(convert_capacity),
            api_delay_ms: millis(load.api_delay),
            pod_wait_ms: millis(load.pod_wait),
            host_slowdown: load.host_slowdown,
        }
    }
}

impl From<wire::Load> for Load {
    fn from(load: wire::Load) -> Self {
        let convert_capacity = |wire::Room { nodes, millicores, memory, pods }| Capacity {
            nodes,
            millicores,
            memory,
            pods,
        };
        Self {
            processes: load.processes.clamp(1, MAX_PROCESSES),
            room: load.room.map(convert_capacity),
            api_delay: Duration::from_millis(load.api_delay_ms.into()),
            pod_wait: Duration::from_millis(load.pod_wait_ms.into()),
            host_slowdown: load.host_slowdown,
        }
    }
}

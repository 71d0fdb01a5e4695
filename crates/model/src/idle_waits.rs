//! Constants and spec matching for the `--skip-idle-waits` option.
//!
//! Some serial specs of Kubernetes first wait a minute for the pods of add-ons that hardly any cluster has, and ignore
//! the result. With the option, placeholder pods with the right names end that wait.

use std::time::Duration;

pub use crate::compat::idle_waits::*;

/// How long a spec waits.
pub const IDLE_WAIT_TIME: Duration = Duration::from_secs(60);

/// The time that the option usually saves per spec. The rest of the wait is needed for the previous spec's pods to
/// terminate.
pub const TIME_SAVED_PER_SPEC: Duration = Duration::from_secs(55);

/// The containers of specs that call `WaitForTotalHealthy` in Kubernetes' framework.
const WAITING_GINKGO_CONTAINERS: [&str; 4] =
    ["SchedulerPreemption", "SchedulerPriorities", "NoExecuteTaintManager", "Multi-AZ Clusters"];

/// Whether the spec with this full text starts with the idle wait.
pub fn has_idle_wait(spec: &str) -> bool {
    spec.contains("[Serial]")
        && WAITING_GINKGO_CONTAINERS.iter().any(|container| spec.contains(container))
}

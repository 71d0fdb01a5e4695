//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod agent_names {
    pub use crate::agent::ReadinessCheckConfig as Probing;
}

pub(crate) mod discover_names {
    pub use crate::discover::check_executable as look_at;
}

pub(crate) mod driver_names {
    pub use crate::driver::{ExpectedSpec as Expected, ProcessExitEvent as Ended};
}

pub(crate) mod metrics_names {
    pub use crate::metrics::CoordinatorConnection as Coordinator;
}

pub(crate) mod retention_names {
    pub use crate::retention::OutputRetention as Keep;
}

pub(crate) mod suite_server_names {
    pub use crate::suite::server::IncomingRequest as Incoming;
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod agent_names {
    pub use crate::agent::InvalidKubeconfig as AccessMistake;
    pub use crate::agent::ReadinessCheckConfig as Probing;
}

pub(crate) mod discover_names {
    pub use crate::discover::check_executable as look_at;
    pub use crate::discover::warm_discovery_cache as look_ahead;
}

pub(crate) mod driver_names {
    pub use crate::driver::LedgerUpload as Shipment;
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

pub(crate) mod host_load_names {
    pub use crate::host_load::max_processes_per_worker as processes_on_this_host;
}

pub(crate) mod spool_names {
    pub use crate::spool::OutputLoss as Loss;
}

pub(crate) mod suite_process_names {
    pub use crate::suite::process::SuiteProcessHandle as Handle;
}

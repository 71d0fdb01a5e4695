//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod admin_names {
    pub use crate::admin::UnreadyComponent as Unready;
}

pub(crate) mod backoff_names {
    pub use crate::backoff::{
        is_hostname_mismatch as is_of_another_name, is_timeout_status as is_silent,
        root_cause_message as innermost,
    };
}

pub(crate) mod drain_names {
    pub use crate::drain::{DrainOutcome as Drained, ShutdownSignal as Asked};
}

pub(crate) mod reverse_names {
    pub use crate::reverse::{
        ReverseConnectInfo as Reached, ReverseConnection as Opened, ReverseListener as Accepted,
    };
}

pub(crate) mod tls_names {
    pub use crate::tls::ConnectionCloser as Cutter;
}

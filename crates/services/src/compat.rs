//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::lifecycle::install_signal_handlers as signals;
}

pub(crate) mod group_names {
    pub use crate::group::{AggregatorGroup as Group, no_leader_error as no_leader};
}

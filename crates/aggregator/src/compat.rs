//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::actor::watchdog::WatchdogSchedule as Looks;
}

pub(crate) mod peers_names {
    pub use crate::peers::InMemoryNetwork as InMemory;
}

pub(crate) mod peers_assemble_names {
    pub use crate::peers::assemble::AssembledSnapshot as Whole;
}

pub(crate) mod store_names {
    pub use crate::store::{PeerIdentities as Acquaintances, SingleMemberGroup as Alone};
}

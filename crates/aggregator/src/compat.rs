//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::actor::start::BootstrapMode as Membership;
    pub use crate::actor::watchdog::LEDGER_STALL_TIMEOUT as STANDSTILL;
    pub use crate::actor::watchdog::WatchdogSchedule as Looks;
    pub use crate::handle::LedgerHandle as Handle;
}

pub(crate) mod peers_names {
    pub use crate::peers::InMemoryNetwork as InMemory;
}

pub(crate) mod peers_assemble_names {
    pub use crate::peers::assemble::AssembledSnapshot as Whole;
    pub use crate::peers::assemble::SnapshotAssembler as Assembler;
}

pub(crate) mod store_names {
    pub use crate::store::recover_as_single_member as restore_alone;
    pub use crate::store::{PeerIdentities as Acquaintances, SingleMemberGroup as Alone};
}

pub(crate) mod peers_sum_names {
    pub use crate::peers::sum::RunningChecksum as Sum;
}

pub(crate) mod render_names {
    pub use crate::render::{
        LogFollower as Follower, ReportFeedItem as Piece, SpecReportFeed as Feed,
    };
}

pub(crate) mod services_names {
    pub use crate::services::{LEADER_METADATA_KEY as LEADER, LeaderForwarder as Forward};
}

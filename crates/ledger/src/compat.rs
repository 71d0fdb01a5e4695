//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod node_disk_names {
    pub use crate::node::disk::{CompactedSnapshot as Compact, DiskContents as Recovered};
    pub use crate::node::disk::{
        LogStart as Start, LogWrite as Write, SnapshotBase as Base, SnapshotInstall as Install,
    };
}

pub(crate) mod node_envelope_names {
    pub use crate::node::envelope::ReceivedMessage as Received;
}

pub(crate) mod node_io_names {
    pub use crate::node::io::{FollowUpWork as Done, OutgoingMessage as Outgoing};
    pub use crate::node::io::{
        NodeResult as Outcome, OutgoingSnapshot as OutgoingState,
        SnapshotSendRequest as SnapshotOrder,
    };
}

pub(crate) mod merge_names {
    pub use crate::merge::{
        MergedEntry as Item, MergedTargetReport as Merge, merge_target_reports as merge,
    };
}

pub(crate) mod node_names {
    pub use crate::node::{RaftLogLevel as Level, initial_disk_contents as founding};
}

//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod node_disk_names {
    pub use crate::node::disk::{CompactedSnapshot as Compact, DiskContents as Recovered};
}

pub(crate) mod node_envelope_names {
    pub use crate::node::envelope::ReceivedMessage as Received;
}

pub(crate) mod node_io_names {
    pub use crate::node::io::{FollowUpWork as Done, OutgoingMessage as Outgoing};
}

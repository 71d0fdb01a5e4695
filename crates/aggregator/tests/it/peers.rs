//! Tests that the transport between aggregators delivers Raft messages and snapshots, and refuses anything else.

mod certificates;
mod corruption;
mod messages;
mod refusals;
mod snapshot_transfer;

//! Tests that the transport between aggregators delivers Raft messages and snapshots, and refuses anything else.

mod certificates;
mod messages;
mod refusals;
mod robust;
mod states;

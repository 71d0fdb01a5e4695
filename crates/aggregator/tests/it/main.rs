//! Integration tests of the aggregator: durability, error reporting, the peer transport, and the gRPC services.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

mod actor;
mod backup;
mod common;
mod damage;
mod directory;
mod disk;
mod disk_kill;
mod disk_memory;
mod disk_model;
mod full_disk;
mod hooked;
mod kill;
mod memory;
mod model;
mod peers;
mod proxy;
mod rig;
mod services;
mod snapshot_fixtures;
mod state_memory;
mod watchdog;

//! The worker: discovers which specs a suite has, starts suite processes, and serves Ginkgo's parallel protocol to them
//! on the loopback interface. Each suite process has a [`guard`]: a parent process that kills it if the worker dies.
//!
//! This crate is mostly the I/O layer around `multibeam-ginkgo`, which implements the protocol. The [`driver`] decides
//! how the requests of a process are answered, and the coordinator decides what runs. The worker has no durable state.

pub mod agent;
mod blocking;
pub mod discover;
pub mod driver;
pub mod guard;
pub mod host_load;
mod memory;
pub mod metrics;
mod names;
pub mod retention;
pub mod spool;
pub mod suite;

pub use guard::tree::parent_pids;
pub use suite::crash_output::{StderrPipe, shorten_crash_output, split_at_crash};
pub use suite::progress::progress_reports;
pub use suite::rpc::RpcConnection;

//! The aggregator: stores the ledger (the record of all runs) durably, replicates it, and serves it over gRPC.
//!
//! Rendering reports holds at most one payload in memory, and writing never blocks on another aggregator.
//!
//! The *owner thread* is the only one that writes to the log ([`Aggregator::start`]). Proposals wait in a bounded
//! queue. The thread takes all that are waiting, makes them durable with one flush, applies them to
//! [`multibeam_ledger::Ledger`], and only then answers. Readers copy what they need and read payloads directly from the
//! log.
//!
//! This crate makes no decisions about runs. Every rule is in the ledger's state machine; this crate stores, sends, and
//! renders.
//!
//! ```text
//! propose ─▶ queue ─▶ owner thread: append + flush ─▶ apply ─▶ answer
//!                                     │                 │
//!                                    Log (sled)       Ledger ◀── record(), runs()
//!                                     └──────────────────────◀── payload()
//! ```

mod actor;
mod error;
mod handle;
mod histograms;
mod metrics;
pub mod peers;
pub mod render;
pub mod retention;
pub mod services;
pub mod store;

pub use actor::{Aggregator, BootstrapMode, LEDGER_STALL_TIMEOUT, Limits, Setup, WatchdogSchedule};
pub use error::{Leader, LedgerError};
pub use handle::LedgerHandle;
pub use multibeam_ledger::node::NodeConfig;
pub use multibeam_ledger::node::disk::NodeId;
pub use multibeam_ledger::node::members::Member;
pub use store::{Store, StoreError};

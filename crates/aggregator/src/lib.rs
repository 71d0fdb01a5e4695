//! The aggregator: stores the ledger durably, and serves it to everybody who needs it.
//!
//! Rendering holds at most one payload in memory, and the owner thread never waits for another member.
//!
//! One thread owns the log and is the only one that writes ([`Aggregator::start`]). Proposals wait in a
//! bounded queue. The thread takes all that are waiting, makes them durable with one flush, applies them to
//! [`multibeam_ledger::Ledger`], and only then answers. Readers copy what they need and read payloads
//! directly from the log.
//!
//! What this crate never does: it decides nothing about runs. Every rule is in the ledger's state machine;
//! this crate stores, sends, and renders.
//!
//! ```text
//! propose ─▶ queue ─▶ owner thread: append + flush ─▶ apply ─▶ answer
//!                                     │                 │
//!                                    Log (sled)       Ledger ◀── record(), runs()
//!                                     └──────────────────────◀── payload()
//! ```

mod actor;
mod compat;
mod error;
mod handle;
mod metrics;
pub mod peers;
pub mod render;
pub mod retention;
pub mod services;
pub mod store;

pub use actor::{Aggregator, Limits, Membership, STANDSTILL, Setup, WatchdogSchedule};
pub use error::{Leader, LedgerError};
pub use handle::Handle;
pub use multibeam_ledger::node::disk::NodeId;
pub use multibeam_ledger::node::members::Member;
pub use store::{Store, StoreError};

pub use crate::compat::root_names::*;

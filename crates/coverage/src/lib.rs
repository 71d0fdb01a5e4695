//! Which operations of the Kubernetes API do tests use? The audit logs of API servers say it.
//!
//! [`operations`] knows the operations of each release, [`matching`] finds the one of a request, and [`events`] reads
//! logs. A [`Store`] is an SQLite database that keeps what was found, with tables and views for people who know
//! APISnoop's. [`answers`] reads it for all who would rather not write SQL, [`page`] makes a web
//! page of it, and [`live`] follows a test while it runs. A [`schedule`] says which specs of a run ran when.
//!
//! Only method, path, user agent, and time of requests are stored, never a body or a query. This crate opens no
//! socket, and no memory grows with the size of a log.

pub mod answers;
mod compat;
pub mod events;
pub mod live;
pub mod matching;
mod names;
pub mod operations;
pub mod page;
mod request;
pub mod schedule;
mod spec;
mod store;

#[cfg(test)]
mod tests;

pub use store::{ImportSummary, Log, ReleaseFallback, Store, StoreError, TruncatedFile};

pub use crate::compat::root_names::*;

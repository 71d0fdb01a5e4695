//! Measures which Kubernetes API operations tests use, from the audit logs of API servers.
//!
//! ```
//! use multibeam_coverage::matching::Router;
//! use multibeam_coverage::operations;
//!
//! let release = operations::built_in_releases().into_iter().max().expect("some releases are built in");
//! let api = operations::built_in(release);
//! let index = Router::new(&api).find("list", "/api/v1/namespaces/default/pods?limit=500");
//! assert_eq!(index.map(|index| api[index].name.as_str()), Ok("listCoreV1NamespacedPod"));
//! ```
//!
//! [`operations`] lists the operations of each release, [`matching`] maps a request to its operation, and [`events`]
//! parses audit logs. A [`Store`] is an SQLite database of the results, with tables and views modelled on APISnoop's.
//! [`answers`] has ready-made queries, [`page`] generates an HTML report, and [`live`] follows a running test. A
//! [`schedule`] records when each spec of a run ran.
//!
//! Only the method, path, user agent, and time of requests are stored, never a body or a query. This crate opens no
//! socket, and its memory use does not grow with the size of a log.

pub mod answers;
pub mod events;
mod interner;
pub mod live;
pub mod matching;
pub mod operations;
pub mod page;
mod request;
pub mod schedule;
mod store;
mod user_agent;

#[cfg(test)]
mod tests;

pub use store::{AuditLogSet, ImportSummary, ReleaseFallback, Store, StoreError, TruncatedFile};

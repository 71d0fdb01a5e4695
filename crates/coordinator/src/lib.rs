//! The coordinator, which assigns specs to workers. It connects the scheduler to the network and to the ledger, the
//! durable record of each run.
//!
//! The coordinator has no database. Every decision goes to the ledger first and to a worker second, so a run's whole
//! state can be read back from the ledger.
//!
//! Data flow: `service` receives a message from a worker's stream. `hub`, a single task that owns all state, passes
//! it to the matching `run`, which feeds the scheduler. The scheduler's decisions go through the run's `committer` into
//! the ledger, and from there through the hub to workers and watchers. A hub exists while this coordinator is the
//! active one (`election`).

mod attachments;
mod catalog;
mod clock;
mod committer;
mod effects;
mod election;
mod expected_durations;
#[cfg(test)]
mod fake;
pub mod files;
mod hub;
pub mod last_runs;
mod ledger;
mod messages;
mod metrics;
pub mod plan;
pub mod progress;
mod proxy;
mod reconcile;
mod routes;
mod run;
mod service;
pub mod spec;
mod stored;
mod stranded;
mod survivors;
mod takeover;
pub mod worker_counts;
mod workers;

pub use election::{Hub, HubError};
pub use proxy::ResultsProxy;
pub use routes::coordinator_routes;
pub use service::spec_filter::CatalogFilter;
pub use service::{CoordinatorService, new_run_id, random_seed};

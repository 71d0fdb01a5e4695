//! Everything that a worker does with the cluster under test: connecting, identifying it, checking whether it
//! is ready, reserving it for one run, and removing what killed specs left behind.
//!
//! Small pure functions decide ([`lock::decide`], [`cleanup::plan`], and the selection in [`kubeconfig`]),
//! and a thin asynchronous shell around `kube` acts. What this crate never does:
//!
//! - It never puts a secret (token, key, output of an exec plugin) in an error, a log line, or a `Debug`
//!   output.
//! - It never waits without a limit: every request, its retries, and every clean-up have a deadline.
//! - It never retries a request that may have been carried out, unless it is idempotent.
//! - It never deletes anything that may belong to a running suite process ([`cleanup`] explains how it
//!   knows).
//!
//! ```text
//! Access ──▶ Cluster ──▶ identify / ready      (is this the cluster we think it is?)
//!               ├──────▶ diagnose, pull, probe (is it fit for a suite?)
//!               ├──────▶ survey, remove        (what have earlier runs left?)
//!               ├──────▶ inspect, watch        (what goes on in it?)
//!               ├──────▶ RunLock               (one run at a time)
//!               ├──────▶ Baseline::take        (before the first spec)
//!               └──────▶ clean_up              (after a suite process was killed)
//! ```

#[doc(hidden)]
pub mod checkup;
pub mod clean;
pub mod cleanup;
mod client;
mod cluster;
mod credentials;
pub mod doctor;
mod error;
mod explain;
pub mod host;
mod input;
pub mod inspect;
pub mod kubeconfig;
pub mod lock;
mod mark;
#[doc(hidden)]
pub mod placeholders;
pub mod plugins;
pub mod pods;
pub mod probe;
mod proxy;
pub mod pull;
mod pull_secret;
mod read;
mod redact;
mod repeat;
mod scratch;
mod server_clock;
mod session;
pub mod snapshot;
mod tls;
mod transport;
pub mod watch;

pub use cleanup::{Baseline, CleanupReport, Scope};
pub use cluster::{Cluster, Identity, Readiness};
pub use doctor::{Diagnosis, Facts, Finding, Severity, Wanted, diagnose};
pub use error::{ClusterError, Obstacle, Tries};
pub use kubeconfig::{Access, Server};
pub use lock::{LockError, LockSettings, Member, Policy, RunLock};
pub use mark::{InvalidMark, SuiteMark};
pub use pull_secret::PullSecret;
pub use session::Timeouts;

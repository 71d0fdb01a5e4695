//! All access to a cluster under test. An [`Access`] names a kubeconfig, and gives a [`Cluster`], which the other
//! parts take as an argument.
//!
//! | folder | job | begin with |
//! |---|---|---|
//! | `client` | connects as kubectl does, retries requests, and explains errors | [`Cluster`], [`kubeconfig`] |
//! | `diagnosis`, `checkup` | find out whether a cluster and this host can run a suite | [`doctor`], [`probe`], [`pull`], [`host`] |
//! | `lock` | reserves a cluster for one run | [`RunLock`] |
//! | `leftovers` | removes what killed processes and earlier runs have left | [`cleanup`], [`clean`] |
//! | `pods` | runs workers as pods, and manages the namespaces of all our pods | [`pods::RunPods`] |
//! | `plugins` | runs plugins in Sonobuoy's format | [`plugins::PluginPod`] |
//! | `observe` | reads objects, changes, and logs, to explain failures | [`snapshot`], [`inspect`], [`watch`] |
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

#[doc(hidden)]
pub mod checkup;
mod client;
mod compat;
mod diagnosis;
mod leftovers;
pub mod lock;
mod observe;
pub mod plugins;
pub mod pods;

pub use cleanup::{Baseline, CleanupReport, Scope};
pub use client::cluster::{Cluster, Identity, Readiness};
#[doc(hidden)]
pub use client::credentials::prompt::set_login_prompt_handler;
pub use client::error::{ClusterError, Obstacle, Tries};
pub use client::kubeconfig;
#[doc(hidden)]
pub use client::login::CredentialReplacements;
pub use client::session::Timeouts;
pub use diagnosis::{doctor, host, probe, pull};
pub use doctor::{Diagnosis, Facts, Finding, RunRequirements, Severity, diagnose};
pub use kubeconfig::{Access, Server};
pub use leftovers::mark::{InvalidMark, SuiteMark};
pub use leftovers::{clean, cleanup};
pub use lock::{LockError, LockSettings, Member, Policy, RunLock};
#[doc(hidden)]
pub use observe::components;
pub use observe::{inspect, snapshot, watch};
pub use pods::pull_secret::PullSecret;

pub use crate::compat::root_names::*;

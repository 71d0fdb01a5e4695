//! All access to a cluster under test. Connecting with a kubeconfig and a context ([`ClusterAccess`]) yields a [`Cluster`],
//! which the other modules take as an argument.
//!
//! | module | job | start with |
//! |---|---|---|
//! | `client` | connects as kubectl does, retries requests, and explains errors | [`Cluster`], [`kubeconfig`] |
//! | `diagnosis` | checks whether a cluster and this host can run a suite at all | [`doctor`], [`probe`], [`pull`], [`host`] |
//! | `checkup` | checks the cluster features that individual specs require | [`checkup`] |
//! | `lock` | reserves a cluster for one run | [`RunLock`] |
//! | `leftovers` | deletes resources that suites left behind | [`cleanup`] (automatic), [`clean`] (the command) |
//! | `pods` | runs workers as pods, and manages the namespaces of all our pods | [`pods::RunPods`] |
//! | `plugins` | runs plugins in Sonobuoy's format | [`plugins::PluginPod`] |
//! | `observe` | reads objects, changes, and logs, to explain failures | [`snapshot`], [`inspect`], [`watch`] |
//!
//! Decisions are made by small pure functions, such as [`lock::decide()`] and [`cleanup::plan()`], and applied by a thin
//! asynchronous layer around `kube`. The crate keeps these invariants:
//!
//! - It never puts a secret (token, key, output of an exec plugin) in an error, a log line, or a `Debug`
//!   output.
//! - It never waits without a limit: every request, its retries, and every clean-up have a deadline.
//! - It never retries a request that may have taken effect, unless it is idempotent.
//! - It never deletes anything that may belong to a running suite process ([`cleanup`] explains how it
//!   knows).

pub mod checkup;
mod client;
mod diagnosis;
mod leftovers;
pub mod lock;
mod observe;
pub mod plugins;
pub mod pods;

pub use cleanup::{Baseline, CleanupReport, CleanupScope};
pub use client::cluster::{Cluster, Identity, Readiness};
pub use client::credentials::prompt::set_login_prompt_handler;
pub use client::error::{ClusterError, RequestAttempts, UnreachableReason};
pub use client::kubeconfig;
pub use client::login::CredentialReplacements;
pub use client::session::Timeouts;
pub use diagnosis::{doctor, host, probe, pull};
pub use doctor::{ClusterFacts, Diagnosis, Finding, RunRequirements, Severity, diagnose};
pub use kubeconfig::{ClusterAccess, Server};
pub use leftovers::mark::{InvalidMark, SuiteMark};
pub use leftovers::sweep::sweep;
pub use leftovers::{clean, cleanup};
pub use lock::{LockError, LockMember, LockSettings, LockWaitPolicy, RunLock};
pub use observe::components;
pub use observe::{inspect, snapshot, watch};
pub use pods::pull_secret::PullSecret;

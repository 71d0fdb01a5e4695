//! Worker pods of the cluster under test.
//!
//! The objects are made by pure functions ([`objects`]), and another one reads what a pod says about itself
//! ([`state`]). [`RunPods`] creates the pods, copies the program into them, connects to them, and removes them.
//!
//! All of it goes through the API server: nothing has to reach the pods in another way, and they reach nobody
//! but the API server.

mod abandoned;
mod account;
mod binary;
pub(crate) mod exec;
#[doc(hidden)]
pub mod forward;
mod install;
mod lifecycle;
pub(crate) mod namespace;
mod nodes;
pub mod objects;
#[doc(hidden)]
pub mod placeholders;
pub(crate) mod pull_secret;
pub mod state;

pub use abandoned::OwnPod;
pub use account::{AccountError, write_kubeconfig};
pub use binary::{Program, ProgramError};
pub use install::INPUTS;
pub use lifecycle::{PodError, RunPods};
#[doc(hidden)]
pub use namespace::ManagedNamespace;
pub use objects::{RunNamespace, WorkerPod};

pub use crate::compat::pods_names::*;

/// What an administrator can create for users who may not do so.
pub const PREPARED: &str = include_str!("pods/prepared.yaml");

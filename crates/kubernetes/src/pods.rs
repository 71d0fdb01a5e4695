//! Runs workers as pods in the cluster under test.
//!
//! Pure functions build the manifests ([`objects`]) and interpret a pod's status ([`state`]). [`RunPods`] creates the
//! pods, copies the `multibeam` binary into them, connects to them, and deletes them.
//!
//! All traffic goes through the API server. The pods need no other inbound or outbound connection.

mod abandoned;
mod binary;
pub(crate) mod exec;
pub mod forward;
mod install;
mod labels;
mod lifecycle;
pub(crate) mod namespace;
mod nodes;
pub mod objects;
pub mod placeholders;
pub(crate) mod pull_secret;
pub mod state;

pub use abandoned::CurrentPod;
pub use binary::{WorkerBinary, WorkerBinaryError};
pub use install::POD_INPUTS_DIR;
pub use lifecycle::{PodError, RunPods};
pub use namespace::ManagedNamespace;
pub use objects::{RunNamespace, WorkerPod};

/// The manifests that an administrator applies for users who cannot create the workers' namespace and RBAC objects.
pub const ADMIN_SETUP_MANIFESTS: &str = include_str!("pods/prepared.yaml");

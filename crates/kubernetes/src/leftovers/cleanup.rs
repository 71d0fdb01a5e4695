//! Removes what a killed suite process left behind, so that its specs can run again.
//!
//! A [`Baseline`] is taken when the run begins. After a process was killed, [`clean_up`] reads the state of
//! the cluster again, [`plan`] decides what to remove, and a [`CleanupReport`] says what was done.
//!
//! # Which process left what?
//! Nothing is deleted that may belong to a running process. Proof comes from
//! [`SuiteMark`](crate::SuiteMark)s: a worker starts every suite process under a marked `argv[0]`, and the
//! API server records it on each object, label, taint, and cordon that the process creates itself. An object
//! that a process has only changed is not its own.
//!
//! Objects outside of the suite's own namespaces are looked for among all kinds that the server has (see
//! `others`). Of these, only what a dead process created is removed.
//!
//! What has no mark may be the work of a person or of another suite, so it is reported as kept. There are two
//! exceptions: namespaces that a test program made with the `e2e-run` id of a dead process, and, if no suite
//! process is running ([`Scope::alone`]), new labels and taints with the very keys of Kubernetes' specs (see
//! `upstream`), some of which use kubectl.

mod action;
mod execute;
mod finalizers;
mod lists;
pub(crate) mod others;
mod owner;
mod perform;
mod plan;
mod state;
mod upstream;

pub use action::{Action, Kind, LeftoverEvidence, Step};
pub(crate) use execute::execute_steps;
pub use execute::{CleanupReport, Entry, clean_up, clean_up_checked};
pub(crate) use lists::ClusterScopedObjects;
pub use others::Collection;
pub(crate) use owner::{field_last_written_at, is_e2e_suite_manager, is_test_binary};
pub(crate) use plan::is_controller_taint;
pub use plan::{KeptObject, Plan, Scope, plan};
pub use state::{Baseline, NodeState, Object, Snapshot, SuiteNamespace, Taint, UnknownFormat};
pub(crate) use state::{E2E_RUN_LABEL, name_and_origin};
pub(crate) use upstream::{has_e2e_key_prefix, is_key_added_by_spec, is_spec_namespace};

pub use crate::compat::leftovers_cleanup_names::*;

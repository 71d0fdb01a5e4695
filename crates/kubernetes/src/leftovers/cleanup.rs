//! Removes what a killed suite process left behind, so that its specs can run again.
//!
//! A [`Baseline`] is taken when the run starts. After a process was killed, [`clean_up`] reads the cluster's state
//! again, [`plan()`] decides what to remove, and a [`CleanupReport`] lists the results.
//!
//! # Attributing objects to processes
//! Nothing is deleted that may belong to a running process. A worker puts a unique [`SuiteMark`](crate::SuiteMark) into
//! the `argv[0]` of each suite process. The API server then records that mark in the field manager name of each object,
//! label, taint, and cordon that the process creates. Merely changing an object does not make a process its owner.
//!
//! Objects outside of the suite's namespaces are found by searching all resource kinds that the server offers (see
//! `other_kinds`). Such an object is removed only if a dead process created it.
//!
//! Unmarked objects may belong to a person or to another suite, so they are kept and reported. There are two
//! exceptions. A namespace is removed if a test binary created it with a dead process's `e2e-run` label. New node
//! labels and taints are removed if no suite process is running ([`CleanupScope::alone`]) and they have the exact keys that
//! Kubernetes' specs use (see `upstream`). Some specs set these with kubectl, which leaves no mark.

mod action;
mod execute;
mod finalizers;
mod lists;
pub(crate) mod other_kinds;
mod owner;
mod perform;
pub(crate) mod plan;
mod state;
mod upstream;

pub use action::{Action, CleanupStep, LeftoverEvidence, LeftoverKind};
pub(crate) use execute::execute_steps;
pub use execute::{CleanupEntry, CleanupReport, clean_up, clean_up_with_idle_check};
pub(crate) use lists::ClusterScopedObjects;
pub use other_kinds::Collection;
pub(crate) use owner::{field_last_written_at, is_e2e_suite_manager, is_test_binary};
pub(crate) use plan::is_controller_taint;
pub use plan::{CleanupScope, KeptObject, Plan, plan};
pub use state::{
    Baseline, NodeState, ObjectOrigin, Snapshot, SuiteNamespace, Taint, UnknownFormat,
};
pub(crate) use state::{E2E_RUN_LABEL, name_and_origin};
pub(crate) use upstream::{has_e2e_key_prefix, is_key_added_by_spec, is_spec_namespace};

//! Removes what a killed suite process left behind, so that its specs can run again.
//!
//! A [`Baseline`] is taken when the run begins. After a process was killed, [`clean_up`] reads the state of
//! the cluster again, [`plan`] decides what to remove, and a [`CleanupReport`] says what was done.
//!
//! # Which process left what?
//! Nothing is deleted that may belong to a running process. Proof comes from
//! [`SuiteMark`](crate::SuiteMark)s: a worker starts every suite process under a marked `argv[0]`, and the
//! API server records it on each object, label, taint, and cordon that the process creates itself. One marked
//! namespace also reveals the `e2e-run` id of that process, and with it all other namespaces with the same
//! id, whoever created them.
//!
//! Objects outside of the suite's own namespaces are looked for among all kinds that the server has (see
//! `others`). Of these, only what a dead process created is removed.
//!
//! Some things have no mark, such as a node that was cordoned with kubectl, or what a suite creates whose
//! clients hide the program's name. They are touched only if the caller says that no suite process is running
//! in the cluster ([`Scope::alone`]), if they are missing in the baseline, and if they look as if a suite had
//! made them: an `e2e-run` label, an `e2e-` key, or a field manager that is a test program or kubectl.
//! Everything else that is new is reported as kept.

mod action;
mod execute;
mod finalizers;
mod lists;
pub(crate) mod others;
mod owner;
mod perform;
mod plan;
mod state;

pub use action::{Action, Kind, Step, Why};
pub(crate) use execute::carry_out;
pub use execute::{CleanupReport, Entry, clean_up, clean_up_checked};
pub(crate) use lists::Lists;
pub use others::Collection;
pub(crate) use owner::is_suite;
pub use plan::{Kept, Plan, Scope, plan};
pub(crate) use plan::{is_of_controllers, is_test_key};
pub use state::{Baseline, NodeState, Object, Snapshot, SuiteNamespace, Taint, UnknownFormat};
pub(crate) use state::{E2E_RUN, named};

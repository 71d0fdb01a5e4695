//! The guard: a small process between a worker and one suite process.
//!
//! A Ginkgo process that loses its server continues alone, and runs all its serial specs. So every suite process has a
//! guard, which is this binary, re-executed. The guard has its own Unix session, out of reach of Ctrl-C in a terminal,
//! and adopts all orphaned descendants (child subreaper). It kills the whole process tree when the pipe from the worker
//! closes, or when the lease (a deadline that the worker keeps renewing) expires. This works even if the worker is
//! suspended.
//!
//! Worker and guard exchange lines of text, see [`wire`]. Once the guard has reported the end of its suite
//! process, nothing of the tree is alive.

pub mod clock;
pub mod wire;

mod child;
mod main;
pub(crate) mod signals;
pub(crate) mod tree;

pub use main::main;
pub(crate) use main::{EXEC_COMMAND, GUARD_COMMAND};

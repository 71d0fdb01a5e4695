//! The guard: a small process between a worker and one suite process.
//!
//! If the server of a Ginkgo process is gone, the process continues alone, and runs its whole serial list. So
//! every suite process has a guard, which is the same program, executed again. The guard has its own session,
//! so that Ctrl-C in a terminal does not reach it, and it adopts all orphans below it (child subreaper). It
//! kills the whole tree when its worker is gone, which means that the pipe from the worker is closed or the
//! lease has run out. A suspended worker cannot prevent that.
//!
//! Worker and guard exchange lines of text, see [`wire`]. Once the guard has reported the end of its suite
//! process, nothing of the tree is alive.

pub mod clock;
pub mod wire;

mod child;
mod main;
pub(crate) mod signals;
pub(crate) mod tree;

pub use main::{EXEC_COMMAND, GUARD_COMMAND, main};

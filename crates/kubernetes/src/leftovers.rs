//! Removes what suites leave in a cluster. [`cleanup`] does so during a run, after a suite process was killed, and knows
//! the objects of that process by its [`mark`]. [`clean`] is `multibeam clean`, for what any earlier run has left.

pub mod clean;
pub mod cleanup;
pub(crate) mod mark;

//! Deletes resources that suites leave behind in a cluster. [`cleanup`] does so during a run, after a suite process was
//! killed. It finds that process's objects by a unique id in their field manager name (see [`mark`]). [`clean`]
//! implements `multibeam clean`, for the leftovers of any earlier run.

pub mod clean;
pub mod cleanup;
pub(crate) mod mark;
pub(crate) mod sweep;

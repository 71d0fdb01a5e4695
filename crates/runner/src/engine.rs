//! Starts a run's coordinator, ledger (database of results), and workers in this process.

pub(crate) mod control_socket;
pub(crate) mod embedded;
pub(crate) mod locked_run;
pub(crate) mod pod_input_files;
mod pods;
pub(crate) mod workers;

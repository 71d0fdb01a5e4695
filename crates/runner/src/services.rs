//! Starts a run's coordinator, ledger (database of results), and workers in this process, or connects to them if they
//! run as separate services.

pub mod clusters;
pub mod connect;
pub(crate) mod control_socket;
pub(crate) mod disk;
pub(crate) mod embedded;
pub(crate) mod limitations;
pub(crate) mod locked_run;
pub(crate) mod pod_input_files;
mod pods;
pub mod roles;
pub(crate) mod run_directory;
pub(crate) mod secrets;
pub mod served;
pub mod server;
pub mod site;
pub(crate) mod workers;

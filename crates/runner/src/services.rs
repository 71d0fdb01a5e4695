//! Starts a run's coordinator, ledger (database of results), and workers in this process, or connects to them if they
//! run as separate services.

pub(crate) mod claim;
pub mod connect;
pub(crate) mod control_socket;
pub(crate) mod directory;
pub(crate) mod disk;
pub(crate) mod embedded;
pub(crate) mod inputs;
pub(crate) mod limits;
mod pods;
pub mod roles;
pub(crate) mod secrets;
pub mod served;
pub mod server;
#[doc(hidden)]
pub mod site;
pub(crate) mod workers;

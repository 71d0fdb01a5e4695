//! Suite processes, and the server that they talk to.

pub(crate) mod crash_output;
pub mod process;
pub(crate) mod progress;
pub(crate) mod rpc;
pub(crate) mod secrets;
pub mod server;
mod socket;

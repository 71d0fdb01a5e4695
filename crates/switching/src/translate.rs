//! Translates Sonobuoy and Hydrophone command lines into a [`Request`](crate::Request). Files and clusters are reached
//! only through what the caller passes.
//!
//! Each flag and each key of a file is translated, reported as having no effect, or rejected by name. None is silently
//! ignored.
//!
//! For Sonobuoy, flags, a `config` file, and a `manifest` all become one `setup`, in which the `built_in` plugins are
//! settings of the run. `run` turns the setup into a command, and `gen` prints it.

mod built_in;
mod config;
mod e2e;
mod flags;
mod gen_plugin;
mod host;
mod hydrophone;
mod manifest;
mod setup;
mod sonobuoy;
mod sonobuoy_run;

pub use host::{Host, PluginFile};
pub use hydrophone::hydrophone;
pub use sonobuoy::{Refusal, sonobuoy};

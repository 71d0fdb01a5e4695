//! `multibeam sonobuoy` and `multibeam hydrophone`: drop-in replacements for those tools, so that existing scripts keep
//! working.
//!
//! [`translate`] turns a command line into a [`Request`]. `perform` executes the request,
//! mostly by printing and running the equivalent `multibeam` command (a [`NativeCommand`]). This crate itself
//! implements only what those commands lack: tracking one current run per cluster, and Sonobuoy's output formats.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod command_line;
mod native;
mod perform;
mod request;
pub mod translate;

pub use command_line::{Failure, run_command_line};
pub use native::NativeCommand;

pub use request::{
    Action, CurrentRunScope, ImagesTask, Request, ResultsMode, ResultsQuery, Tool, WaitOptions,
};

//! `multibeam sonobuoy` and `multibeam hydrophone`: the command lines of these tools, for scripts that have them.
//!
//! [`translate`] turns a command line into a [`Request`], and is pure. [`perform`] carries that out. For all real work
//! it starts the `multibeam` program with a [`NativeCommand`] command line, which it also shows. It only adds what the two
//! tools have and Multibeam has not: one current run for each cluster, and Sonobuoy's way to show results.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod compat;
#[doc(hidden)]
pub mod internal;
mod native;
mod perform;
mod request;
pub mod translate;

pub use native::NativeCommand;
pub use perform::{failed_specs, perform};
pub use request::{
    Action, CurrentRunScope, Images, Request, ResultsMode, ResultsQuery, Tool, Wait,
};

pub use crate::compat::root_names::*;

//! Serves runs to browsers.
//!
//! A request passes `access`, finds its answer in `routes`, which asks the `source` of runs, and gets a page or
//! a stream of its `updates`.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod access;
mod compat;
mod grid;
mod log;
pub mod pages;
mod response;
mod routes;
mod server;
mod site;
mod source;
mod updates;

#[doc(hidden)]
pub use response::error_page;
pub use server::{Server, serve_during};
pub use source::Source;

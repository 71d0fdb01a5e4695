//! The web UI, which shows live runs and the test history.
//!
//! The `access` module authenticates each request. A handler in `routes` then reads the runs through `source`, and
//! responds with a page or with a stream of live updates.

#![warn(clippy::print_stderr, clippy::print_stdout)]

mod access;
mod grid;
mod log;
pub mod pages;
mod response;
mod routes;
mod server;
mod source;
mod updates;
mod website;

pub use server::{WebServer, serve_during};
pub use source::WebDataSource;

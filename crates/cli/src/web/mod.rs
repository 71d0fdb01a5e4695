//! Serving runs to browsers. The pages themselves are in `view/web`.
//!
//! A request passes `access`, finds its answer in `routes`, which asks the `source` of runs, and gets a page or
//! a stream of its `updates`.

mod access;
mod answer;
mod grid;
mod log;
mod routes;
mod server;
mod site;
mod source;
mod updates;

pub(crate) use server::{Server, serve_during};
pub(crate) use source::Source;

//! The program, as users call it, and the pages that describe it.
#![allow(clippy::unwrap_used, reason = "tests")]

mod bundle;
mod certification;
mod clusters;
mod common;
mod coverage;
mod deploy;
mod files;
#[path = "../../../conformance/tests/it/support/mod.rs"]
mod fixtures;
mod grid;
mod help;
mod images;
mod offline;
mod pull_requests;
mod releases;
mod report;
mod results;
#[path = "../../../bundle/tests/it/support/run_json.rs"]
mod run_json;
mod version;
mod webhook;

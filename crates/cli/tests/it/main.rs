//! Integration tests of the `multibeam` binary and of its documentation.
#![allow(clippy::unwrap_used, reason = "tests")]

mod air_gaps;
mod bundle;
mod certification;
mod clusters;
mod common;
mod coverage;
mod deploy;
mod files;
mod grid;
mod help;
mod images;
mod json_page;
mod offline;
mod pull_requests;
mod releases;
mod report;
mod results;
mod version;
mod webhook;

//! Divides made-up suites, and merges what their shards would leave.
#![allow(clippy::unwrap_used, reason = "tests")]

mod division;
mod merge;
mod suite;

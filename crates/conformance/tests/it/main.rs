//! Integration tests for verifying conformance results and submissions.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod memory;
mod properties;
mod rules;

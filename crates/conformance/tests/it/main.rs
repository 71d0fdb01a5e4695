//! Results and submissions are checked against the rules.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod memory;
mod properties;
mod rules;

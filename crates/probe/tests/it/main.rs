//! Tests of the probe's decisions.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod board;
mod recorded;

//! Tests of the probe's decisions.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod admission;
mod board;
mod needs;
mod recorded;

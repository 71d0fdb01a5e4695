//! Random worlds, seeds that have found bugs, and planted faults.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

mod planted;
mod regressions;
mod simulation;

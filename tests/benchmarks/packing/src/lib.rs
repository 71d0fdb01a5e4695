//! Measures how close the schedule comes to the theoretical limit, for the tables in README.md.
//! Everything happens in virtual time, so the results are exact and the same on every machine. `cargo run
//! --release -p multibeam-packing --features benchmarks` prints the tables.

// Only the benchmark uses it, but a dependency of benchmarks cannot be optional.
#[cfg(feature = "benchmarks")]
use criterion as _;

pub mod auto;
pub mod baseline;
pub mod conformance;
pub mod cost;
pub mod optimum;
pub mod overload;
pub mod perturb;
#[cfg(feature = "benchmarks")]
pub mod plot;

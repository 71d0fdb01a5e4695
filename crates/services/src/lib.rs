//! A coordinator, an aggregator, or a worker as a program of its own: its start, its pages for operators, and its
//! shutdown at a signal. docs/operations.md says how to run them.

pub mod aggregator;
pub mod coordinator;
pub mod group;
mod lifecycle;
mod pod_worker;
pub mod worker;

pub use lifecycle::{Addresses, signals};

//! Tests of the probe's decisions.

mod admission;
mod board;
mod needs;
mod recorded;

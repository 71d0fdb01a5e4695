//! Tests of the probe's decisions.

mod admission;
mod needs;
mod recorded;
mod simulated;
mod wording;

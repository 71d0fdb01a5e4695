//! Tests of the conversions and the generated code.
#![allow(clippy::unwrap_used)]

mod cancelled_runs;
mod conversions;
mod regenerate;
mod strategies;

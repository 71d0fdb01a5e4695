//! Tests that divide synthetic suites, and merge the simulated results of their shards.

mod division;
mod merge;
mod suite;

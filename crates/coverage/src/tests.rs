//! Tests of the crate's public API.

mod apisnoop;
mod changing;
mod exports;
mod matching;
mod schedule;
mod store;

//! Tests of the crate's public API.

mod apisnoop;
mod exports;
mod matching;
mod modification;
mod schedule;
mod store;

//! The crate from outside.

mod apisnoop;
mod changing;
mod exports;
mod matching;
mod schedule;
mod store;

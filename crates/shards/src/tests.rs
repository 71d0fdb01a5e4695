//! Divides made-up suites, and merges what their shards would leave.

mod division;
mod merge;
mod suite;

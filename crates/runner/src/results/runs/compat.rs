//! Functions of earlier releases that Multibeam itself no longer calls.

pub mod rerun;

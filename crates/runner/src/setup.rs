//! Preparation for a run: reading the run file, fetching suites, and checking clusters.

pub mod doctor;
pub mod run_file;
pub mod suites;

//! What is needed before a run: its description, its suite, and clusters that are ready.

pub mod doctor;
pub mod run_file;
pub mod suites;

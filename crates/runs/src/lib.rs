//! Finds runs, reads what they have stored, and fetches, generates, and exports their results. Nothing here starts a
//! run. The crate `multibeam-reader` parses the result files.

#![warn(clippy::print_stderr, clippy::print_stdout)]

pub mod access;
pub mod certification;
pub mod checksums;
pub mod conclusion;
mod control_socket;
pub mod coverage;
mod destination;
pub mod disk;
pub mod download;
pub mod earlier_run;
pub mod expected_results;
pub mod export;
pub mod fetch;
pub mod files;
pub mod find;
pub mod grpc;
pub mod history;
pub mod last_runs;
pub mod list;
pub mod log;
mod masked_failures;
pub mod open;
pub mod page;
pub mod past;
pub mod paste;
pub mod plugin_records;
pub mod read;
pub mod report_dir;
pub mod report_file;
pub mod request;
pub mod run_directory;
pub mod run_json;
pub mod running_log;
pub mod scrub;
pub mod secrets;
pub mod snapshots;
pub mod status;
pub mod stop;
pub mod stored;

pub mod timeline;
pub mod triage;
pub mod write;

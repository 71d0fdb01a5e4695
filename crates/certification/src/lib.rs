//! Certified Kubernetes: which tests a release requires, whether results pass the rules, and submissions.
//!
//! This is the I/O layer around the crates `conformance` and `bundle`: it runs suites to list their tests, makes web
//! requests, and writes submissions. It prints nothing.

#![warn(clippy::print_stderr, clippy::print_stdout)]

pub mod bundle;
mod choice;
pub mod evidence;
pub mod lists;
mod online;
pub mod releases;
mod submission;

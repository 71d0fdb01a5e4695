//! The HTML report of one run: whether it can be certified, why specs failed, and when everything ran.
//!
//! It renders what the reader crate has read. [`moments`] detects outages, [`timeline`] reconstructs when specs ran, and
//! [`page`] writes the HTML.
//!
//! This crate opens no file and reads no clock, so the same results give the same bytes. Suite output is always escaped.

pub mod clusters;
pub mod commands;
pub mod findings;
pub mod input;
pub mod moments;
pub mod omissions;
pub mod page;
pub mod plain_command;
pub mod source;
mod stored;
pub mod timeline;
pub mod triage;

//! Errors, notices, and small utilities that this crate shares with its callers.

pub mod blocking;
pub mod clock;
pub mod error;
pub mod files;
pub(crate) mod json_object;
pub mod location;
pub mod notice;
pub mod shown_path;

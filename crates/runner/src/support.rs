//! Errors, notices, and other small tools that all parts of this crate and the front ends share.

pub mod blocking;
pub mod clock;
pub mod error;
pub mod files;
pub mod location;
pub mod notice;
pub mod shown_path;

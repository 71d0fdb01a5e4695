//! What all front ends share: errors and notices for the user, where runs and the cache are, and files that are read
//! and written with such errors.

#![warn(clippy::print_stderr, clippy::print_stdout)]

pub mod blocking;
pub mod cache;
pub mod clock;
pub mod error;
pub mod files;
pub mod json_object;
pub mod location;
pub mod notice;

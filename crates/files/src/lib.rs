//! Reads input with a limit, replaces files atomically, and walks archives.
//!
//! This crate is only for the other crates of Multibeam, and may change in any release.

#![doc(hidden)]

mod archive;
mod gzip;
mod read;
mod write;

pub use archive::{Entry, HeaderTooLarge, walk_tar, walk_tar_seeking};
pub use gzip::{Gzip, skip_padding};
pub use read::{Counted, read_at_most, read_head};
pub use write::AtomicFile;

//! Limits on the size of a run, in addition to the generic limits on YAML documents.
//!
//! All limits are far above what real run files need.

pub use multibeam_document::bounds::{
    MAX_DEPTH, MAX_DIAGNOSTICS, MAX_ENTRIES, MAX_FILE_BYTES, MAX_NODES, MAX_STRING_BYTES,
};

/// Longest string after `${...}` is replaced, in bytes. An argument of a Linux process can have
/// 128 KiB.
pub(crate) const MAX_EXPANDED_BYTES: usize = 64 * 1024;

/// Maximum number of targets after matrices are expanded. Each target needs its own processes and report. A nightly
/// matrix of 3 versions × 4 CNIs × 3 proxy modes has 36.
pub const MAX_TARGETS: usize = 256;

/// Maximum number of clusters per target.
pub(crate) const MAX_CLUSTERS: usize = 64;

/// Maximum total size of all strings after matrices are expanded. Each matrix row gets a copy of the strings in the
/// `suite` section.
pub(crate) const MAX_RESOLVED_BYTES: usize = 16 * 1024 * 1024;

/// Maximum number of failed specs to retry in isolation, to confirm their failures. Each retry counts toward
/// [`MAX_TARGETS`].
pub const MAX_ISOLATED_RETRY_SPECS: u32 = 80;

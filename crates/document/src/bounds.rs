//! Limits on what a file may contain, so that a broken or hostile file does little harm.
//!
//! All limits are far above the needs of hand-written files.

/// Longest accepted file, in bytes. A run file with a hundred targets, written by hand, has about
/// 30 kB; a larger file is most likely the wrong file.
pub const MAX_FILE_BYTES: usize = 1024 * 1024;

/// Deepest nesting of lists and mappings. The deepest format needs 7 levels.
pub const MAX_DEPTH: usize = 24;

/// The maximum number of YAML nodes after aliases are expanded. This stops files whose aliases multiply ("billion
/// laughs") long before they use up the memory.
pub const MAX_NODES: usize = 50_000;

/// A string counts as one extra node towards [`MAX_NODES`] for each chunk of this size, so that aliases cannot multiply
/// long strings either.
pub(crate) const STRING_BYTES_PER_NODE: usize = 256;

/// Longest single string, in bytes. Paths on Linux have at most 4,096, and the regular expressions
/// that skip conformance specs a few hundred.
pub const MAX_STRING_BYTES: usize = 16 * 1024;

/// The maximum number of entries in one list or free-form mapping.
pub const MAX_ENTRIES: usize = 512;

/// The maximum number of diagnostics kept for one file. Further ones are only counted.
pub const MAX_DIAGNOSTICS: usize = 100;

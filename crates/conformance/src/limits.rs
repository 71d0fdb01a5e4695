//! Upper limits for untrusted input. Real conformance submissions stay far below all of them.

/// Bytes of an XML tag with its attributes. Also limits the total length of the names of all open elements.
pub(crate) const MAX_XML_TAG_BYTES: u64 = 16 << 20;

/// Depth of nested XML elements. This is the limit of Go's XML decoder; real JUnit files have four levels.
pub(crate) const MAX_XML_DEPTH: usize = 10_000;

/// Cases of a JUnit file.
pub(crate) const MAX_CASES: u64 = 1_000_000;

/// Bytes of all names that are kept from one file: of the cases that ran, or of the specs in a log.
pub const MAX_TOTAL_NAME_BYTES: usize = 24 << 20;

/// Bytes of the message of a failed case that are kept.
pub const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// Bytes that are kept of the text of a failure in a JUnit file.
pub const MAX_FAILURE_TEXT_BYTES: usize = 16 << 10;

/// Bytes that are kept of the log of a failed case.
pub(crate) const MAX_OUTPUT_TEXT_BYTES: usize = 128 << 10;

/// Total bytes that are kept of the failure texts and logs in one JUnit file.
pub(crate) const MAX_TOTAL_TEXT_BYTES: usize = 8 << 20;

/// Suites of a JUnit file. Also limits how many properties are kept for each suite.
pub(crate) const MAX_SUITES: usize = 1_000;

/// Bytes of a log line that are read; the rest of the line is skipped.
pub const MAX_LINE_BYTES: usize = 64 << 10;

/// Bytes of a PRODUCT.yaml, README.md, or conformance.yaml.
pub const MAX_SMALL_FILE_BYTES: u64 = 4 << 20;

/// YAML nodes of one file.
pub(crate) const MAX_YAML_NODES: usize = 100_000;

/// Depth of nested YAML.
pub(crate) const MAX_YAML_DEPTH: usize = 16;

/// Entries of one archive or directory tree.
pub const MAX_ENTRIES: usize = 100_000;

/// Bytes of the paths of all files of one archive or directory tree.
pub(crate) const MAX_TOTAL_PATH_BYTES: usize = 16 << 20;

/// Depth of a directory tree.
pub(crate) const MAX_TREE_DEPTH: usize = 24;

/// Bytes of an archive after decompression.
pub const MAX_ARCHIVE_BYTES: u64 = 8 << 30;

/// The compression ratio of an archive, once more than [`RATIO_EXEMPT_BYTES`] are decompressed. Real logs compress by a
/// factor of about 30.
pub const MAX_COMPRESSION_RATIO: u64 = 250;

/// Decompressed bytes up to which the ratio is not checked.
pub const RATIO_EXEMPT_BYTES: u64 = 64 << 20;

/// Bytes of the header of an archive's entry. Headers, including long file names, are read into memory.
pub const MAX_ENTRY_HEADER_BYTES: u64 = 1 << 20;

//! Size limits for images, against decompression bombs. Real images stay far below all of them: `e2e.test` has about
//! 200 MB, and the layers above it have a handful of files.

/// The maximum size of a manifest, an index, an image config, or a file with credentials or certificates. Registries
/// accept no larger manifests.
pub(crate) const MAX_JSON_BYTES: u64 = 4 << 20;

/// The maximum total size of an image's manifests, or of the image configs in a `docker save` archive.
pub(crate) const MAX_TOTAL_JSON_BYTES: u64 = 16 << 20;

/// The maximum number of images, or of image names, in an archive or directory.
pub(crate) const MAX_IMAGES: usize = 10_000;

/// The maximum number of manifests of one image, counting those for platforms and for attestations.
pub(crate) const MAX_PLATFORMS: usize = 500;

/// Layers of an image. Docker allows 127.
pub(crate) const MAX_LAYERS: usize = 256;

/// Bytes of a layer that is copied.
pub(crate) const MAX_BLOB_BYTES: u64 = 32 << 30;

/// Bytes of a compressed archive of images after decompression.
pub(crate) const MAX_ARCHIVE_BYTES: u64 = 128 << 30;

/// The maximum total size of the layers that are searched for a suite. Applies to both the compressed and the
/// decompressed size.
pub(crate) const MAX_SUITE_LAYER_BYTES: u64 = 4 << 30;

/// Bytes of one file in a layer that is searched for a suite.
pub(crate) const MAX_FILE_BYTES: u64 = 1 << 30;

/// The maximum ratio of decompressed to compressed size, beyond [`RATIO_EXEMPT_BYTES`]. Real binaries reach about 5.
pub(crate) const MAX_COMPRESSION_RATIO: u64 = 20;

/// Decompressed bytes that are accepted at any ratio.
pub(crate) const RATIO_EXEMPT_BYTES: u64 = 1 << 30;

/// Entries of an archive, or of all searched layers, including implied directories.
pub(crate) const MAX_ENTRIES: u64 = 250_000;

/// Bytes of the names, link targets, and extended headers of all entries.
pub(crate) const MAX_TOTAL_NAME_BYTES: u64 = 32 << 20;

/// Bytes of one name or link target, as in Linux.
pub(crate) const MAX_PATH_BYTES: usize = 4 << 10;

/// The maximum size of one tar entry's headers, including long names. Headers are read into memory.
pub(crate) const MAX_HEADER_BYTES: u64 = 1 << 20;

/// Bytes of the paths that are looked up in layers while links are followed.
pub(crate) const MAX_LOOKUP_BYTES: usize = 2 << 20;

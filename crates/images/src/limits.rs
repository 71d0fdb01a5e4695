//! How much of an image is accepted, because a few kilobytes can unpack to terabytes. Real images stay far below
//! all of these: `e2e.test` has about 200 MB, and the layers above it have a handful of files.

/// Bytes of a manifest, an index, a configuration, or a file with logins or certificates. Registries accept no
/// larger manifests.
pub(crate) const JSON: u64 = 4 << 20;

/// Bytes of all manifests of an image, and of all configurations in an archive of `docker save`.
pub(crate) const ALL_JSON: u64 = 16 << 20;

/// Images, and names of images, in an archive or folder.
pub(crate) const IMAGES: usize = 10_000;

/// Manifests of one image: one for each platform, and its attestations.
pub(crate) const PLATFORMS: usize = 500;

/// Layers of an image. Docker allows 127.
pub(crate) const LAYERS: usize = 256;

/// Bytes of a layer that is copied.
pub(crate) const BLOB: u64 = 32 << 30;

/// Bytes of a compressed archive of images after decompression.
pub(crate) const ARCHIVE: u64 = 128 << 30;

/// Bytes of the layers that are searched for a suite: as they are stored, and again after decompression.
pub(crate) const SUITE_LAYERS: u64 = 4 << 30;

/// Bytes of a file in these layers.
pub(crate) const FILE: u64 = 1 << 30;

/// Decompressed bytes for each compressed byte, beyond [`RATIO_FROM`]. Programs reach about 5.
pub(crate) const RATIO: u64 = 20;

/// Decompressed bytes that are accepted at any ratio.
pub(crate) const RATIO_FROM: u64 = 1 << 30;

/// Entries of an archive, or of all layers that are searched, with the folders that they imply.
pub(crate) const ENTRIES: u64 = 250_000;

/// Bytes of the names, link targets, and extended headers of all entries.
pub(crate) const NAMES: u64 = 32 << 20;

/// Bytes of one name or link target, as in Linux.
pub(crate) const PATH: usize = 4 << 10;

/// Bytes of the header of one entry. Long names, for example, are read into memory.
pub(crate) const HEADER: u64 = 1 << 20;

/// Bytes of the paths that are looked up in layers while links are followed.
pub(crate) const LOOKUPS: usize = 2 << 20;

//! Measures free disk space, and decides when it is too low.

use std::path::Path;

use nix::sys::statvfs::statvfs;

/// The upper limit of the reserve: the space kept free for uncommitted entries and the storage engine's garbage
/// collection.
const MAX_RESERVE_BYTES: u64 = 64 << 20;

/// On a small disk, the reserve is its size divided by this.
const RESERVE_DIVISOR: u64 = 20;

/// The free bytes that a storage engine needs even to open its files, because it writes whole segments.
const MIN_BYTES_TO_OPEN: u64 = 1 << 20;

/// The space on the disk of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes available to this process.
    pub free: u64,
    /// Bytes of the whole disk.
    pub total: u64,
}

impl DiskSpace {
    /// The space on the disk of a directory; `None` if the system does not say.
    pub(super) fn measure(dir: &Path) -> Option<Self> {
        let disk = statvfs(dir).ok()?;
        let size = disk.fragment_size();
        Some(Self { free: disk.blocks_available() * size, total: disk.blocks() * size })
    }

    /// Whether free space is below the reserve, so that nothing large should be written.
    pub(crate) fn is_below_reserve(&self) -> bool {
        self.free < self.reserve()
    }

    /// Whether free space exceeds the reserve by at least 25%. The margin keeps a disk near the limit from flapping
    /// between nearly full and normal.
    pub(crate) fn is_well_above_reserve(&self) -> bool {
        self.free >= self.reserve() + self.reserve() / 4
    }

    /// Bytes that are reserved.
    pub fn reserve(&self) -> u64 {
        MAX_RESERVE_BYTES.min(self.total / RESERVE_DIVISOR)
    }

    /// Whether there is not even enough space to open the store.
    pub(super) fn is_too_full_to_open(&self) -> bool {
        self.free < MIN_BYTES_TO_OPEN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_a_share_of_small_disks_and_bounded_on_large_ones() {
        let (mib, gib) = (1 << 20, 1 << 30);
        for (free, total, short, ample) in [
            (0, 0, false, true),
            (0, 100 * mib, true, false),
            (5 * mib - 1, 100 * mib, true, false),
            (5 * mib, 100 * mib, false, false),
            (7 * mib, 100 * mib, false, true),
            (64 * mib - 1, 500 * gib, true, false),
            (64 * mib, 500 * gib, false, false),
            (80 * mib, 500 * gib, false, true),
        ] {
            let space = DiskSpace { free, total };
            assert_eq!(
                (space.is_below_reserve(), space.is_well_above_reserve()),
                (short, ample),
                "{space:?}"
            );
        }
    }
}

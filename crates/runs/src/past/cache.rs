//! Caches parsed results, so that the next `multibeam grid` need not read every run again.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use multibeam_grid::stored::ResultsCache;
use multibeam_proto::aggregator::v1::RunRow;
use multibeam_proto::grid::EndedRun;
use multibeam_support::files::write_creating_dirs;
use sha2::{Digest as _, Sha256};

/// A cache with a different version is discarded, because that build may have parsed files differently. Development
/// builds all have the same package version, so increment the final number whenever a change makes the same result
/// files produce different grid data.
pub(super) const CACHE_VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), ", reader 12");

/// The path of the cache file for these directories, or this ledger.
pub(super) fn file_path(
    cache_dir: &Path,
    sources: impl IntoIterator<Item = impl AsRef<[u8]>>,
) -> PathBuf {
    let mut digest = Sha256::new();
    for source in sources {
        digest.update(source);
        digest.update([0]);
    }
    cache_dir.join("grid").join(hex::encode(&digest.finalize()[..8]))
}

/// A run and its end, if it has ended. A run that is resumed, or that an older copy of the ledger runs again, ends at
/// another time.
pub(super) fn ended_run(row: &RunRow) -> Option<EndedRun> {
    Some(EndedRun { run: row.run.clone(), ended_ns: row.ended_ns? })
}

/// The key of a run in the cache of its ledger.
pub(super) fn run_key(ended: &EndedRun) -> String {
    format!("{} {}", ended.run, ended.ended_ns)
}

/// Reads a cache file. The cache is empty if the file is missing or damaged.
pub(super) fn load(file: &Path) -> ResultsCache {
    fs::read(file)
        .ok()
        .and_then(|bytes| ResultsCache::read(&bytes, CACHE_VERSION))
        .unwrap_or_default()
}

/// Writes a cache file. Errors are ignored, because a missing cache only makes the next grid slower.
pub(super) fn save(file: &Path, cache: &ResultsCache) {
    let _ = write_creating_dirs(file, |out| Ok(out.write_all(&cache.write(CACHE_VERSION))?));
}

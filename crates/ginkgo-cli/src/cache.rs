//! The directories of `multibeam ginkgo` in the user's cache. Anything in them may be deleted at any time.

use std::fs;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};

use multibeam_support::cache;
use multibeam_support::notice::Notices;

/// How many runs of a suite are kept.
const KEPT_RUNS: usize = 5;

/// The cache directory for the Go module or suite at `path`, under the subdirectory `section`. The directory may not
/// exist yet.
pub(crate) fn cache_directory_for(section: &str, path: &Path, notices: &Notices) -> PathBuf {
    let hash = path_hash(path);
    let name = path.file_name().unwrap_or_default().display();
    cache::directory(notices).join(section).join(format!("{name}-{hash:08x}"))
}

pub(crate) fn path_hash(path: &Path) -> u32 {
    (BuildHasherDefault::<DefaultHasher>::new().hash_one(path) >> 32) as u32
}

/// Removes the oldest finished runs from `directory`, to make space for one new run.
pub(crate) fn remove_old_runs(directory: &Path, is_finished: impl Fn(&Path) -> bool) {
    let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut runs: Vec<_> = paths.filter(|path| path.is_dir()).collect();
    // The names start with a timestamp.
    runs.sort();
    for run in runs.iter().rev().skip(KEPT_RUNS - 1).filter(|run| is_finished(run)) {
        // Another command may remove it at the same time.
        let _ = fs::remove_dir_all(run);
    }
}

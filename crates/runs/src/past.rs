//! Reads the results of many runs, from any tool, for the test history that `multibeam grid` shows.

mod cache;
mod grid_support;
mod prepared;
mod remote;
mod report_links;

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_grid::Results;
use multibeam_model::Timestamp;
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::read::send_reader_warnings;

pub use grid_support::read_known_failures_text;
pub use grid_support::select_runs_named;
pub use grid_support::{ensure_filter_matches, read_known_failures, warn_about_unused_notes};
pub use prepared::PreparedColumns;
pub use remote::{fetch_run, fetch_test_history};
pub use report_links::ReportLinks;

/// Reads all results under `paths`. Results that were read before come from the `cache` directory, unless their files
/// have changed.
///
/// # Errors
/// When a path has no results, or only unreadable ones. If a path also has readable results, each unreadable run is
/// instead shown in the grid as broken.
pub fn read_test_history(
    paths: &[PathBuf],
    cache: &Path,
    notices: &Notices,
) -> Result<Results, Error> {
    read_test_history_at(paths, cache, now(), notices)
}

/// Does the work of [`read_test_history`], with `time` as the current time.
fn read_test_history_at(
    paths: &[PathBuf],
    cache_dir: &Path,
    time: Timestamp,
    notices: &Notices,
) -> Result<Results, Error> {
    let file = cache_file(paths, cache_dir);
    let parsed = multibeam_grid::load(paths, &cache::load(&file), time, |new_cache| {
        cache::save(&file, new_cache)
    })?;
    send_reader_warnings(&parsed.warnings, notices);
    Ok(parsed.results)
}

/// The cache file for these directories.
fn cache_file(paths: &[PathBuf], cache: &Path) -> PathBuf {
    let canonical = paths.iter().map(|path| fs::canonicalize(path).unwrap_or_default());
    cache::file_path(cache, canonical.map(|path| path.into_os_string().into_encoded_bytes()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn results_are_read_once_and_again_when_they_change() {
        let home = tempfile::tempdir().unwrap();
        let (results, cache) = (home.path().join("night"), home.path().join("cache"));
        let write = |run: &str, tests: &[&str]| {
            let cases = tests.iter().map(|test| format!("<testcase name=\"{test}\"/>"));
            let cases: String = cases.collect();
            let junit = format!("<testsuites><testsuite>{cases}</testsuite></testsuites>");
            fs::create_dir_all(results.join(run)).unwrap();
            fs::write(results.join(run).join("junit_01.xml"), junit).unwrap();
        };
        write("1", &["a"]);
        write("2", &["a"]);
        let paths = [results.clone()];
        let stored = cache_file(&paths, &cache);
        let inode = || fs::metadata(&stored).unwrap().ino();
        let later = Timestamp(now().0 + 3_600_000_000_000);
        let first = read_test_history_at(&paths, &cache, later, &Default::default()).unwrap();
        let written = inode();
        assert_eq!(
            read_test_history_at(&paths, &cache, later, &Default::default()).unwrap(),
            first
        );
        assert_eq!(inode(), written, "nothing was read again");
        write("2", &["b"]);
        let second = read_test_history_at(&paths, &cache, later, &Default::default()).unwrap();
        assert_ne!(second, first);
        assert_ne!(inode(), written);
        // The cache does not change the results.
        fs::write(&stored, "damaged").unwrap();
        assert_eq!(
            read_test_history_at(&paths, &cache, later, &Default::default()).unwrap(),
            second
        );
        fs::remove_dir_all(results.join("1")).unwrap();
        let runs = read_test_history_at(&paths, &cache, later, &Default::default()).unwrap();
        assert_eq!(runs.columns().map(|column| column.run.as_str()).collect::<Vec<_>>(), ["2"]);
    }
}

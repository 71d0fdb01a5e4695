//! Reading the results of many runs, of any tool, for their history.

mod cache;
mod pages;
mod served;
mod shown;

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_grid::Results;
use multibeam_model::Timestamp;
pub use pages::Pages;
pub use served::read_served;
pub(crate) use shown::notes_text;
pub use shown::{check, link, notes, warn_of_unused};

use super::read::warn_of;
use crate::support::clock::now;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// Reads everything in these directories. Results that were read before come from the cache directory, unless
/// their files have changed.
///
/// # Errors
/// When a path has no results, or the only ones cannot be read. Beside readable ones, they count as a broken run.
pub fn read(paths: &[PathBuf], cache: &Path, notices: &Notices) -> Result<Results, Error> {
    read_at(paths, cache, now(), notices)
}

/// Does the work of [`read`], with `time` as the current time.
fn read_at(
    paths: &[PathBuf],
    cache: &Path,
    time: Timestamp,
    notices: &Notices,
) -> Result<Results, Error> {
    let file = file_of(paths, cache);
    let loaded =
        multibeam_grid::load(paths, &cache::load(&file), time, |new| cache::keep(&file, new))?;
    warn_of(&loaded.warnings, notices);
    Ok(loaded.results)
}

/// The file with the stored results of these directories.
fn file_of(paths: &[PathBuf], cache: &Path) -> PathBuf {
    let real = paths.iter().map(|path| fs::canonicalize(path).unwrap_or_default());
    cache::file(cache, real.map(|path| path.into_os_string().into_encoded_bytes()))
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
        let stored = file_of(&paths, &cache);
        let inode = || fs::metadata(&stored).unwrap().ino();
        let later = Timestamp(now().0 + 3_600_000_000_000);
        let first = read_at(&paths, &cache, later, &Default::default()).unwrap();
        let written = inode();
        assert_eq!(read_at(&paths, &cache, later, &Default::default()).unwrap(), first);
        assert_eq!(inode(), written, "nothing was read again");
        write("2", &["b"]);
        let second = read_at(&paths, &cache, later, &Default::default()).unwrap();
        assert_ne!(second, first);
        assert_ne!(inode(), written);
        // What the cache says makes no difference.
        fs::write(&stored, "damaged").unwrap();
        assert_eq!(read_at(&paths, &cache, later, &Default::default()).unwrap(), second);
        fs::remove_dir_all(results.join("1")).unwrap();
        let runs = read_at(&paths, &cache, later, &Default::default()).unwrap();
        assert_eq!(runs.columns().map(|column| column.run.as_str()).collect::<Vec<_>>(), ["2"]);
    }
}

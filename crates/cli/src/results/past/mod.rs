//! Reading the results of many runs, of any tool, for their history.

mod cache;
mod damaged;
mod find;
mod other;
mod paths;
mod read;
mod served;
mod shown;

use std::fs;
use std::path::{Path, PathBuf};

use damaged::UNDATED;
use multibeam_grid::stored::Stored;
use multibeam_grid::{Import, Results};
pub(crate) use served::read_served;
pub(crate) use shown::{check, link, notes};

use crate::error::CliError;
use crate::terminal::{now, warn};

/// Reads everything in these directories. Results that were read before come from the cache directory, unless
/// their files have changed.
///
/// # Errors
/// When a path has no results, or the only ones cannot be read. Among others, they are a broken run.
pub(crate) fn read(paths: &[PathBuf], cache: &Path) -> Result<Results, CliError> {
    read_at(paths, cache, now().0)
}

/// The same at this time, in nanoseconds since 1970.
fn read_at(paths: &[PathBuf], cache: &Path, time: i64) -> Result<Results, CliError> {
    let mut places = Vec::new();
    for path in paths {
        places.extend(find::places(path)?);
    }
    places.sort();
    places.dedup();
    let stored = file_of(paths, cache);
    let old = cache::load(&stored);
    let mut import = Import::new(&old.results);
    let mut new = Stored::default();
    let mut is_same = true;
    let mut undated = Vec::new();
    for place in &places {
        let path = place.path.to_string_lossy();
        let from = new.results.len();
        // Without the marks of all files, nobody could tell whether they have changed.
        let mut marks = find::marks(&place.path).ok();
        match marks.as_ref().and_then(|marks| old.find(&path, marks)) {
            Some(columns) => import.copy(columns, &mut new.results),
            None => {
                let (columns, may_be_unrelated) = match read::read(place) {
                    Ok(columns) => (columns, false),
                    Err(unread) if places.len() == 1 => return Err(unread.error),
                    Err(unread) => {
                        let error = unread.error.to_string().replacen("error: ", "", 1);
                        warn(error.replace(":\n", ": ").trim_end());
                        (damaged::columns(place), unread.may_be_unrelated)
                    }
                };
                // What is damaged is read again, so that the warning comes each time. What has no date depends
                // on the other runs.
                if columns.iter().any(|(it, _)| damaged::is_damaged(it) || it.started == UNDATED) {
                    marks = None;
                }
                is_same &= marks.is_none();
                for (column, outcomes) in columns {
                    if column.started == UNDATED {
                        undated.push((column, outcomes, may_be_unrelated));
                    } else {
                        new.results.add(column, &outcomes);
                    }
                }
            }
        }
        if let Some(marks) = marks {
            new.add(&path, marks, from, time);
        }
    }
    if !is_same {
        cache::keep(&stored, &new);
    }
    undated.retain(|(column, _, may_be_unrelated)| {
        !may_be_unrelated || damaged::is_named_like_a_run(column, &new.results)
    });
    for (column, ..) in &mut undated {
        column.started = damaged::date(column, &new.results);
    }
    for (column, outcomes, _) in undated {
        new.results.add(column, &outcomes);
    }
    Ok(new.results)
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
        let later = now().0 + 3_600_000_000_000;
        let first = read_at(&paths, &cache, later).unwrap();
        let written = inode();
        assert_eq!(read_at(&paths, &cache, later).unwrap(), first);
        assert_eq!(inode(), written, "nothing was read again");
        write("2", &["b"]);
        let second = read_at(&paths, &cache, later).unwrap();
        assert_ne!(second, first);
        assert_ne!(inode(), written);
        // What the cache says makes no difference.
        fs::write(&stored, "damaged").unwrap();
        assert_eq!(read_at(&paths, &cache, later).unwrap(), second);
        fs::remove_dir_all(results.join("1")).unwrap();
        let runs = read_at(&paths, &cache, later).unwrap();
        assert_eq!(runs.columns().map(|it| it.run.as_str()).collect::<Vec<_>>(), ["2"]);
    }
}

//! A cache of parsed test results, so that the history of the same runs loads quickly next time. Results come from
//! files or from a ledger (the event log of runs), and are stored as one *column* per target and run.
//!
//! An entry is reused only if its files have the same names, inodes, sizes, and timestamps. A file that changed just
//! before it was read is always read again, because a second change could have the same timestamp. A cache that is
//! corrupt, or from another version of Multibeam, is ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::results::Results;

/// A file is cached only if its last change is this old. File system timestamps can be as coarse as two seconds.
const MIN_FILE_AGE_NANOS: i64 = 10_000_000_000;

/// The length of the SHA-256 digest that precedes the content.
const DIGEST_BYTES: usize = 32;

/// A fingerprint of a file: the metadata by which changes are detected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileFingerprint {
    /// The file's path.
    pub path: String,
    /// The device and inode numbers.
    pub identity: (u64, u64),
    /// The size in bytes.
    pub bytes: u64,
    /// The mtime, in nanoseconds since 1970.
    pub modified: i64,
    /// The ctime, in nanoseconds since 1970. Unlike the mtime, programs cannot set it.
    pub changed: i64,
}

/// The files at one location, and the columns that were read from them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct CacheEntry {
    files: Vec<FileFingerprint>,
    columns: Range<usize>,
}

/// Cached results, indexed by where they were read from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ResultsCache {
    /// The results.
    pub results: Results,
    /// The entries for runs on disk, by path.
    #[serde(rename = "places")]
    entries_by_path: BTreeMap<String, CacheEntry>,
    /// The columns of each run from a ledger. The caller chooses a key that changes whenever the run's results do.
    #[serde(rename = "runs")]
    ledger_runs: BTreeMap<String, Range<usize>>,
    /// The paths of runs whose files record no start time. Their start times are estimated on each load, from their
    /// order among the other runs.
    pub(crate) undated: BTreeSet<String>,
}

impl ResultsCache {
    /// Decodes the output of [`ResultsCache::write`]. Returns `None` if it is corrupt or from another `version` of
    /// Multibeam, which may parse files differently.
    pub fn read(bytes: &[u8], version: &str) -> Option<Self> {
        let (sum, content) = bytes.split_at_checked(DIGEST_BYTES)?;
        (digest(content, version) == sum).then(|| postcard::from_bytes(content).ok()).flatten()
    }

    /// Encodes the cache as bytes.
    pub fn write(&self, version: &str) -> Vec<u8> {
        let content = postcard::to_vec(self).unwrap_or_default();
        [digest(&content, version), content].concat()
    }

    /// The columns that were read from these files; `None` if any file has changed.
    pub fn find(&self, path: &str, files: &[FileFingerprint]) -> Option<Range<usize>> {
        let entry = self.entries_by_path.get(path)?;
        (entry.files == files).then(|| entry.columns.clone())
    }

    /// The columns of a run in a ledger.
    pub fn find_run(&self, key: &str) -> Option<Range<usize>> {
        self.ledger_runs.get(key).cloned()
    }

    /// Records that the columns from `first_column` onward belong to a run in a ledger. `key` must change whenever the
    /// run's results do.
    pub fn add_run(&mut self, key: String, first_column: usize) {
        self.ledger_runs.insert(key, first_column..self.results.len());
    }

    /// Records that the columns from `first_column` onward were read from these files. `now` must be a time from before
    /// the files were read. Nothing is recorded if a file changed shortly before that.
    pub fn add(&mut self, path: &str, files: Vec<FileFingerprint>, first_column: usize, now: i64) {
        let is_settled =
            |file: &FileFingerprint| file.changed.saturating_add(MIN_FILE_AGE_NANOS) < now;
        if files.iter().all(is_settled) {
            let columns = first_column..self.results.len();
            self.entries_by_path.insert(path.to_owned(), CacheEntry { files, columns });
        }
    }
}

fn digest(content: &[u8], version: &str) -> Vec<u8> {
    let mut digest = Sha256::new();
    digest.update(version.len().to_le_bytes());
    digest.update(version);
    digest.update(content);
    digest.finalize().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::{Column, ColumnCopier};
    use crate::tests::{add, passed};

    const NOW: i64 = 1_000 * MIN_FILE_AGE_NANOS;

    fn file(path: &str) -> FileFingerprint {
        let (modified, changed) = (3, NOW - 2 * MIN_FILE_AGE_NANOS);
        FileFingerprint { path: path.to_owned(), identity: (1, 2), bytes: 3, modified, changed }
    }

    fn sample_cache() -> ResultsCache {
        let mut cache = ResultsCache::default();
        for run in ["a", "b"] {
            let first_column = cache.results.len();
            let tests = passed(&[&format!("only in {run}"), "in both"]);
            add(&mut cache.results, Column { run: run.to_owned(), ..Column::default() }, tests);
            cache.add(run, vec![file("run.json"), file("t/report.json")], first_column, NOW);
        }
        cache
    }

    #[test]
    fn results_are_used_again_only_if_every_file_is_the_same() {
        let stored = sample_cache();
        let files = || vec![file("run.json"), file("t/report.json")];
        assert_eq!(stored.find("b", &files()), Some(1..2));
        assert_eq!(stored.find("c", &files()), None);
        assert_eq!(stored.find("b", &files()[..1]), None);
        let changes: [fn(&mut FileFingerprint); 5] = [
            |mark| mark.path.push('x'),
            |mark| mark.identity.1 += 1,
            |mark| mark.bytes += 1,
            |mark| mark.modified += 1,
            |mark| mark.changed += 1,
        ];
        for change in changes {
            let mut files = files();
            change(&mut files[1]);
            assert_eq!(stored.find("b", &files), None, "{files:?}");
        }
    }

    #[test]
    fn a_file_that_has_just_changed_is_read_again() {
        let mut stored = sample_cache();
        let mut fresh = file("run.json");
        fresh.changed = NOW - MIN_FILE_AGE_NANOS;
        stored.add("c", vec![file("a"), fresh.clone()], 2, NOW);
        assert_eq!(stored.find("c", &[file("a"), fresh]), None);
    }

    #[test]
    fn damage_and_other_versions_are_ignored() {
        let stored = sample_cache();
        let bytes = stored.write("1.0");
        let again = ResultsCache::read(&bytes, "1.0").unwrap();
        assert_eq!(again.write("1.0"), bytes);
        assert_eq!(again.find("a", &[file("run.json"), file("t/report.json")]), Some(0..1));
        assert_eq!(ResultsCache::read(&bytes, "1.1"), None);
        for at in [0, DIGEST_BYTES, bytes.len() - 1] {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!(ResultsCache::read(&damaged, "1.0"), None);
        }
        for short in [0, DIGEST_BYTES - 1, DIGEST_BYTES, bytes.len() - 1] {
            assert_eq!(ResultsCache::read(&bytes[..short], "1.0"), None);
        }
    }

    #[test]
    fn copied_results_have_only_the_texts_that_they_need() {
        let stored = sample_cache();
        let mut copy = Results::default();
        ColumnCopier::new(&stored.results).copy(1..2, &mut copy);
        let mut expected = Results::default();
        add(
            &mut expected,
            Column { run: "b".to_owned(), ..Column::default() },
            passed(&["in both", "only in b"]),
        );
        assert_eq!(copy, expected);
    }
}

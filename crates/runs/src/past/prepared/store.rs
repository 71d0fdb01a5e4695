//! Keeps the prepared columns of runs in one temporary file. It has no name, so even a killed coordinator leaves nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use nix::fcntl::{FallocateFlags, fallocate};

/// The columns of runs, by the run's key in a cache.
#[derive(Debug, Default)]
pub(super) struct ColumnStore {
    /// Created with the first columns.
    file: Option<File>,
    /// `None` for a run that users have to read themselves.
    extents: BTreeMap<String, Option<Extent>>,
}

/// A part of the file.
#[derive(Clone, Copy, Debug)]
struct Extent {
    offset: u64,
    length: usize,
}

impl ColumnStore {
    /// Stores the columns of a run, or that it gets none.
    pub(super) fn insert(&mut self, key: String, columns: Option<&[u8]>) -> io::Result<()> {
        let extent = columns.map(|columns| self.append(columns)).transpose()?;
        self.extents.insert(key, extent);
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<Extent> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile()?),
        };
        let offset = file.metadata()?.len();
        file.write_all_at(bytes, offset)?;
        Ok(Extent { offset, length: bytes.len() })
    }

    /// The columns of a run, if it has any.
    pub(super) fn read(&self, key: &str) -> io::Result<Option<Vec<u8>>> {
        let (Some(file), Some(Some(extent))) = (&self.file, self.extents.get(key)) else {
            return Ok(None);
        };
        let mut bytes = vec![0; extent.length];
        file.read_exact_at(&mut bytes, extent.offset)?;
        Ok(Some(bytes))
    }

    /// Forgets all runs except these, and returns the keys that remain.
    pub(super) fn retain(&mut self, keys: &BTreeSet<String>) -> BTreeSet<String> {
        for (_, extent) in self.extents.extract_if(.., |key, _| !keys.contains(key)) {
            if let (Some(file), Some(Extent { offset, length })) = (&self.file, extent) {
                let mode =
                    FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
                // A file system without holes frees the space when the coordinator exits.
                let _ = fallocate(file, mode, offset.cast_signed(), length as i64);
            }
        }
        self.extents.keys().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_run_leaves_its_neighbours_whole() {
        let mut store = ColumnStore::default();
        for (key, byte) in [("a", 1), ("b", 2), ("c", 3)] {
            store.insert(key.to_owned(), Some(&[byte; 10_000])).unwrap();
        }
        store.insert("large".to_owned(), None).unwrap();
        let keys = |keys: &[&str]| keys.iter().map(ToString::to_string).collect::<BTreeSet<_>>();
        assert_eq!(store.retain(&keys(&["a", "c", "large", "new"])), keys(&["a", "c", "large"]));
        store.insert("new".to_owned(), Some(&[4; 7])).unwrap();
        let read = ["a", "b", "c", "large", "new"].map(|key| store.read(key).unwrap());
        let expected = [Some(vec![1; 10_000]), None, Some(vec![3; 10_000]), None, Some(vec![4; 7])];
        assert!(read == expected);
    }
}

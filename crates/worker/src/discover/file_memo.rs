//! Memoizes a value computed from a file for as long as the file stays unchanged.
//!
//! Several steps of a run inspect its suite, and Kubernetes' suite has over 100 MB.

use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// File timestamps are coarse. A file that is younger than this may change again and keep its timestamp.
const MIN_FILE_AGE_SECONDS: u64 = 3;

/// Identifies a file's content: device, inode, length, and ctime, which cannot be set from user space.
pub(super) type Stamp = ([u64; 3], [i64; 2]);

/// The value computed from the most recent file.
pub(super) struct FileMemo<T>(Mutex<Option<(Stamp, T)>>);

impl<T: Clone> FileMemo<T> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// Returns the memoized value if the file is unchanged since the last call. Otherwise calls `read`.
    pub(super) fn get_or_compute(
        &self,
        file: File,
        now: SystemTime,
        read: impl FnOnce(File) -> io::Result<T>,
    ) -> io::Result<T> {
        let Some(stamp) = stamp_if_old_enough(&file.metadata()?, now) else { return read(file) };
        let last = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = last().clone().filter(|(cached, _)| *cached == stamp);
        match cached {
            Some((_, value)) => Ok(value),
            None => {
                let value = read(file)?;
                *last() = Some((stamp, value.clone()));
                Ok(value)
            }
        }
    }
}

pub(super) fn stamp_if_old_enough(file: &Metadata, now: SystemTime) -> Option<Stamp> {
    let age = now
        .duration_since(UNIX_EPOCH)
        .ok()?
        .as_secs()
        .checked_sub(file.ctime().try_into().ok()?)?;
    (age > MIN_FILE_AGE_SECONDS)
        .then(|| ([file.dev(), file.ino(), file.len()], [file.ctime(), file.ctime_nsec()]))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_file_is_read_again_while_it_is_young_and_after_a_change() {
        let (file, last) = (tempfile::NamedTempFile::new().unwrap(), FileMemo::new());
        let get = |age, value| {
            let now =
                file.as_file().metadata().unwrap().modified().unwrap() + Duration::from_secs(age);
            last.get_or_compute(file.reopen().unwrap(), now, |_| Ok(value)).unwrap()
        };
        assert_eq!([get(0, 1), get(0, 2), get(60, 3), get(60, 4)], [1, 2, 3, 3]);
        std::fs::write(&file, "new").unwrap();
        assert_eq!(get(60, 5), 5);
    }
}

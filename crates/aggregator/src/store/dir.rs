//! A store's data directory: its format version, its lock, and the marker of the last acknowledged write.
//!
//! | file | holds |
//! |---|---|
//! | `FORMAT` | the data format's number, as text; readable before any engine is opened |
//! | `MEMBERS` | the ids of this directory and of the other members' directories, and the ledger's origin |
//! | `LOCK` | nothing; locked while the store is open |
//! | `MARK` | the number of the last acknowledged write; shows if the log has lost its end |
//! | `log/` | the engine's own files |
//! | `RESTORING` | nothing; there until a restore is complete |
//! | `CHECK/` | a copy of the rest, while it is being checked |
//! | `NEXT.new/`, `NEXT/` | a backup that is about to replace this ledger |

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{FileExt, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use multibeam_files::{AtomicFile, create_private_dir};

use super::StoreError;
use super::disk_space::DiskSpace;

/// The format of the data this build writes.
pub(super) const FORMAT: u32 = 4;
const RESTORING: &str = "RESTORING";
/// The subdirectory with a ledger that the next start puts in place of this one.
pub(super) const REPLACEMENT: &str = "NEXT";
const FORMAT_MAGIC: &str = "multibeam-ledger";

/// How long to wait for the lock. The lock can briefly outlive a closed store, because a child process inherits the
/// lock's file descriptor between `fork` and `exec`.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// An open store directory. It stays locked until this value and all handles from `share_lock` are dropped.
#[derive(Debug)]
pub(super) struct DataDirectory {
    path: PathBuf,
    marker_file: File,
    lock: Arc<File>,
}

impl DataDirectory {
    /// Opens or creates a store directory and takes its lock.
    pub(super) fn open(path: &Path, format: u32) -> Result<Self, StoreError> {
        // The directory is private, because runs contain their suites' arguments and environment.
        create_private_dir(path).map_err(|e| io_error("create", path, e))?;
        if !path.join("FORMAT").exists() && !is_empty(path)? {
            return Err(StoreError::Foreign { dir: path.to_owned() });
        }
        Self::lock(path, format)?.ensure_not_restoring()
    }

    /// Locks a directory that has a store.
    pub(super) fn open_existing(path: &Path) -> Result<Self, StoreError> {
        Self::open_restored(path)?.ensure_not_restoring()
    }

    /// Locks a directory that has a store, even if its restore is not complete.
    pub(super) fn open_restored(path: &Path) -> Result<Self, StoreError> {
        let format = path.join("FORMAT");
        fs::metadata(&format).map_err(|e| match e.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => {
                StoreError::NoLedger { dir: path.to_owned() }
            }
            _ => io_error("open", &format, e),
        })?;
        Self::lock(path, FORMAT)
    }

    fn ensure_not_restoring(self) -> Result<Self, StoreError> {
        if [RESTORING, REPLACEMENT].iter().any(|name| self.path.join(name).exists()) {
            return Err(StoreError::Unfinished { dir: self.path });
        }
        Ok(self)
    }

    /// Records durably whether a restore is in progress.
    pub(super) fn set_restoring(&self, restoring: bool) -> Result<(), StoreError> {
        let path = self.path.join(RESTORING);
        let changed = if restoring {
            File::create(&path).and_then(|file| file.sync_all())
        } else {
            fs::remove_file(&path)
        };
        let synced = changed.and_then(|()| File::open(&self.path)?.sync_all());
        synced.map_err(|e| io_error("write", &path, e))
    }

    fn lock(path: &Path, format: u32) -> Result<Self, StoreError> {
        let lock = open_file(&path.join("LOCK"))?;
        let until = Instant::now() + LOCK_TIMEOUT;
        loop {
            match lock.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if Instant::now() < until => {
                    thread::sleep(LOCK_TIMEOUT / 50);
                }
                Err(TryLockError::WouldBlock) => {
                    return Err(StoreError::Locked { dir: path.to_owned() });
                }
                Err(TryLockError::Error(e)) => return Err(io_error("lock", &path.join("LOCK"), e)),
            }
        }
        check_format(path, format)?;
        let mark = open_file(&path.join("MARK"))?;
        Ok(Self { path: path.to_owned(), marker_file: mark, lock: Arc::new(lock) })
    }

    /// Returns a handle that keeps the directory locked until the handle is dropped.
    pub(super) fn share_lock(&self) -> Arc<File> {
        Arc::clone(&self.lock)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Syncs the directory itself, to make its file names durable.
    pub(super) fn sync(&self) -> Result<(), StoreError> {
        let synced = File::open(&self.path).and_then(|dir| dir.sync_all());
        synced.map_err(|e| io_error("sync", &self.path, e))
    }

    /// Whether the disk is too full to open the store.
    pub(super) fn is_full(&self) -> bool {
        DiskSpace::measure(&self.path).is_some_and(|space| space.is_too_full_to_open())
    }

    /// The directory of the engine's files.
    pub(super) fn log_path(&self) -> PathBuf {
        self.path.join("log")
    }

    /// Makes the log directory accessible only to its owner. The data directory itself may be world-readable, for
    /// example if it is a mounted volume.
    pub(super) fn make_log_private(&self) -> Result<(), StoreError> {
        let log = self.log_path();
        create_private_dir(&log).map_err(|e| io_error("create", &log, e))?;
        // Earlier releases created the log directory world-readable. Errors are ignored, because the directory may
        // belong to another user.
        let _ = fs::set_permissions(&log, fs::Permissions::from_mode(0o700));
        Ok(())
    }

    /// Writes the number of the last acknowledged write to the `MARK` file, followed by its bitwise complement to
    /// detect torn writes. The file is not synced: after a power failure it may lag behind the log, which is harmless,
    /// but it is never ahead.
    pub(super) fn record_acknowledged_write(&self, write_number: u64) -> Result<(), StoreError> {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&write_number.to_le_bytes());
        bytes[8..].copy_from_slice(&(!write_number).to_le_bytes());
        let written = self.marker_file.write_all_at(&bytes, 0);
        written.map_err(|e| io_error("write", &self.path.join("MARK"), e))
    }

    /// Syncs the `MARK` file and its directory entry.
    pub(super) fn sync_acknowledgement_marker(&self) -> Result<(), StoreError> {
        let synced = self.marker_file.sync_all().and_then(|()| File::open(&self.path)?.sync_all());
        synced.map_err(|e| io_error("sync", &self.path.join("MARK"), e))
    }

    /// The write number in the `MARK` file; 0 if the file is empty or torn.
    pub(super) fn last_acknowledged_write(&self) -> u64 {
        let mut bytes = [0; 16];
        if self.marker_file.read_exact_at(&mut bytes, 0).is_err() {
            return 0;
        }
        let value = u128::from_le_bytes(bytes);
        let low = value as u64;
        let high = (value >> 64) as u64;
        if low == !high { low } else { 0 }
    }
}

fn is_empty(path: &Path) -> Result<bool, StoreError> {
    let entries = fs::read_dir(path).map_err(|e| io_error("read", path, e))?;
    // Ignore the files left by a process that was killed before it finished writing `FORMAT`.
    let is_leftover = |name: &str| matches!(name, "LOCK" | "FORMAT.new");
    Ok(entries.flatten().all(|entry| entry.file_name().to_str().is_some_and(is_leftover)))
}

fn check_format(dir: &Path, expected: u32) -> Result<(), StoreError> {
    let path = dir.join("FORMAT");
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return write_format(dir, expected),
        Err(e) => return Err(io_error("read", &path, e)),
    };
    let number = text.trim().strip_prefix(FORMAT_MAGIC).and_then(|rest| rest.trim().parse().ok());
    match number {
        Some(version) if version == expected => Ok(()),
        Some(version) if version < expected => {
            Err(StoreError::Outdated { dir: dir.to_owned(), found: version, expected })
        }
        Some(version) => Err(StoreError::Newer { dir: dir.to_owned(), found: version, expected }),
        None => Err(StoreError::Damaged {
            dir: dir.to_owned(),
            what: format!("its FORMAT file says {:?}", text.chars().take(60).collect::<String>()),
        }),
    }
}

fn write_format(dir: &Path, format: u32) -> Result<(), StoreError> {
    write_atomically(&dir.join("FORMAT"), format!("{FORMAT_MAGIC} {format}\n").as_bytes())
}

/// Writes a small file atomically and durably.
pub(super) fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), StoreError> {
    let written = AtomicFile::new(path, path.with_extension("new")).synced().write(bytes);
    let synced = written.and_then(|()| File::open(path.parent().unwrap_or(path))?.sync_all());
    synced.map_err(|e| io_error("write", path, e))
}

/// Renames a file or directory durably.
pub(super) fn rename(from: &Path, to: &Path) -> Result<(), StoreError> {
    let synced =
        fs::rename(from, to).and_then(|()| File::open(to.parent().unwrap_or(to))?.sync_all());
    synced.map_err(|e| io_error("write", to, e))
}

/// Removes a directory with its contents, if it exists.
pub(super) fn remove_directory(path: &Path) -> Result<(), StoreError> {
    match fs::remove_dir_all(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(io_error("remove", path, e)),
        _ => Ok(()),
    }
}

fn open_file(path: &Path) -> Result<File, StoreError> {
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).create(true).truncate(false).open(path);
    file.map_err(|e| io_error("open", path, e))
}

pub(super) fn io_error(action: &'static str, path: &Path, source: io::Error) -> StoreError {
    if is_disk_full_error(&source) {
        return StoreError::DiskFull { dir: path.parent().unwrap_or(path).to_owned() };
    }
    StoreError::Io { action, path: path.to_owned(), source }
}

/// Whether an error means that the disk is full.
pub(super) fn is_disk_full_error(e: &io::Error) -> bool {
    matches!(e.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

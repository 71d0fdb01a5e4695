//! Exclusive ownership of a run's directory, which is required to write its files or open its ledger.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_files::create_private_dir;
use multibeam_run_format::layout::RunDirectory;

use crate::phase::{Activity, Phase};
use crate::store;
use crate::stored::infer_phase;

/// How often to try for a lock that is taken.
const CLAIM_INTERVAL: Duration = Duration::from_millis(25);

/// Holds the lock of a run's directory until its last clone is dropped.
#[derive(Clone, Debug)]
pub struct RunDirOwner(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    directory: RunDirectory,
    phase: Mutex<Phase>,
    /// Whether phase changes are written to disk. They are not in a directory that only holds result files.
    stores_phase: bool,
    lock: Option<File>,
}

impl RunDirOwner {
    /// Creates and locks the directory of a new run, in the starting phase.
    ///
    /// # Errors
    /// When the directory cannot be created.
    pub fn create(directory: &RunDirectory) -> io::Result<Self> {
        fs::create_dir_all(directory.path())?;
        create_private_dir(&directory.internal_dir())?;
        let lock = File::create_new(directory.owner_lock_path())?;
        lock.lock()?;
        let phase = Phase::Active(Activity::Starting);
        store::write_phase(directory, &phase)?;
        Ok(Self::new(directory, phase, true, Some(lock)))
    }

    /// Locks a directory, or returns `None` if another process holds the lock. In three cases the owner is returned
    /// without a lock: the directory is read-only, its file system has no locks, or it may be a copy from another host.
    ///
    /// # Errors
    /// When the stored phase has an unknown format, or the run may be in progress on another host.
    pub fn try_claim(directory: &RunDirectory) -> io::Result<Option<Self>> {
        match store::other_writing_host(directory) {
            Some(host) => {
                Err(io::Error::other(format!("its run may be in progress on the host {host}")))
            }
            None => Self::try_claim_to_read(directory),
        }
    }

    /// Like [`Self::try_claim`], for a command that only reads. For the run of another host, it takes no lock and
    /// changes nothing.
    ///
    /// # Errors
    /// When the stored phase has an unknown format.
    pub fn try_claim_to_read(directory: &RunDirectory) -> io::Result<Option<Self>> {
        let phase = match store::other_active_host(directory) {
            None => return Self::try_take_over(directory),
            Some(host) if host.has_same_files => Phase::Active(Activity::Running),
            Some(_) => store::observe_phase(directory),
        };
        Ok(Some(Self::new(directory, phase, false, None)))
    }

    /// Like [`Self::try_claim`], but ignores other hosts. Use it when the user has confirmed that the run is no longer
    /// active elsewhere.
    ///
    /// # Errors
    /// When the stored phase has an unknown format.
    pub fn try_take_over(directory: &RunDirectory) -> io::Result<Option<Self>> {
        if store::observe_phase(directory).is_active() {
            return Ok(None);
        }
        let stores_phase = store::was_executed_in(directory);
        let path = directory.owner_lock_path();
        // A results directory may be untrusted, so never open a symlink or a pipe for writing.
        let is_regular_file = path.symlink_metadata().map_or(true, |metadata| metadata.is_file());
        let lock = if stores_phase && is_regular_file {
            File::options().create(true).append(true).open(path).ok()
        } else {
            File::open(directory.path().join(".")).ok()
        };
        let lock = match lock.as_ref().map(File::try_lock) {
            Some(Err(TryLockError::WouldBlock)) => return Ok(None),
            Some(Ok(())) => lock,
            Some(Err(TryLockError::Error(_))) | None => None,
        };
        let stored = store::read_stored_phase(directory)?;
        let phase = stored.clone().map_or_else(|| infer_phase(directory), Phase::after_owner_exit);
        if stores_phase && lock.is_some() && stored.as_ref() != Some(&phase) {
            // Update the stored phase: a stale active phase together with the new lock would make a dead run look
            // alive. Ignore errors, so that results stay readable on a full disk.
            let _ = store::write_phase(directory, &phase);
        }
        Ok(Some(Self::new(directory, phase, stores_phase, lock)))
    }

    /// Blocks until [`Self::try_claim`] succeeds.
    ///
    /// # Errors
    /// As for [`Self::try_claim`].
    pub fn claim(directory: &RunDirectory) -> io::Result<Self> {
        loop {
            match Self::try_claim(directory)? {
                Some(owner) => return Ok(owner),
                None => std::thread::sleep(CLAIM_INTERVAL),
            }
        }
    }

    /// An owner that takes no lock. For private temporary directories.
    pub fn unlocked(path: &Path) -> Self {
        Self::new(&RunDirectory::at(path), Phase::Ended, false, None)
    }

    /// Whether the lock is held. Without the lock, the ledger must not be opened, because opening it writes to its
    /// files.
    pub fn has_lock(&self) -> bool {
        self.0.lock.is_some()
    }

    fn new(directory: &RunDirectory, phase: Phase, stores_phase: bool, lock: Option<File>) -> Self {
        let directory = directory.clone();
        let phase = Mutex::new(phase);
        Self(Arc::new(Inner { directory, phase, stores_phase, lock }))
    }

    /// The directory.
    pub fn directory(&self) -> &RunDirectory {
        &self.0.directory
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        self.0.directory.path()
    }

    /// The phase of the run.
    pub fn phase(&self) -> Phase {
        self.0.phase.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Moves the run to another phase.
    ///
    /// # Errors
    /// When the phase cannot be stored. Other processes then still see the previous phase.
    pub fn enter_phase(&self, phase: Phase) -> io::Result<()> {
        let mut current = self.0.phase.lock().unwrap_or_else(PoisonError::into_inner);
        *current = phase;
        if self.0.stores_phase { store::write_phase(&self.0.directory, &current) } else { Ok(()) }
    }
}

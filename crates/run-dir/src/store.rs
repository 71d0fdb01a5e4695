//! Reads and writes `phase.json`, which records a run's phase in its hidden directory.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_files::{AtomicFile, read_at_most};
use multibeam_run_format::layout::RunDirectory;
use multibeam_text::with_hint;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::phase::Activity;
use crate::phase::Phase;
use crate::stored::infer_phase;

/// The version of the file.
const FORMAT: u32 = 1;

/// The largest file that is read.
const MAX_BYTES: u64 = 64 << 10;

#[derive(Serialize, Deserialize)]
struct PhaseFile<P> {
    format: u32,
    phase: P,
    /// The inode of the lock file that an active process holds. It differs in a copy of the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lock: Option<u64>,
    /// The host of an active process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    host: Option<Host>,
}

/// Another host, on which the process of a run may still be alive although this host sees no lock.
#[derive(Clone, Debug)]
pub struct OtherHost {
    /// The host's name.
    pub name: String,
    /// Whether the host is certain to write to this same directory. Otherwise this is a copy, or on a network drive
    /// that shows each client different inodes.
    pub has_same_files: bool,
}

/// The other host on which the run was last active. `None` if there is none, or if the file lock already tells this
/// host whether the run is alive.
pub fn other_active_host(directory: &RunDirectory) -> Option<OtherHost> {
    let json = read_file(&path(directory), MAX_BYTES)?;
    let PhaseFile::<IgnoredAny> { lock, host, .. } = serde_json::from_slice(&json).ok()?;
    let lock_file = directory.owner_lock_path();
    let host = host.filter(|host| !host.shares_locks(&lock_file) && !is_locked(&lock_file))?;
    Some(OtherHost { name: host.name, has_same_files: lock == lock_inode(directory) })
}

/// The name of another host that may still be writing to this very directory.
pub fn other_writing_host(directory: &RunDirectory) -> Option<String> {
    other_active_host(directory).filter(|host| host.has_same_files).map(|host| host.name)
}

/// The phase of the run in a directory. Without a readable `phase.json`, it is inferred from the other files.
pub fn observe_phase(directory: &RunDirectory) -> Phase {
    let stored = || read_stored_phase(directory).ok().flatten();
    loop {
        let before = stored();
        let phase = match before.clone() {
            Some(phase) if !phase.is_active() || is_locked(&directory.owner_lock_path()) => {
                return phase;
            }
            Some(phase) => phase.after_owner_exit(),
            None if is_locked(&directory.owner_lock_path()) => Phase::Active(Activity::Starting),
            None => infer_phase(directory),
        };
        // Retry if an owner changed the phase between the two reads.
        if stored() == before {
            return phase;
        }
    }
}

/// The stored phase; `None` if it is missing or damaged. Only another format is an error.
pub(crate) fn read_stored_phase(directory: &RunDirectory) -> io::Result<Option<Phase>> {
    let json = read_file(&path(directory), MAX_BYTES).unwrap_or_default();
    match serde_json::from_slice::<PhaseFile<IgnoredAny>>(&json) {
        Ok(PhaseFile { format, .. }) if format != FORMAT => Err(io::Error::other(with_hint(
            format!("expected format {FORMAT} in phase.json, found {format}"),
            "is it from a newer version of multibeam?",
        ))),
        _ => Ok(serde_json::from_slice(&json).ok().map(|PhaseFile { phase, .. }| phase)),
    }
}

pub(crate) fn write_phase(directory: &RunDirectory, phase: &Phase) -> io::Result<()> {
    let lock = match phase {
        Phase::Active(_) => lock_inode(directory),
        Phase::Died(_) => foreign_lock(directory),
        Phase::Prepared | Phase::Stopped | Phase::Cancelled { .. } | Phase::Ended => None,
    };
    AtomicFile::with_unique_temp(&path(directory)).write(serde_json::to_vec(&PhaseFile {
        format: FORMAT,
        phase,
        lock,
        host: phase.is_active().then(Host::current),
    })?)
}

/// Whether this host can tell if the run's process is alive. It cannot if the run is on another host, or if the
/// directory is a copy that was made before the run ended.
pub fn is_liveness_observable(directory: &RunDirectory) -> bool {
    // A different lock inode usually means a copy. But some network drives show each client different inodes, so a lock
    // that is visibly held counts as well.
    was_executed_in(directory)
        && other_active_host(directory).is_none()
        && (foreign_lock(directory).is_none() || observe_phase(directory).is_active())
}

/// The stored lock inode, if it differs from this directory's.
fn foreign_lock(directory: &RunDirectory) -> Option<u64> {
    let json = read_file(&path(directory), MAX_BYTES)?;
    let lock = serde_json::from_slice::<PhaseFile<IgnoredAny>>(&json).ok()?.lock;
    if lock == lock_inode(directory) { None } else { lock }
}

fn lock_inode(directory: &RunDirectory) -> Option<u64> {
    directory.owner_lock_path().metadata().ok().map(|lock| lock.ino())
}

/// The content of a regular file of at most `max` bytes.
pub(crate) fn read_file(path: &Path, max: u64) -> Option<Vec<u8>> {
    read_at_most(open_regular_file(path)?, max).ok()?
}

/// Opens a file, unless it is a pipe or a device, which may block.
pub(crate) fn open_regular_file(path: &Path) -> Option<File> {
    path.is_file().then(|| File::open(path).ok())?
}

pub(crate) fn is_locked(path: &Path) -> bool {
    open_regular_file(path)
        .is_some_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn path(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("phase.json")
}

/// Whether a run was executed in this directory. A run that was merged, downloaded, or run on services has only result
/// files.
pub fn was_executed_in(directory: &RunDirectory) -> bool {
    [directory.owner_lock_path(), directory.ledger(), directory.prepared_config_path()]
        .iter()
        .any(|path| path.exists())
}

//! Reads Multibeam runs from an archive, exactly as if it had been unpacked.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use multibeam_model::Timestamp;
use multibeam_reader::unpack::{MAX_NESTED_ARCHIVES, Unpacker, may_have_runs};
use multibeam_reader::{ReadError, Run, RunLocation, RunLocationKind, recorded};

/// All runs at `location`; `None` unless it is an archive that contains a Multibeam run.
pub(crate) fn read_archived_runs(
    location: &RunLocation,
    now: Timestamp,
) -> Result<Option<Vec<Run>>, ReadError> {
    unpack_and_read(location, &mut Unpacker::default(), 1, now)
}

/// Unpacks an archive into a temporary directory, and reads all runs in it, including those in nested archives. Returns
/// `None` if none of them is a Multibeam run ([`RunLocationKind::Own`]).
fn unpack_and_read(
    archive: &RunLocation,
    unpacker: &mut Unpacker,
    depth: usize,
    now: Timestamp,
) -> Result<Option<Vec<Run>>, ReadError> {
    let path = &archive.path;
    if archive.kind != RunLocationKind::File || !may_have_runs(path) {
        return Ok(None);
    }
    let io_error = |source| ReadError::Io { path: path.clone(), source };
    if depth > MAX_NESTED_ARCHIVES {
        return Err(io_error(io::Error::other("it is nested too deeply in archives")));
    }
    let scratch = ScratchDir::new().map_err(io_error)?;
    // Unpack into a subdirectory named after the archive. If a run's files are at the top level of the archive, that
    // subdirectory serves as the run's directory.
    let root = scratch.0.join(path.file_name().unwrap_or(Path::new("run").as_os_str()));
    fs::create_dir(&root).and_then(|()| unpacker.unpack(path, &root)).map_err(io_error)?;
    let mut discovered = match recorded::find(&root) {
        Err(ReadError::NoRuns { .. }) => return Ok(None),
        discovered => discovered?,
    };
    let (mut runs, mut has_multibeam_run) = (Vec::new(), false);
    for location in &discovered.places {
        let nested_runs = unpack_and_read(location, unpacker, depth + 1, now)?;
        has_multibeam_run |= nested_runs.is_some() || location.kind == RunLocationKind::Own;
        let read_single = || {
            recorded::read_with_metadata(location, now)
                .unwrap_or_else(|cause| location.placeholder_for_unreadable(cause, now))
        };
        runs.extend(nested_runs.unwrap_or_else(|| vec![read_single()]));
    }
    for run in &mut runs {
        let in_archive =
            |error| ReadError::InArchive { path: path.clone(), source: Box::new(error) };
        run.errors = run.errors.drain(..).map(in_archive).collect();
    }
    runs.iter_mut().take(1).for_each(|run| run.warnings.append(&mut discovered.warnings));
    Ok(has_multibeam_run.then_some(runs))
}

/// A private temporary directory. `tempfile` is avoided because this crate must not depend on randomness.
struct ScratchDir(PathBuf);

impl ScratchDir {
    fn new() -> io::Result<Self> {
        let mut number = 0_u64;
        loop {
            let path =
                std::env::temp_dir().join(format!("multibeam-{}-{number}", std::process::id()));
            match DirBuilder::new().mode(0o700).create(&path) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                created => return created.map(|()| Self(path)),
            }
        }
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

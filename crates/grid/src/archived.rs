//! Reads the runs of Multibeam in an archive, exactly as if it had been unpacked.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use multibeam_model::Timestamp;
use multibeam_reader::unpack::{MAX_NESTED, Unpacker, may_have_runs};
use multibeam_reader::{Place, PlaceKind, ReadError, Run, recorded};

/// All runs in a place, if that is an archive with a run of Multibeam.
pub(crate) fn runs(place: &Place, now: Timestamp) -> Result<Option<Vec<Run>>, ReadError> {
    read(place, &mut Unpacker::default(), 1, now)
}

fn read(
    archive: &Place,
    unpacker: &mut Unpacker,
    depth: usize,
    now: Timestamp,
) -> Result<Option<Vec<Run>>, ReadError> {
    let path = &archive.path;
    if archive.kind != PlaceKind::File || !may_have_runs(path) {
        return Ok(None);
    }
    let failed = |source| ReadError::Io { path: path.clone(), source };
    if depth > MAX_NESTED {
        return Err(failed(io::Error::other("it is nested too deeply in archives")));
    }
    let scratch = Scratch::new().map_err(failed)?;
    // The archive may have the files of one run without their directory.
    let root = scratch.0.join(path.file_name().unwrap_or(Path::new("run").as_os_str()));
    fs::create_dir(&root).and_then(|()| unpacker.unpack(path, &root)).map_err(failed)?;
    let mut found = match recorded::find(&root) {
        Err(ReadError::NoRuns { .. }) => return Ok(None),
        found => found?,
    };
    let (mut runs, mut has_own) = (Vec::new(), false);
    for place in &found.places {
        let inner = read(place, unpacker, depth + 1, now)?;
        has_own |= inner.is_some() || place.kind == PlaceKind::Own;
        let alone = || recorded::read(place, now).unwrap_or_else(|why| place.unreadable(why, now));
        runs.extend(inner.unwrap_or_else(|| vec![alone()]));
    }
    for run in &mut runs {
        let within = |error| ReadError::InArchive { path: path.clone(), source: Box::new(error) };
        run.errors = run.errors.drain(..).map(within).collect();
    }
    runs.iter_mut().take(1).for_each(|run| run.warnings.append(&mut found.warnings));
    Ok(has_own.then_some(runs))
}

/// A private temporary directory. `tempfile` needs random numbers, which this crate must not have.
struct Scratch(PathBuf);

impl Scratch {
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

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

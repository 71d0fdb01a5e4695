//! Reads the runs in an archive, exactly as if it had been unpacked.

use multibeam_model::Timestamp;
use multibeam_reader::unpack::UnpackedRuns;
use multibeam_reader::{ReadError, Run, RunLocation, RunLocationKind, recorded};

/// All runs at `archive`; `None` unless it is an archive that contains a Multibeam run, or several runs.
pub(crate) fn read_archived_runs(
    archive: &RunLocation,
    now: Timestamp,
) -> Result<Option<Vec<Run>>, ReadError> {
    let mut unpacked = UnpackedRuns::default();
    if archive.kind != RunLocationKind::File || !unpacked.add(archive)? {
        return Ok(None);
    }
    let in_archive =
        |error| ReadError::InArchive { path: archive.path.clone(), source: Box::new(error) };
    let runs = unpacked.locations.iter().map(|location| {
        let mut run = recorded::read_with_metadata(location, now)
            .unwrap_or_else(|cause| location.placeholder_for_unreadable(cause, now));
        run.errors = run.errors.drain(..).map(in_archive).collect();
        run.warnings.append(&mut unpacked.warnings);
        run
    });
    Ok(Some(runs.collect()))
}

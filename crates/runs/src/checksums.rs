//! Writes the checksums of a finished run's files, and removes checksums before files are regenerated from the ledger,
//! the run's database.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use multibeam_files::{WalkError, sha256, walk};
use multibeam_reader::checksums::{
    CHECKSUMS_FILE, COMMAND_JOB_FILE, Checksums, ERROR_MARKER_FILE, is_essential_file,
};
use multibeam_reader::{ReadError, RunResults};
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::expected::EXPECTED_JSON;
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::layout::{MATRIX_JUNIT, RUN_JSON, TIMELINE};
use multibeam_run_format::triage::TRIAGE_JSON;
use multibeam_shards::SHARD_JSON;
use multibeam_support::error::Error;
use multibeam_support::files::{write_atomically, write_error, write_file};

use crate::snapshots::SNAPSHOTS_DIR;

/// The checksummed files outside target directories. The HTML report, exports, and coverage data are excluded, because
/// they get rewritten.
pub(crate) const CHECKSUMMED_FILES: [&str; 10] = [
    EXPECTED_JSON,
    RUN_JSON,
    TRIAGE_JSON,
    TIMELINE,
    MATRIX_JUNIT,
    SHARD_JSON,
    MERGED_JSON,
    COMMAND_JOB_FILE,
    ERROR_MARKER_FILE,
    SNAPSHOTS_DIR,
];

/// Files with these characters in their names get no checksum. Such files must be renamed before they can be uploaded
/// as CI artifacts, and would then appear to be missing.
const UNPORTABLE_CHARS: [char; 8] = ['"', ':', '<', '>', '|', '*', '?', '\\'];

/// Whether the run's final checksums have been written, after which its files must not change. Also true if the
/// checksum file is unreadable.
pub(crate) fn has_final_checksums(run_dir: &Path) -> bool {
    Checksums::read(run_dir).map_or(true, |checksums| checksums.files.contains_key(RUN_JSON))
}

/// Verifies the checksums of a run's plugin results, which cannot be regenerated from the ledger.
pub(crate) fn verify_plugin_checksums(run_dir: &Path) -> Result<(), ReadError> {
    // A damaged checksum file is not an error here, because it is rewritten when the results are regenerated.
    let Ok(checksums) = Checksums::read(run_dir) else { return Ok(()) };
    checksums.check(|name| name.contains('/') && is_essential_file(name))
}

/// Gives a checksum to each file of a run that has none.
pub(crate) fn add_missing_checksums(
    dir_lock: &RunDirOwner,
    results: &RunResults,
) -> io::Result<()> {
    let run_dir = dir_lock.path();
    let mut checksums = Checksums::read(run_dir).map_err(io::Error::other)?;
    let targets = results.summary.targets.iter().map(|target| target.dir.as_str());
    let roots = CHECKSUMMED_FILES.into_iter().chain(targets).map(|name| run_dir.join(name));
    for root in roots.filter(|root| root.symlink_metadata().is_ok()) {
        let entries = walk(&root).min_depth(0).follow_root_links(false).into_iter();
        for entry in entries.filter_entry(|entry| entry.depth() == 0 || !entry.is_hidden()) {
            let entry = entry.map_err(WalkError::from)?;
            let name = entry.path().strip_prefix(run_dir).ok().and_then(Path::to_str);
            if let Some(name) = name.filter(|name| entry.file_type().is_file() && is_portable(name))
                && !checksums.files.contains_key(name)
            {
                checksums.files.insert(name.to_owned(), sha256(File::open(entry.path())?)?);
            }
        }
    }
    write_checksum_file(run_dir, &checksums)
}

fn is_portable(name: &str) -> bool {
    !name
        .contains(|character: char| character.is_control() || UNPORTABLE_CHARS.contains(&character))
}

/// Removes the checksums of the files that are about to be regenerated from the ledger of run `id`. Plugin, job, and
/// snapshot files are not in the ledger, so they keep their checksums, and damage stays detectable.
pub(crate) fn remove_regenerated_checksums(dir_lock: &RunDirOwner, id: &str) -> io::Result<()> {
    let run_dir = dir_lock.path();
    if let Ok(mut checksums) = Checksums::read(run_dir)
        && run_dir.ends_with(id)
        && !checksums.files.is_empty()
    {
        let keeps_checksum = |name: &str| {
            is_essential_file(name)
                || [EXPECTED_JSON, SHARD_JSON, TRIAGE_JSON].contains(&name)
                || name.starts_with(SNAPSHOTS_DIR)
        };
        checksums.files.retain(|name, _| name != RUN_JSON && keeps_checksum(name));
        write_checksum_file(run_dir, &checksums)
    } else if run_dir.join(CHECKSUMS_FILE).exists() {
        fs::remove_file(run_dir.join(CHECKSUMS_FILE))
    } else {
        Ok(())
    }
}

/// Deletes the checksum file and the error marker before a run resumes. Errors are ignored: if the directory is not
/// writable, writing the results reports that later.
pub fn clear_checksums_and_error_marker(dir_lock: &RunDirOwner) {
    for name in [CHECKSUMS_FILE, ERROR_MARKER_FILE] {
        let _ = fs::remove_file(dir_lock.path().join(name));
    }
}

/// Writes a file of a run. If the run already has checksums, the file's checksum is added to them.
pub fn write_with_checksum(dir_lock: &RunDirOwner, name: &str, bytes: &[u8]) -> Result<(), Error> {
    let run_dir = dir_lock.path();
    let mut checksums = Checksums::read(run_dir)?;
    write_file(&run_dir.join(name), bytes)?;
    if checksums.files.is_empty() {
        return Ok(());
    }
    let write_result = sha256(bytes).and_then(|sum| {
        checksums.files.insert(name.to_owned(), sum);
        write_checksum_file(run_dir, &checksums)
    });
    write_result.map_err(|error| write_error(&run_dir.join(CHECKSUMS_FILE), error))
}

fn write_checksum_file(run_dir: &Path, checksums: &Checksums) -> io::Result<()> {
    write_atomically(&run_dir.join(CHECKSUMS_FILE), |out| write!(out, "{checksums}"))
}

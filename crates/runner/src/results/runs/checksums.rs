//! Writes the checksums of a run's files when it has ended, and takes them back before the files change again.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use multibeam_reader::checksums::{CHECKSUMS, COMMAND, Checksums, ERROR_MARK, is_needed, sha256};
use multibeam_reader::{ReadError, RunResults};
use multibeam_results::expected::EXPECTED_JSON;
use multibeam_results::layout::{MATRIX_JUNIT, RUN_JSON, TIMELINE};
use multibeam_results::triage::TRIAGE_JSON;
use multibeam_shards::{MERGED_JSON, SHARD_JSON};
use multibeam_state::Owner;

use crate::addons::snapshot::SNAPSHOTS;
use crate::support::error::Error;
use crate::support::files::{unwritten, write_beside, write_file};

/// The files with checksums, besides those of targets. The page, exports, and coverage have none: they get rewritten.
const LISTED: [&str; 10] = [
    EXPECTED_JSON,
    RUN_JSON,
    TRIAGE_JSON,
    TIMELINE,
    MATRIX_JUNIT,
    SHARD_JSON,
    MERGED_JSON,
    COMMAND,
    ERROR_MARK,
    SNAPSHOTS,
];

/// Files with these in their names get no checksum: they are renamed on their way into the artifacts of a CI job.
const UNPORTABLE: [char; 8] = ['"', ':', '<', '>', '|', '*', '?', '\\'];

/// Whether the run in a directory has its checksums. Then its files must not change.
pub(crate) fn is_sealed(run: &Path) -> bool {
    Checksums::read(run).map_or(true, |checksums| checksums.files.contains_key(RUN_JSON))
}

/// Compares the results of a run's plugins with their checksums. Its ledger knows nothing of them.
pub(crate) fn check_plugins(run: &Path) -> Result<(), ReadError> {
    // A damaged list is written anew with the other files.
    let Ok(checksums) = Checksums::read(run) else { return Ok(()) };
    checksums.check(|name| name.contains('/') && is_needed(name))
}

/// Gives a checksum to each file of a run that has none.
pub(crate) fn seal(owner: &Owner, found: &RunResults) -> io::Result<()> {
    let run = owner.path();
    let mut checksums = Checksums::read(run).map_err(io::Error::other)?;
    let targets = found.summary.targets.iter().map(|target| target.dir.as_str());
    let mut open = Vec::from_iter(LISTED.into_iter().chain(targets).map(str::to_owned));
    while let Some(name) = open.pop() {
        let path = run.join(&name);
        let Ok(metadata) = path.symlink_metadata() else { continue };
        if metadata.is_dir() {
            for entry in fs::read_dir(&path)? {
                let entry = entry?.file_name();
                let entry = entry.to_str().filter(|entry| !entry.starts_with('.'));
                open.extend(entry.map(|entry| format!("{name}/{entry}")));
            }
        } else if metadata.is_file() && is_portable(&name) && !checksums.files.contains_key(&name) {
            checksums.files.insert(name, sha256(File::open(path)?)?);
        }
    }
    write(run, &checksums)
}

fn is_portable(name: &str) -> bool {
    !name.contains(|sign: char| sign.is_control() || UNPORTABLE.contains(&sign))
}

/// Takes back the checksums in a directory that is about to get the files of the run `id` from its ledger. The ledger
/// has nothing of plugins, jobs, and snapshots, so damage to their files must still show afterwards.
pub(crate) fn unseal(owner: &Owner, id: &str) -> io::Result<()> {
    let run = owner.path();
    match Checksums::read(run) {
        Ok(mut checksums) if run.ends_with(id) && !checksums.files.is_empty() => {
            let stays = |name: &str| {
                is_needed(name)
                    || [EXPECTED_JSON, SHARD_JSON, TRIAGE_JSON].contains(&name)
                    || name.starts_with(SNAPSHOTS)
            };
            checksums.files.retain(|name, _| name != RUN_JSON && stays(name));
            write(run, &checksums)
        }
        _ if run.join(CHECKSUMS).exists() => fs::remove_file(run.join(CHECKSUMS)),
        _ => Ok(()),
    }
}

/// Removes what says how a run has ended, because it goes on. If that fails, the run cannot write its results either.
pub(crate) fn reopen(owner: &Owner) {
    for name in [CHECKSUMS, ERROR_MARK] {
        let _ = fs::remove_file(owner.path().join(name));
    }
}

/// Writes a file of a run, and its checksum if the run has any.
pub(crate) fn write_listed(owner: &Owner, name: &str, bytes: &[u8]) -> Result<(), Error> {
    let run = owner.path();
    let mut checksums = Checksums::read(run)?;
    write_file(&run.join(name), bytes)?;
    if checksums.files.is_empty() {
        return Ok(());
    }
    let written = sha256(bytes).and_then(|sum| {
        checksums.files.insert(name.to_owned(), sum);
        write(run, &checksums)
    });
    written.map_err(|error| unwritten(&run.join(CHECKSUMS), error))
}

fn write(run: &Path, checksums: &Checksums) -> io::Result<()> {
    write_beside(&run.join(CHECKSUMS), |out| write!(out, "{checksums}"))
}

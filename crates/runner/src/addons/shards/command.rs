//! The file in which a `ginkgo` command tells `merge` how it has ended. It lies beside the command's runs, and each of
//! them has a copy, because some jobs keep only their runs.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_reader::checksums::{COMMAND, sha256};
use multibeam_reader::limits::SUMMARY;
use multibeam_results::layout::RunDirectory;
use multibeam_shards::command::CommandRecord;
use multibeam_shards::{FORMAT, RecordError, Shard};
use multibeam_state::Owner;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::cover::{COVER_PROFILE, profile_beside};
use crate::results::runs::checksums::write_listed;
use crate::run::Outcome;
use crate::support::clock::go_now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{read, write_file, write_whole};

/// The end of the name of such a file.
const ENDING: &str = ".job";

/// The content of the file. It lies outside of all runs, so it has its own checksum.
#[derive(Serialize, Deserialize)]
struct Stored {
    format: u32,
    sha256: String,
    command: Box<RawValue>,
}

/// Keeps the record of a command up to date. Until [`Self::end`], it says that the command was killed.
#[derive(Debug)]
pub struct Recorder {
    record: CommandRecord,
    results: PathBuf,
    /// The names of the runs that have failed.
    failed: Vec<String>,
    last_run: Option<String>,
}

impl Recorder {
    /// Begins a record in a results directory. `key` is the same for all tries of the command; only its hash is kept.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn begin(results: PathBuf, key: &str, shard: Option<Shard>) -> Result<Self, Error> {
        let key = sha256(key.as_bytes()).or_fail(ErrorKind::Environment)?;
        // Many jobs start in the same second, and their files may be put into one directory.
        let id = format!("{}-{}", multibeam_coordinator::new_run_id(), &key[..8]);
        let record = CommandRecord::new(id, key, shard, go_now());
        let recorder = Self { record, results, failed: Vec::new(), last_run: None };
        recorder.write(None).map(|()| recorder)
    }

    /// Adds a run that has ended.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn add_run(&mut self, outcome: &Outcome, has_passed: bool) -> Result<(), Error> {
        let (id, name) = (&outcome.summary.run, &outcome.summary.name);
        if self.failed.contains(name) {
            // `merge` would take the second run for a repetition.
            self.add_failure(format!("{name} has failed, and the same command ran it again"));
        }
        self.failed.extend((!has_passed).then(|| name.clone()));
        self.record.runs.insert(id.clone(), has_passed);
        self.last_run = Some(id.clone());
        self.write([id])
    }

    /// Keeps the coverage profile of the whole command for `merge`. It goes into the last run, or else beside the record.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn add_profile(&mut self, profile: &str) -> Result<(), Error> {
        if let Some(run) = &self.last_run {
            return write_listed(&self.own(run)?, COVER_PROFILE, profile.as_bytes());
        }
        self.record.profile = Some(sha256(profile.as_bytes()).or_fail(ErrorKind::Environment)?);
        write_file(&profile_beside(&self.path()), profile.as_bytes())
    }

    /// Adds a failure that no run shows. The text goes into results, so it must not quote arguments or output.
    pub fn add_failure(&mut self, failure: String) {
        self.record.failures.push(failure);
    }

    /// Whether the record explains a failure of the command.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        !self.failed.is_empty() || !self.record.failures.is_empty()
    }

    /// Says that the command has ended.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn end(mut self) -> Result<(), Error> {
        self.record.ended = Some(go_now());
        self.write(self.record.runs.keys())
    }

    /// Writes the copies in these runs, and then the record.
    fn write<'a>(&self, runs: impl IntoIterator<Item = &'a String>) -> Result<(), Error> {
        let bytes = encode(&self.record).or_fail(ErrorKind::Environment)?;
        for run in runs {
            write_listed(&self.own(run)?, COMMAND, &bytes)?;
        }
        write_whole(&self.path(), |out| Ok(out.write_all(&bytes)?))
    }

    fn own(&self, run: &str) -> Result<Owner, Error> {
        Owner::claim(&RunDirectory::new(&self.results, run)).or_fail(ErrorKind::Environment)
    }

    fn path(&self) -> PathBuf {
        self.results.join(format!("{}{ENDING}", self.record.id))
    }
}

fn encode(record: &CommandRecord) -> io::Result<Vec<u8>> {
    let command = to_raw_value(record)?;
    let sha256 = sha256(command.get().as_bytes())?;
    Ok(serde_json::to_vec(&Stored { format: FORMAT, sha256, command })?)
}

/// Whether a file is named like a record. Artifacts may have the `.job` files of other tools.
pub(super) fn is_record(name: &str) -> bool {
    let is_id = |id: &str| {
        let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit());
        id.split('-').count() == 4 && id.split('-').all(is_digits)
    };
    name == COMMAND || name.strip_suffix(ENDING).is_some_and(is_id)
}

/// Reads a record.
pub(super) fn read_record(path: &Path) -> io::Result<CommandRecord> {
    let stored: Stored = serde_json::from_slice(&read(path, SUMMARY as usize)?)?;
    if stored.format != FORMAT {
        return Err(io::Error::other(RecordError::Format(stored.format)));
    } else if sha256(stored.command.get().as_bytes())? != stored.sha256 {
        return Err(io::Error::other("it does not match its checksum"));
    }
    Ok(serde_json::from_str(stored.command.get())?)
}

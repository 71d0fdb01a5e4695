//! The command record: a file that tells `multibeam merge` how a `multibeam ginkgo` command finished. The record is
//! stored next to the command's run directories, and copied into each of them, because some CI jobs upload only run
//! directories.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use multibeam_files::sha256;
use multibeam_reader::checksums::COMMAND_JOB_FILE;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::checksums::write_with_checksum;
use multibeam_shards::command::CommandRecord;
use multibeam_shards::{FORMAT, RecordError, Shard};
use multibeam_support::clock::now_as_go_time;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::{read_limited, write_creating_dirs, write_file};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::cover_profiles::{COVER_PROFILE_FILE, standalone_profile_path};
use crate::run::Outcome;

const RECORD_SUFFIX: &str = ".job";

/// The content of a record file. The file carries its own checksum, because it is also stored outside the run
/// directories, where no run's checksum list covers it.
#[derive(Serialize, Deserialize)]
struct RecordFile {
    format: u32,
    sha256: String,
    command: Box<RawValue>,
}

/// Keeps the record of a command up to date. The record has no end time until [`Self::finish`], so `multibeam merge`
/// can tell when the command was killed.
#[derive(Debug)]
pub struct CommandRecorder {
    record: CommandRecord,
    results_dir: PathBuf,
    /// The names of the runs that have failed.
    failed_runs: Vec<String>,
    last_run: Option<String>,
}

impl CommandRecorder {
    /// Creates a record in a results directory. `key` identifies the command across its attempts; only its hash is
    /// stored.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn start(results_dir: PathBuf, key: &str, shard: Option<Shard>) -> Result<Self, Error> {
        let key = sha256(key.as_bytes()).or_fail(ErrorKind::Environment)?;
        // A run id alone may not be unique: many CI jobs start in the same second, and their files may be collected in
        // one directory. So append part of the key's hash.
        let id = format!("{}-{}", multibeam_coordinator::new_run_id(), &key[..8]);
        let record = CommandRecord::new(id, key, shard, now_as_go_time());
        let recorder = Self { record, results_dir, failed_runs: Vec::new(), last_run: None };
        recorder.write(None).map(|()| recorder)
    }

    /// Adds a run that has ended.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn add_run(&mut self, outcome: &Outcome, has_passed: bool) -> Result<(), Error> {
        let id = &outcome.summary.run;
        let name = &outcome.summary.name;
        if self.failed_runs.contains(name) {
            // Record the earlier failure separately. Otherwise `merge` would treat this run as a CI retry of the failed
            // run with the same name, and discard that failure.
            self.add_failure(format!("{name} has failed, and the same command ran it again"));
        }
        if !has_passed {
            self.failed_runs.push(name.clone());
        }
        self.record.passed_by_run.insert(id.clone(), has_passed);
        self.last_run = Some(id.clone());
        self.write([id])
    }

    /// Saves the Go coverage profile of the whole command for `merge`. The profile goes into the directory of the last
    /// run, or next to the record file if the command started no run.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn save_coverage_profile(&mut self, profile: &str) -> Result<(), Error> {
        if let Some(run) = &self.last_run {
            return write_with_checksum(
                &self.lock_run(run)?,
                COVER_PROFILE_FILE,
                profile.as_bytes(),
            );
        }
        self.record.coverage_profile_sha256 =
            Some(sha256(profile.as_bytes()).or_fail(ErrorKind::Environment)?);
        write_file(&standalone_profile_path(&self.path()), profile.as_bytes())
    }

    /// Adds a failure that happened outside any run. The text is published with the results, so it must not quote
    /// arguments or output.
    pub fn add_failure(&mut self, failure: String) {
        self.record.failures.push(failure);
    }

    /// Whether any failure has been recorded, either a failed run or a failure outside any run.
    pub fn has_failure(&self) -> bool {
        !self.failed_runs.is_empty() || !self.record.failures.is_empty()
    }

    /// Records that the command has finished.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn finish(mut self) -> Result<(), Error> {
        self.record.ended = Some(now_as_go_time());
        self.write(self.record.passed_by_run.keys())
    }

    /// Writes a copy of the record into each of `runs`, and then the record file itself.
    fn write<'a>(&self, runs: impl IntoIterator<Item = &'a String>) -> Result<(), Error> {
        let bytes = encode(&self.record).or_fail(ErrorKind::Environment)?;
        for run in runs {
            write_with_checksum(&self.lock_run(run)?, COMMAND_JOB_FILE, &bytes)?;
        }
        write_creating_dirs(&self.path(), |out| Ok(out.write_all(&bytes)?))
    }

    fn lock_run(&self, run: &str) -> Result<RunDirOwner, Error> {
        RunDirOwner::claim(&RunDirectory::new(&self.results_dir, run))
            .or_fail(ErrorKind::Environment)
    }

    fn path(&self) -> PathBuf {
        self.results_dir.join(format!("{}{RECORD_SUFFIX}", self.record.id))
    }
}

fn encode(record: &CommandRecord) -> io::Result<Vec<u8>> {
    let command = to_raw_value(record)?;
    let sha256 = sha256(command.get().as_bytes())?;
    Ok(serde_json::to_vec(&RecordFile { format: FORMAT, sha256, command })?)
}

/// Whether a file is named like a command record. CI artifacts may also contain the `.job` files of other tools.
pub(super) fn is_command_record_name(name: &str) -> bool {
    let is_id = |id: &str| {
        let is_hex = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit());
        id.split('-').count() == 4 && id.split('-').all(is_hex)
    };
    name == COMMAND_JOB_FILE || name.strip_suffix(RECORD_SUFFIX).is_some_and(is_id)
}

/// Reads a record, and verifies its format and checksum.
pub(super) fn read_command_record(path: &Path) -> io::Result<CommandRecord> {
    let record_file: RecordFile =
        serde_json::from_slice(&read_limited(path, MAX_SUMMARY_BYTES as usize)?)?;
    if record_file.format != FORMAT {
        return Err(io::Error::other(RecordError::Format(record_file.format)));
    } else if sha256(record_file.command.get().as_bytes())? != record_file.sha256 {
        return Err(io::Error::other("it does not match its checksum"));
    }
    Ok(serde_json::from_str(record_file.command.get())?)
}

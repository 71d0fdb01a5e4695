//! Checks the integrity of an aggregator's data directory.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_files::{WalkError, walk};
use multibeam_ledger::Ledger;
use multibeam_ledger::node::disk::{LogEntry, NodeId};

use super::dir::{DataDirectory, io_error, remove_directory};
use super::disk::Disk;
use super::durable::Store;
use super::engine::ObjectLookup;
use super::{PeerIdentities, StoreError};

/// How many findings are listed. Further ones are only counted.
const MAX_FINDINGS: usize = 200;

/// The content of a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The member that the directory belongs to; `None` if it is new.
    pub node: Option<NodeId>,
    /// The member's group.
    pub group: Option<String>,
    /// The log index of the snapshot.
    pub base: u64,
    /// The log's first index.
    pub first: u64,
    /// The log's last index; less than `first` if it is empty.
    pub last: u64,
    /// The last index known to be committed.
    pub committed: u64,
    /// How many entries the log has.
    pub entries: u64,
    /// How many older entries are kept for their payloads.
    pub kept: u64,
    /// The total size of the log's entries and the kept ones, in bytes.
    pub bytes: u64,
    /// The size of the snapshot, in bytes.
    pub state_bytes: u64,
}

/// The result of [`check`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// A summary of the directory's readable contents.
    pub summary: Summary,
    /// One line for each problem. Empty if the directory is intact.
    pub findings: Vec<String>,
    /// How many findings were left out because the list was full.
    pub more: u64,
}

/// Reads everything in `dir` and reports any damage, without changing the data. The storage engine repairs files when
/// it opens them, so the check runs on a temporary copy in the subdirectory `CHECK`. The disk must have space for that
/// copy.
/// # Errors
/// If the directory is in use, has another format, contains no ledger, or lacks space for the copy. Damage is reported
/// as a finding, not as an error.
pub fn check(dir: &Path) -> Result<Report, StoreError> {
    let original = DataDirectory::open_existing(dir)?;
    let copy = TempCopy::new(dir)?;
    let mut report = Report::default();
    match Store::open_existing(&copy.0) {
        Ok(store) => report.verify_store(&store),
        Err(StoreError::Damaged { what: problem, .. }) => report.add_finding(problem),
        Err(StoreError::Engine(e)) => report.add_finding(e.to_string()),
        Err(error) => return Err(error),
    }
    if PeerIdentities::exist_in(dir)
        && let Err(error) = PeerIdentities::open(dir)
    {
        report.add_error(error);
    }
    drop(copy);
    drop(original);
    Ok(report)
}

impl Report {
    /// Whether no damage was found.
    pub fn is_intact(&self) -> bool {
        self.findings.is_empty()
    }

    pub(super) fn add_finding(&mut self, problem: String) {
        if self.findings.len() < MAX_FINDINGS {
            self.findings.push(problem);
        } else {
            self.more += 1;
        }
    }

    fn add_error(&mut self, error: StoreError) {
        self.add_finding(match error {
            StoreError::Damaged { what: problem, .. } => problem,
            error => error.to_string(),
        });
    }

    /// Verifies the snapshot and all entries of an open store, holding one entry in memory at a time.
    pub(super) fn verify_store(&mut self, store: &Store) {
        self.summary = store.summary();
        let record = &store.metadata.root_record;
        let mut ledger = None;
        match store.recovered() {
            Ok(recovered) if recovered.base.index > 0 => {
                self.summary.state_bytes = recovered.state.len() as u64;
                match Ledger::from_snapshot(&recovered.state) {
                    Ok(state) => ledger = Some(state),
                    Err(e) => self.add_finding(format!("the state at {}: {e}", record.base.index)),
                }
            }
            Ok(_) => {}
            Err(error) => self.add_error(error),
        }
        for (generation, index) in store.metadata.kept_entries.iter() {
            match store.kept_entry(generation, index) {
                Ok(entry) => self.summary.bytes += entry.data.len() as u64,
                Err(error) => self.add_error(error),
            }
        }
        for index in record.start.first.max(1)..=record.last {
            match store.reader.read(index) {
                Ok(Some(entry)) => self.summary.bytes += entry.data.len() as u64,
                Ok(None) => self.add_finding(format!("entry {index} is missing")),
                Err(error) => self.add_error(error),
            }
        }
        // Check that every payload from before the log's start is still stored. Payloads within the log were checked
        // above.
        let payloads = ledger.map(|ledger| ledger.payload_log_indexes(..record.start.first));
        for index in payloads.into_iter().flatten() {
            if store.metadata.kept_entries.newest_generation_of(index).is_none() {
                self.add_finding(format!(
                    "entry {index} is missing, but the state refers to its payload"
                ));
            }
        }
    }
}

impl Store {
    /// Summarizes the store from its metadata alone. The byte counts are left at 0.
    pub(super) fn summary(&self) -> Summary {
        let record = &self.metadata.root_record;
        Summary {
            node: record.identity.as_ref().map(|identity| identity.node),
            group: record.identity.as_ref().map(|identity| identity.group.clone()),
            base: record.base.index,
            first: record.start.first,
            last: record.last,
            committed: record.hard.commit.max(record.base.index),
            entries: (record.last + 1).saturating_sub(record.start.first.max(1)),
            kept: self.metadata.kept_entries.len() as u64,
            bytes: 0,
            state_bytes: 0,
        }
    }

    /// Reads an entry from before the log's start that is kept for its payload.
    pub(super) fn kept_entry(&self, generation: u32, index: u64) -> Result<LogEntry, StoreError> {
        let engine = &self.writer.engine;
        let problem = match engine.read_frame(generation, index)? {
            ObjectLookup::Intact(frame) => match frame.entry(index) {
                Some(entry) => return Ok(entry.clone()),
                None => "is missing",
            },
            ObjectLookup::Missing => "is missing",
            ObjectLookup::Corrupt(problem) => problem,
        };
        Err(engine.corruption_error(format!("entry {index} {problem}")))
    }
}

/// A copy of a store, removed when it is dropped.
struct TempCopy(PathBuf);

impl TempCopy {
    fn new(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join("CHECK");
        // Remove any copy left by an earlier check that was killed.
        remove_directory(&path)?;
        multibeam_files::create_private_dir(&path).map_err(|e| io_error("create", &path, e))?;
        let copy = Self(path);
        for part in ["FORMAT", "MARK", "log"] {
            copy_all(&dir.join(part), &copy.0.join(part))?;
        }
        Ok(copy)
    }
}

impl Drop for TempCopy {
    fn drop(&mut self) {
        // If removal fails, the next check removes the copy.
        let _ = remove_directory(&self.0);
    }
}

fn copy_all(from: &Path, to: &Path) -> Result<(), StoreError> {
    let parent = to.parent().unwrap_or(to);
    fs::create_dir_all(parent).map_err(|e| io_error("create", parent, e))?;
    // A missing file is reported when the copy is opened.
    if !from.try_exists().map_err(|e| io_error("read", from, e))? {
        return Ok(());
    }
    for entry in walk(from).min_depth(0).follow_links(true) {
        let entry =
            entry.map_err(WalkError::from).map_err(|e| io_error("read", &e.path, e.source))?;
        let to = if entry.depth() == 0 { to.to_owned() } else { to.join(entry.relative_path()) };
        if entry.file_type().is_dir() {
            fs::create_dir_all(&to).map_err(|e| io_error("create", &to, e))?;
        } else {
            fs::copy(entry.path(), &to).map_err(|e| io_error("write", &to, e))?;
        }
    }
    Ok(())
}

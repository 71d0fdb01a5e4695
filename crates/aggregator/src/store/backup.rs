//! Backs up an aggregator's data directory or its running ledger as one stream, and restores it.

use std::fs;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;

use multibeam_ledger::Ledger;
use multibeam_ledger::node::disk::{HardState, LogEntry, LogStart, NodeId, ReadLog, SnapshotBase};

use super::StoreError;
use super::backup_format::{self, Frame, Header, Trailer, bad_backup};
use super::check::{Report, Summary};
use super::dir::io_error;
use super::disk::{Disk, Identity};
use super::durable::Store;
use super::engine::{self, Batch};
use super::entry_set::EntrySet;
use super::layout::FIRST_GENERATION;
use super::metadata::StoreMetadata;

/// Writes everything in `dir` to `out`: the member's identity, the snapshot, terms and votes, the log, and older
/// entries that are kept for their payloads. The node must not be running. Damaged data causes an error.
///
/// # Errors
/// If the directory is in use, new, or damaged, or `out` fails.
pub fn backup(dir: &Path, out: impl Write) -> Result<Summary, StoreError> {
    let store = Store::open_existing(dir)?;
    let never_used_error = || StoreError::Fresh { dir: dir.to_owned() };
    let record = &store.metadata.root_record;
    let header = Header {
        identity: record.identity.clone().ok_or_else(never_used_error)?,
        base: record.base.clone(),
        hard: record.hard,
        start: record.start,
        last: record.last,
    };
    let mut out = backup_format::Writer::new(out)?;
    out.write_header(&header)?;
    let mut summary = store.summary();
    let state = store.recovered()?.state;
    out.write_state(&state)?;
    summary.state_bytes = state.len() as u64;
    drop(state);
    for (generation, index) in store.metadata.kept_entries.iter() {
        let entry = store.kept_entry(generation, index)?;
        summary.bytes += entry.data.len() as u64;
        out.write_kept_entry(&entry)?;
    }
    for index in record.start.first..=record.last {
        let missing = || store.writer.engine.corruption_error(format!("entry {index} is missing"));
        let entry = store.reader.read(index)?.ok_or_else(missing)?;
        summary.bytes += entry.data.len() as u64;
        out.write_log_entry(&entry)?;
    }
    out.write_trailer(&Trailer {
        state_bytes: summary.state_bytes,
        kept_entries: summary.kept,
        log_entries: summary.entries,
    })?;
    Ok(summary)
}

/// The state of a running ledger at one entry of its log.
pub(crate) struct LiveBackup<L> {
    pub(crate) base: SnapshotBase,
    pub(crate) ledger: Ledger,
    /// The last entry to include after the state.
    pub(crate) last: u64,
    /// The newest term that the member knows.
    pub(crate) term: u64,
    pub(crate) log: L,
}

impl<L: ReadLog> LiveBackup<L> {
    /// Writes the backup of a member that has just compacted its log. This blocks, but not the ledger. It fails
    /// if the ledger deletes a payload before it is written.
    pub(crate) fn write(self, identity: Identity, out: impl Write) -> Result<(), StoreError> {
        let Self { base, ledger, last, term, log } = self;
        let read = |index| {
            let expired = || format!("entry {index} was deleted meanwhile").into();
            let entry = log.entry(index).and_then(|entry| entry.ok_or_else(expired));
            entry.map_err(|error| backup_format::write_error(io::Error::other(error)))
        };
        let hard = HardState { term, vote: 0, commit: base.index };
        let start = LogStart { first: base.index + 1, before: base.term };
        let mut out = backup_format::Writer::new(out)?;
        out.write_header(&Header { identity, base, hard, start, last })?;
        (start.first..=last).try_for_each(|index| out.write_log_entry(&read(index)?))?;
        let payloads = ledger.payload_log_indexes(..);
        // The newest come first, because the runs that are under way keep replacing some of theirs.
        payloads.iter().rev().try_for_each(|index| out.write_kept_entry(&read(*index)?))?;
        let state = ledger.snapshot();
        out.write_state(&state)?;
        let state_bytes = state.len() as u64;
        let kept_entries = payloads.len() as u64;
        out.write_trailer(&Trailer { state_bytes, kept_entries, log_entries: last - hard.commit })
    }
}

/// Restores a backup into `dir`, which must be empty or not exist. `as_node` overrides the backed-up node id. The
/// directory cannot be opened until all restored data is durable and verified.
///
/// A restored node has forgotten any Raft votes and acknowledgements that it gave after the backup. So unless the whole
/// group restarts from one backup, the node must not rejoin under its old id. Remove that member and add a new one, or
/// use [`super::recover_as_single_member`].
///
/// # Errors
/// If the directory is not empty, the backup is damaged or incomplete, `as_node` is no member, or the storage fails.
pub fn restore(
    input: impl Read,
    dir: &Path,
    as_node: Option<NodeId>,
) -> Result<Summary, StoreError> {
    if fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(StoreError::NotEmpty { dir: dir.to_owned() });
    }
    let mut input = backup_format::Reader::new(input)?;
    let Frame::Header(header) = input.read_frame()? else {
        return Err(bad_backup("it does not begin with its header"));
    };
    let node = as_node.unwrap_or(header.identity.node);
    let identity = Identity { node, group: header.identity.group.clone() };
    let mut store = Store::begin_restore(dir)?;
    let metadata = store.import_backup(&mut input, &header, &identity)?;
    input.finish()?;
    if let Some(problem) = metadata.root_record.inconsistency() {
        return Err(bad_backup(problem));
    }
    store.commit_restored(metadata)?;
    drop(store);
    let store = Store::open_restored(dir)?;
    let mut report = Report::default();
    report.verify_store(&store);
    if let Some(problem) = report.findings.into_iter().next() {
        return Err(StoreError::Damaged { dir: dir.to_owned(), what: problem });
    }
    if let Some(node) = as_node
        && let Some(members) = store.members()?.filter(|members| !members.contains_key(&node))
    {
        drop(store);
        empty_directory(dir).map_err(|error| io_error("empty", dir, error))?;
        let members = members.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        return Err(StoreError::NoMember { node: node.0, members });
    }
    store.end_restore()?;
    Ok(report.summary)
}

/// The directory itself stays, because it may be a mount point.
fn empty_directory(dir: &Path) -> io::Result<()> {
    fs::read_dir(dir)?.try_for_each(|entry| match entry?.path() {
        path if path.is_dir() => fs::remove_dir_all(path),
        path => fs::remove_file(path),
    })
}

/// The data read from a backup so far.
#[derive(Default)]
struct RestoreProgress {
    state: Vec<u8>,
    /// The indexes of the entries from before the log's start that are kept for their payloads.
    kept: Vec<u64>,
    unflushed_bytes: usize,
    totals: Trailer,
}

impl Store {
    /// Copies a backup's entries and snapshot into the store, and checks the totals in its trailer. Returns the
    /// metadata, which the caller must commit.
    fn import_backup(
        &mut self,
        input: &mut backup_format::Reader<impl Read>,
        header: &Header,
        identity: &Identity,
    ) -> Result<StoreMetadata, StoreError> {
        let mut metadata = StoreMetadata::default();
        metadata.initialize(identity, &header.base, FIRST_GENERATION);
        metadata.root_record.hard = header.hard;
        metadata.root_record.start = header.start;
        metadata.root_record.last = header.start.first.saturating_sub(1);
        let mut progress = RestoreProgress::default();
        loop {
            match input.read_frame()? {
                Frame::Header(_) => return Err(bad_backup("it has two headers")),
                Frame::State(piece) => progress.state.extend_from_slice(&piece),
                Frame::Kept(entry) => {
                    if entry.index >= header.start.first {
                        return Err(bad_backup("an entry is not where it belongs"));
                    }
                    self.import_entry(&entry, &mut progress)?;
                    progress.kept.push(entry.index);
                }
                Frame::Entry(entry) => {
                    if !metadata.root_record.append(entry.index, entry.term) {
                        return Err(bad_backup("an entry is not where it belongs"));
                    }
                    self.import_entry(&entry, &mut progress)?;
                    progress.totals.log_entries += 1;
                }
                Frame::End(expected) => {
                    let actual = Trailer {
                        state_bytes: progress.state.len() as u64,
                        kept_entries: progress.kept.len() as u64,
                        log_entries: progress.totals.log_entries,
                    };
                    if expected != actual
                        || metadata.root_record.last.max(header.base.index) != header.last
                    {
                        return Err(bad_backup("parts of it are missing"));
                    }
                    metadata.root_record.last = header.last;
                    break;
                }
            }
        }
        let mut kept = EntrySet::default();
        kept.add(FIRST_GENERATION, progress.kept);
        metadata.kept_entries = Arc::new(kept);
        if header.base.index > 0 {
            metadata.root_record.snapshot_part = Some(self.write_part(&progress.state)?);
        }
        Ok(metadata)
    }

    fn import_entry(
        &mut self,
        entry: &LogEntry,
        progress: &mut RestoreProgress,
    ) -> Result<(), StoreError> {
        progress.unflushed_bytes += self.writer.put_unreferenced_entry(FIRST_GENERATION, entry)?;
        if progress.unflushed_bytes >= engine::FLUSH_BYTES {
            self.writer.sync()?;
            progress.unflushed_bytes = 0;
        }
        Ok(())
    }

    fn commit_restored(&mut self, mut metadata: StoreMetadata) -> Result<(), StoreError> {
        self.write_entry_lists(&mut metadata)?;
        self.commit(metadata, Batch::root_record_padding(), true)?;
        self.dir.sync_acknowledgement_marker()
    }

    /// Creates a store that is marked as incomplete, so that it cannot be opened normally.
    fn begin_restore(dir: &Path) -> Result<Self, StoreError> {
        let store = Self::open(dir)?;
        store.dir.set_restoring(true)?;
        Ok(store)
    }

    fn end_restore(&self) -> Result<(), StoreError> {
        self.dir.set_restoring(false)
    }
}

//! Reassembles an incoming Raft snapshot from its parts: a header, the ledger state, log entries with payloads, and a
//! trailer. It does no I/O, so that tests can try every sequence of parts.

use bytes::{Bytes, BytesMut};
use multibeam_ledger::node::disk::{EntryKind, LogEntry, NodeId};
use multibeam_ledger::node::envelope::ReceivedMessage;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::install_request::Part;
use sha2::{Digest, Sha256};

use super::check::{self, Refusal, ensure_within_limit};
use super::config::{
    ENTRY_OVERHEAD, MAX_ENTRY_BYTES, MAX_PART_BYTES, PeerConfig, STAGING_BATCH_BYTES,
};
use super::sum::RunningChecksum;

/// Collects and validates the parts of one snapshot. It must not be used after an error.
#[derive(Debug)]
pub struct SnapshotAssembler {
    from: NodeId,
    message: ReceivedMessage,
    state: Vec<u8>,
    state_length: u64,
    state_sha256: Bytes,
    state_limit: u64,
    entries: EntryAssembler,
    checksum: RunningChecksum,
    phase: Phase,
}

/// The result of adding a part.
#[derive(Debug)]
pub enum Step {
    /// More parts are needed.
    More,
    /// These entries are complete, and must be stored before more is read.
    Stage(Vec<LogEntry>),
    /// The whole snapshot has arrived.
    All(Box<AssembledSnapshot>),
}

/// A complete, verified snapshot.
#[derive(Debug)]
pub struct AssembledSnapshot {
    /// Entries that [`Step::Stage`] has not returned yet.
    pub rest: Vec<LogEntry>,
    /// The Raft message that announced the snapshot.
    pub message: ReceivedMessage,
    /// The encoded ledger state.
    pub state: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    State,
    Entries,
    Finished,
}

/// Reassembles log entries, each of which may span several parts.
#[derive(Debug)]
struct EntryAssembler {
    /// The next entry's index must be above this, and at most `max_index`.
    previous_index: u64,
    max_index: u64,
    announced_count: u64,
    count: u64,
    complete: Vec<LogEntry>,
    complete_bytes: usize,
    /// An entry whose data is incomplete: the entry without data, the full length, and the data so far.
    partial: Option<(LogEntry, usize, BytesMut)>,
}

impl SnapshotAssembler {
    /// Creates an assembler from the snapshot's first part.
    ///
    /// # Errors
    /// If the part is not a valid header addressed to this member, or announces a snapshot that is too large.
    pub fn from_header(config: &PeerConfig, first: wire::InstallRequest) -> Result<Self, Refusal> {
        let part = first.part.ok_or(Refusal::State { what: "an empty part" })?;
        let mut checksum = RunningChecksum::default();
        let Part::Header(header) = &part else {
            return Err(Refusal::State { what: "no header" });
        };
        let from = check::validate_addressing(config, &header.group, header.from, header.to)?;
        if checksum.add(&part)[..] != first.sum[..] {
            return Err(Refusal::Damaged { what: "the header" });
        }
        let message = check::decode_raft_message(&header.message, from, config.node)?;
        if !message.is_snapshot() || message.snapshot_index() == 0 {
            return Err(Refusal::Kind);
        }
        if header.state_length > config.limits.state_bytes {
            let actual = header.state_length;
            let limit = config.limits.state_bytes;
            return Err(Refusal::TooMuch { what: "bytes of a state", found: actual, most: limit });
        }
        let entries = EntryAssembler {
            previous_index: 0,
            max_index: message.snapshot_index(),
            announced_count: header.entries,
            count: 0,
            complete: Vec::new(),
            complete_bytes: 0,
            partial: None,
        };
        Ok(Self {
            from,
            message,
            state: Vec::new(),
            state_length: header.state_length,
            state_sha256: header.state_sha256.clone(),
            state_limit: config.limits.state_bytes,
            entries,
            checksum,
            phase: Phase::State,
        })
    }

    /// The sender.
    pub fn sender(&self) -> NodeId {
        self.from
    }

    /// Records that this member already has the entries up to `index`, so the sender must not include them.
    pub fn skip_entries_up_to(&mut self, index: u64) {
        self.entries.previous_index = index;
    }

    /// Adds the next part.
    ///
    /// # Errors
    /// If the part is out of order or corrupt.
    pub fn add_part(&mut self, next: wire::InstallRequest) -> Result<Step, Refusal> {
        let part = next.part.ok_or(Refusal::State { what: "an empty part" })?;
        if self.checksum.add(&part)[..] != next.sum[..] {
            return Err(Refusal::Damaged { what: "a part of the state" });
        }
        match part {
            Part::State(bytes) => self.add_state_bytes(&bytes).map(|()| Step::More),
            Part::Entries(entries) => {
                self.enter_phase(Phase::Entries)?;
                self.entries.add_parts(entries)?;
                Ok(match self.entries.complete_bytes {
                    bytes if bytes < STAGING_BATCH_BYTES => Step::More,
                    _ => Step::Stage(self.entries.take_complete()),
                })
            }
            Part::Trailer(trailer) => self.finish(trailer),
            Part::Header(_) => Err(Refusal::State { what: "a second header" }),
        }
    }

    fn add_state_bytes(&mut self, bytes: &[u8]) -> Result<(), Refusal> {
        self.enter_phase(Phase::State)?;
        ensure_within_limit("bytes of a part of a state", bytes.len(), MAX_PART_BYTES)?;
        let length = self.state.len() as u64 + bytes.len() as u64;
        if length > self.state_length.min(self.state_limit) {
            return Err(Refusal::State { what: "it is longer than announced" });
        }
        self.state.extend_from_slice(bytes);
        Ok(())
    }

    /// Moves on to `phase`. On leaving the `State` phase, verifies the state's length and SHA-256.
    fn enter_phase(&mut self, phase: Phase) -> Result<(), Refusal> {
        if self.phase > phase {
            return Err(Refusal::State { what: "parts in the wrong order" });
        }
        if self.phase == Phase::State && phase != Phase::State {
            if self.state.len() as u64 != self.state_length {
                return Err(Refusal::State { what: "it is shorter than announced" });
            }
            if Sha256::digest(&self.state)[..] != self.state_sha256[..] {
                return Err(Refusal::Damaged { what: "the state" });
            }
        }
        self.phase = phase;
        Ok(())
    }

    fn finish(&mut self, trailer: wire::InstallTrailer) -> Result<Step, Refusal> {
        self.enter_phase(Phase::Finished)?;
        if self.entries.partial.is_some() || trailer.entries != self.entries.count {
            return Err(Refusal::State { what: "entries are missing at the end" });
        }
        let rest = self.entries.take_complete();
        let message = self.message.clone();
        let state = std::mem::take(&mut self.state);
        // The snapshot is complete, so no more state bytes are expected.
        self.state_length = 0;
        Ok(Step::All(Box::new(AssembledSnapshot { rest, message, state })))
    }
}

impl EntryAssembler {
    fn add_parts(&mut self, entries: wire::InstallEntries) -> Result<(), Refusal> {
        let size = |part: &wire::EntryPart| part.data.len() + ENTRY_OVERHEAD;
        ensure_within_limit(
            "bytes of entries",
            entries.parts.iter().map(size).sum(),
            MAX_PART_BYTES,
        )?;
        entries.parts.into_iter().try_for_each(|part| self.add_part(part))
    }

    /// Adds a piece of a log entry: either the continuation of the partial entry, or the start of a new entry.
    fn add_part(&mut self, part: wire::EntryPart) -> Result<(), Refusal> {
        let kind = match part.kind() {
            wire::EntryKind::Command => EntryKind::Command,
            wire::EntryKind::Members => EntryKind::Members,
            wire::EntryKind::Unspecified => {
                return Err(Refusal::State { what: "an entry of an unknown kind" });
            }
        };
        let length = usize::try_from(part.length).unwrap_or(usize::MAX);
        ensure_within_limit("bytes of an entry", length, MAX_ENTRY_BYTES)?;
        let entry = LogEntry { index: part.index, term: part.term, kind, data: Bytes::new() };
        if let Some((partial_entry, full_length, mut data)) = self.partial.take() {
            if partial_entry != entry || full_length != length || part.data.is_empty() {
                return Err(Refusal::State { what: "pieces of different entries" });
            }
            data.extend_from_slice(&part.data);
            return match data.len() {
                received if received > length => {
                    Err(Refusal::State { what: "an entry that is longer than announced" })
                }
                received if received < length => {
                    self.partial = Some((entry, length, data));
                    Ok(())
                }
                _ => {
                    self.push_complete(LogEntry { data: data.freeze(), ..entry });
                    Ok(())
                }
            };
        }
        if entry.index <= self.previous_index || entry.index > self.max_index {
            return Err(Refusal::State { what: "entries out of order" });
        }
        if self.count == self.announced_count {
            return Err(Refusal::State { what: "more entries than announced" });
        }
        self.previous_index = entry.index;
        self.count += 1;
        match part.data.len() {
            received if received > length => {
                Err(Refusal::State { what: "an entry that is longer than announced" })
            }
            0 if length > 0 => Err(Refusal::State { what: "an empty piece of an entry" }),
            received if received < length => {
                self.partial = Some((entry, length, BytesMut::from(&part.data[..])));
                Ok(())
            }
            _ => {
                self.push_complete(LogEntry { data: part.data, ..entry });
                Ok(())
            }
        }
    }

    fn push_complete(&mut self, entry: LogEntry) {
        self.complete_bytes += entry.data.len() + ENTRY_OVERHEAD;
        self.complete.push(entry);
    }

    fn take_complete(&mut self) -> Vec<LogEntry> {
        self.complete_bytes = 0;
        std::mem::take(&mut self.complete)
    }
}

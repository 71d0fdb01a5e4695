//! The file format of an aggregator's backup (its Raft snapshot and log). The file is a sequence of frames, each ending
//! with a checksum of all bytes so far.
//!
//! ```text
//! "multibeam-backup 1\n"  header  state...  kept entry...  entry of the log...  end
//! frame: kind u8, length u32, body, first 8 bytes of the SHA-256 so far
//! ```
//!
//! The three kinds in the middle may come in any order. A reader notices a changed byte at the frame that contains it,
//! and a truncated stream by its missing end.

use std::io::{self, Read, Write};

use multibeam_ledger::node::disk::{HardState, LogEntry, LogStart, SnapshotBase};
use multibeam_model::binary;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::StoreError;
use super::disk::Identity;

const MAGIC: &str = "multibeam-backup";
/// The format of the backups this build writes.
const FORMAT: u32 = 1;
const CHECKSUM_BYTES: usize = 8;

/// The snapshot is written in chunks of this size.
const STATE_CHUNK_BYTES: usize = 1 << 20;

/// A frame length above this limit indicates corruption: log entries are far smaller, and the snapshot is split into
/// chunks.
const MAX_FRAME_BYTES: u32 = 256 << 20;

/// The first frame of a backup.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) identity: Identity,
    pub(super) base: SnapshotBase,
    pub(super) hard: HardState,
    pub(super) start: LogStart,
    pub(super) last: u64,
}

/// The last frame of a backup, with totals for verification.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Trailer {
    #[serde(rename = "state")]
    pub(super) state_bytes: u64,
    #[serde(rename = "kept")]
    pub(super) kept_entries: u64,
    #[serde(rename = "entries")]
    pub(super) log_entries: u64,
}

/// One part of a backup.
#[derive(Debug)]
pub(super) enum Frame {
    Header(Header),
    /// A chunk of the encoded snapshot.
    State(Vec<u8>),
    /// An entry from before the log's start that is kept for its payload.
    Kept(LogEntry),
    Entry(LogEntry),
    End(Trailer),
}

const HEADER: u8 = b'H';
const STATE: u8 = b'S';
const KEPT: u8 = b'K';
const ENTRY: u8 = b'L';
const END: u8 = b'E';

/// Writes a backup.
pub(super) struct Writer<W> {
    out: W,
    digest: Sha256,
}

/// Reads a backup.
pub(super) struct Reader<R> {
    input: R,
    digest: Sha256,
}

impl<W: Write> Writer<W> {
    pub(super) fn new(out: W) -> Result<Self, StoreError> {
        let mut writer = Self { out, digest: Sha256::new() };
        writer.put(format!("{MAGIC} {FORMAT}\n").as_bytes())?;
        Ok(writer)
    }

    pub(super) fn write_header(&mut self, header: &Header) -> Result<(), StoreError> {
        self.write_frame(HEADER, &encode(header))
    }

    pub(super) fn write_state(&mut self, state: &[u8]) -> Result<(), StoreError> {
        state.chunks(STATE_CHUNK_BYTES).try_for_each(|chunk| self.write_frame(STATE, chunk))
    }

    /// Writes an entry that precedes the log's start and is kept for its payload.
    pub(super) fn write_kept_entry(&mut self, entry: &LogEntry) -> Result<(), StoreError> {
        self.write_frame(KEPT, &encode_entry(entry))
    }

    pub(super) fn write_log_entry(&mut self, entry: &LogEntry) -> Result<(), StoreError> {
        self.write_frame(ENTRY, &encode_entry(entry))
    }

    pub(super) fn write_trailer(mut self, end: &Trailer) -> Result<(), StoreError> {
        self.write_frame(END, &encode(end))?;
        self.out.flush().map_err(write_error)
    }

    fn write_frame(&mut self, kind: u8, body: &[u8]) -> Result<(), StoreError> {
        let length = u32::try_from(body.len()).expect("entries are limited far below 4 GiB");
        self.put(&[kind])?;
        self.put(&length.to_le_bytes())?;
        self.put(body)?;
        let sum = checksum(&self.digest);
        self.put(&sum)
    }

    fn put(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.digest.update(bytes);
        self.out.write_all(bytes).map_err(write_error)
    }
}

impl<R: Read> Reader<R> {
    pub(super) fn new(input: R) -> Result<Self, StoreError> {
        let mut reader = Self { input, digest: Sha256::new() };
        let mut line = Vec::new();
        // Bound the search for the newline: a valid first line holds only `MAGIC` and a format number.
        while line.last() != Some(&b'\n') && line.len() < MAGIC.len() + 12 {
            let mut byte = [0];
            reader.read_exact(&mut byte)?;
            line.extend_from_slice(&byte);
        }
        let line = String::from_utf8_lossy(&line);
        match line.trim_end().strip_prefix(MAGIC).and_then(|rest| rest.trim().parse::<u32>().ok()) {
            Some(FORMAT) => Ok(reader),
            Some(version) => Err(StoreError::BackupFormat { found: version, expected: FORMAT }),
            None => Err(bad_backup("it does not begin like one")),
        }
    }

    pub(super) fn read_frame(&mut self) -> Result<Frame, StoreError> {
        let mut kind = [0];
        let mut length = [0; 4];
        self.read_exact(&mut kind)?;
        self.read_exact(&mut length)?;
        let length = u32::from_le_bytes(length);
        if length > MAX_FRAME_BYTES {
            return Err(bad_backup("a part of it is damaged"));
        }
        // The buffer grows only as data is read, so a corrupt length cannot cause a huge allocation.
        let body =
            multibeam_files::read_head(&mut self.input, length.into()).map_err(read_error)?;
        if body.len() < length as usize {
            return Err(bad_backup("its end is missing"));
        }
        self.digest.update(&body);
        let expected = checksum(&self.digest);
        let mut actual = [0; CHECKSUM_BYTES];
        self.read_exact(&mut actual)?;
        if actual != expected {
            return Err(bad_backup("a part of it is damaged"));
        }
        let frame = match kind[0] {
            HEADER => decode(&body).map(Frame::Header),
            STATE => Some(Frame::State(body)),
            KEPT => decode_entry(body).map(Frame::Kept),
            ENTRY => decode_entry(body).map(Frame::Entry),
            END => decode(&body).map(Frame::End),
            _ => None,
        };
        frame.ok_or_else(|| bad_backup("a part of it has an unknown kind"))
    }

    /// Checks that nothing follows the end.
    pub(super) fn finish(mut self) -> Result<(), StoreError> {
        match self.input.read(&mut [0]).map_err(read_error)? {
            0 => Ok(()),
            _ => Err(bad_backup("something follows its end")),
        }
    }

    fn read_exact(&mut self, bytes: &mut [u8]) -> Result<(), StoreError> {
        self.input.read_exact(bytes).map_err(read_error)?;
        self.digest.update(bytes);
        Ok(())
    }
}

pub(super) fn bad_backup(problem: impl Into<String>) -> StoreError {
    StoreError::BadBackup { what: problem.into() }
}

pub(super) fn write_error(source: io::Error) -> StoreError {
    StoreError::Backup { action: "write", source }
}

fn read_error(source: io::Error) -> StoreError {
    if source.kind() == io::ErrorKind::UnexpectedEof {
        return bad_backup("its end is missing");
    }
    StoreError::Backup { action: "read", source }
}

fn checksum(digest: &Sha256) -> [u8; CHECKSUM_BYTES] {
    *digest.clone().finalize().first_chunk().expect("a SHA-256 has 32 bytes")
}

fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    binary::append(Vec::new(), value)
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes(bytes).ok()
}

fn encode_entry(entry: &LogEntry) -> Vec<u8> {
    let mut bytes = entry.index.to_le_bytes().to_vec();
    bytes.extend_from_slice(&entry.encode());
    bytes
}

fn decode_entry(bytes: Vec<u8>) -> Option<LogEntry> {
    let bytes = bytes::Bytes::from(bytes);
    let index = u64::from_le_bytes(*bytes.first_chunk()?);
    LogEntry::decode(index, bytes.slice(size_of::<u64>()..))
}

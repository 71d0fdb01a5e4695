//! The layout of the store's keys and values in the storage engine's single tree. The *record* is the root metadata. A
//! *generation* is a key prefix for log entries, which changes when a snapshot is installed. A *frame* packs several
//! entries.
//!
//! | key, big-endian `u32 u64 u32` | value |
//! |---|---|
//! | 0, slot, 0 | the record in one slot; nothing in those around it |
//! | generation, index, chunk | a frame of entries, of the log or kept for their payloads, at the first one's index |
//! | 2³²-1, number, chunk | a part that is too large for the record: a state, a list of entries |
//!
//! There is only one tree, because a batch of the engine is atomic only within one.

use std::ops::RangeInclusive;

use super::metadata::RootRecord;
use multibeam_model::binary;
use sha2::{Digest, Sha256};

/// The maximum size of one stored value. It keeps a leaf of sled's tree, which holds up to 17 values, below 128 KiB.
/// sled would put a larger leaf into a separate file that it never syncs.
pub(super) const CHUNK_BYTES: usize = 6 << 10;

/// The generation and slot of the root record. Every commit changes the record, and sled rewrites a whole leaf after
/// ten changes. The surrounding slots hold empty values, so that no log entries share the record's leaf and get
/// rewritten with it.
const ROOT_RECORD_POSITION: (u32, u64) = (0, SLOTS / 2);
const SLOTS: u64 = 48;

/// The pseudo-generation under which large parts are stored.
pub(super) const PARTS_GENERATION: u32 = u32::MAX;

pub(super) const FIRST_GENERATION: u32 = 1;

/// Every object (a frame or a part) starts with its length and a truncated SHA-256 of its position and content. sled's
/// own checksums are not enough: sled treats a corrupt page as never written, and silently returns older data.
const LENGTH_BYTES: usize = size_of::<u32>();
const CHECKSUM_BYTES: usize = 8;
pub(super) const HEADER_BYTES: usize = LENGTH_BYTES + CHECKSUM_BYTES;

pub(super) type Key = [u8; 16];

pub(super) fn key(generation: u32, index: u64, chunk: u32) -> Key {
    let mut key = [0; 16];
    key[..4].copy_from_slice(&generation.to_be_bytes());
    key[4..12].copy_from_slice(&index.to_be_bytes());
    key[12..].copy_from_slice(&chunk.to_be_bytes());
    key
}

/// The generation and index of a key.
pub(super) fn decode_key(key: Key) -> (u32, u64) {
    let key = u128::from_be_bytes(key);
    ((key >> 96) as u32, (key >> 32) as u64)
}

/// All keys of the objects at these indexes.
pub(super) fn key_range(generation: u32, first: u64, last: u64) -> RangeInclusive<Key> {
    key(generation, first, 0)..=key(generation, last, u32::MAX)
}

pub(super) fn root_record_key() -> Key {
    key(ROOT_RECORD_POSITION.0, ROOT_RECORD_POSITION.1, 0)
}

/// The keys of the empty values that keep log entries out of the root record's often rewritten leaf.
pub(super) fn padding_keys() -> impl Iterator<Item = Key> {
    (0..SLOTS)
        .filter(|&slot| slot != ROOT_RECORD_POSITION.1)
        .map(|slot| key(ROOT_RECORD_POSITION.0, slot, 0))
}

pub(super) fn encode_record(record: &RootRecord) -> Vec<u8> {
    let mut bytes = binary::append(vec![0; CHECKSUM_BYTES], record);
    let sum = checksum(ROOT_RECORD_POSITION.0, ROOT_RECORD_POSITION.1, &bytes[CHECKSUM_BYTES..]);
    bytes[..CHECKSUM_BYTES].copy_from_slice(&sum);
    bytes
}

/// Decodes the output of [`encode_record`]; `None` if the bytes are invalid.
pub(super) fn decode_record(bytes: &[u8]) -> Option<RootRecord> {
    let (sum, body) = bytes.split_first_chunk::<CHECKSUM_BYTES>()?;
    let is_intact = checksum(ROOT_RECORD_POSITION.0, ROOT_RECORD_POSITION.1, body) == *sum;
    is_intact.then(|| postcard::from_bytes(body).ok()).flatten()
}

/// Splits an object into chunks, as key-value pairs in key order.
pub(super) fn chunks<'a>(
    generation: u32,
    index: u64,
    object: &'a [u8],
) -> impl Iterator<Item = (Key, Vec<u8>)> + use<'a> {
    (0..).map_while(move |number| chunk(generation, index, object, number))
}

/// The key and value of an object's chunk `number`; `None` past the last chunk. Chunk 0 starts with the header.
pub(super) fn chunk(
    generation: u32,
    index: u64,
    object: &[u8],
    number: u32,
) -> Option<(Key, Vec<u8>)> {
    let (first, rest) = object.split_at(object.len().min(CHUNK_BYTES - HEADER_BYTES));
    let value = match number.checked_sub(1) {
        None => {
            let length = u32::try_from(object.len()).expect("objects are limited far below 4 GiB");
            let mut head = Vec::with_capacity(HEADER_BYTES + first.len());
            head.extend_from_slice(&length.to_le_bytes());
            head.extend_from_slice(&checksum(generation, index, object));
            head.extend_from_slice(first);
            head
        }
        Some(position) => rest.chunks(CHUNK_BYTES).nth(position as usize)?.to_vec(),
    };
    Some((key(generation, index, number), value))
}

/// Splits an object's first value into its length, its checksum, and the start of its data.
pub(super) fn decode_header(value: &[u8]) -> Option<(usize, [u8; CHECKSUM_BYTES], &[u8])> {
    let (length, rest) = value.split_first_chunk::<LENGTH_BYTES>()?;
    let (sum, body) = rest.split_first_chunk::<CHECKSUM_BYTES>()?;
    Some((u32::from_le_bytes(*length) as usize, *sum, body))
}

pub(super) fn checksum(generation: u32, index: u64, object: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut digest = Sha256::new();
    digest.update(generation.to_le_bytes());
    digest.update(index.to_le_bytes());
    digest.update(object);
    *digest.finalize().first_chunk().expect("a SHA-256 has 32 bytes")
}

//! Packs log entries into frames, so that small entries share one stored value.
//!
//! sled, the storage engine, splits a leaf page at about 16 values regardless of their size, and each split copies the
//! values. Fewer, larger values therefore make commits cheaper. A frame holds as many entries of one write as fit into
//! a value. A large entry gets its own frame, which spans several values. A frame is keyed by the index of its first
//! entry, and contains:
//!
//! ```text
//! for each entry:  index - first: u32   length: u32   the entry, length bytes
//! ```

use bytes::Bytes;
use multibeam_ledger::node::disk::LogEntry;

use super::layout::{CHUNK_BYTES, HEADER_BYTES};

/// The overhead of an entry in a frame, in bytes.
const OVERHEAD: usize = 2 * size_of::<u32>();

/// The entries of one frame, in order; never empty.
#[derive(Clone, Debug)]
pub(super) struct Frame(Vec<LogEntry>);

/// A frame that is to be stored.
#[derive(Debug)]
pub(super) struct EncodedFrame {
    /// The index of the frame's first entry.
    pub(super) first_index: u64,
    pub(super) object: Vec<u8>,
}

/// Packs entries with ascending indices.
pub(super) fn pack_into_frames<'a>(
    entries: impl IntoIterator<Item = &'a LogEntry>,
) -> Vec<EncodedFrame> {
    let mut frames: Vec<EncodedFrame> = Vec::new();
    for entry in entries {
        let bytes = entry.encode();
        let offset = |frame: &EncodedFrame| {
            let fits = CHUNK_BYTES - HEADER_BYTES >= frame.object.len() + OVERHEAD + bytes.len();
            fits.then(|| entry.index.checked_sub(frame.first_index)?.try_into().ok()).flatten()
        };
        let (offset, frame) = match frames.last().and_then(offset) {
            Some(offset) => (offset, frames.last_mut()),
            None => {
                frames.push(EncodedFrame { first_index: entry.index, object: Vec::new() });
                (0_u32, frames.last_mut())
            }
        };
        if let Some(EncodedFrame { object, .. }) = frame {
            let length = u32::try_from(bytes.len()).expect("entries are limited far below 4 GiB");
            object.extend_from_slice(&offset.to_le_bytes());
            object.extend_from_slice(&length.to_le_bytes());
            object.extend_from_slice(&bytes);
        }
    }
    frames
}

impl Frame {
    /// Decodes a frame that [`pack_into_frames`] encoded at index `first`; `None` if it is malformed.
    pub(super) fn decode(first: u64, mut object: Bytes) -> Option<Self> {
        let mut entries = Vec::new();
        while !object.is_empty() {
            let offset = u32::from_le_bytes(*object.first_chunk()?);
            let length = u32::from_le_bytes(*object.get(4..)?.first_chunk()?) as usize;
            let bytes = object.get(OVERHEAD..)?.get(..length)?;
            let index = first.checked_add(offset.into())?;
            entries.push(LogEntry::decode(index, object.slice_ref(bytes))?);
            object = object.slice(OVERHEAD + length..);
        }
        let starts_at_first = entries.first().is_some_and(|entry: &LogEntry| entry.index == first);
        let ascends = entries.is_sorted_by(|a, b| a.index < b.index);
        (starts_at_first && ascends).then_some(Self(entries))
    }

    /// The index of the frame's first entry.
    pub(super) fn first_index(&self) -> u64 {
        self.0.first().map_or(0, |entry| entry.index)
    }

    /// The index of the frame's last entry.
    pub(super) fn last_index(&self) -> u64 {
        self.0.last().map_or(0, |entry| entry.index)
    }

    pub(super) fn entries(&self) -> &[LogEntry] {
        &self.0
    }

    pub(super) fn entry(&self, index: u64) -> Option<&LogEntry> {
        let position = self.0.binary_search_by_key(&index, |entry| entry.index);
        position.ok().and_then(|position| self.0.get(position))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed test may panic")]
mod tests {
    use multibeam_ledger::node::disk::EntryKind;

    use super::*;

    fn entry(index: u64, length: usize) -> LogEntry {
        let data = Bytes::from(vec![index as u8; length]);
        LogEntry { index, term: 3, kind: EntryKind::Command, data }
    }

    #[test]
    fn small_entries_share_a_value_and_round_trip() {
        let far = 9 + u64::from(u32::MAX);
        let entries = [
            entry(7, 10),
            entry(8, 0),
            entry(20, 5_000),
            entry(21, 5_000),
            entry(22, 100_000),
            entry(23, 1),
            entry(far + 23, 1),
        ];
        let frames = pack_into_frames(&entries);
        let first_indexes: Vec<u64> = frames.iter().map(|frame| frame.first_index).collect();
        assert_eq!(first_indexes, [7, 21, 22, 23, far + 23]);
        for frame in &frames {
            assert!(frame.first_index == 22 || frame.object.len() <= CHUNK_BYTES - HEADER_BYTES);
        }
        let decoded: Vec<Frame> = frames
            .iter()
            .map(|frame| Frame::decode(frame.first_index, frame.object.clone().into()).unwrap())
            .collect();
        let all: Vec<LogEntry> =
            decoded.iter().flat_map(|frame| frame.entries().to_vec()).collect();
        assert_eq!(all, entries);
        assert_eq!((decoded[0].first_index(), decoded[0].last_index()), (7, 20));
        assert_eq!(decoded[0].entry(8), Some(&entries[1]));
        assert_eq!(decoded[0].entry(9), None);
    }

    #[test]
    fn other_bytes_are_not_a_frame() {
        let object = pack_into_frames(&[entry(7, 10), entry(9, 3)]).remove(0).object;
        for end in 0..object.len() {
            let cut = Bytes::copy_from_slice(&object[..end]);
            let whole = Frame::decode(7, cut).filter(|frame| frame.entry(9).is_some());
            assert!(whole.is_none(), "{end}");
        }
        let mut twice = object.clone();
        twice.extend_from_slice(&object);
        assert!(Frame::decode(7, twice.into()).is_none());
    }
}

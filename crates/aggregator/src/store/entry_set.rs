//! A compact set of Raft log positions. The store uses it to track which compacted entries must be kept, and which
//! await deletion.

use std::collections::BTreeMap;

/// Sorted log indexes, grouped by generation (the key prefix under which they are stored).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EntrySet(BTreeMap<u32, Vec<u64>>);

impl EntrySet {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    /// All entries as (generation, index), oldest generation first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        self.0.iter().flat_map(|(&generation, indexes)| {
            indexes.iter().map(move |&index| (generation, index))
        })
    }

    pub(super) fn has_generation(&self, generation: u32) -> bool {
        self.0.contains_key(&generation)
    }

    pub(super) fn contains(&self, generation: u32, index: u64) -> bool {
        self.0.get(&generation).is_some_and(|indexes| indexes.binary_search(&index).is_ok())
    }

    /// The newest generation that has an entry at `index`.
    pub(super) fn newest_generation_of(&self, index: u64) -> Option<u32> {
        self.0.keys().rev().copied().find(|generation| self.contains(*generation, index))
    }

    /// Adds entries of one generation, in any order.
    pub(super) fn add(&mut self, generation: u32, indexes: impl IntoIterator<Item = u64>) {
        let stored = self.0.entry(generation).or_default();
        let before = stored.len();
        stored.extend(indexes);
        if before > 0 || !stored.is_sorted_by(|a, b| a < b) {
            stored.sort_unstable();
            stored.dedup();
        }
        if stored.is_empty() {
            self.0.remove(&generation);
        }
    }

    /// Removes the entries that `keep` rejects, and returns them.
    pub(super) fn split_off_rejected(&mut self, mut keep: impl FnMut(u32, u64) -> bool) -> Self {
        let mut removed = Self::default();
        for (&generation, indexes) in &mut self.0 {
            let mut rejected = Vec::new();
            indexes.retain(|&index| {
                let is_kept = keep(generation, index);
                if !is_kept {
                    rejected.push(index);
                }
                is_kept
            });
            removed.add(generation, rejected);
        }
        self.0.retain(|_, indexes| !indexes.is_empty());
        removed
    }

    pub(super) fn extend(&mut self, other: Self) {
        for (generation, indexes) in other.0 {
            self.add(generation, indexes);
        }
    }

    /// The last entry, which is cheap to remove.
    pub(super) fn last(&self) -> Option<(u32, u64)> {
        let (&generation, indexes) = self.0.last_key_value()?;
        Some((generation, *indexes.last()?))
    }

    pub(super) fn remove_last(&mut self) {
        if let Some(mut indexes) = self.0.last_entry() {
            indexes.get_mut().pop();
            if indexes.get().is_empty() {
                indexes.remove();
            }
        }
    }

    /// Encodes the set. Indexes are close together, so their deltas take about one byte each.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (&generation, indexes) in &self.0 {
            put_varint(&mut bytes, u64::from(generation));
            put_varint(&mut bytes, indexes.len() as u64);
            let mut previous = 0;
            for &index in indexes {
                put_varint(&mut bytes, index.wrapping_sub(previous));
                previous = index;
            }
        }
        bytes
    }

    /// Decodes the output of [`EntrySet::encode`]; `None` if the bytes are invalid.
    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let mut set = Self::default();
        while !bytes.is_empty() {
            let generation = u32::try_from(take_varint(&mut bytes)?).ok()?;
            let mut index = 0_u64;
            let mut indexes = Vec::new();
            for _ in 0..take_varint(&mut bytes)? {
                index = index.wrapping_add(take_varint(&mut bytes)?);
                indexes.push(index);
            }
            if !indexes.is_sorted_by(|a, b| a < b) || set.0.insert(generation, indexes).is_some() {
                return None;
            }
        }
        Some(set)
    }
}

/// Seven bits per byte, the lowest first. The eighth bit says that more follow.
fn put_varint(bytes: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0_u64;
    for shift in (0..u64::BITS).step_by(7) {
        let (&byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed test may panic")]
mod tests {
    use super::*;

    #[test]
    fn encoding_round_trips() {
        let mut set = EntrySet::default();
        set.add(1, [3, 4, 5, 900, u64::MAX]);
        set.add(7, [1000, 1, 300_000, 1]);
        assert_eq!(EntrySet::decode(&set.encode()).unwrap(), set);
        assert_eq!(EntrySet::decode(&[]).unwrap(), EntrySet::default());
        assert_eq!(set.iter().last(), Some((7, 300_000)));
        for end in 1..set.encode().len() {
            let truncated = EntrySet::decode(&set.encode()[..end]);
            assert_ne!(truncated, Some(set.clone()), "{end}");
        }
    }

    #[test]
    fn the_newest_generation_is_found() {
        let mut set = EntrySet::default();
        set.add(1, [3, 4]);
        set.add(2, [4]);
        assert_eq!(
            (set.newest_generation_of(4), set.newest_generation_of(3), set.newest_generation_of(5)),
            (Some(2), Some(1), None)
        );
        let removed = set.split_off_rejected(|generation, index| (generation, index) != (2, 4));
        assert_eq!(removed.iter().collect::<Vec<_>>(), [(2, 4)]);
        assert_eq!(set.newest_generation_of(4), Some(1));
        assert!(!set.has_generation(2));
    }
}

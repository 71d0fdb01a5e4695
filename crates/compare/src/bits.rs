//! A bitset of targets. Bit N stands for the Nth target that is being compared.

/// A set of targets. Two sets can only be combined if both were created for the same total number of targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct TargetSet(Vec<u64>);

impl TargetSet {
    /// The empty set for `size` targets.
    pub(crate) fn empty(size: usize) -> Self {
        Self(vec![0; size.div_ceil(64)])
    }

    /// The set of the targets with an index below `size` for which `is_in` is true.
    pub(crate) fn from_fn(size: usize, is_in: impl Fn(usize) -> bool) -> Self {
        let mut bits = Self::empty(size);
        for index in (0..size).filter(|index| is_in(*index)) {
            bits.insert(index);
        }
        bits
    }

    pub(crate) fn insert(&mut self, index: usize) {
        self.0[index / 64] |= 1 << (index % 64);
    }

    pub(crate) fn contains(&self, index: usize) -> bool {
        self.0[index / 64] & (1 << (index % 64)) != 0
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    pub(crate) fn is_superset(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(word, other)| other & !word == 0)
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.combine(other, |word, other| word & other)
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        self.combine(other, |word, other| word | other)
    }

    pub(crate) fn difference(&self, other: &Self) -> Self {
        self.combine(other, |word, other| word & !other)
    }

    /// How many targets are in both sets. Does not allocate a set.
    pub(crate) fn intersection_len(&self, other: &Self) -> usize {
        self.0.iter().zip(&other.0).map(|(a, b)| (a & b).count_ones() as usize).sum()
    }

    /// The members, in order.
    pub(crate) fn members(&self) -> Vec<usize> {
        (0..self.0.len() * 64).filter(|index| self.contains(*index)).collect()
    }

    fn combine(&self, other: &Self, join: impl Fn(u64, u64) -> u64) -> Self {
        Self(self.0.iter().zip(&other.0).map(|(word, other)| join(*word, *other)).collect())
    }
}

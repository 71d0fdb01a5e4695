//! Ranks values with one sort, because nodes of a suite are slow to compare.

/// For each value, how many different values are smaller.
pub(super) fn ranks<T: Ord>(values: &[T]) -> Vec<usize> {
    let mut sorted = Vec::from_iter(0..values.len());
    sorted.sort_unstable_by_key(|at| &values[*at]);
    let mut ranks = vec![0; values.len()];
    for (rank, equal) in sorted.chunk_by(|left, right| values[*left] == values[*right]).enumerate()
    {
        equal.iter().for_each(|at| ranks[*at] = rank);
    }
    ranks
}

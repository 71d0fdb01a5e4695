//! Converts values to integer ranks, so that values that are slow to compare are sorted only once.

/// For each value, how many different values are smaller.
pub(super) fn dense_ranks<T: Ord>(values: &[T]) -> Vec<usize> {
    let mut sorted_indices: Vec<_> = (0..values.len()).collect();
    sorted_indices.sort_unstable_by_key(|index| &values[*index]);
    let mut ranks = vec![0; values.len()];
    for (rank, tied_indices) in
        sorted_indices.chunk_by(|left, right| values[*left] == values[*right]).enumerate()
    {
        tied_indices.iter().for_each(|index| ranks[*index] = rank);
    }
    ranks
}

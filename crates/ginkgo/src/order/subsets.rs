//! Enumerates subsets of indices. Used to guess which of a suite's containers have Ginkgo's `Ordered` decorator.

/// All subsets of `0..count`, the smallest first.
pub(super) fn index_subsets(count: usize) -> impl Iterator<Item = Vec<usize>> {
    let mut next = Some(Vec::new());
    std::iter::from_fn(move || {
        let subset = next.take()?;
        next = next_subset(&subset, count);
        Some(subset)
    })
}

/// The next subset of the same size in lexicographic order. After the last one, returns the first subset with one more
/// element.
fn next_subset(subset: &[usize], count: usize) -> Option<Vec<usize>> {
    let size = subset.len();
    let Some(position) =
        (0..size).rev().find(|&position| subset[position] + size < count + position)
    else {
        return (size < count).then(|| (0..=size).collect());
    };
    let tail_start = subset[position] + 1;
    let tail = tail_start..tail_start + size - position;
    Some(subset[..position].iter().copied().chain(tail).collect())
}

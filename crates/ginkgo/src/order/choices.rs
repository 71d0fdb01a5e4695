//! Lists subsets, for guesses about which containers are Ordered.

/// All subsets of `count` things, the smallest first.
pub(super) fn choices(count: usize) -> impl Iterator<Item = Vec<usize>> {
    let mut next = Some(Vec::new());
    std::iter::from_fn(move || {
        let choice = next.take()?;
        next = following(&choice, count);
        Some(choice)
    })
}

fn following(choice: &[usize], count: usize) -> Option<Vec<usize>> {
    let size = choice.len();
    let Some(place) = (0..size).rev().find(|&place| choice[place] + size < count + place) else {
        return (size < count).then(|| (0..=size).collect());
    };
    let from = choice[place] + 1;
    let rest = from..from + size - place;
    Some(choice[..place].iter().copied().chain(rest).collect())
}

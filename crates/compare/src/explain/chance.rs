//! Estimates how likely it is that labels match a set of failing targets by coincidence.

use std::collections::BTreeSet;

use super::term::EquivalentTerms;
use crate::bits::TargetSet;

/// Maximum number of target sets to enumerate.
const MAX_SETS: usize = 100_000;

/// Considers all ways in which `failing_count` of `target_count` targets could fail, and returns the fraction that a
/// label condition with at most `max_terms` terms could explain. Near 0, a coincidence is unlikely. At 1, labels can
/// explain any pattern, so an explanation means nothing. `None` if there are too many combinations to count.
pub(super) fn coincidence_probability(
    choices: &[EquivalentTerms],
    max_terms: usize,
    failing_count: usize,
    target_count: usize,
) -> Option<f64> {
    let mut sets: BTreeSet<TargetSet> =
        choices.iter().map(|choice| choice.targets.clone()).collect();
    for _ in 1..max_terms {
        if sets.len().checked_mul(choices.len())? > MAX_SETS {
            return None;
        }
        let longer =
            sets.iter().flat_map(|set| choices.iter().map(|more| set.intersection(&more.targets)));
        let longer: Vec<TargetSet> = longer.collect();
        sets.extend(longer);
    }
    let explained = sets.iter().filter(|set| set.len() == failing_count).count();
    Some((explained as f64 / binomial(target_count, failing_count)).min(1.0))
}

/// How many ways there are to choose `size` out of `total`.
fn binomial(total: usize, size: usize) -> f64 {
    (0..size.min(total - size))
        .fold(1.0, |ways, index| ways * (total - index) as f64 / (index + 1) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binomials_are_those_of_pascals_triangle() {
        let row: Vec<f64> = (0..=6).map(|size| binomial(6, size)).collect();
        assert_eq!(row, [1.0, 6.0, 15.0, 20.0, 15.0, 6.0, 1.0]);
    }

    #[test]
    fn unique_labels_explain_any_single_target() {
        let choice = |at: usize| EquivalentTerms {
            terms: Vec::new(),
            targets: TargetSet::from_fn(4, |i| i == at),
        };
        let named: Vec<EquivalentTerms> = (0..4).map(choice).collect();
        assert_eq!(coincidence_probability(&named, 1, 1, 4), Some(1.0));
        assert_eq!(coincidence_probability(&named[..1], 1, 1, 4), Some(0.25));
        assert_eq!(coincidence_probability(&named, 1, 2, 4), Some(0.0));
    }
}

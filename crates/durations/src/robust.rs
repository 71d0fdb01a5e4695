//! Summarises several durations so that a single bad run hardly changes the result.
//!
//! The median and the median absolute deviation tolerate outliers: as long as fewer than half of the values are wrong,
//! the result stays within the range of the others (Rousseeuw and Croux: *Alternatives to the Median Absolute
//! Deviation*, JASA 88, 1993). In contrast, a single outlier can move a mean arbitrarily far.

use std::time::Duration;

/// Converts the median absolute deviation of normally distributed values to their standard deviation (1 / Φ⁻¹(3/4),
/// from the same paper).
const MAD_TO_STD_DEV: f64 = 1.4826;

/// The spread that is assumed when there are too few samples to measure it, as a fraction of the expected duration.
pub(crate) const USUAL_SPREAD: f64 = 0.3;

/// How many values are needed before their own spread is used: two may agree by chance.
const MIN_VALUES_FOR_SPREAD: usize = 3;

/// The summary of several durations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RobustStats {
    /// The median of the values.
    pub typical: Duration,
    /// About their standard deviation, hardly affected by outliers.
    pub spread: Duration,
}

/// Summarises durations, in any order; `None` if there are none.
pub fn robust_stats(durations: impl IntoIterator<Item = Duration>) -> Option<RobustStats> {
    let mut sorted: Vec<Duration> = durations.into_iter().collect();
    let typical = median(&mut sorted)?;
    if sorted.len() < MIN_VALUES_FOR_SPREAD {
        return Some(RobustStats { typical, spread: typical.mul_f64(USUAL_SPREAD) });
    }
    let mut deviations: Vec<Duration> =
        sorted.iter().map(|value| value.abs_diff(typical)).collect();
    let spread = median(&mut deviations)?.mul_f64(MAD_TO_STD_DEV);
    Some(RobustStats { typical, spread })
}

/// The value in the middle, or the mean of the two in the middle. Sorts the values.
pub(crate) fn median(values: &mut [Duration]) -> Option<Duration> {
    values.sort_unstable();
    let upper = *values.get(values.len() / 2)?;
    match values.len() % 2 {
        1 => Some(upper),
        // Computed from the difference, because the sum could overflow.
        _ => values.get(values.len() / 2 - 1).map(|lower| *lower + (upper - *lower) / 2),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn millis(values: &[u64]) -> Vec<Duration> {
        values.iter().copied().map(Duration::from_millis).collect()
    }

    #[test]
    fn small_numbers() {
        let summarize = |values: &[u64]| {
            robust_stats(millis(values))
                .map(|stats| (stats.typical.as_millis(), stats.spread.as_millis()))
        };
        assert_eq!(summarize(&[]), None);
        assert_eq!(summarize(&[1000]), Some((1000, 300)));
        assert_eq!(summarize(&[1000, 3000]), Some((2000, 600)));
        assert_eq!(summarize(&[3000, 1000, 2000]), Some((2000, 1482)));
        assert_eq!(summarize(&[5, 5, 5, 5, 90_000]), Some((5, 0)));
    }

    proptest! {
        #[test]
        fn with_one_outlier_the_result_stays_in_the_range_of_the_others(
            others in prop::collection::vec(0..86_400_000_u64, 2..9),
            outlier in 0..u64::from(u32::MAX),
            place in 0..9_usize,
        ) {
            let mut all = others.clone();
            all.insert(place.min(others.len()), outlier);
            let stats = robust_stats(millis(&all)).expect("there are some");
            let (least, most) = (others.iter().min().unwrap(), others.iter().max().unwrap());
            prop_assert!(stats.typical >= Duration::from_millis(*least));
            prop_assert!(stats.typical <= Duration::from_millis(*most));
            let range = Duration::from_millis(most - least).mul_f64(MAD_TO_STD_DEV);
            prop_assert!(stats.spread <= range + Duration::from_nanos(1));
        }

        #[test]
        fn the_order_does_not_matter(
            (one, other) in prop::collection::vec(0..100_000_u64, 0..9)
                .prop_flat_map(|values| (Just(values.clone()), Just(values).prop_shuffle())),
        ) {
            prop_assert_eq!(robust_stats(millis(&one)), robust_stats(millis(&other)));
        }
    }
}

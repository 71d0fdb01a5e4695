//! Tracks the *pace*: the ratio of the actual to the expected duration of groups of specs.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::tuning::{
    MAX_SIGNIFICANT_PACE, NEIGHBOR_CLASS_RADIUS, PACE_PRIOR_WEIGHT, TRIM_FRACTION,
};

/// The actual and expected durations of finished groups, summed per *ratio class*: a bucket of groups with similar
/// pace.
#[derive(Clone, Debug, Default)]
pub(crate) struct PaceHistogram(BTreeMap<u32, Sums>);

/// The total actual and expected durations of one ratio class, in seconds.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    actual: f64,
    expected: f64,
}

/// A separate histogram for each *duration class*: a bucket of groups with similar expected duration. Bucket boundaries
/// are powers of two.
#[derive(Clone, Debug, Default)]
pub(crate) struct HistogramsByDuration(BTreeMap<u32, PaceHistogram>);

/// The pace for each class of expected duration. Long specs mostly wait for a fixed time, so the pace of short specs
/// does not apply to them.
#[derive(Clone, Debug, Default)]
pub struct DurationRatios(BTreeMap<u32, f64>);

/// The pace histograms of one session (one Ginkgo run on one cluster).
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionPace {
    parallel: PaceHistogram,
    serial: PaceHistogram,
}

impl PaceHistogram {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, actual: Duration, expected: Duration) {
        if !expected.is_zero() {
            self.add(Sums { actual: actual.as_secs_f64(), expected: expected.as_secs_f64() });
        }
    }

    fn add(&mut self, group: Sums) {
        let class = self.0.entry(group.class()).or_default();
        class.actual += group.actual;
        class.expected += group.expected;
    }

    /// The pace of a typical group: a mean weighted by expected duration, without the fastest and slowest groups. The
    /// assumed pace `prior` is included as one fictitious group with an expected duration of `weight`.
    pub(crate) fn ratio(&self, weight: Duration, prior: f64) -> f64 {
        let mut histogram = self.clone();
        let weight = weight.as_secs_f64().max(0.001);
        histogram.add(Sums { actual: weight * prior, expected: weight });
        let total: f64 = histogram.0.values().map(|class| class.expected).sum();
        let from = total * TRIM_FRACTION;
        let to = total * (1.0 - TRIM_FRACTION);
        let mut start = 0.0_f64;
        let mut actual = 0.0;
        for class in histogram.0.values() {
            let end = start + class.expected;
            let overlap = (end.min(to) - start.max(from)).max(0.0);
            actual += class.actual * overlap / class.expected;
            start = end;
        }
        actual / (to - from)
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Sums {
    /// The class of the ratio of actual to expected time. Class boundaries are powers of two.
    fn class(self) -> u32 {
        // The cast saturates. All ratios below 0.001 fall into the lowest class.
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
        let thousandths = (self.actual / self.expected * 1000.0) as u64;
        thousandths.max(1).ilog2()
    }
}

impl HistogramsByDuration {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, actual: Duration, expected: Duration) {
        self.0.entry(duration_class(expected)).or_default().add_group(actual, expected);
    }

    /// The pace of each duration class. Each class uses the pace of the next longer class as its prior, because longer
    /// groups start first.
    pub(crate) fn duration_ratios(&self) -> DurationRatios {
        let longest = self.0.keys().next_back().map_or(0, |class| class + NEIGHBOR_CLASS_RADIUS);
        let mut pace = 1.0;
        let paces = (0..=longest).rev().map(|class| {
            let mut nearby = PaceHistogram::default();
            let histograms = self
                .0
                .range(class.saturating_sub(NEIGHBOR_CLASS_RADIUS)..=class + NEIGHBOR_CLASS_RADIUS);
            histograms
                .flat_map(|(_, histogram)| histogram.0.values())
                .for_each(|sums| nearby.add(*sums));
            let prior_weight = Duration::from_millis(2_u64.saturating_pow(class + 2));
            pace = nearby.ratio(prior_weight.min(PACE_PRIOR_WEIGHT), pace).clamp(0.0001, 100.0);
            (class, pace)
        });
        DurationRatios(paces.collect())
    }
}

fn duration_class(expected: Duration) -> u32 {
    expected.as_millis().max(1).ilog2()
}

impl DurationRatios {
    /// Scales an expected duration by the pace of its class.
    pub fn scale(&self, expected: Duration) -> Duration {
        expected.mul_f64(self.0.get(&duration_class(expected)).copied().unwrap_or(1.0))
    }

    /// Scales the expected duration of a group that is still running. The groups that have already finished are biased
    /// toward quick ones, so only a much faster pace shortens the estimate.
    pub(crate) fn scale_running(&self, expected: Duration) -> Duration {
        let paced = self.scale(expected);
        if paced < expected.mul_f64(MAX_SIGNIFICANT_PACE) { paced } else { paced.max(expected) }
    }
}

impl SessionPace {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, serial: bool, actual: Duration, expected: Duration) {
        let histogram = if serial { &mut self.serial } else { &mut self.parallel };
        histogram.add_group(actual, expected);
    }

    /// The pace of serial groups. The pace of parallel groups, or 1 if none has finished, serves as the prior with the
    /// given `weight`.
    pub(crate) fn serial_duration_ratio(&self, weight: Duration) -> f64 {
        let prior =
            if self.parallel.is_empty() { 1.0 } else { self.parallel.ratio(Duration::ZERO, 1.0) };
        self.serial.ratio(weight, prior)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn parallel_groups_stand_in_for_serial_ones_until_those_are_known() {
        let mut pace = SessionPace::default();
        assert!((pace.serial_duration_ratio(secs(10)) - 1.0).abs() < 1e-3);
        pace.add_group(false, secs(1), secs(10));
        assert!((pace.serial_duration_ratio(secs(10)) - 0.1).abs() < 1e-3);
        pace.add_group(true, secs(20), secs(10));
        assert!((pace.serial_duration_ratio(secs(10)) - 1.05).abs() < 1e-3);
    }

    #[test]
    fn a_hung_spec_does_not_distort_the_pace() {
        let mut histogram = PaceHistogram::default();
        histogram.add_group(secs(600), secs(5));
        assert!((histogram.ratio(secs(60), 1.0) - 1.0).abs() < 1e-3, "the first of all");
        for _ in 0..20 {
            histogram.add_group(secs(15), secs(10));
        }
        let ratio = histogram.ratio(secs(60), 1.0);
        assert!((1.3..1.6).contains(&ratio), "{ratio}");
    }

    #[test]
    fn the_pace_of_long_groups_applies_to_short_ones_but_not_the_reverse() {
        let after = |actual, expected| {
            let mut histograms = HistogramsByDuration::default();
            (0..40).for_each(|_| histograms.add_group(secs(actual), secs(expected)));
            [10, 300].map(|seconds| {
                histograms.duration_ratios().scale(secs(seconds)).as_secs_f64().round() as u32
            })
        };
        assert_eq!(after(1, 10), [1, 300]);
        assert_eq!(after(30, 300), [1, 30]);
    }

    #[test]
    fn only_much_quicker_groups_shorten_one_that_still_runs() {
        let after = |actual| {
            let mut histograms = HistogramsByDuration::default();
            (0..40).for_each(|_| histograms.add_group(secs(actual), secs(100)));
            histograms.duration_ratios().scale_running(secs(100)).as_secs_f64().round() as u32
        };
        assert_eq!([50, 75, 150].map(after), [50, 100, 150]);
    }

    #[test]
    fn a_factor_common_to_all_groups_is_learned_however_large_it_is() {
        for (actual, expected) in [(1, 60), (6000, 60)] {
            let mut histogram = PaceHistogram::default();
            for _ in 0..20 {
                histogram.add_group(secs(actual), secs(expected));
            }
            let ratio = histogram.ratio(secs(60), 1.0);
            let true_ratio = actual as f64 / expected as f64;
            assert!((ratio / true_ratio - 1.0).abs() < 0.01, "{ratio} instead of {true_ratio}");
        }
    }
}

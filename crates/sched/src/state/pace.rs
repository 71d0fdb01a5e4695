//! How long groups took compared with what was expected.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::tuning::{NEAR_CLASSES, PACE_BY_CHANCE, TRIMMED, TRUSTED};

/// What finished groups took and what was expected, summed up in classes of groups whose estimates were
/// wrong by about the same factor, lowest factor first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Record(BTreeMap<u32, Sums>);

/// The sums of a class, in seconds.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    took: f64,
    expected: f64,
}

/// A record for each class of expected length. Each class covers lengths up to twice its lowest one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lengths(BTreeMap<u32, Record>);

/// How long groups take, by their expected length. Long specs mostly wait for a fixed time, so that short ones are
/// quick or slow says nothing about them.
#[derive(Clone, Debug, Default)]
pub struct Paces(BTreeMap<u32, f64>);

/// The records of one session.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pace {
    parallel: Record,
    serial: Record,
}

// === impl Record ===

impl Record {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, took: Duration, expected: Duration) {
        if !expected.is_zero() {
            self.add(Sums { took: took.as_secs_f64(), expected: expected.as_secs_f64() });
        }
    }

    fn add(&mut self, group: Sums) {
        let class = self.0.entry(group.class()).or_default();
        class.took += group.took;
        class.expected += group.expected;
    }

    /// How many times longer than expected a typical group takes. `prior` is what to assume while nothing
    /// is known; it counts as much as groups with an expected time of `weight`.
    pub(crate) fn ratio(&self, weight: Duration, prior: f64) -> f64 {
        let mut all = self.clone();
        let weight = weight.as_secs_f64().max(0.001);
        all.add(Sums { took: weight * prior, expected: weight });
        let total: f64 = all.0.values().map(|class| class.expected).sum();
        let (from, to) = (total * TRIMMED, total * (1.0 - TRIMMED));
        let (mut at, mut took) = (0.0_f64, 0.0);
        for class in all.0.values() {
            let end = at + class.expected;
            let counts = (end.min(to) - at.max(from)).max(0.0);
            took += class.took * counts / class.expected;
            at = end;
        }
        took / (to - from)
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

// === impl Sums ===

impl Sums {
    /// Each class covers factors up to twice its lowest one.
    fn class(self) -> u32 {
        // The cast saturates, and nothing counts as faster than a thousandth.
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
        let thousandths = (self.took / self.expected * 1000.0) as u64;
        thousandths.max(1).ilog2()
    }
}

// === impl Lengths ===

impl Lengths {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, took: Duration, expected: Duration) {
        self.0.entry(length(expected)).or_default().add_group(took, expected);
    }

    /// The pace of each class. While little is known of one, it is like the next longer one, which began earlier.
    pub(crate) fn paces(&self) -> Paces {
        let longest = self.0.keys().next_back().map_or(0, |class| class + NEAR_CLASSES);
        let mut pace = 1.0;
        let paces = (0..=longest).rev().map(|class| {
            let mut near = Record::default();
            let records = self.0.range(class.saturating_sub(NEAR_CLASSES)..=class + NEAR_CLASSES);
            records.flat_map(|(_, record)| record.0.values()).for_each(|sums| near.add(*sums));
            let few = Duration::from_millis(2_u64.saturating_pow(class + 2));
            pace = near.ratio(few.min(TRUSTED), pace).clamp(0.0001, 100.0);
            (class, pace)
        });
        Paces(paces.collect())
    }
}

fn length(expected: Duration) -> u32 {
    expected.as_millis().max(1).ilog2()
}

// === impl Paces ===

impl Paces {
    /// How long a group takes that was expected to take this long.
    #[must_use]
    pub fn of(&self, expected: Duration) -> Duration {
        expected.mul_f64(self.0.get(&length(expected)).copied().unwrap_or(1.0))
    }

    /// The same for a group that still runs, and so is not among the quicker ones.
    pub(crate) fn of_running(&self, expected: Duration) -> Duration {
        let paced = self.of(expected);
        if paced < expected.mul_f64(PACE_BY_CHANCE) { paced } else { paced.max(expected) }
    }
}

// === impl Pace ===

impl Pace {
    /// Counts the actual and expected time of a finished group.
    pub(crate) fn add_group(&mut self, serial: bool, took: Duration, expected: Duration) {
        let record = if serial { &mut self.serial } else { &mut self.parallel };
        record.add_group(took, expected);
    }

    /// How many times longer than expected serial groups take; 1 while nothing is known. Parallel groups count
    /// as well until serial ones with an expected time of `weight` have finished.
    pub(crate) fn of_serial(&self, weight: Duration) -> f64 {
        let prior =
            if self.parallel.is_empty() { 1.0 } else { self.parallel.ratio(Duration::ZERO, 1.0) };
        self.serial.ratio(weight, prior)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn parallel_groups_stand_in_for_serial_ones_until_those_are_known() {
        let mut pace = Pace::default();
        assert!((pace.of_serial(s(10)) - 1.0).abs() < 1e-3);
        pace.add_group(false, s(1), s(10));
        assert!((pace.of_serial(s(10)) - 0.1).abs() < 1e-3);
        pace.add_group(true, s(20), s(10));
        assert!((pace.of_serial(s(10)) - 1.05).abs() < 1e-3);
    }

    #[test]
    fn a_spec_that_hangs_says_nothing_about_the_others() {
        let mut record = Record::default();
        record.add_group(s(600), s(5));
        assert!((record.ratio(s(60), 1.0) - 1.0).abs() < 1e-3, "the first of all");
        for _ in 0..20 {
            record.add_group(s(15), s(10));
        }
        let ratio = record.ratio(s(60), 1.0);
        assert!((1.3..1.6).contains(&ratio), "{ratio}");
    }

    #[test]
    fn short_groups_say_nothing_about_long_ones_but_long_ones_about_short_ones() {
        let after = |took, expected| {
            let mut lengths = Lengths::default();
            (0..40).for_each(|_| lengths.add_group(s(took), s(expected)));
            [10, 300].map(|secs| lengths.paces().of(s(secs)).as_secs_f64().round() as u32)
        };
        assert_eq!(after(1, 10), [1, 300]);
        assert_eq!(after(30, 300), [1, 30]);
    }

    #[test]
    fn only_much_quicker_groups_shorten_one_that_still_runs() {
        let after = |took| {
            let mut lengths = Lengths::default();
            (0..40).for_each(|_| lengths.add_group(s(took), s(100)));
            lengths.paces().of_running(s(100)).as_secs_f64().round() as u32
        };
        assert_eq!([50, 75, 150].map(after), [50, 100, 150]);
    }

    #[test]
    fn a_factor_common_to_all_groups_is_learned_however_large_it_is() {
        for (took, expected) in [(1, 60), (6000, 60)] {
            let mut record = Record::default();
            for _ in 0..20 {
                record.add_group(s(took), s(expected));
            }
            let ratio = record.ratio(s(60), 1.0);
            let right = took as f64 / expected as f64;
            assert!((ratio / right - 1.0).abs() < 0.01, "{ratio} instead of {right}");
        }
    }
}

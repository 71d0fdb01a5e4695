//! Counts the tests in a list of conformance tests.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use super::{Catalog, Test};

/// The counts of a list, in total and by SIG.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Stats {
    /// The counts of all tests.
    pub all: Counts,
    /// The counts by `sig-...`, the largest first.
    pub sigs: Vec<(String, Counts)>,
}

/// How many tests there are, and how long they take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// All tests.
    pub tests: usize,
    /// Tests that must run alone (`Serial`).
    pub serial: usize,
    /// Tests that take minutes (`Slow`).
    pub slow: usize,
    /// Tests that restart or evict resources that other tests use (`Disruptive`).
    pub disruptive: usize,
    /// Tests that cannot run on Windows nodes (`LinuxOnly`).
    pub linux_only: usize,
    /// Tests that check a node (`NodeConformance`).
    pub node: usize,
    /// Seconds that all tests take one after the other.
    pub seconds: u64,
    /// Seconds that the serial tests take.
    pub serial_seconds: u64,
}

/// Counts the tests of a list. `expected_duration` looks up a test's duration by its full name.
pub fn stats(catalog: &Catalog, expected_duration: impl Fn(&str) -> Duration) -> Stats {
    let mut total = CountsAccumulator::default();
    let mut sigs: BTreeMap<&str, CountsAccumulator> = BTreeMap::new();
    for test in catalog.tests() {
        let duration = expected_duration(&test.text);
        total.add(test, duration);
        sigs.entry(test.sig()).or_default().add(test, duration);
    }
    let mut sigs: Vec<_> =
        sigs.into_iter().map(|(sig, sum)| (sig.to_owned(), sum.counts())).collect();
    sigs.sort_by(|(left_sig, left_counts), (right_sig, right_counts)| {
        right_counts.tests.cmp(&left_counts.tests).then_with(|| left_sig.cmp(right_sig))
    });
    Stats { all: total.counts(), sigs }
}

/// Accumulates [`Counts`] without rounding durations to seconds.
#[derive(Default)]
struct CountsAccumulator {
    counts: Counts,
    time: Duration,
    serial_time: Duration,
}

impl CountsAccumulator {
    fn add(&mut self, test: &Test, duration: Duration) {
        let serial = test.has_tag("Serial");
        self.counts.tests += 1;
        self.time += duration;
        for (count, has_tag) in [
            (&mut self.counts.serial, serial),
            (&mut self.counts.slow, test.has_tag("Slow")),
            (&mut self.counts.disruptive, test.has_tag("Disruptive")),
            (&mut self.counts.linux_only, test.has_tag("LinuxOnly")),
            (&mut self.counts.node, test.has_tag("NodeConformance")),
        ] {
            *count += usize::from(has_tag);
        }
        if serial {
            self.serial_time += duration;
        }
    }

    fn counts(self) -> Counts {
        Counts {
            seconds: self.time.as_secs(),
            serial_seconds: self.serial_time.as_secs(),
            ..self.counts
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MinorRelease;

    #[test]
    fn the_counts_of_a_published_list_are_right() {
        let catalog = Catalog::built_in(MinorRelease::new(1, 30)).unwrap();
        let stats = stats(&catalog, |_| Duration::from_millis(500));
        let all = stats.all;
        assert_eq!((all.tests, all.serial, all.slow, all.disruptive), (402, 25, 9, 2));
        assert_eq!((all.node, all.linux_only), (139, 45));
        assert_eq!((all.seconds, all.serial_seconds), (201, 12));
        let sigs: Vec<_> = stats.sigs.iter().map(|(sig, c)| (sig.as_str(), c.tests)).collect();
        assert_eq!(sigs[..3], [("sig-api-machinery", 93), ("sig-storage", 88), ("sig-node", 87)]);
        assert_eq!(sigs.iter().map(|(_, tests)| tests).sum::<usize>(), 402);
    }
}

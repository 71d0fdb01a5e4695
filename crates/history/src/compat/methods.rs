//! Keeps the released names of renamed methods working.

use std::time::Duration;

use multibeam_model::measurement::Measurement;

use crate::durations::DurationEstimator;
use crate::file::Problems;
use crate::history::History;

impl Problems {
    /// The number of problems that are not listed.
    #[must_use]
    pub fn more(&self) -> usize {
        self.unlisted_count()
    }
}

impl History {
    /// How many specs the history knows.
    #[must_use]
    pub fn specs(&self) -> usize {
        self.spec_count()
    }

    /// Adds a measurement; false if it changes nothing. Invalid durations (without a text, or longer than
    /// `MAX_SPEC_DURATION`) are skipped.
    pub fn learn(&mut self, measurement: &Measurement) -> bool {
        self.add_measurement(measurement)
    }
}

impl DurationEstimator {
    /// The expected duration of a spec, by its full text.
    #[must_use]
    pub fn expect(&self, text: &str) -> Duration {
        self.expected_duration(text)
    }
}

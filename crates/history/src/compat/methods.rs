//! Keeps the released names of renamed methods working.

use std::time::Duration;

use crate::durations::Durations;

impl Durations {
    /// The expected duration of a spec, by its full text.
    #[must_use]
    pub fn expect(&self, text: &str) -> Duration {
        self.expected_duration(text)
    }
}

//! Keeps the released names of renamed methods working.

use std::time::Duration;

use crate::tracker::CheckTracker;
use crate::tracker::Round;

impl CheckTracker {
    /// Records the output of a round, which ended `elapsed` after the previous one.
    pub fn heard(&mut self, round: Round, output: &str, elapsed: Duration) {
        self.record_round_output(round, output, elapsed)
    }
}

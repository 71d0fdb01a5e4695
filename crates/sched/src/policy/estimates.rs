//! How long things should still take.
//!
//! All times are in the measure of the estimates: where those are wrong by a common factor, the time that
//! has passed is stretched or shrunk by the pace measured so far. Estimates are only compared with each
//! other, so such a factor does not matter.

use std::time::Duration;

use multibeam_model::TargetId;

use crate::state::process::{Process, RunningAttempt};
use crate::state::run::Run;
use crate::state::session::Session;

impl Run {
    /// How many times longer than expected the groups of a target take.
    pub(crate) fn pace(&self, target: TargetId) -> f64 {
        self.target(target).map_or(1.0, |target| target.pace)
    }

    /// Whether an attempt takes longer than expected.
    pub(crate) fn is_overdue(&self, running: &RunningAttempt) -> bool {
        let pace = self.pace(running.attempt.target);
        self.now.since(running.since).div_f64(pace) > running.expected
    }

    /// How long an attempt should still take. One that is late is assumed to need as long again as it is
    /// late, but no longer than until it counts as hung.
    pub(crate) fn attempt_time_left(&self, running: &RunningAttempt) -> Duration {
        let elapsed = self.now.since(running.since);
        let pace = self.pace(running.attempt.target);
        let estimate = elapsed.div_f64(pace).abs_diff(running.expected);
        let until_hung = running.limit.map(|limit| limit.saturating_sub(elapsed).div_f64(pace));
        until_hung.map_or(estimate, |max_estimate| estimate.min(max_estimate))
    }

    /// How long a process should still be busy with what it runs.
    pub(crate) fn running_time_left(&self, process: &Process) -> Duration {
        process.running().iter().map(|running| self.attempt_time_left(running)).sum()
    }

    /// How long a process should still be busy, with what is queued on it.
    pub(crate) fn remaining_work(&self, process: &Process) -> Duration {
        let queued = process.queued().and_then(|a| self.group(a.target, a.group));
        self.running_time_left(process) + queued.map_or(Duration::ZERO, |group| group.plan.expected)
    }

    /// How long the serial share of a session should take.
    pub(crate) fn serial_time_left(&self, session: &Session) -> Duration {
        self.remaining_serial_share(session).map(|(_, batch)| batch.time).sum()
    }
}

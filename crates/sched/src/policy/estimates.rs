//! Estimates the remaining time of running spec groups, of suite processes, and of each cluster's share of the serial
//! groups.
//!
//! Estimates use the same scale as the expected durations. For example, if groups have taken twice as long as expected,
//! elapsed time is halved before use. Estimates are only compared with each other, so they need not be real time.

use std::time::Duration;

use multibeam_model::TargetId;

use crate::state::process::{Process, RunningAttempt};
use crate::state::run::Run;
use crate::state::session::Session;

impl Run {
    /// How many times longer than expected the groups of a target take.
    pub(crate) fn duration_ratio(&self, target: TargetId) -> f64 {
        self.target(target).map_or(1.0, |target| target.duration_ratio)
    }

    /// Whether an attempt takes longer than expected.
    pub(crate) fn is_overdue(&self, running: &RunningAttempt) -> bool {
        let ratio = self.duration_ratio(running.attempt.target);
        self.now.since(running.started_at).div_f64(ratio) > running.expected
    }

    /// An attempt's estimated remaining time. An attempt that is 30 s overdue is assumed to need another 30 s. The
    /// estimate is capped by the attempt's timeout.
    pub(crate) fn attempt_time_left(&self, running: &RunningAttempt) -> Duration {
        let elapsed = self.now.since(running.started_at);
        let ratio = self.duration_ratio(running.attempt.target);
        let estimate = elapsed.div_f64(ratio).abs_diff(running.expected);
        let until_hung = running.limit.map(|limit| limit.saturating_sub(elapsed).div_f64(ratio));
        until_hung.map_or(estimate, |max_estimate| estimate.min(max_estimate))
    }

    /// The remaining time of a process's running groups.
    pub(crate) fn running_time_left(&self, process: &Process) -> Duration {
        process.running_attempts().iter().map(|running| self.attempt_time_left(running)).sum()
    }

    /// The remaining time of a process's running and queued groups.
    pub(crate) fn remaining_work(&self, process: &Process) -> Duration {
        let queued = process.queued_attempt().and_then(|a| self.group(a.target, a.group));
        self.running_time_left(process) + queued.map_or(Duration::ZERO, |group| group.plan.expected)
    }

    /// The expected duration of the serial groups that remain for a session (one Ginkgo run on one cluster).
    pub(crate) fn serial_time_left(&self, session: &Session) -> Duration {
        self.remaining_serial_share(session).map(|(_, batch)| batch.total_duration).sum()
    }
}

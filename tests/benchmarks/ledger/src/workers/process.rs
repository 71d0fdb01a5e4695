//! A simulated suite process.
//!
//! It does not use the model that the simulations share (`multibeam_forecast::PendingOrders`), because it runs in real time,
//! measures how long it waits for each group, and never ends.

use clap::ValueEnum;
use multibeam_model::{AttemptId, RunId};
use tokio::time::Instant;

/// When a process asks for its next group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum RequestTiming {
    /// When it begins a group, like real workers. Then the next one is there when that one ends.
    Ahead,
    /// When it has nothing left. Then it has to wait for each assignment.
    Late,
}

/// A suite process.
pub(super) struct Process {
    pub(super) run: RunId,
    stage: Stage,
    /// The next group.
    queued: Option<AttemptId>,
    /// Whether the report of the previous group is not durable yet.
    reporting: bool,
    /// When that report became durable.
    free_since: Instant,
}

enum Stage {
    /// It has waited for a group since this time.
    Waiting(Instant),
    /// It runs a group.
    Running { attempt: AttemptId, until: Instant, start_reported: bool },
    /// It is done, because there are no more groups.
    Finished,
}

impl Process {
    /// A process that waits for its first group.
    pub(super) fn new(run: RunId) -> Self {
        let now = Instant::now();
        Self { run, stage: Stage::Waiting(now), queued: None, reporting: false, free_since: now }
    }

    /// When it will do something next. At most one of its reports is not durable.
    pub(super) fn due(&self) -> Option<Instant> {
        match self.stage {
            Stage::Running { until, .. } if !self.reporting => Some(until),
            _ => None,
        }
    }

    /// Takes an assigned group. If the process waited for it, returns since when, and the group has to begin
    /// now.
    pub(super) fn take(&mut self, attempt: AttemptId) -> Option<Instant> {
        match self.stage {
            Stage::Waiting(since) => Some(since),
            _ => {
                self.queued = Some(attempt);
                None
            }
        }
    }

    pub(super) fn start_group(&mut self, attempt: AttemptId, until: Instant) {
        self.stage = Stage::Running { attempt, until, start_reported: false };
    }

    /// Finishes the running group, whose report is now in flight. Returns that group, the time at which the process
    /// became idle, and the next group.
    pub(super) fn finish_group(&mut self) -> Option<(AttemptId, Instant, Option<AttemptId>)> {
        let Stage::Running { attempt, until, .. } = self.stage else { return None };
        let since = until.max(self.free_since);
        self.reporting = true;
        self.stage = Stage::Waiting(since);
        Some((attempt, since, self.queued.take()))
    }

    /// The report is durable. With `late`, the process asks for a group now.
    pub(super) fn reported(&mut self, late: bool) {
        (self.reporting, self.free_since) = (false, Instant::now());
        if let Stage::Waiting(since) = &mut self.stage
            && late
        {
            *since = self.free_since;
        }
    }

    /// The group whose start can be reported now, because all earlier reports are durable. Returned only once.
    pub(super) fn take_unreported_start(&mut self) -> Option<AttemptId> {
        match &mut self.stage {
            Stage::Running { attempt, start_reported, .. }
                if !self.reporting && !*start_reported =>
            {
                *start_reported = true;
                Some(*attempt)
            }
            _ => None,
        }
    }

    /// Whether it waits for a group.
    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting(_))
    }

    /// The end of the running group, so that it can be changed.
    pub(super) fn end_time_mut(&mut self) -> Option<&mut Instant> {
        match &mut self.stage {
            Stage::Running { until, .. } => Some(until),
            _ => None,
        }
    }

    /// Takes an attempt out of its queue. Returns whether it was there.
    pub(super) fn give_back(&mut self, attempt: AttemptId) -> bool {
        self.queued.take_if(|queued| *queued == attempt).is_some()
    }

    /// There are no more groups.
    pub(super) fn finish(&mut self) {
        if self.is_waiting() {
            self.stage = Stage::Finished;
        }
    }
}

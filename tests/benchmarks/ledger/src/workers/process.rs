//! A simulated suite process.
//!
//! It does not use the model that the simulations share (`multibeam_forecast::Orders`), because it runs in real time,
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
    free: Instant,
}

enum Stage {
    /// It has waited for a group since this time.
    Waits(Instant),
    /// It runs a group. `told` says whether its beginning was reported.
    Runs { attempt: AttemptId, until: Instant, told: bool },
    /// It is done, because there are no more groups.
    Rests,
}

impl Process {
    /// A process that waits for its first group.
    pub(super) fn new(run: RunId) -> Self {
        let now = Instant::now();
        Self { run, stage: Stage::Waits(now), queued: None, reporting: false, free: now }
    }

    /// When it will do something next. At most one of its reports is not durable.
    pub(super) fn due(&self) -> Option<Instant> {
        match self.stage {
            Stage::Runs { until, .. } if !self.reporting => Some(until),
            _ => None,
        }
    }

    /// Takes an assigned group. If the process waited for it, returns since when, and the group has to begin
    /// now.
    pub(super) fn take(&mut self, attempt: AttemptId) -> Option<Instant> {
        match self.stage {
            Stage::Waits(since) => Some(since),
            _ => {
                self.queued = Some(attempt);
                None
            }
        }
    }

    /// Begins a group.
    pub(super) fn begin(&mut self, attempt: AttemptId, until: Instant) {
        self.stage = Stage::Runs { attempt, until, told: false };
    }

    /// Ends the running group, whose report is now on its way. Returns the group, since when the process has
    /// nothing left, and the next group.
    pub(super) fn end(&mut self) -> Option<(AttemptId, Instant, Option<AttemptId>)> {
        let Stage::Runs { attempt, until, .. } = self.stage else { return None };
        let since = until.max(self.free);
        self.reporting = true;
        self.stage = Stage::Waits(since);
        Some((attempt, since, self.queued.take()))
    }

    /// The report is durable. With `late`, the process asks for a group now.
    pub(super) fn reported(&mut self, late: bool) {
        (self.reporting, self.free) = (false, Instant::now());
        if let Stage::Waits(since) = &mut self.stage
            && late
        {
            *since = self.free;
        }
    }

    /// The group whose beginning can be reported now, because everything before it is durable. Returned only
    /// once.
    pub(super) fn tell_begun(&mut self) -> Option<AttemptId> {
        match &mut self.stage {
            Stage::Runs { attempt, told, .. } if !self.reporting && !*told => {
                *told = true;
                Some(*attempt)
            }
            _ => None,
        }
    }

    /// Whether it waits for a group.
    pub(super) fn waits(&self) -> bool {
        matches!(self.stage, Stage::Waits(_))
    }

    /// The end of the running group, so that it can be changed.
    pub(super) fn until(&mut self) -> Option<&mut Instant> {
        match &mut self.stage {
            Stage::Runs { until, .. } => Some(until),
            _ => None,
        }
    }

    /// Takes an attempt out of its queue. Returns whether it was there.
    pub(super) fn give_back(&mut self, attempt: AttemptId) -> bool {
        self.queued.take_if(|queued| *queued == attempt).is_some()
    }

    /// There are no more groups.
    pub(super) fn rest(&mut self) {
        if self.waits() {
            self.stage = Stage::Rests;
        }
    }
}

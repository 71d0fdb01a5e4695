//! Keeps the released names of renamed methods working.

use std::fs::File;
use std::path::Path;

use multibeam_model::Timestamp;
use multibeam_results::TargetJson;

use crate::end::{ReportedRunStatus, TargetRunStatus};
use crate::error::ReadError;
use crate::location::RunLocation;
use crate::model::{Run, Test};
use crate::outcome::Outcome;
use crate::outcomes::Target;
use crate::own::RunResults;

impl TargetRunStatus {
    /// The former name of [`Self::from_outcomes`].
    pub fn of<'a>(
        status: ReportedRunStatus,
        outcomes: impl IntoIterator<Item = (&'a Outcome, bool)>,
    ) -> Self {
        Self::from_outcomes(status, outcomes)
    }
}

impl RunLocation {
    /// The former name of [`Self::placeholder_for_unreadable`].
    #[must_use]
    pub fn unreadable(&self, error: ReadError, now: Timestamp) -> Run {
        self.placeholder_for_unreadable(error, now)
    }

    /// The former name of [`Self::modified_at`].
    #[must_use]
    pub fn written(&self, now: Timestamp) -> Option<Timestamp> {
        self.modified_at(now)
    }
}

impl Test {
    /// The former name of [`Self::unqualified_name`].
    #[must_use]
    pub fn own_name(&self) -> &str {
        self.unqualified_name()
    }
}

impl Outcome {
    /// The former name of [`Self::worst`].
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        self.worst(other)
    }
}

impl Target {
    /// The former name of [`Self::counts_toward_totals`].
    #[must_use]
    pub fn counts(&self, name: &String, outcome: &Outcome) -> bool {
        self.counts_toward_totals(name, outcome)
    }

    /// The former name of [`Self::final_status`].
    #[must_use]
    pub fn end(&self, status: ReportedRunStatus) -> TargetRunStatus {
        self.final_status(status)
    }
}

impl RunResults {
    /// The former name of [`Self::try_in_directory`].
    #[must_use]
    pub fn of(directory: &Path) -> Option<Self> {
        Self::try_in_directory(directory)
    }

    /// The former name of [`Self::open_target_file`].
    pub fn file(&self, target: &TargetJson, name: &str) -> Result<(File, u64), ReadError> {
        self.open_target_file(target, name)
    }

    /// The former name of [`Self::read_earlier_runs`].
    #[must_use]
    pub fn earlier(&self, results: &Path) -> Vec<Run> {
        self.read_earlier_runs(results)
    }
}

impl Run {
    /// The former name of [`Self::require_readable`].
    pub fn whole(self) -> Result<Self, ReadError> {
        self.require_readable()
    }
}

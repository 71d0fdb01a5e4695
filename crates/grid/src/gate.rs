//! The reasons why `multibeam grid --gate`, which passes or fails a CI job based on the test history, does not pass.
//! Every output format shows them.

use multibeam_reader::test::title;
use std::fmt;

use multibeam_reader::recorded::MatrixScope;
use serde::Serialize;

use crate::digest::Verdict;
use crate::grid::Grid;
use crate::history::{Histories, RunFileListing, TargetRunHistory};
use crate::results::ColumnStatus;

pub(crate) const FIX_JOB_HINT: &str =
    "fix the job and run it again, or remove the target from the run file";

/// A reason why a gate does not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GateBlocker {
    /// The verdict that this reason causes.
    pub verdict: Verdict,
    /// The target's name, or the label that several targets share.
    pub target: String,
    /// What is wrong.
    pub message: String,
    /// What the user can do.
    pub hint: String,
    /// The affected tests.
    pub tests: Vec<String>,
    /// The number of each among the tests of its name.
    #[serde(skip)]
    occurrences: Vec<u32>,
}

/// A target (a configuration under test) whose recorded runs do not prove that it passes.
#[derive(Clone, Debug)]
pub(crate) struct InconclusiveTarget {
    pub(crate) blocker: GateBlocker,
    /// Whether this blocks the gate only in strict mode, which also requires that all targets and specs have run.
    pub(crate) is_strict_only: bool,
}

impl InconclusiveTarget {
    /// If the newest run covers only some of the targets in its run file (the YAML that describes a run), returns the
    /// file's targets that have never run.
    pub(crate) fn find_never_run(histories: &Histories<'_>) -> Vec<Self> {
        let records = histories
            .values()
            .flat_map(|target| &target.runs)
            .filter_map(|run| run.metadata.as_ref());
        let partial_run =
            records.max_by_key(|run| run.created).filter(|run| run.scope == MatrixScope::Target);
        let listed =
            partial_run.into_iter().flat_map(|run| &run.run_file).flat_map(|file| &file.targets);
        let missing = listed.filter(|name| !histories.contains_key(name.as_str())).map(|name| {
            let message = "the run file has this target, but it has no results".to_owned();
            let hint = "run it, remove it from the run file, or select the others with --target";
            Self { blocker: GateBlocker::unknown(name, message, hint), is_strict_only: true }
        });
        missing.collect()
    }

    /// Checks whether a target's newest finished run is too old, incomplete, only one shard, or from a job that failed
    /// outside its tests. Targets that were removed from the run file (`Retired`) are exempt.
    pub(crate) fn from_history(history: &TargetRunHistory<'_>, grid: &Grid<'_>) -> Option<Self> {
        let run = history.newest_finished_run()?;
        let (column, metadata) = (&run.column, run.metadata.as_ref()?);
        let (message, hint, is_strict_only) =
            match (history.run_file_listing, column.is_stale(&grid.rules, grid.now), &column.end) {
                (RunFileListing::Retired, ..) | (RunFileListing::Unknown, true, _) => return None,
                (RunFileListing::Listed, true, _) => (
                    format!(
                        "the run file has this target, but it has not run since {}",
                        column.run
                    ),
                    FIX_JOB_HINT,
                    false,
                ),
                (.., ColumnStatus::Incomplete(reason)) => (reason.clone(), FIX_JOB_HINT, false),
                _ if metadata.scope == MatrixScope::Shard => (
                    format!("run {} is only one shard", column.run),
                    "add the shards to the history with `multibeam merge`",
                    true,
                ),
                _ => (metadata.job_failure_reason.clone()?, FIX_JOB_HINT, true),
            };
        Some(Self { blocker: GateBlocker::unknown(&column.target, message, hint), is_strict_only })
    }
}

impl GateBlocker {
    pub(crate) fn unknown(target: &str, message: String, hint: &str) -> Self {
        Self { verdict: Verdict::Unknown, ..Self::failed(target, message, hint, []) }
    }

    pub(crate) fn failed<'a>(
        target: &str,
        message: String,
        hint: &str,
        tests: impl IntoIterator<Item = (&'a str, u32)>,
    ) -> Self {
        let (tests, occurrences) =
            tests.into_iter().map(|(name, number)| (name.to_owned(), number)).unzip();
        Self {
            verdict: Verdict::Failed,
            target: target.to_owned(),
            message,
            hint: hint.to_owned(),
            tests,
            occurrences,
        }
    }

    /// The names of its tests, for people.
    pub(crate) fn titles(&self) -> impl Iterator<Item = String> {
        self.tests.iter().zip(&self.occurrences).map(|(name, number)| title(name, *number))
    }
}

impl fmt::Display for GateBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} (hint: {})", self.target, self.message, self.hint)
    }
}

//! The reasons why `multibeam grid --gate`, which passes or fails a CI job based on the test history, does not pass.
//! Every output format shows them.

use std::fmt;

use multibeam_model::judgement::Evidence;
use multibeam_reader::recorded::MatrixScope;
use multibeam_reader::test::title;
use multibeam_text::with_hint;
use serde::Serialize;

use crate::grid::Grid;
use crate::history::{Histories, RunFileListing, TargetRunHistory};
use crate::notes::known_line;
use crate::results::{ColumnResults, ColumnStatus};

pub(crate) const FIX_JOB_HINT: &str =
    "fix the job and run it again, or remove the target from the run file";

/// A reason why a gate does not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GateBlocker {
    /// The verdict that this reason causes.
    pub verdict: Evidence,
    /// The target's name, or the label that several targets share.
    pub target: String,
    /// What is wrong.
    pub message: String,
    /// What the user can do.
    pub hint: String,
    /// The affected tests.
    pub tests: Vec<String>,
    /// For each test, the line that accepts it as a known failure.
    pub known: Vec<String>,
    /// The number of each among the tests of its name.
    #[serde(skip)]
    occurrences: Vec<u32>,
}

impl GateBlocker {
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
            Self::unknown(name, message, hint)
        });
        missing.collect()
    }

    /// Checks whether a target's newest finished run is too old, incomplete, only one shard, or from a job that failed
    /// outside its tests. Targets that were removed from the run file (`Retired`) are exempt.
    pub(crate) fn from_history(history: &TargetRunHistory<'_>, grid: &Grid<'_>) -> Option<Self> {
        let ColumnResults { column, metadata, .. } = history.newest_finished_run()?;
        let run = &column.run;
        let (message, hint) = match (
            history.run_file_listing,
            column.is_stale(&grid.rules, grid.now),
            &column.end,
        ) {
            (RunFileListing::Retired, ..) => return None,
            (RunFileListing::Unknown, true, _) if history.is_upgraded => return None,
            (RunFileListing::Listed, true, _) => (
                format!("the run file has this target, but it has not run since {run}"),
                FIX_JOB_HINT,
            ),
            (RunFileListing::Unknown, true, _) => (
                format!("it has not run since {run}"),
                "run it again, remove its results, or select the others with --target, --label, or --name",
            ),
            (.., ColumnStatus::Incomplete(reason)) => (reason.clone(), FIX_JOB_HINT),
            _ => {
                let metadata = metadata.as_ref()?;
                if metadata.scope == MatrixScope::Shard {
                    (
                        format!("run {run} is only one shard"),
                        "add the shards to the history with `multibeam merge`",
                    )
                } else {
                    (metadata.job_failure_reason.clone()?, FIX_JOB_HINT)
                }
            }
        };
        Some(Self::unknown(&column.target, message, hint))
    }

    pub(crate) fn unknown(target: &str, message: String, hint: &str) -> Self {
        Self { verdict: Evidence::Gap, ..Self::failed(target, message, hint, []) }
    }

    pub(crate) fn failed<'a>(
        target: &str,
        message: String,
        hint: &str,
        tests: impl IntoIterator<Item = (&'a str, u32)>,
    ) -> Self {
        let (tests, occurrences): (Vec<String>, _) =
            tests.into_iter().map(|(name, number)| (name.to_owned(), number)).unzip();
        Self {
            verdict: Evidence::Failure,
            target: target.to_owned(),
            message,
            hint: hint.to_owned(),
            known: tests.iter().map(|test| known_line(target, test)).collect(),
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
        f.write_str(&with_hint(format!("{}: {}", self.target, self.message), &self.hint))
    }
}

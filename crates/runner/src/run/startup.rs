//! Creates a new run's directory as early as possible, so that the run can be stopped, and so that `grid --gate` sees
//! it even if it fails to start.

use std::path::Path;

use multibeam_model::run::TargetSpec;
use multibeam_results::expected::{ExpectedResults, MatrixScope};
use multibeam_shards::LABEL;

use super::control::Control;
use super::describe::{Run, RunSource};
use super::options::Options;
use crate::results::runs::{expected, past};
use crate::services::claim::RunClaim;
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::suites::selection::Selection;
use crate::support::error::{Error, ErrorKind};

/// The state of a starting run: the handle for stopping it, and the lock on its directory once the directory exists.
#[derive(Debug, Default)]
pub(super) struct Startup {
    pub(super) control: Control,
    pub(super) claim: Option<Box<RunClaim>>,
}

impl Startup {
    /// Creates the run's directory, unless it exists. `expected` lists the targets that should get results, if the run
    /// counts in the test history.
    pub(super) async fn create_directory(
        &mut self,
        results_dir: &Path,
        name: &str,
        expected: Option<ExpectedResults>,
    ) -> Result<(), Error> {
        if self.claim.is_some() {
            return Ok(());
        }
        let claim = RunClaim::create(results_dir, name, &self.control).await?;
        self.claim.insert(Box::new(claim)).record_expected(expected)
    }

    /// Creates the directory as soon as the run file is parsed. A run without targets gets none.
    pub(super) async fn create_for_file(
        &mut self,
        run: &Run,
        options: &Options,
        file: &LoadedRunFile,
    ) -> Result<(), Error> {
        let is_selected =
            |target: &&TargetSpec| run.target.as_ref().is_none_or(|name| *name == target.name);
        let mut targets = Vec::from_iter(file.run.targets.iter().filter(is_selected).cloned());
        if targets.is_empty() {
            return Ok(());
        }
        let options = Options { shard: options.sharding().shard(), ..options.clone() };
        for target in &mut targets {
            target.labels.extend(options.shard.map(|shard| (LABEL.to_owned(), shard.to_string())));
        }
        // A pipe can be read only once.
        let notes = options.notes.as_deref().filter(|path| path.is_file());
        let expected =
            expected_record(run, &options, &file.run.name, &targets, Some(file)).map(|record| {
                ExpectedResults {
                    notes: notes.and_then(|path| past::read_notes_text(path).ok()),
                    ..record
                }
            });
        self.create_directory(file.results_at(&run.location), &file.run.name, expected).await
    }

    /// Creates the directory for a run whose targets are unknown, because it has no run file and its suite or cluster
    /// is unavailable. The previous run's targets are assumed. A run with invalid flags gets no directory.
    pub(super) async fn create_like_last_run(
        &mut self,
        run: &Run,
        selection: &Selection,
        error: &Error,
    ) -> Result<(), Error> {
        let is_unavailable =
            error.kind() == ErrorKind::Environment || selection.names_missing_files();
        let results_dir = run.location.results();
        let previous_record = expected::copy_of_latest(results_dir, selection.name.as_deref());
        match previous_record.filter(|_| is_unavailable && run.options.repeat.is_none()) {
            Some(record) => {
                self.create_directory(
                    results_dir,
                    &record.name.clone().unwrap_or_default(),
                    Some(record),
                )
                .await
            }
            None => Ok(()),
        }
    }

    /// Records that the run failed to start, releases its directory, and returns `error`.
    pub(super) async fn fail(&mut self, error: Error) -> Error {
        if let Some(claim) = self.claim.take() {
            claim.release(Some(&error)).await;
        }
        error
    }
}

/// Builds the record of a run's expected targets, without known failures; `None` if the run does not count in the test
/// history.
pub(super) fn expected_record(
    run: &Run,
    options: &Options,
    name: &str,
    targets: &[TargetSpec],
    file: Option<&LoadedRunFile>,
) -> Option<ExpectedResults> {
    if options.repeat.is_some() || matches!(run.source, RunSource::Retries(_)) {
        return None;
    }
    let scope = match (options.shard, &run.target) {
        (Some(shard), _) if shard.count() > 1 => MatrixScope::Shard,
        (_, Some(_)) => MatrixScope::Target,
        _ => MatrixScope::Whole,
    };
    let file = file.filter(|_| matches!(run.source, RunSource::FileOrFlags(Some(_), _)));
    Some(ExpectedResults {
        name: Some(name.to_owned()),
        ..expected::new_record(scope, targets, file)
    })
}

//! The directory that a new run has from its first second, so that it can be stopped, and so that a gate sees it even if
//! it does not start.

use std::path::Path;

use multibeam_model::run::TargetSpec;
use multibeam_results::expected::{Expected, Scope};
use multibeam_shards::LABEL;

use super::control::Control;
use super::describe::{Run, Source};
use super::options::Options;
use crate::results::runs::{expected, past};
use crate::services::claim::Claim;
use crate::setup::run_file::load::Loaded;
use crate::setup::suites::selection::Selection;
use crate::support::error::{Error, ErrorKind};

/// How far a run has come with its directory.
#[derive(Debug, Default)]
pub(super) struct Opening {
    pub(super) control: Control,
    pub(super) claim: Option<Box<Claim>>,
}

impl Opening {
    /// Makes the directory, unless the run has one. `expected` is its record, if it belongs into a history.
    pub(super) async fn open(
        &mut self,
        results: &Path,
        name: &str,
        expected: Option<Expected>,
    ) -> Result<(), Error> {
        if self.claim.is_some() {
            return Ok(());
        }
        let claim = Claim::create(results, name, &self.control).await?;
        self.claim.insert(Box::new(claim)).record(expected)
    }

    /// Makes the directory of a run of which only the description was read. A run without targets gets none.
    pub(super) async fn open_for(
        &mut self,
        run: &Run,
        options: &Options,
        file: &Loaded,
    ) -> Result<(), Error> {
        let is_meant =
            |target: &&TargetSpec| run.target.as_ref().is_none_or(|name| *name == target.name);
        let mut targets = Vec::from_iter(file.run.targets.iter().filter(is_meant).cloned());
        if targets.is_empty() {
            return Ok(());
        }
        let options = Options { shard: options.sharding().shard(), ..options.clone() };
        for target in &mut targets {
            target.labels.extend(options.shard.map(|shard| (LABEL.to_owned(), shard.to_string())));
        }
        // A pipe can be read only once.
        let notes = options.notes.as_deref().filter(|path| path.is_file());
        let expected = record(run, &options, &file.run.name, &targets, Some(file)).map(|record| {
            Expected { notes: notes.and_then(|path| past::notes_text(path).ok()), ..record }
        });
        self.open(file.results_at(&run.location), &file.run.name, expected).await
    }

    /// Makes the directory of a run without a run file whose suite or cluster is not there to name its targets. A
    /// mistake in its flags gets none.
    pub(super) async fn open_blind(
        &mut self,
        run: &Run,
        wanted: &Selection,
        error: &Error,
    ) -> Result<(), Error> {
        let is_absent = error.kind() == ErrorKind::Environment || wanted.names_missing_files();
        let results = run.location.results();
        let last = expected::like_last(results, wanted.name.as_deref());
        match last.filter(|_| is_absent && run.options.repeat.is_none()) {
            Some(record) => {
                self.open(results, &record.name.clone().unwrap_or_default(), Some(record)).await
            }
            None => Ok(()),
        }
    }

    /// Ends a run that does not start, and gives its error back.
    pub(super) async fn fail(&mut self, error: Error) -> Error {
        if let Some(claim) = self.claim.take() {
            claim.release(Some(&error)).await;
        }
        error
    }
}

/// What a run with this name is meant to have, without its known failures; `None` if it belongs into no history.
pub(super) fn record(
    run: &Run,
    options: &Options,
    name: &str,
    targets: &[TargetSpec],
    file: Option<&Loaded>,
) -> Option<Expected> {
    if options.repeat.is_some() || matches!(run.source, Source::Tries(_)) {
        return None;
    }
    let scope = match (options.shard, &run.target) {
        (Some(shard), _) if shard.count() > 1 => Scope::Shard,
        (_, Some(_)) => Scope::Target,
        _ => Scope::Whole,
    };
    let file = file.filter(|_| matches!(run.source, Source::Described(Some(_), _)));
    Some(Expected { name: Some(name.to_owned()), ..expected::new(scope, targets, file) })
}

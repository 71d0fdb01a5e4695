//! What a `ginkgo` command says about itself. A command can fail although all of its runs have passed: a package does
//! not compile, a plain Go test fails, the source has focused specs, or the command is killed between two suites.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::GoTime;
use serde::{Deserialize, Serialize};

use crate::shard::Shard;

/// One try of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CommandRecord {
    /// Tells it from all other tries.
    pub id: String,
    /// A key that is equal for all tries of a command in one job.
    pub key: String,
    /// The shard of its job.
    pub shard: Option<Shard>,
    /// When it started.
    pub started: GoTime,
    /// When it ended; absent if it was killed.
    pub ended: Option<GoTime>,
    /// Why it has failed, apart from its runs.
    pub failures: Vec<String>,
    /// The id of each of its runs, and whether that has passed.
    pub runs: BTreeMap<String, bool>,
    /// The SHA-256 of its coverage profile, if that lies beside the record because there is no run to keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
}

/// A record that `merge` has found.
#[derive(Clone, Debug)]
pub struct LocatedCommandRecord {
    record: CommandRecord,
    /// Its file, for the user.
    path: String,
    /// Whether it is the copy in one of its runs. The user may have chosen only that run.
    is_copy: bool,
}

/// What the records of commands mean for a merged run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommandAssessment {
    /// Why it is incomplete.
    pub problems: Vec<String>,
    /// A sentence for each failure that a later try replaces.
    pub superseded_failures: Vec<String>,
}

impl CommandRecord {
    /// A try that has just started.
    #[must_use]
    pub fn new(id: String, key: String, shard: Option<Shard>, started: GoTime) -> Self {
        Self {
            id,
            key,
            shard,
            started,
            ended: None,
            failures: Vec::new(),
            runs: BTreeMap::new(),
            profile: None,
        }
    }
}

impl LocatedCommandRecord {
    /// The record in the file `path`.
    #[must_use]
    pub fn new(record: CommandRecord, path: String, is_copy: bool) -> Self {
        Self { record, path, is_copy }
    }

    /// All that is wrong with it, if these runs are there.
    fn problems(&self, runs: &[String]) -> Vec<String> {
        let CommandRecord { shard, ended, failures, .. } = &self.record;
        let mut problems = failures.clone();
        problems.extend(ended.is_none().then(|| "its command has not ended".to_owned()));
        for (run, has_passed) in &self.record.runs {
            if !(runs.contains(run) || self.is_copy && *has_passed) {
                problems.push(format!("its run {run} is missing"));
            }
        }
        let job = shard.map_or_else(|| "a job".to_owned(), |shard| format!("shard {shard}"));
        problems.iter().map(|problem| format!("{job} ({}): {problem}", self.path)).collect()
    }
}

/// Lets the try of each command count that started last. `runs` has the ids of all runs that were found.
#[must_use]
pub fn assess_commands(
    mut commands: Vec<LocatedCommandRecord>,
    runs: &[String],
) -> CommandAssessment {
    // A try may be there several times: in its runs, and from before and after its end.
    commands.sort_by_cached_key(|LocatedCommandRecord { record, path, is_copy }| {
        let progress = (record.ended.is_some(), record.runs.len(), !is_copy, path.clone());
        (
            record.key.clone(),
            record.started.to_unix(),
            record.id.clone(),
            std::cmp::Reverse(progress),
        )
    });
    commands.dedup_by(|a, b| a.record.id == b.record.id && a.record.started == b.record.started);
    let mut assessment = CommandAssessment::default();
    for attempts in commands.chunk_by(|a, b| a.record.key == b.record.key) {
        let Some((last, earlier)) = attempts.split_last() else { continue };
        assessment.problems.extend(last.problems(runs));
        for replaced in earlier {
            let problems = replaced.problems(runs).into_iter();
            // Two that ran at the same time are two cells of a matrix.
            if replaced
                .record
                .ended
                .is_some_and(|end| end.cmp_instant(&last.record.started).is_gt())
            {
                assessment.problems.extend(problems);
            } else {
                let remark = "it was repeated, so this does not count";
                assessment
                    .superseded_failures
                    .extend(problems.map(|problem| format!("{problem}; {remark}")));
            }
        }
    }
    assessment
}

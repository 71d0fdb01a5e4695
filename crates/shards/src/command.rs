//! Records of how `ginkgo` commands finished, and their effect on a merged run. A command can fail although all of its
//! runs passed: a package does not compile, a plain Go test fails, the source has focused specs, or the command is
//! killed between two suites.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::GoTime;
use serde::{Deserialize, Serialize};

use crate::shard::Shard;

/// One attempt of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CommandRecord {
    /// The unique id of this attempt.
    pub id: String,
    /// A key that is the same for all attempts of a command in one job.
    pub key: String,
    /// The shard of the command's job.
    pub shard: Option<Shard>,
    /// When it started.
    pub started: GoTime,
    /// When it ended; absent if it was killed.
    pub ended: Option<GoTime>,
    /// Failures that happened outside the command's runs.
    pub failures: Vec<String>,
    /// Whether each of the command's runs passed, by run id.
    #[serde(rename = "runs")]
    pub passed_by_run: BTreeMap<String, bool>,
    /// The SHA-256 of the coverage profile, if it is stored next to the record because the command has no run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "profile")]
    pub coverage_profile_sha256: Option<String>,
}

/// A command record, and where `multibeam merge` found it.
#[derive(Clone, Debug)]
pub struct LocatedCommandRecord {
    record: CommandRecord,
    /// The record's path, for messages.
    path: String,
    /// Whether this is a copy of the record, stored inside one of the command's run directories. A user may choose to
    /// merge only that run, so for a copy, other runs that passed are not reported as missing.
    is_copy: bool,
}

/// The effect of the command records on a merged run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommandAssessment {
    /// Why the merged run is incomplete.
    pub problems: Vec<String>,
    /// A message for each failure that a later attempt supersedes.
    pub superseded_failures: Vec<String>,
}

impl CommandRecord {
    /// An attempt that has just started.
    pub fn new(id: String, key: String, shard: Option<Shard>, started: GoTime) -> Self {
        Self {
            id,
            key,
            shard,
            started,
            ended: None,
            failures: Vec::new(),
            passed_by_run: BTreeMap::new(),
            coverage_profile_sha256: None,
        }
    }
}

impl LocatedCommandRecord {
    /// Wraps a record that was read from `path`.
    pub fn new(record: CommandRecord, path: String, is_copy: bool) -> Self {
        Self { record, path, is_copy }
    }

    /// The command's failures and missing runs. `runs` has the ids of the available runs.
    fn problems(&self, runs: &[String]) -> Vec<String> {
        let CommandRecord { shard, ended, failures, .. } = &self.record;
        let mut problems = failures.clone();
        if ended.is_none() {
            problems.push("its command has not ended".to_owned());
        }
        for (run, has_passed) in &self.record.passed_by_run {
            if !(runs.contains(run) || self.is_copy && *has_passed) {
                problems.push(format!("its run {run} is missing"));
            }
        }
        let job = shard.map_or_else(|| "a job".to_owned(), |shard| format!("shard {shard}"));
        problems.iter().map(|problem| format!("{job} ({}): {problem}", self.path)).collect()
    }
}

/// Evaluates command records, counting the latest attempt of each command. `runs` has the ids of all available runs.
pub fn assess_commands(
    mut commands: Vec<LocatedCommandRecord>,
    runs: &[String],
) -> CommandAssessment {
    // One attempt may have several records: copies in its run directories, some written before the command finished.
    // Sort the most complete record first, so that `dedup_by` keeps it.
    commands.sort_by_cached_key(|LocatedCommandRecord { record, path, is_copy }| {
        let completeness =
            (record.ended.is_some(), record.passed_by_run.len(), !is_copy, path.clone());
        (
            record.key.clone(),
            record.started.to_unix(),
            record.id.clone(),
            std::cmp::Reverse(completeness),
        )
    });
    commands.dedup_by(|a, b| a.record.id == b.record.id && a.record.started == b.record.started);
    let mut assessment = CommandAssessment::default();
    for attempts in commands.chunk_by(|a, b| a.record.key == b.record.key) {
        let Some((last, earlier)) = attempts.split_last() else { continue };
        assessment.problems.extend(last.problems(runs));
        for earlier_attempt in earlier {
            let problems = earlier_attempt.problems(runs).into_iter();
            // Attempts that overlap in time are two jobs of a CI matrix, not a retry, so both count.
            if earlier_attempt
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

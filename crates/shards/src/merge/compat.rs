//! Keeps `sort` for compatibility with earlier releases, and rewrites the free-text notes of `run.json` for a merged
//! run.

use multibeam_results::plugins::ONLY_PLUGINS_REASON;
use multibeam_results::{RunJson, TargetJson};

use super::grouping::{MergedTarget, group_into_targets};
use super::invocation::Invocation;
use super::job::Job;
use crate::shard::Shard;

/// Sorts results into targets by their names and labels.
#[must_use]
pub fn sort(jobs: &[Job]) -> Vec<MergedTarget<'_>> {
    group_into_targets(jobs, &vec![Invocation::default(); jobs.len()])
}

/// Rewrites a note of a job's run for the merged run, in which `target` is called `name`. `None` if the note is about
/// another target, or about this target's verdict or shard.
pub(super) fn rewrite_note(
    line: &str,
    run: &RunJson,
    target: &TargetJson,
    name: &str,
) -> Option<String> {
    let verdict_text = target.verdict.map(|verdict| verdict.to_string());
    let outdated = [
        verdict_text,
        Some("has not ended".to_owned()),
        Shard::from_labels(&target.labels).map(Shard::not_certifiable_reason),
    ];
    match target.strip_name_prefix(line) {
        Some(text) if outdated.iter().flatten().any(|old| old == text) => None,
        Some(text) => Some(format!("{name}: {text}")),
        None if line == ONLY_PLUGINS_REASON => Some(format!("{name}: {line}")),
        None => run
            .targets
            .iter()
            .all(|other| other.strip_name_prefix(line).is_none())
            .then(|| line.to_owned()),
    }
}

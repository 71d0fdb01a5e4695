//! A function of earlier releases, and the sentences of `run.json`.

use multibeam_results::plugins::ONLY_PLUGINS;
use multibeam_results::{RunJson, TargetJson};

use super::invocation::Invocation;
use super::job::Job;
use super::sort::{Target, into_targets};
use crate::shard::Shard;

/// Sorts results into targets by their names and labels.
#[must_use]
pub fn sort(jobs: &[Job]) -> Vec<Target<'_>> {
    into_targets(jobs, &vec![Invocation::default(); jobs.len()])
}

/// A remark of a run as the merged run has it, where its target `own` has the `name`. `None` if it is about another
/// target, or about how this one ended.
pub(super) fn merged_remark(
    line: &str,
    run: &RunJson,
    own: &TargetJson,
    name: &str,
) -> Option<String> {
    let ended = own.verdict.map(|verdict| verdict.to_string());
    let outdated =
        [ended, Some("has not ended".to_owned()), Shard::of(&own.labels).map(Shard::warning)];
    match own.remark(line) {
        Some(text) if outdated.iter().flatten().any(|old| old == text) => None,
        Some(text) => Some(format!("{name}: {text}")),
        None if line == ONLY_PLUGINS => Some(format!("{name}: {line}")),
        None => {
            run.targets.iter().all(|other| other.remark(line).is_none()).then(|| line.to_owned())
        }
    }
}

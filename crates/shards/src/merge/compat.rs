//! A function of earlier releases, and the sentences of `run.json`.

use multibeam_results::plugins::ONLY_PLUGINS;
use multibeam_results::{RunJson, TargetJson};

use super::invocation::Invocation;
use super::job::Job;
use super::sort::{Target, group_into_targets};
use crate::shard::Shard;

/// Sorts results into targets by their names and labels.
#[must_use]
pub fn sort(jobs: &[Job]) -> Vec<Target<'_>> {
    group_into_targets(jobs, &vec![Invocation::default(); jobs.len()])
}

/// A remark of a run as the merged run has it, where its target `target` has the `name`. `None` if it is about another
/// target, or about how this one ended.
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
        Shard::of(&target.labels).map(Shard::warning),
    ];
    match target.strip_name_prefix(line) {
        Some(text) if outdated.iter().flatten().any(|old| old == text) => None,
        Some(text) => Some(format!("{name}: {text}")),
        None if line == ONLY_PLUGINS => Some(format!("{name}: {line}")),
        None => run
            .targets
            .iter()
            .all(|other| other.strip_name_prefix(line).is_none())
            .then(|| line.to_owned()),
    }
}

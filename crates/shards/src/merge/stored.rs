//! Rewrites the sentences of a job's `run.json` for the merged run.

use multibeam_run_format::plugins::ONLY_PLUGINS_REASON;
use multibeam_run_format::{RunJson, TargetJson};

use crate::shard::Shard;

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

//! The commands that a summary suggests for the failures of a run.

use multibeam_html::document::Block;
use multibeam_html_report::commands::Commands;
use multibeam_model::spec_text::matches_query;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_reader::{Run, Test, TestRole};

/// The minimum length of a suggested `--spec` value. A shorter one would not identify the spec to a reader.
const MIN_SELECTOR_LEN: usize = 12;

/// The specs that `--rerun-failed` selects. Those that a stop has interrupted are for `--resume`.
pub(crate) fn rerunnable(results: &Run) -> impl Iterator<Item = &Test> {
    let tests = results.targets.iter().flat_map(|target| &target.tests);
    tests.filter(|test| {
        test.role == TestRole::Test && test.has_failed() && !is_plugin_test(&test.name)
    })
}

/// The commands that print the logs of all failed specs, and that run them again.
pub(crate) fn for_all(commands: &Commands) -> Vec<Block> {
    vec![
        Block::Command("logs", commands.logs_of_failed()),
        Block::Command("rerun", commands.rerun_all()),
    ]
}

/// The command that runs one of the `failed` specs again.
pub(crate) fn for_one(commands: &Commands, spec: &str, failed: &[&str]) -> Block {
    Block::Command("rerun", commands.rerun_spec(spec_selector(spec, failed)))
}

/// A value for `--spec` that selects only `spec` among the `failed` specs: the last few words before its trailing
/// `[tags]`. If no such words are unique, returns the full name, which `--spec` matches exactly.
fn spec_selector<'a>(spec: &'a str, failed: &[&str]) -> &'a str {
    let mut untagged = spec;
    while untagged.ends_with(']')
        && let Some((before, _tag)) = untagged.rsplit_once(" [")
    {
        untagged = before;
    }
    let is_unique =
        |part: &str| failed.iter().all(|name| *name == spec || !matches_query(part, name));
    let mut suffixes = untagged.rmatch_indices(' ').map(|(index, _)| &untagged[index + 1..]);
    suffixes.find(|suffix| suffix.len() >= MIN_SELECTOR_LEN && is_unique(suffix)).unwrap_or(spec)
}

#[cfg(test)]
mod tests {
    use super::spec_selector;

    #[test]
    fn a_few_words_select_one_failed_spec() {
        let cases = [
            (
                "[sig-a] Services serve an endpoint from pods [Slow] [Conformance]",
                "endpoint from pods",
            ),
            ("[sig-a] Secrets are mounted as a volume", "Secrets are mounted as a volume"),
            ("[sig-a] Config maps are mounted as a volume", "maps are mounted as a volume"),
            ("[sig-a] Pods can be updated", "[sig-a] Pods can be updated"),
            ("[sig-a] Pods can be updated twice", "updated twice"),
        ];
        for (spec, expected) in cases {
            assert_eq!(spec_selector(spec, &cases.map(|(spec, _)| spec)), expected);
        }
    }
}

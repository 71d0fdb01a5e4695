//! Writes a comparison of test results across targets as Markdown, for a release note or a pull request.

use std::fmt::Write as _;

use multibeam_text::count;
use multibeam_text::markdown::{code, code_block};

use super::words;
use crate::compare::{Comparison, FailureGroup};
use crate::gaps::CoverageGaps;

/// How many lines of a message are shown.
const MESSAGE_LINES: usize = 12;

/// Renders the whole comparison. Text from test reports is put in code spans and blocks, so that it cannot inject
/// Markdown.
/// It includes the specs that did not run.
pub fn write(comparison: &Comparison, gaps: &CoverageGaps) -> String {
    let mut out = String::from("## What differs between the targets\n\n");
    let scope = words::describe_scope(comparison);
    paragraph(&mut out, &format!("{}: {}.", words::describe_result(comparison), code(&scope)));
    for (group, number) in comparison.groups.iter().zip(1..) {
        write_group(&mut out, group, number);
    }
    out.push_str(&super::gaps::markdown(gaps));
    if !comparison.unsteady.is_empty() {
        out.push_str("### Passing now, but not always\n\n");
        for spec in &comparison.unsteady {
            bullet(&mut out, &spec.spec, &words::unstable_history(spec));
        }
        out.push('\n');
    }
    if !comparison.uneven.is_empty() {
        out.push_str("### Not run everywhere\n\n");
        for group in &comparison.uneven {
            let number = count(group.specs.len(), "spec");
            let _ = writeln!(out, "- {number} only in {}", code_span_list(&group.ran));
        }
        out.push('\n');
    }
    out.truncate(out.trim_end().len());
    out.push('\n');
    out
}

fn write_group(out: &mut String, group: &FailureGroup, number: usize) {
    let sentences = words::describe_explanation(group);
    let _ = writeln!(out, "### {number}. {}\n", code(&sentences.headline));
    paragraph(out, &format!("{}.", code(&sentences.support)));
    for caveat in &sentences.against {
        paragraph(out, &format!("> {}", code(caveat)));
    }
    let mut targets = format!("Fails in {}.", code_span_list(&group.failing));
    if !group.undecided.is_empty() {
        let _ = write!(targets, " No result in {}.", code_span_list(&group.undecided));
    }
    paragraph(out, &targets);
    for spec in &group.specs {
        bullet(out, &spec.spec, &words::describe_history(spec));
    }
    out.push('\n');
    let lines: Vec<&str> = group.message.lines().take(MESSAGE_LINES).collect();
    if !group.message.trim().is_empty() {
        let _ = writeln!(out, "{}", code_block("text", &lines.join("\n")));
    }
}

fn paragraph(out: &mut String, text: &str) {
    let _ = writeln!(out, "{text}\n");
}

fn bullet(out: &mut String, spec: &str, history: &[String]) {
    let history: Vec<String> = history.iter().map(|part| code(part)).collect();
    let dash = if history.is_empty() { "" } else { " – " };
    let _ = writeln!(out, "- {}{dash}{}", code(spec), history.join(", "));
}

fn code_span_list(names: &[String]) -> String {
    words::list(&names.iter().map(|name| code(name)).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_release_note_has_all_parts() {
        let note = write(&super::super::fixture::nightly(), &Default::default());
        for expected in [
            "## What differs between the targets\n",
            "### 1. `kube-proxy=ipvs`\n",
            "`fails in all 3 targets with kube-proxy=ipvs, and in none of the 6 others`.",
            "- `[sig-network] Services should serve [Conformance]` – `new: passed in 2 earlier runs`",
            "```text\nTimed out after 300.001s.",
        ] {
            assert!(note.contains(expected), "{expected:?} in\n{note}");
        }
    }
}

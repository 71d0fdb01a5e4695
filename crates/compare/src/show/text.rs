//! Renders a comparison of test results as lines for a terminal or a log. Callers choose the colour for each [`Tone`],
//! and must escape control characters.

use multibeam_text::{Column, Table, count};

use super::words;
use crate::compare::{Comparison, FailureGroup, TargetSummary};

/// How many specs of a group are listed.
const MAX_SPECS: usize = 20;

/// How many groups of each kind are listed.
const MAX_GROUPS: usize = 30;

/// How many lines of a message are shown.
const MESSAGE_LINES: usize = 4;

/// The semantic style of a span of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Ordinary text.
    Plain,
    /// Less important text.
    Dim,
    /// A heading.
    Bold,
    /// A failure.
    Bad,
    /// A caveat, such as a counter-example to the suspected cause of a failure.
    Warn,
    /// The suspected cause of a failure, such as `kube-proxy=ipvs`.
    Accent,
}

/// A line, as a sequence of styled spans.
pub type Line = Vec<(Tone, String)>;

/// The whole comparison.
pub fn lines(comparison: &Comparison) -> Vec<Line> {
    let mut out = vec![vec![(Tone::Plain, words::describe_scope(comparison))], Line::new()];
    write_targets_table(comparison, &mut out);
    out.push(Line::new());
    out.push(vec![(Tone::Bold, words::describe_result(comparison))]);
    for (group, number) in comparison.groups.iter().zip(1..).take(MAX_GROUPS) {
        out.push(Line::new());
        write_group(group, number, &mut out);
    }
    write_overflow_note(comparison.groups.len(), MAX_GROUPS, "group", "", &mut out);
    write_unstable_specs(comparison, &mut out);
    write_partially_run_specs(comparison, &mut out);
    out
}

/// Appends a table of the targets with their labels and spec counts. A non-zero count in the `failed` column is
/// highlighted.
fn write_targets_table(comparison: &Comparison, out: &mut Vec<Line>) {
    let any_target_has = |count_of: fn(&TargetSummary) -> usize| {
        comparison.targets.iter().any(|target| count_of(target) > 0)
    };
    let titles = ["passed", "failed", "skipped", "cancelled"];
    let is_shown = [
        true,
        true,
        any_target_has(|target| target.skipped),
        any_target_has(|target| target.interrupted),
    ];
    let shown = || (0..titles.len()).filter(|column| is_shown[*column]);
    let names = ["target"].into_iter().chain(comparison.labels.iter().map(String::as_str));
    let mut table = Table::new(
        names.map(Column::left).chain(shown().map(|column| Column::right(titles[column]))),
    );
    for target in &comparison.targets {
        let labels =
            comparison.labels.iter().map(|key| target.labels.get(key).map_or("–", String::as_str));
        let counts = [target.passed, target.failed, target.skipped, target.interrupted];
        let texts = [target.id.as_str()].into_iter().chain(labels).map(str::to_owned);
        table.row(texts.chain(shown().map(|column| counts[column].to_string())));
    }
    for (row, cells) in table.cells().into_iter().enumerate() {
        let tone = |column: usize| match row {
            0 => Tone::Dim,
            _ if column == comparison.labels.len() + 2
                && comparison.targets[row - 1].failed > 0 =>
            {
                Tone::Bad
            }
            _ => Tone::Plain,
        };
        out.push(
            cells.into_iter().enumerate().map(|(column, cell)| (tone(column), cell)).collect(),
        );
    }
}

fn write_group(group: &FailureGroup, number: usize, out: &mut Vec<Line>) {
    let sentences = words::describe_explanation(group);
    out.push(vec![(Tone::Bold, format!("{number}. ")), (Tone::Accent, sentences.headline)]);
    out.push(vec![(Tone::Plain, format!("   {}", sentences.support))]);
    for caveat in sentences.against {
        out.push(vec![(Tone::Warn, format!("   {caveat}"))]);
    }
    if !group.passing.is_empty() {
        out.push(vec![(Tone::Dim, format!("   failing: {}", words::list(&group.failing)))]);
    }
    if !group.undecided.is_empty() {
        let text = format!("   no result in {}", words::list(&group.undecided));
        out.push(vec![(Tone::Dim, text)]);
    }
    let specs = group.specs.len();
    if specs > 1 {
        let text = format!("   {} fail together with the same message", count(specs, "spec"));
        out.push(vec![(Tone::Plain, text)]);
    }
    for spec in group.specs.iter().take(MAX_SPECS) {
        let state = spec.states.join("/");
        out.push(vec![(Tone::Bad, format!("   {state} ")), (Tone::Plain, spec.spec.clone())]);
        for part in words::describe_history(spec) {
            out.push(vec![(Tone::Dim, format!("     {part}"))]);
        }
        if spec.messages > 1 {
            let text = format!("     {} in its targets", count(spec.messages, "different message"));
            out.push(vec![(Tone::Dim, text)]);
        }
    }
    write_overflow_note(specs, MAX_SPECS, "spec", "   ", out);
    let message = group.message.lines().filter(|line| !line.trim().is_empty());
    for line in message.take(MESSAGE_LINES) {
        out.push(vec![(Tone::Dim, format!("   | {}", line.trim_end()))]);
    }
}

/// Lists the "unsteady" specs: they pass now, but failed earlier or needed retries.
fn write_unstable_specs(comparison: &Comparison, out: &mut Vec<Line>) {
    if comparison.unsteady.is_empty() {
        return;
    }
    out.push(Line::new());
    let number = count(comparison.unsteady.len(), "spec");
    out.push(vec![(Tone::Bold, format!("passing now, but not always: {number}"))]);
    for spec in comparison.unsteady.iter().take(MAX_SPECS) {
        out.push(vec![(Tone::Plain, format!("   {}", spec.spec))]);
        for part in words::unstable_history(spec) {
            out.push(vec![(Tone::Dim, format!("     {part}"))]);
        }
    }
    write_overflow_note(comparison.unsteady.len(), MAX_SPECS, "spec", "   ", out);
}

/// Counts the "uneven" specs: they have a result in only some targets.
fn write_partially_run_specs(comparison: &Comparison, out: &mut Vec<Line>) {
    if comparison.uneven.is_empty() {
        return;
    }
    out.push(Line::new());
    out.push(vec![(Tone::Bold, "not run everywhere".to_owned())]);
    for group in comparison.uneven.iter().take(MAX_GROUPS) {
        let number = count(group.specs.len(), "spec");
        let mut text = format!("   {number} only in {}", words::list(&group.ran));
        if group.absent.len() < group.ran.len() {
            text = format!("   {number} not in {}", words::list(&group.absent));
        }
        out.push(vec![(Tone::Plain, text)]);
    }
    write_overflow_note(comparison.uneven.len(), MAX_GROUPS, "group", "   ", out);
}

fn write_overflow_note(total: usize, shown: usize, noun: &str, indent: &str, out: &mut Vec<Line>) {
    if total > shown {
        let hidden = count(total - shown, &format!("more {noun}"));
        let text = format!("{indent}… and {hidden} (--json shows all)");
        out.push(vec![(Tone::Plain, text)]);
    }
}

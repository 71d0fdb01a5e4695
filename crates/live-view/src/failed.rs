//! The failures in the summary of a run.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::plugins::is_plugin_test;
use multibeam_run_format::status::SUITE_NODE;
use multibeam_run_format::summary::Summary;
use multibeam_runs::page::{ClusterBreakdown, KnownCause};
use multibeam_text::{count, join_with_and, without_colours};

use super::failures::{FailingSpec, failures_by_spec};
use crate::style::{Line, Role};

/// The maximum number of failures in the summary. The reports list all of them.
pub(super) const MAX_FAILURES: usize = 40;

/// The maximum number of failure causes in the summary. The HTML report lists all of them.
pub(super) const MAX_CAUSES: usize = 10;

/// How many failures are shown in full. Later ones get a shorter message.
const MAX_FULL_FAILURES: usize = 10;

/// The maximum number of failures that each get their own rerun command. Above it, the summary shows only one command
/// that reruns them all.
const MAX_RERUN_COMMANDS: usize = 5;

/// The line limit for a failure message. This fits a Gomega assertion with a short description before it.
pub(super) const MESSAGE_LINES: usize = 14;

/// The line limit for the messages of failures after the first [`MAX_FULL_FAILURES`].
const SHORT_MESSAGE_LINES: usize = 3;

/// The width limit for a message line. It is generous, because an assertion may print a long actual value and then the
/// expected value on the same line.
const MAX_COLUMNS: usize = 400;

/// Details of a run's failures that come from its reports rather than its status.
#[derive(Clone, Debug, Default)]
pub struct RunFailureDetails {
    /// The identified causes.
    pub causes: Vec<KnownCause>,
    /// Why each spec failed, by the index of the target and the text of the spec.
    pub reasons: BTreeMap<(usize, String), SpecFailureDetails>,
    /// The command that runs all failed specs again; empty if there is none.
    pub again: String,
    /// The command that prints the logs of the failed specs; empty if there is none.
    pub logs: String,
    /// The path of the HTML report; empty if there is none.
    pub page: String,
}

/// Why a spec has failed, according to its report.
#[derive(Clone, Debug, Default)]
pub struct SpecFailureDetails {
    /// The whole message.
    pub message: String,
    /// The file and line of the failure.
    pub place: String,
    /// The command that runs only this spec again.
    pub again: String,
}

impl RunFailureDetails {
    /// Why a spec has failed in the first of its targets.
    pub(super) fn reason(&self, failing: &FailingSpec<'_>) -> Option<&SpecFailureDetails> {
        self.reasons.get(&(*failing.targets.first()?, failing.spec.to_owned()))
    }
}

/// A cause's title with its nodes and spec count, and its detail lines: evidence and advice.
pub(super) fn describe_cause(cause: &KnownCause) -> (String, Vec<String>) {
    let nodes =
        Vec::from_iter(cause.nodes.iter().filter(|node| !cause.title.contains(*node)).take(5));
    let node_note =
        if nodes.is_empty() { String::new() } else { format!("on {}; ", join_with_and(&nodes)) };
    let title = format!("{} ({node_note}{})", cause.title, count(cause.specs.len(), "spec"));
    (title, cause.proof.iter().take(1).chain([&cause.advice]).cloned().collect())
}

/// The known causes, each with its evidence and advice.
pub(super) fn known_cause_lines(details: &RunFailureDetails) -> Vec<Line> {
    let mut lines = Vec::new();
    for (title, body) in details.causes.iter().take(MAX_CAUSES).map(describe_cause) {
        lines.push(Line::styled(Role::Bad, "cause: ").with(Role::Bold, &title));
        lines.extend(
            body.iter()
                .map(|text| Line::styled(Role::Plain, &format!("  {text}")).fit(MAX_COLUMNS)),
        );
        lines.push(Line::new());
    }
    lines
}

/// How many specs a cancel has interrupted, in one line.
fn push_cancelled_count(summary: &Summary<'_>, lines: &mut Vec<Line>) {
    let number = summary.counts().interrupted as usize;
    if number > 0 && summary.status.cancelling {
        let text =
            format!("{} interrupted by {}", count(number, "spec"), summary.interruption_cause());
        lines.extend([Line::new(), Line::styled(Role::Warn, &text)]);
    }
}

/// Appends the failures, grouped by spec, with their messages and rerun commands.
pub(super) fn push_failures(
    summary: &Summary<'_>,
    details: &RunFailureDetails,
    by_cluster: &[ClusterBreakdown],
    lines: &mut Vec<Line>,
) {
    push_cancelled_count(summary, lines);
    let failing = failures_by_spec(summary);
    if failing.is_empty() {
        return;
    }
    lines.push(Line::new());
    lines.push(Line::styled(Role::Bold, &failures_title(summary, &failing)));
    for (index, entry) in failing.iter().enumerate().take(MAX_FAILURES) {
        lines.push(
            Line::styled(Role::Bad, &format!("  {} ", entry.state)).with(Role::Plain, entry.spec),
        );
        push_failing_targets(summary, entry, lines);
        let clusters = Vec::from_iter(
            by_cluster.iter().flat_map(|target| target.failing_clusters(entry.spec)),
        );
        if !clusters.is_empty() {
            lines.push(Line::styled(
                Role::Accent,
                &format!("    on cluster {}", clusters.join(", ")),
            ));
        }
        let causes = details.causes.iter().filter(|cause| {
            cause
                .specs
                .iter()
                .any(|spec| collapse_white_space(spec) == collapse_white_space(entry.spec))
        });
        lines.extend(
            causes.map(|cause| Line::styled(Role::Accent, &format!("    cause: {}", cause.title))),
        );
        push_reason(entry, details, index < MAX_FULL_FAILURES, lines);
        let rerun_command = details.reason(entry).map_or("", |reason| &reason.again);
        // A single failure needs no command of its own, because the command that reruns all failures follows below.
        if (2..=MAX_RERUN_COMMANDS).contains(&failing.len()) && !rerun_command.is_empty() {
            lines.push(labelled("    rerun: ", rerun_command));
        }
    }
    if failing.len() > MAX_FAILURES {
        let omitted_count = failing.len() - MAX_FAILURES;
        let location = if failing.iter().any(|entry| is_plugin_test(entry.spec)) {
            "in the HTML report"
        } else {
            "in the targets' e2e.log and junit_01.xml"
        };
        let text = format!("  … and {omitted_count} more, all {location}");
        lines.push(Line::styled(Role::Plain, &text));
    }
    if !details.again.is_empty() {
        lines.push(Line::new());
        lines.push(labelled("logs:   ", &details.logs));
        lines.push(labelled("rerun:  ", &details.again));
    }
}

/// A command, and what it is for.
fn labelled(label: &str, command: &str) -> Line {
    Line::styled(Role::Dim, label).with(Role::Plain, command)
}

fn push_failing_targets(summary: &Summary<'_>, entry: &FailingSpec<'_>, lines: &mut Vec<Line>) {
    let (status, targets) = (&summary.status, summary.targets.len());
    if targets < 2 {
        return;
    }
    let all_ran = summary.counts().finished() == summary.counts().selected();
    let names = entry.targets.iter().map(|index| status.targets[*index].name.as_str());
    let names: Vec<&str> = names.collect();
    let text = match names.len() {
        _ if entry.is_interrupted => format!("    in {}", names.join(", ")),
        n if n == targets => format!("    fails in all {targets} targets"),
        1 if all_ran => format!("    fails only in {}", names[0]),
        1 => format!("    fails in {}", names[0]),
        n => format!("    fails in {n} of {targets} targets: {}", names.join(", ")),
    };
    lines.push(Line::styled(Role::Accent, &text));
}

/// Adds a failure's message and source location.
fn push_reason(
    entry: &FailingSpec<'_>,
    details: &RunFailureDetails,
    in_full: bool,
    lines: &mut Vec<Line>,
) {
    let reason = details.reason(entry);
    let message = reason.map_or(entry.message, |reason| &reason.message);
    for text in message_excerpt(message, if in_full { MESSAGE_LINES } else { SHORT_MESSAGE_LINES })
    {
        let text =
            if is_plugin_test(entry.spec) { text.replace(", see e2e.log", "") } else { text };
        lines.push(Line::styled(Role::Dim, &format!("    {text}")).fit(MAX_COLUMNS));
    }
    if let Some(reason) = reason.filter(|reason| !reason.place.is_empty()) {
        lines.push(Line::styled(Role::Plain, &format!("    at {}", reason.place)));
    }
}

/// The non-empty lines of a message. Beyond `max_lines`, the middle is omitted: an assertion starts with the actual
/// value, which may be long, and ends with the expected one.
pub(super) fn message_excerpt(message: &str, max_lines: usize) -> Vec<String> {
    let message = without_colours(message);
    let lines = message.lines().map(str::trim_end).filter(|line| !line.is_empty());
    let mut lines: Vec<String> = lines.map(str::to_owned).collect();
    if lines.len() > max_lines {
        let (head, tail) = (max_lines / 2, max_lines - max_lines / 2 - 1);
        let hidden = lines.len() - head - tail;
        let ellipsis = format!("… {}, see e2e.log", count(hidden, "more line"));
        lines.splice(head..head + hidden, [ellipsis]);
    }
    lines
}

/// A heading that counts the failed and interrupted specs, suite nodes (Ginkgo's set-up and teardown hooks), and suite
/// processes.
pub(super) fn failures_title(summary: &Summary<'_>, failing: &[FailingSpec<'_>]) -> String {
    let all_failures = summary.status.targets.iter().flat_map(|target| &target.failures);
    let processes = all_failures.filter(|failure| failure.spec == FailedProcess::NAME).count();
    let describe_counts = |is_interrupted: bool, processes: usize, outcome: &str| {
        let matching = failing.iter().filter(|entry| entry.is_interrupted == is_interrupted);
        let matching = matching.filter(|entry| entry.spec != FailedProcess::NAME);
        let (nodes, specs): (Vec<_>, Vec<_>) =
            matching.partition(|entry| is_suite_node(entry.spec));
        let numbers =
            [(specs.len(), "spec"), (nodes.len(), "suite node"), (processes, "suite process")];
        let numbers = numbers.into_iter().filter(|(number, _)| *number > 0);
        let numbers = Vec::from_iter(numbers.map(|(number, noun)| count(number, noun)));
        (!numbers.is_empty()).then(|| format!("{} {outcome}", numbers.join(", ")))
    };
    let parts = describe_counts(false, processes, "failed").into_iter().chain(describe_counts(
        true,
        0,
        "interrupted",
    ));
    Vec::from_iter(parts).join(", ")
}

/// Whether `name` is a suite node: a Ginkgo set-up or teardown hook such as `SynchronizedAfterSuite` or
/// `DeferCleanup (Suite)`.
fn is_suite_node(name: &str) -> bool {
    name == SUITE_NODE
        || name.ends_with("(Suite)")
        || name.ends_with("Suite") && !name.contains(' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_keeps_both_ends_of_the_expectation() {
        let pod = (0..90).map(|n| format!("        Field{n}: x\n")).collect::<String>();
        let message =
            format!("the pod:\nExpected\n    {{\n{pod}    }}\nto have phase\n    Running\n");
        let shown = message_excerpt(&message, 14);
        assert_eq!(shown.len(), 14);
        assert_eq!(shown[..2], ["the pod:", "Expected"]);
        assert_eq!(shown[7], "… 83 more lines, see e2e.log");
        assert_eq!(shown[12..], ["to have phase", "    Running"]);
        assert_eq!(message_excerpt("a\n\nb\n", 2), ["a", "b"]);
        assert_eq!(message_excerpt("a\nb\nc\nd", 3), ["a", "… 2 more lines, see e2e.log", "d"]);
    }
}

//! Renders a test with its attempts in the HTML report.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::show::words::{describe_explanation, describe_trends};
use multibeam_compare::{Comparison, FailingSpec, FailureGroup};
use multibeam_html::{
    Markup, badge, code_block, collapsible, command_block, definition_list, html, log_block,
};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::attempt::Attempt;
use multibeam_reader::output::{AttemptText, Event, Log};
use multibeam_reader::{Outcome, TargetRun, Test, TestRole};
use multibeam_run_format::cause::Cause;
use multibeam_text::release::upstream_release;
use multibeam_text::{count, escape_unprintable, format_byte_size, join_with_and};

use super::evidence;
use crate::input::ReportInput;
use crate::page::budget::SizeBudget;
use crate::page::formatting::{describe_failed_step, format_duration, format_time, state_of};
use crate::plain_command::{can_run_alone, plain_command};
use crate::source;

/// The fewest bytes that an attempt, or one of its failures, gets. Those that do not fit are left out.
const MIN_PART_BYTES: usize = 600;

/// The id of a spec, and the name of a target.
type SpecInTarget<'a> = ((&'a str, u32), &'a str);

/// Renders the tests of a report, within its size.
pub(super) struct Details<'a> {
    run: &'a ReportInput,
    /// How each failing spec did in other targets and earlier runs.
    comparisons: BTreeMap<SpecInTarget<'a>, (&'a FailureGroup, &'a FailingSpec)>,
    budget: SizeBudget,
    /// The bytes that are left for names.
    name_bytes: usize,
    is_expanded: bool,
    /// A suite node can be in several groups. Only the first has its anchor.
    anchors: BTreeSet<String>,
    without_details: usize,
    unnamed: usize,
}

impl<'a> Details<'a> {
    pub(super) fn new(
        run: &'a ReportInput,
        comparison: Option<&'a Comparison>,
        budget: SizeBudget,
        name_bytes: usize,
        is_expanded: bool,
    ) -> Self {
        let mut comparisons = BTreeMap::new();
        for group in comparison.iter().flat_map(|comparison| &comparison.groups) {
            for spec in &group.specs {
                for name in spec.other_names.iter().chain([&spec.spec]) {
                    let keys = group
                        .failing
                        .iter()
                        .map(|target| ((name.as_str(), spec.occurrence), target.as_str()));
                    comparisons.extend(keys.map(|key| (key, (group, spec))));
                }
            }
        }
        Self {
            run,
            comparisons,
            budget,
            name_bytes,
            is_expanded,
            anchors: BTreeSet::new(),
            without_details: 0,
            unnamed: 0,
        }
    }

    /// Renders a test of the target with this index, and these of its attempts.
    pub(super) fn test(&mut self, index: usize, test: &Test, attempts: &[&Attempt]) -> Markup {
        let target = &self.run.results.targets[index];
        let id = Some(target.anchor(test)).filter(|anchor| self.anchors.insert(anchor.clone()));
        let name = html! {
            (badge(state_of(&test.outcome), test.outcome.label())) " " (escape_unprintable(&test.title()))
            @if self.run.results.targets.len() > 1 { span.muted { " in " (escape_unprintable(&target.name)) } }
        };
        let Some(name_bytes) =
            self.name_bytes.checked_sub(name.0.len() + super::NAME_MARKUP_BYTES / 2)
        else {
            self.unnamed += 1;
            return html! {};
        };
        self.name_bytes = name_bytes;
        let Some(max_bytes) = self.budget.next_share() else {
            self.without_details += 1;
            return html! { p.failure id=[id] { (name) } };
        };

        let ending = html! {
            (self.commands(index, test))
            p { a href={ "#" (target.anchor(test)) } { "Link to this failure" } }
        };
        let max_bytes = max_bytes.saturating_sub(ending.0.len()).max(MIN_PART_BYTES);
        // Of the attempts of `MustPassRepeatedly`, those that passed say nothing.
        let numbered = attempts.iter().zip(1..);
        let telling: Vec<_> = numbered
            .filter(|(attempt, number)| attempt.is_unsuccessful() || *number == attempts.len())
            .collect();
        let (omitted, shown) =
            telling.split_at(telling.len().saturating_sub(max_bytes / MIN_PART_BYTES));

        let content = html! {
            (self.context(index, test))
            @if !omitted.is_empty() { p.cut { (count(omitted.len(), "earlier attempt")) " left out; " (self.whole_text(index)) } }
            @for (attempt, number) in shown {
                @if test.attempts.len() > 1 {
                    h4 { (attempt_heading(test, attempt, *number, attempts.len())) " " (badge(state_of(&attempt.outcome), attempt.outcome.label())) }
                }
                (self.attempt(index, test, attempt, max_bytes / shown.len()))
            }
                        (ending)
        };
        self.budget.spend(content.0.len());
        html! { details.failure id=[id] open[self.is_expanded] { summary { (name) } div { (content) } } }
    }

    /// Says what did not fit.
    pub(super) fn omissions(&self) -> Markup {
        html! {
            @if self.without_details + self.unnamed > 0 {
                p {
                    "To keep this report small, " (count(self.without_details, "failure")) " here lack their details"
                    @if self.unnamed > 0 { ", and " (self.unnamed) " more are not listed" }
                    ". " code { "multibeam logs --failed" } " prints all of them."
                }
            }
        }
    }

    /// Where the whole text of a target's failures is.
    fn whole_text(&self, index: usize) -> String {
        match self.run.recorded_targets().get(index) {
            Some(target) => format!("all of it is in {}/e2e.log", target.dir),
            None => "`multibeam logs` prints more".to_owned(),
        }
    }

    /// Where a test is defined, what conformance requires of it, and how it did in other targets and earlier runs.
    fn context(&self, index: usize, test: &Test) -> Markup {
        let target = &self.run.results.targets[index];
        let text = |text: &str| html! { (escape_unprintable(text)) };
        let mut facts = vec![(
            "Defined at",
            source_link(test.defined_at.as_deref().unwrap_or_default(), target),
        )];
        if let Some(entry) = self
            .run
            .certificate(index)
            .and_then(|list| list.listed.get(&collapse_white_space(&test.name)))
        {
            facts.extend([
                ("Required since", text(&entry.since)),
                ("Requirement", text(&entry.description)),
            ]);
        }
        if let Some((group, spec)) = self.comparisons.get(&(test.id(), &*target.name)) {
            if self.run.results.targets.len() > 1 {
                let lists = [
                    ("Fails in", &group.failing),
                    ("Passes in", &group.passing),
                    ("No result in", &group.undecided),
                ];
                facts.extend(lists.map(|(label, targets)| (label, text(&join_with_and(targets)))));
                let words = group.cause.is_none().then(|| describe_explanation(group));
                facts.extend(words.map(|words| {
                    ("Explanation", text(&format!("{}: {}", words.headline, words.support)))
                }));
            }
            facts.push(("Earlier runs", text(&describe_trends(&spec.history).join("; "))));
        }
        definition_list(&facts)
    }

    /// Renders an attempt in about `max_bytes`.
    fn attempt(&self, index: usize, test: &Test, attempt: &Attempt, max_bytes: usize) -> Markup {
        let target = &self.run.results.targets[index];
        let json = self.run.recorded_targets().get(index);
        let rest = self.whole_text(index);
        let text = |text: &str| html! { (escape_unprintable(text)) };
        let timing = html! {
            @if let Some(at) = attempt.failed_at { (format_time(at)) " UTC, " }
            @if let Some(span) = attempt.span {
                "after " (format_duration(span.to.saturating_sub(span.from))) @if span.process > 0 { ", in process " (span.process) }
            }
        };
        // The group of a failure shows the cause of its last attempt.
        let is_grouped = test.outcome != Outcome::Flaked
            && test.deciding_attempts().any(|other| std::ptr::eq(other, attempt));
        let cause = if is_grouped { None } else { attempt.cause.as_deref() };
        let has_several_clusters = json.is_some_and(|json| json.clusters.len() > 1);
        let cluster = if has_several_clusters { attempt.cluster.as_deref() } else { None };
        let overview = definition_list(&[
            ("Cluster", text(cluster.unwrap_or_default())),
            ("When", timing),
            ("Time spent", text(&describe_failed_step(attempt).unwrap_or_default())),
            ("Cause", text(&cause.map(Cause::headline).unwrap_or_default())),
            ("Proof", text(&cause.map(|cause| cause.proof.join("; ")).unwrap_or_default())),
            ("What to do", text(cause.map_or("", |cause| &cause.advice))),
        ]);
        let (failures, omitted) = attempt
            .failures
            .split_at(attempt.failures.len().min((max_bytes / MIN_PART_BYTES).max(1)));
        let printed_caption = if test.role == TestRole::Test && test.attempts.len() > 1 {
            "Standard output and error of all attempts"
        } else {
            "Standard output and error"
        };
        let failure_bytes = max_bytes / failures.len().max(1);
        html! {
            @for (failure, number) in failures.iter().zip(1..) {
                @if !failure.message.is_empty() {
                    (log_block(if number == 1 { "Message" } else { "Then it failed again" }, &failure.message, failure_bytes / 3, &rest))
                }
                @if !failure.location.is_empty() {
                    p { "At " (source_link(&failure.location, target)) @if !["", "It"].contains(&failure.node.as_str()) { ", in " (escape_unprintable(&failure.node)) } }
                }
                @if !failure.stack.trim().is_empty() { (collapsible("Stack", &log_block("Stack", &failure.stack, failure_bytes / 5, &rest))) }
            }
            @if !omitted.is_empty() { p.cut { (count(omitted.len(), "later failure")) " left out; " (escape_unprintable(&rest)) } }
            (overview)
            @if let Some(found) = target.evidence.for_attempt(&test.name, attempt) {
                (evidence::render_evidence(found, target.evidence.observations(&test.name, attempt), target.evidence.abnormalities(&test.name, attempt), json.map_or("", |json| &json.dir), max_bytes))
            }
            @if let Some(text) = &attempt.text {
                (render_entries(text, max_bytes, &rest))
                (render_steps(attempt, text, max_bytes))
                (render_events(&text.events, text.more_events, max_bytes))
                @if !text.log.is_empty() { (code_block("Log", &format_log(&text.log.excerpt(max_bytes / 4), &rest))) }
                @if !text.printed.is_empty() { (log_block(printed_caption, &text.printed, max_bytes / 4, &rest)) }
            } @else if attempt.span.is_some() {
                p.cut { "Its stack and output are left out; " (escape_unprintable(&rest)) }
            }
        }
    }

    /// The shell commands that rerun a spec and print its log.
    fn commands(&self, index: usize, test: &Test) -> Markup {
        let results = &self.run.results.targets[index];
        let plain = match self.run.record() {
            Some(run) if test.has_failed() => {
                plain_command(run, &run.targets[index], results, test)
            }
            _ => None,
        };
        html! {
            @if let (Some(commands), true) = (&self.run.commands, can_run_alone(test)) {
                @if test.has_failed() { (command_block("Rerun this spec", &commands.rerun_spec(&test.name))) }
                (command_block("Show the full log", &commands.log_of(&test.name)))
            }
            @if let Some(plain) = plain { (command_block("Run it without Multibeam", &plain)) }
        }
    }
}

/// Names the attempt that is this `number` among `total`. That of a suite node is named after its process.
fn attempt_heading(test: &Test, attempt: &Attempt, number: usize, total: usize) -> String {
    match attempt.span {
        Some(span) if test.role != TestRole::Test && span.process > 0 => {
            format!("Process {}", span.process)
        }
        _ => format!("Attempt {number} of {total}"),
    }
}

/// A file and line, with a link if it is in Kubernetes' source.
fn source_link(location: &str, target: &TargetRun) -> Markup {
    let tag = target.version.as_deref().and_then(upstream_release);
    match tag.and_then(|tag| source::github_url(location, &tag)) {
        Some(url) => html! { a href=(url) { (escape_unprintable(location)) } },
        None => html! { (escape_unprintable(location)) },
    }
}

fn render_entries(text: &AttemptText, max_bytes: usize, rest: &str) -> Markup {
    let more = (text.more_entries > 0).then(|| format!("… and {} more; {rest}", text.more_entries));
    let lines: Vec<_> = text.entries.iter().map(ToString::to_string).chain(more).collect();
    html! { @if !lines.is_empty() { (log_block("Report entries", &lines.join("\n"), max_bytes / 6, rest)) } }
}

/// Lists the spec's steps, and marks the one that failed.
fn render_steps(attempt: &Attempt, text: &AttemptText, max_bytes: usize) -> Markup {
    // Allow about 300 bytes per step, and keep the last steps.
    let max_steps = max_bytes / 300;
    let first_shown = text.steps.len().saturating_sub(max_steps);
    let steps = &text.steps[first_shown..];
    let Some(first) = text.steps.first() else { return html! {} };
    let failed_index = attempt.failed_at.and_then(|at| text.step_at(at));
    html! {
        figure.block {
            figcaption { "Steps" }
            ol.steps start=(first_shown + text.more_steps + 1) {
                @for (step, index) in steps.iter().zip(first_shown..) {
                    li.at[failed_index == Some(index)] {
                        time { "+" (format_duration(step.at - first.at)) } " " (escape_unprintable(&step.text))
                        @if failed_index == Some(index) { " ← failed here" }
                    }
                }
            }
        }
    }
}

fn render_events(events: &[Event], omitted: usize, max_bytes: usize) -> Markup {
    let max_events = (max_bytes / 600).min(events.len());
    if max_events == 0 {
        return html! {};
    }
    let lines = events[..max_events].iter().map(|event| {
        let Event { at, object, source, reason, message } = event;
        format!("{at}  {object}  {reason}: {message} ({source})")
    });
    let mut text = lines.collect::<Vec<_>>().join("\n");
    if omitted + events.len() > max_events {
        text += &format!("\n… and {} more", omitted + events.len() - max_events);
    }
    code_block("Namespace events", &text)
}

/// Formats a log, noting how much was truncated and where the full text is.
fn format_log(log: &Log, rest: &str) -> String {
    let truncation_note =
        |bytes: usize| format!("[{} left out; {rest}]", format_byte_size(bytes as u64));
    let mut text = String::with_capacity(log.before.len() + log.after.len() + 200);
    if log.left_before > 0 {
        text += &(truncation_note(log.left_before) + "\n");
    }
    text += &log.before;
    if !log.before.is_empty() && !log.after.is_empty() {
        text += if log.before.ends_with('\n') { "" } else { "\n" };
        text += "[it failed here]\n";
    }
    text += &log.after;
    if log.left_after > 0 {
        text += &(if log.after.ends_with('\n') { String::new() } else { "\n".to_owned() }
            + &truncation_note(log.left_after));
    }
    text
}

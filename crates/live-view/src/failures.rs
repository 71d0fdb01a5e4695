//! The failures of a run as a document: for its summary in a terminal, in Markdown, and in the web UI.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::show::document::cause_facts;
use multibeam_ginkgo::report::FailedProcess;
use multibeam_html::document::{Block, Card, Item, Phrase};
use multibeam_html::{State, html};
use multibeam_html_report::commands::Commands;
use multibeam_html_report::page::formatting::{describe_failed_step, state_of};
use multibeam_html_report::plain_command::plain_command;
use multibeam_reader::attempt::Attempt;
use multibeam_reader::groups::{Failure, FailureCounter, FailureGroup, GroupKey};
use multibeam_reader::message::Likeness;
use multibeam_reader::test::anchor;
use multibeam_reader::{FailureKind, Outcome, Run, TargetRun, Test, TestRole};
use multibeam_run_format::summary::{
    FailureEnding, FailureSubject, ListedFailure, RunState, SpecResultCounts, Summary,
};
use multibeam_text::message::{headline, without_middle};
use multibeam_text::{Role, count, join_with_and};

use crate::commands::{for_all, for_one, rerunnable};

/// Up to this many failed specs each get the command that reruns only them.
const MAX_RERUN_COMMANDS: usize = 5;

/// A group has a plain command for as many specs as a ticket lists.
const MAX_PLAIN_COMMANDS: usize = 100;

/// Gives the address of the log of a spec or suite node, from the index of its target.
pub type LogUrl<'a> = &'a dyn Fn(usize, &Test) -> String;

/// How many bytes of a suite node's output its card has.
const MAX_NODE_OUTPUT_BYTES: usize = 8 << 10;

/// Describes the failures of a run.
pub struct Failures<'a> {
    summary: &'a Summary<'a>,
    results: &'a Run,
    commands: Option<&'a Commands>,
    log_url: Option<LogUrl<'a>>,
    /// For each target, whether it has more than one cluster.
    several_clusters: Vec<bool>,
    has_plain_commands: bool,
}

/// The failures that the status of a run lists, if the `results` that were read are not those of a target. That is so
/// while the run is under way, if its files are from before a resume, and if a report is damaged.
pub fn results_from_status(summary: &Summary<'_>, results: &Run) -> Option<Run> {
    let current = |index: usize| {
        let target = results.targets.get(index)?;
        let counts = summary.targets[index].counts;
        let SpecResultCounts { passed, failed, interrupted, .. } = target.counts();
        let is_stale = matches!(summary.state, RunState::Running | RunState::Died)
            && (passed, failed, interrupted) != (counts.passed, counts.failed, counts.interrupted);
        let has_failures = target.tests.iter().any(|test| test.failed_attempt().is_some());
        (!is_stale && (has_failures || summary.targets[index].failures.is_empty()))
            .then_some(target)
    };
    if (0..summary.targets.len()).all(|index| current(index).is_some()) {
        return None;
    }
    let mut run = Run::default();
    for (index, listed) in summary.targets.iter().enumerate() {
        let mut target = current(index).cloned().unwrap_or_else(|| {
            let mut target = TargetRun::default();
            target.tests = listed_tests(&listed.failures);
            target
        });
        target.name.clone_from(&listed.name);
        run.targets.push(target);
    }
    Some(run)
}

/// The failures as tests, named as in a report. A suite node has an attempt for each of its processes.
fn listed_tests(failures: &[ListedFailure]) -> Vec<Test> {
    let mut tests: BTreeMap<String, Vec<Test>> = BTreeMap::new();
    for ListedFailure { subject, name, state, ending, message } in failures {
        let outcome = match ending {
            FailureEnding::Failed => Outcome::failure(*state),
            FailureEnding::Lost => Outcome::Failed { state: *state, kind: FailureKind::Lost },
            FailureEnding::Interrupted => Outcome::Interrupted,
        };
        let (name, role) = match subject {
            FailureSubject::Spec => (name.clone(), TestRole::Test),
            FailureSubject::SuiteNode(text) => {
                (format!("[{name}] {text}").trim_end().to_owned(), TestRole::Setup)
            }
            FailureSubject::Process => (name.clone(), TestRole::Setup),
        };
        let mut test = Test::new(name.clone(), role, outcome).with_failure(message, None);
        let namesakes = tests.entry(name).or_default();
        if let Some(node) =
            namesakes.iter_mut().find(|other| role == TestRole::Setup && other.role == role)
        {
            node.attempts.append(&mut test.attempts);
            if test.has_failed() {
                node.outcome = test.outcome;
            }
        } else {
            test.occurrence += namesakes.last().map_or(0, |last| last.occurrence);
            namesakes.push(test);
        }
    }
    tests.into_values().flatten().collect()
}

impl<'a> Failures<'a> {
    /// The failures in `results`, which has the same targets as `summary`; see [`results_from_status`].
    pub fn new(
        summary: &'a Summary<'a>,
        results: &'a Run,
        commands: Option<&'a Commands>,
        log_url: Option<LogUrl<'a>>,
    ) -> Self {
        let has_several = |target: &TargetRun| {
            let attempts = target.tests.iter().flat_map(|test| &test.attempts);
            attempts.filter_map(|attempt| attempt.cluster.as_ref()).collect::<BTreeSet<_>>().len()
                > 1
        };
        let mut several_clusters: Vec<_> = results.targets.iter().map(has_several).collect();
        for (flag, target) in several_clusters
            .iter_mut()
            .zip(summary.record.iter().flat_map(|record| &record.targets))
        {
            *flag |= target.clusters.len() > 1;
        }
        Self { summary, results, commands, log_url, several_clusters, has_plain_commands: false }
    }

    /// Adds to each failure the command that repeats it without Multibeam.
    #[must_use]
    pub(crate) fn with_plain_commands(self) -> Self {
        Self { has_plain_commands: true, ..self }
    }

    fn plain_commands(&self, tests: &[&[Failure<'_>]]) -> Option<Block> {
        let record = self.summary.record.as_ref()?;
        let command = |failures: &&[Failure<'_>]| {
            let Failure { target, test, .. } = failures[0];
            plain_command(record, record.targets.get(target)?, &self.results.targets[target], test)
        };
        // The specs of one Ordered container have the same command, and so have all suite nodes.
        let mut seen = BTreeSet::new();
        let commands = tests.iter().filter_map(command).filter(|line| seen.insert(line.clone()));
        let lines: Vec<String> = commands.take(MAX_PLAIN_COMMANDS).collect();
        if lines.is_empty() {
            None
        } else {
            Some(Block::Command("without Multibeam", lines.join("\n")))
        }
    }

    fn link(&self, target: usize, test: &Test) -> Option<String> {
        self.log_url.map(|url| url(target, test))
    }

    /// The groups that are shown. Specs that a cancel has interrupted are only counted.
    pub(crate) fn groups(&self) -> Vec<FailureGroup<'a>> {
        let mut groups = self.results.failure_groups();
        groups.retain(|group| group.key != GroupKey::Interrupted || !self.summary.is_cancelled);
        groups
    }

    /// The sections on failures and flakes, and the commands for all failures.
    pub fn blocks(&self) -> Vec<Block> {
        let groups = self.groups();
        let interrupted = self.summary.counts().interrupted as usize;
        let failed: BTreeSet<_> = rerunnable(self.results).map(|test| test.name.as_str()).collect();
        let failed: Vec<_> = failed.into_iter().collect();
        let cards = groups.iter().map(|group| self.card(group, &failed));
        let mut blocks = vec![Block::Section(
            "failures",
            self.title(&groups),
            vec![Block::Cards(cards.collect())],
        )];
        if interrupted > 0 && self.summary.is_cancelled {
            let words = format!(
                "{} interrupted by {}",
                count(interrupted, "spec"),
                self.summary.interruption_cause()
            );
            blocks.push(Block::Paragraph(Role::Warn, Phrase::words(words)));
        }
        let flakes: Vec<_> = self
            .results
            .flakes()
            .map(|(target, test)| {
                let mut notes = Vec::new();
                if self.has_several_targets() {
                    notes.push(format!("in {}", self.results.targets[target].name));
                }
                notes.extend(test.attempts.iter().flat_map(attempt_notes));
                Item {
                    label: Some((State::Flaky, "flaky".to_owned())),
                    text: test.title(),
                    link: self.link(target, test),
                    notes,
                }
            })
            .collect();
        let title = format!("{} passed after a failed attempt", count(flakes.len(), "spec"));
        blocks.push(Block::Section("flakes", title, vec![Block::List(flakes)]));
        if let Some(commands) = self.commands
            && !failed.is_empty()
        {
            blocks.push(Block::Section("next", "next steps".to_owned(), for_all(commands)));
        }
        blocks
    }

    fn has_several_targets(&self) -> bool {
        self.results.targets.len() > 1
    }

    /// Counts the specs, suite nodes, and suite processes in the groups, such as `2 specs, 1 suite node failed`.
    fn title(&self, groups: &[FailureGroup<'_>]) -> String {
        let failures = || groups.iter().flat_map(|group| &group.failures);
        let ending = |failure: &Failure<'_>| match failure.attempt.outcome {
            Outcome::Interrupted => "interrupted",
            Outcome::Failed { kind: FailureKind::Lost, .. } => "lost",
            _ => "failed",
        };
        let describe = |word: &str| {
            let (processes, tests): (Vec<&Failure<'_>>, Vec<_>) = failures()
                .filter(|failure| ending(failure) == word)
                .partition(|failure| failure.test.is_suite_process());
            let (specs, nodes): (Vec<_>, Vec<_>) =
                tests.into_iter().partition(|failure| failure.test.role == TestRole::Test);
            let distinct = |failures: &[&Failure<'_>]| {
                failures.iter().map(|failure| failure.test.id()).collect::<BTreeSet<_>>().len()
            };
            let numbers = [
                (distinct(&specs), "spec"),
                (distinct(&nodes), "suite node"),
                (processes.len(), "suite process"),
            ];
            let numbers: Vec<_> = numbers
                .into_iter()
                .filter(|(number, _)| *number > 0)
                .map(|(number, noun)| count(number, noun))
                .collect();
            // The table of targets counts a failure once in each.
            let total = FailureCounter::default()
                .count_new(failures().filter(|failure| ending(failure) == word).copied());
            let total = (total > distinct(&specs) + distinct(&nodes) + processes.len())
                .then(|| format!(" ({total} in all targets together)"));
            (!numbers.is_empty())
                .then(|| format!("{} {word}{}", numbers.join(", "), total.unwrap_or_default()))
        };
        ["failed", "lost", "interrupted"]
            .into_iter()
            .filter_map(describe)
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// `failed` has the names of all specs that can be run again.
    fn card(&self, group: &FailureGroup<'_>, failed: &[&str]) -> Card {
        let tests: Vec<_> = group.by_test().collect();
        let first = &group.failures[0];
        let specs = count(tests.len(), "spec");
        let outcome = &first.attempt.outcome;
        let mut blocks: Vec<_> = group.cause.iter().map(cause_facts).collect();
        let heading = match (&group.cause, &tests[..]) {
            (Some(cause), _) => {
                Phrase::words("cause: ").quote(cause.headline()).and(format!(" ({specs})"))
            }
            (None, [_]) => Phrase::words(format!("{} ", outcome.label())).quote(first.test.title()),
            (None, _) if group.key == GroupKey::Interrupted => {
                Phrase::words(format!("{specs} interrupted"))
            }
            (None, _) => Phrase::words(format!("{specs} with {}", group.likeness)),
        };
        if group.cause.is_none() && tests.len() == 1 {
            blocks.extend(
                self.whereabouts(&group.failures)
                    .into_iter()
                    .map(|text| Block::note(Role::Accent, text)),
            );
            if group.likeness != Likeness::Same {
                blocks
                    .push(Block::Paragraph(Role::Plain, Phrase::words(group.likeness.to_string())));
            }
        } else {
            blocks.push(Block::List(
                tests.iter().map(|failures| self.item(failures, group)).collect(),
            ));
        }
        blocks.extend(self.details(first, tests.len() == 1));
        // A single failure needs no command of its own, because the command that reruns all failures follows below.
        if let Some(commands) = self.commands
            && tests.len() == 1
            && (2..=MAX_RERUN_COMMANDS).contains(&failed.len())
            && failed.contains(&&*first.test.name)
        {
            blocks.push(for_one(commands, &first.test.name, failed));
        }
        if self.has_plain_commands {
            blocks.extend(self.plain_commands(&tests));
        }
        // A live page keeps what the user has expanded in a card as long as the card keeps its id.
        let id = anchor("", (&format!("{:?}", group.key), 1));
        Card { id, state: state_of(outcome), heading, blocks }
    }

    /// A test in a group of several.
    fn item(&self, failures: &[Failure<'_>], group: &FailureGroup<'_>) -> Item {
        let Failure { target, test, attempt } = failures[0];
        let mut notes = Vec::new();
        let whereabouts = self.whereabouts(failures).join(", ");
        if !whereabouts.is_empty() {
            notes.push(whereabouts);
        }
        let is_example = std::ptr::eq(attempt, group.failures[0].attempt);
        if group.likeness == Likeness::Different && group.cause.is_some() && !is_example {
            notes.push(headline(&attempt.message()));
        }
        let label = Some((state_of(&attempt.outcome), attempt.outcome.label().to_owned()));
        Item { label, text: test.title(), link: self.link(target, test), notes }
    }

    /// The targets and clusters of one test's failures in a group, if there is a choice.
    pub(crate) fn whereabouts(&self, failures: &[Failure<'_>]) -> Vec<String> {
        let targets = &self.results.targets;
        let Failure { test, attempt, .. } = failures[0];
        let names: BTreeSet<_> = failures.iter().map(|failure| failure.target).collect();
        let names: Vec<_> = names.into_iter().map(|index| targets[index].name.as_str()).collect();
        let failing = targets
            .iter()
            .filter(|target| target.test(test.id()).is_some_and(Test::has_failed))
            .count();
        let counts = self.summary.counts();
        let in_targets = self.has_several_targets().then(|| {
            if attempt.outcome == Outcome::Interrupted {
                return format!("in {}", names.join(", "));
            }
            match names.len() {
                number if number == targets.len() => format!("fails in all {number} targets"),
                1 if failing <= 1 && counts.finished() == counts.selected() => {
                    format!("fails only in {}", names[0])
                }
                1 => format!("fails in {}", names[0]),
                number => {
                    format!("fails in {number} of {} targets: {}", targets.len(), names.join(", "))
                }
            }
        });
        let attempts = failures
            .iter()
            .filter(|failure| self.several_clusters[failure.target])
            .flat_map(|failure| match failure.test.role {
                TestRole::Test => failure
                    .test
                    .attempts
                    .iter()
                    .filter(|attempt| attempt.is_unsuccessful())
                    .collect::<Vec<_>>(),
                _ => vec![failure.attempt],
            });
        let clusters: BTreeSet<_> =
            attempts.filter_map(|attempt| attempt.cluster.as_deref()).collect();
        let clusters: Vec<_> = clusters.into_iter().collect();
        in_targets
            .into_iter()
            .chain((!clusters.is_empty()).then(|| format!("on cluster {}", clusters.join(", "))))
            .collect()
    }

    /// All failures of an attempt. Its earlier attempts, stacks, and report entries are added if it `is_alone`.
    fn details(&self, failure: &Failure<'_>, is_alone: bool) -> Vec<Block> {
        let Failure { target, test, attempt } = *failure;
        let mut blocks = Vec::new();
        for (index, failure) in attempt.failures.iter().enumerate() {
            if index > 0 {
                blocks.push(Block::Paragraph(Role::Plain, Phrase::words("then it failed again:")));
            }
            let output: &str = match &attempt.text {
                Some(text) if test.is_suite_process() => &text.printed,
                _ => "",
            };
            blocks.push(Block::Message(FailedProcess::message(&failure.message, output)));
            if !failure.location.is_empty() {
                blocks.push(Block::Paragraph(
                    Role::Plain,
                    Phrase::words(if is_alone { "at " } else { "the first one at " })
                        .quote(failure.place()),
                ));
            }
            if is_alone
                && attempt.outcome != Outcome::Interrupted
                && !failure.stack.trim().is_empty()
            {
                blocks.push(Block::Details("Stack".to_owned(), failure.stack.clone()));
            }
        }
        let seen = self.results.targets[target].evidence.abnormalities(&test.name, attempt);
        blocks.extend(seen.into_iter().map(|line| {
            Block::Paragraph(Role::Warn, Phrase::words("seen meanwhile: ").quote(line))
        }));
        if !is_alone {
            return blocks;
        }
        if attempt.cause.is_none()
            && let Some(step) = describe_failed_step(attempt)
        {
            let prefix =
                if attempt.outcome.label() == "interrupted" { "" } else { "cause unknown; " };
            blocks.push(Block::Paragraph(
                Role::Dim,
                Phrase::words(format!("{prefix}the spec spent ")).quote(step),
            ));
        }
        let entries: Vec<_> =
            attempt.text.iter().flat_map(|text| &text.entries).map(ToString::to_string).collect();
        if !entries.is_empty() {
            blocks.push(Block::Details("Report entries".to_owned(), entries.join("\n")));
        }
        if test.role != TestRole::Test
            && !test.is_suite_process()
            && let Some(text) = &attempt.text
        {
            let output = [&*text.log.before, &text.log.after, &text.printed].concat();
            if !output.trim().is_empty() {
                blocks.push(Block::Details(
                    "Output".to_owned(),
                    without_middle(&output, MAX_NODE_OUTPUT_BYTES).into_owned(),
                ));
            }
        }
        let is_earlier = |other: &&Attempt| {
            test.role == TestRole::Test && other.is_unsuccessful() && !std::ptr::eq(*other, attempt)
        };
        let earlier = test.attempts.iter().filter(is_earlier).map(|attempt| Item {
            label: Some((state_of(&attempt.outcome), "another attempt:".to_owned())),
            text: join_with_and(&attempt_notes(attempt)),
            ..Item::default()
        });
        blocks.push(Block::List(earlier.collect()));
        if let Some(link) = self.link(target, test) {
            blocks.push(Block::Markup(html! { p.actions { a href=(link) { "Its log" } } }));
        }
        blocks
    }
}

/// The message of an attempt on one line, and its cause.
fn attempt_notes(attempt: &Attempt) -> Vec<String> {
    let cause = attempt.cause.as_ref().map(|cause| format!("cause: {}", cause.headline()));
    [headline(&attempt.message())]
        .into_iter()
        .filter(|line| !line.is_empty())
        .chain(cause)
        .collect()
}

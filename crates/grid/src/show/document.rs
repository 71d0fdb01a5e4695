//! The findings from the test history as a document. A terminal and a page show its parts around their own grids.

use multibeam_compare::FailingSpec;
use multibeam_compare::show::document::cause_facts;
use multibeam_compare::show::{JSON_HAS_ALL, gaps};
use multibeam_html::State;
use multibeam_html::document::{Block, Card, Document, Item, Phrase};
use multibeam_model::judgement::Evidence;
use multibeam_reader::message::Likeness;
use multibeam_reader::test::title;
use multibeam_text::message::headline;
use multibeam_text::{Role, count, join_with_and, plural};

use super::words;
use crate::digest::TestClassification;
use crate::gate_report::GateReport;
use crate::new_failures::NewFailureGroup;

/// Returns the URL of a test's failure in a group.
pub(super) type FailureUrlLookup<'a> = &'a dyn Fn(&NewFailureGroup, &FailingSpec) -> Option<String>;

pub(super) fn document(blocks: Vec<Block>) -> Document {
    Document { blocks, rest: JSON_HAS_ALL }
}

impl GateReport {
    /// The whole report, for a CI job's summary or a chat message.
    pub fn render_markdown(&self) -> String {
        let mut blocks = self.verdict();
        blocks.extend(self.findings().blocks);
        blocks.push(Block::Section("targets", "targets".to_owned(), self.targets()));
        let kinds = [
            TestClassification::Flaky,
            TestClassification::Old,
            TestClassification::Known,
            TestClassification::Mended,
        ];
        blocks.extend(kinds.map(|kind| {
            Block::Section("", words::heading(kind).to_owned(), vec![self.tests(kind)])
        }));
        let known = self.known_lines().join("\n");
        if !known.is_empty() {
            blocks.push(Block::Details(words::KNOWN_LINES_CAPTION.to_owned(), known));
        }
        document(blocks).markdown()
    }

    /// The new failures, and the specs that do not run.
    pub fn findings(&self) -> Document {
        document(vec![
            Block::Section("news", "what is new".to_owned(), self.news(&|_, _| None)),
            Block::Section(
                "gaps",
                "other specs that do not run".to_owned(),
                gaps::other_gaps(&self.gaps),
            ),
        ])
    }

    /// The verdict, and its reasons.
    pub(super) fn verdict(&self) -> Vec<Block> {
        let state = match self.digest.verdict.worst() {
            Evidence::Good => State::Passed,
            Evidence::Failure => State::Failed,
            _ => State::Lost,
        };
        let reasons = self.blockers.iter().map(|blocker| Item {
            text: format!("{}: {}", blocker.target, blocker.message),
            notes: vec![blocker.hint.clone()],
            ..Item::default()
        });
        vec![Block::Verdict(state, self.verdict_phrase()), Block::List(reasons.collect())]
    }

    /// The groups of new failures. Specs that have stopped running follow the first group, so that many groups cannot
    /// hide them.
    pub(super) fn news(&self, url: FailureUrlLookup<'_>) -> Vec<Block> {
        let mut cards: Vec<_> = self
            .digest
            .causes
            .iter()
            .zip(1..)
            .map(|(group, number)| group_card(group, number, url))
            .collect();
        if let Block::Cards(stopped) = gaps::stopped_specs(&self.gaps, true) {
            let at = cards.len().min(1);
            cards.splice(at..at, stopped);
        }
        vec![Block::Cards(cards)]
    }

    fn targets(&self) -> Vec<Block> {
        let targets = &self.digest.targets;
        let rows = targets.iter().map(|target| {
            let run = |run: &Option<String>| run.clone().unwrap_or_else(|| "none".to_owned());
            let changes =
                target.changes.iter().map(words::describe_change).collect::<Vec<_>>().join(", ");
            vec![
                target.name.clone(),
                self.target_status_label(target),
                run(&target.run),
                run(&target.last_good),
                changes,
            ]
        });
        let titles = ["target", "status", "newest run", "last good run", "what has changed"]
            .map(str::to_owned);
        let reruns = targets.iter().filter_map(|target| {
            Some(format!("{}: {}", target.name, words::describe_rerun(target.rerun.as_ref()?)))
        });
        vec![Block::Table("Targets", titles.to_vec(), rows.collect()), Block::names(reruns)]
    }

    fn tests(&self, kind: TestClassification) -> Block {
        let items = self.digest.tests(kind).map(|(target, test)| {
            let cause = test.cause.as_ref().map(|cause| format!("cause: {}", cause.headline()));
            let message = Some(headline(&test.message)).filter(|message| !message.is_empty());
            let notes = [format!("in {}: {}", target.name, words::describe_test(test))]
                .into_iter()
                .chain(cause)
                .chain(message);
            Item { text: test.title(), notes: notes.collect(), ..Item::default() }
        });
        Block::List(items.collect())
    }
}

fn group_card(group: &NewFailureGroup, number: usize, url: FailureUrlLookup<'_>) -> Card {
    let tests = group.specs.len();
    let frequency = match group.failures {
        Some(1) => " for the first time".to_owned(),
        _ if group.steady => " consistently".to_owned(),
        Some(times) => format!(" {times} times in a row"),
        None => String::new(),
    };
    let heading = Phrase::words(format!(
        "{} {}{frequency}",
        count(tests, "test"),
        plural(tests, "fails", "fail")
    ));
    let heading = match (&group.cause, &group.explanation) {
        (Some(cause), _) => heading.and("; cause: ").quote(cause.headline()),
        (None, Some(explanation)) => heading.and(": ").quote(explanation),
        (None, None) => heading,
    };
    let mut blocks: Vec<_> = group.cause.iter().map(cause_facts).collect();
    if let Some(support) = &group.support {
        if group.cause.is_none() {
            blocks.push(Block::note(Role::Plain, support));
        }
        blocks.push(Block::Facts(vec![("fails in", join_with_and(&group.targets))]));
    }
    let items = group.specs.iter().map(|spec| Item {
        label: None,
        text: title(&spec.spec, spec.occurrence),
        link: url(group, spec),
        notes: spec
            .other_messages
            .iter()
            .map(|(target, message)| format!("in {target}: {message}"))
            .collect(),
    });
    blocks.push(Block::List(items.collect()));
    if let Likeness::Similar { .. } = group.likeness {
        blocks.push(Block::Paragraph(Role::Plain, Phrase::words(group.likeness.to_string())));
    }
    blocks.push(Block::Message(group.message.clone()));
    let state = if group.steady || group.cause.is_some() { State::Failed } else { State::Flaky };
    Card { id: format!("cause-{number}"), state, heading, blocks }
}

//! Coverage gaps (specs that did not run) as parts of a document, for both `compare` and `grid`.

use multibeam_html::State;
use multibeam_html::document::{Block, Card, Item, Phrase};
use multibeam_reader::groups::SkippedSpecs;
use multibeam_text::{Role, count, plural};

use super::words::{format_times, list};
use crate::gaps::{
    CoverageGaps, LostWith, NotRunCause, Rerun, StoppedSpec, StoppedSpecGroup, TargetSkips,
};

/// The heading for a group, such as `18 specs have stopped running in ipvs`, where `ipvs` is a target.
pub fn stopped_specs_headline(group: &StoppedSpecGroup) -> String {
    let specs = group.specs.len();
    let predicate = match group.cause {
        NotRunCause::Removed if group.lost_with != Some(LostWith::Report) => {
            plural(specs, "was removed from the suite", "were removed from the suite")
        }
        _ => plural(specs, "has stopped running", "have stopped running"),
    };
    format!("{} {predicate} in {}", count(specs, "spec"), list(&group.targets))
}

/// Why and since when specs do not run: `since night-3, skipped itself: needs two nodes`.
pub fn describe_stop_cause(group: &StoppedSpecGroup) -> String {
    let cause_text = match group.cause {
        NotRunCause::Skipped => plural(group.specs.len(), "skipped itself", "skipped themselves"),
        NotRunCause::Filtered => "filtered out",
        NotRunCause::Pending => "marked as pending",
        NotRunCause::HeldBack => "held back by a failure in an Ordered container",
        NotRunCause::Removed => match group.lost_with {
            Some(LostWith::MostOfSuite) => "removed with most of the suite",
            Some(LostWith::Report) => "a report is missing",
            None => "no longer listed",
        },
    };
    let colon = if group.reason.is_empty() { "" } else { ": " };
    format!("since {}, {cause_text}{colon}{}", group.since, group.reason)
}

fn spec_label(spec: &StoppedSpec) -> String {
    match spec.failures {
        0 => spec.spec.clone(),
        failures => format!("(failed {} before) {}", format_times(failures), spec.spec),
    }
}

fn describe_rerun(Rerun { target, run, selected, usual_size: usual }: &Rerun) -> String {
    format!(
        "in {target}, run {run} is treated as a rerun: another focus selects only {selected} of {usual} specs"
    )
}

/// A card for each group of specs that have stopped running: those that fail the gate, or else the others.
pub fn stopped_specs(gaps: &CoverageGaps, are_losses: bool) -> Block {
    let groups =
        gaps.stopped.iter().zip(1..).filter(|(group, _)| group.is_coverage_loss() == are_losses);
    let cards = groups.map(|(group, number)| {
        let note = group.note.as_deref().map(|note| {
            if note.is_empty() { "known".to_owned() } else { format!("known: {note}") }
        });
        let notes = [describe_stop_cause(group)]
            .into_iter()
            .chain(note)
            .map(|text| Block::note(Role::Plain, text));
        Card {
            id: format!("stopped-{number}"),
            state: if are_losses { State::Interrupted } else { State::Skipped },
            heading: Phrase::quoted(stopped_specs_headline(group)),
            blocks: notes.chain([Block::names(group.specs.iter().map(spec_label))]).collect(),
        }
    });
    Block::Cards(cards.collect())
}

/// The gaps that fail no gate: known and removed specs, specs that run in no target, and the skips of single targets.
pub fn other_gaps(gaps: &CoverageGaps) -> Vec<Block> {
    let mut blocks: Vec<_> =
        gaps.reruns.iter().map(|rerun| Block::note(Role::Dim, describe_rerun(rerun))).collect();
    blocks.push(stopped_specs(gaps, false));
    let nowhere: usize = gaps.run_nowhere.iter().map(|group| group.specs.len()).sum();
    if nowhere > 0 {
        let verbs = plural(nowhere, "is selected, but runs", "are selected, but run");
        let words = Phrase::words(format!("{} {verbs} in no target", count(nowhere, "spec")));
        blocks.extend([Block::Paragraph(Role::Bold, words), skipped_specs(&gaps.run_nowhere)]);
    }
    let skips = gaps.skips.iter().map(|TargetSkips { target, skips }| Item {
        text: format!("{target} also skips"),
        notes: skips.iter().map(|skip| format!("{}: {}", skip.pattern, skip.reason)).collect(),
        ..Item::default()
    });
    blocks.push(Block::List(skips.collect()));
    blocks
}

/// A card for each reason to skip.
fn skipped_specs(groups: &[SkippedSpecs]) -> Block {
    let cards = groups.iter().zip(1..).map(|(SkippedSpecs { reason, specs }, number)| Card {
        id: format!("nowhere-{number}"),
        state: State::Skipped,
        heading: Phrase::words(format!("{}: ", count(specs.len(), "spec")))
            .quote(if reason.is_empty() { "no reason is given" } else { reason }),
        blocks: vec![Block::names(specs.iter().cloned())],
    });
    Block::Cards(cards.collect())
}

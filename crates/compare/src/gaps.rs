//! Finds coverage gaps: specs that have stopped running in a target, and specs that run in no target.
//!
//! `multibeam grid` and `multibeam compare` both build a [`TargetTimeline`] for each target, and pass them to
//! [`CoverageGaps::new`]. A gap can fail the CI gate (`grid --gate`), unless a *note* (an entry in the user's
//! known-failures file) accepts it.

pub mod heuristics;
mod nowhere;
mod reasons;
mod run_coverage;
mod runs;
mod stopped;
#[cfg(test)]
mod tests;

use multibeam_reader::groups::SkippedSpecs;
use multibeam_reader::roster::SkipWithReason;
use multibeam_reader::trend::TrendThresholds;

pub use run_coverage::{RunCoverage, SelectedOutcome, pack_names, unpack_names};
pub use runs::compare_runs;
use serde::Serialize;

/// The finished runs of a target.
#[derive(Debug)]
pub struct TargetTimeline<'a> {
    /// The name of the target.
    pub target: &'a str,
    /// The runs, oldest first.
    pub runs: Vec<RunCoverage<'a>>,
}

/// Looks up specs in the known-failures file. Takes the index of a target's timeline, and spec names. Returns one entry
/// per spec: the user's stated reason if a note accepts that the spec does not run, or else `None`.
pub type NoteLookup<'a> = &'a dyn Fn(usize, &[&str]) -> Vec<Option<String>>;

/// The specs that did not run in the targets' newest runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CoverageGaps {
    /// Specs that have stopped running. Groups that fail the gate come first.
    pub stopped: Vec<StoppedSpecGroup>,
    /// Specs that are selected but run in no target, excluding those in `stopped`.
    pub run_nowhere: Vec<SkippedSpecs>,
    /// The targets for which the run file lists skips with reasons.
    pub skips: Vec<TargetSkips>,
    /// Newest runs that are ignored because they only rerun a few specs.
    pub reruns: Vec<Rerun>,
}

/// Specs that have stopped running in the same run and for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StoppedSpecGroup {
    /// The targets in which the specs no longer run.
    pub targets: Vec<String>,
    /// The first run in which the specs did not run.
    pub since: String,
    /// The last run in which the specs ran. Empty if they never ran, because an earlier spec of their Ordered container
    /// always failed.
    pub last_run: String,
    /// Why the specs did not run in the newest run.
    #[serde(rename = "why")]
    pub cause: NotRunCause,
    /// The skip message, or the skip pattern that matches the specs; may be empty.
    pub reason: String,
    /// The reason of the note that accepts this gap, if there is one.
    pub note: Option<String>,
    /// The specs, by name.
    pub specs: Vec<StoppedSpec>,
    /// What has disappeared together with the specs, if they are no longer listed.
    #[serde(skip)]
    pub lost_with: Option<LostWith>,
}

/// A sign that specs were lost, and not deleted from the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LostWith {
    /// Most other specs have gone too.
    MostOfSuite,
    /// The run has fewer reports than before.
    Report,
}

/// A spec that has stopped running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoppedSpec {
    /// The spec's newest name.
    pub spec: String,
    /// The number of consecutive failures before the spec stopped running.
    pub failures: usize,
}

/// Why a spec does not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotRunCause {
    /// The spec skips itself.
    Skipped,
    /// The filters exclude the spec.
    Filtered,
    /// The spec is marked as pending in its source.
    Pending,
    /// An earlier spec of its Ordered container keeps failing.
    HeldBack,
    /// The spec was removed from the suite.
    #[serde(rename = "gone")]
    Removed,
}

/// The skips that a run file adds for a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TargetSkips {
    /// The target.
    pub target: String,
    /// The patterns with their reasons.
    pub skips: Vec<SkipWithReason>,
}

/// A run with a different focus that selects only a few specs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Rerun {
    /// The target.
    pub target: String,
    /// The run.
    pub run: String,
    /// How many specs it selects.
    pub selected: usize,
    /// How many specs the run before it selects.
    #[serde(rename = "usual")]
    pub usual_size: usize,
}

impl CoverageGaps {
    /// Finds the gaps of these targets.
    pub fn new(
        timelines: &[TargetTimeline<'_>],
        thresholds: &TrendThresholds,
        find_notes: NoteLookup<'_>,
    ) -> Self {
        let mut gaps = Self::default();
        let mut newest = Vec::new();
        for (index, timeline) in timelines.iter().enumerate() {
            let (runs, rerun) = heuristics::without_reruns(timeline, thresholds);
            gaps.reruns.extend(rerun);
            for group in stopped::find_stopped_specs(timeline.target, &runs, thresholds, &|names| {
                find_notes(index, names)
            }) {
                gaps.add(group);
            }
            let last_complete = runs.iter().rfind(|run| run.is_complete).or(runs.last());
            newest.extend(last_complete.copied());
            if let Some(run) = runs.last().filter(|run| !run.filters.explained_skips.is_empty()) {
                let target = timeline.target.to_owned();
                let skips = run.filters.explained_skips.clone();
                gaps.skips.push(TargetSkips { target, skips });
            }
        }
        gaps.stopped
            .sort_by_key(|group| (!group.is_coverage_loss(), std::cmp::Reverse(group.specs.len())));
        gaps.run_nowhere = nowhere::find_specs_run_nowhere(&newest, &gaps.stopped);
        gaps
    }

    /// Keeps only the specs whose names satisfy `keep`.
    pub fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.stopped.retain_mut(|group| {
            group.specs.retain(|spec| keep(&spec.spec));
            !group.specs.is_empty()
        });
        self.run_nowhere.retain_mut(|group| {
            group.specs.retain(|spec| keep(spec));
            !group.specs.is_empty()
        });
    }

    /// The specs that have stopped running in a target, each with its group.
    pub fn stopped_specs_in(&self, target: &str) -> Vec<(&StoppedSpecGroup, &str)> {
        let groups =
            self.stopped.iter().filter(|group| group.targets.iter().any(|name| name == target));
        groups
            .flat_map(|group| group.specs.iter().map(move |spec| (group, spec.spec.as_str())))
            .collect()
    }

    /// Adds a group, merging it with an identical group of another target.
    fn add(&mut self, mut group: StoppedSpecGroup) {
        let targets = std::mem::take(&mut group.targets);
        let is_same = |existing: &&mut StoppedSpecGroup| {
            existing.lost_with == group.lost_with
                && (
                    &existing.since,
                    &existing.last_run,
                    existing.cause,
                    &existing.reason,
                    &existing.note,
                    &existing.specs,
                ) == (
                    &group.since,
                    &group.last_run,
                    group.cause,
                    &group.reason,
                    &group.note,
                    &group.specs,
                )
        };
        match self.stopped.iter_mut().find(is_same) {
            Some(existing) => existing.targets.extend(targets),
            None => self.stopped.push(StoppedSpecGroup { targets, ..group }),
        }
    }
}

impl StoppedSpecGroup {
    /// Whether the group fails `grid --gate`. There are two exemptions: a note accepts the gap, or the
    /// specs were deleted from the suite while most other specs and all reports remain.
    pub fn is_coverage_loss(&self) -> bool {
        (self.cause != NotRunCause::Removed || self.lost_with.is_some()) && self.note.is_none()
    }
}

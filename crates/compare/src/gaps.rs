//! Says what did not run: specs that have stopped running in a target, and those that run in none.
//!
//! Each run of a target is a [`RunCoverage`]. `grid` and `compare` both make a [`TargetTimeline`] of them for each target, and
//! [`CoverageGaps::new`] finds the rest.

pub mod heuristics;
mod nowhere;
mod reasons;
mod run_coverage;
mod runs;
mod stopped;
#[cfg(test)]
mod tests;

use multibeam_reader::roster::{SkipWithReason, SkippedSpecs};
use multibeam_reader::trend::Rules;
pub use reasons::skipped_by_reason;
pub use run_coverage::{RunCoverage, SelectedOutcome, pack_names, unpack_names};
pub use runs::compare_runs;
use serde::Serialize;

/// The runs of a target that have ended.
#[derive(Debug)]
pub struct TargetTimeline<'a> {
    /// The name of the target.
    pub target: &'a str,
    /// Its runs, the oldest first.
    pub runs: Vec<RunCoverage<'a>>,
}

/// Gets the position of a timeline and the names of its specs. Gives for each the reason of a note that accepts it.
pub type NoteLookup<'a> = &'a dyn Fn(usize, &[&str]) -> Vec<Option<String>>;

/// What did not run in the newest runs of some targets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CoverageGaps {
    /// Specs that have stopped running. Those that fail a strict gate come first.
    pub stopped: Vec<StoppedSpecGroup>,
    /// Specs that are selected and run in no target, unless they are among those that have stopped.
    pub run_nowhere: Vec<SkippedSpecs>,
    /// The targets whose run file explains skips.
    pub skips: Vec<TargetSkips>,
    /// The newest runs that do not count here, because they only repeat a few specs.
    pub reruns: Vec<Rerun>,
}

/// Specs that have stopped running in the same run and for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StoppedSpecGroup {
    /// Where they no longer run.
    pub targets: Vec<String>,
    /// The first run in which they did not run.
    pub since: String,
    /// The last run in which they ran; empty if they were always held back.
    pub last_run: String,
    /// What keeps them from running in the newest run.
    pub why: NotRunCause,
    /// Their message, or the skip that matches them; may be empty.
    pub reason: String,
    /// The reason of the note that accepts this, if one does.
    pub note: Option<String>,
    /// The specs, by name.
    pub specs: Vec<StoppedSpec>,
    /// Whether they are gone together with most of their suite.
    #[serde(skip)]
    pub has_suite_shrunk: bool,
}

/// A spec that has stopped running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoppedSpec {
    /// Its newest name.
    pub spec: String,
    /// How often in a row it had failed before that.
    pub failures: usize,
}

/// What keeps a spec from running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotRunCause {
    /// It skips itself.
    Skipped,
    /// The filters leave it out.
    Filtered,
    /// Its source marks it as pending.
    Pending,
    /// An earlier spec of its Ordered container keeps failing.
    HeldBack,
    /// The suite no longer has it.
    Gone,
}

/// The skips that a run file adds for a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TargetSkips {
    /// The target.
    pub target: String,
    /// The patterns with their reasons.
    pub skips: Vec<SkipWithReason>,
}

/// A run with another focus that selects only a few specs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Rerun {
    /// The target.
    pub target: String,
    /// The run.
    pub run: String,
    /// How many specs it selects.
    pub selected: usize,
    /// How many specs the run before it selects.
    pub usual: usize,
}

impl CoverageGaps {
    /// Finds the gaps of these targets.
    #[must_use]
    pub fn new(
        timelines: &[TargetTimeline<'_>],
        rules: &Rules,
        find_notes: NoteLookup<'_>,
    ) -> Self {
        let mut gaps = Self::default();
        let mut newest = Vec::new();
        for (index, timeline) in timelines.iter().enumerate() {
            let (runs, rerun) = heuristics::without_reruns(timeline, rules);
            gaps.reruns.extend(rerun);
            for group in stopped::find_stopped_specs(timeline.target, &runs, rules, &|names| {
                find_notes(index, names)
            }) {
                gaps.add(group);
            }
            let last_complete = runs.iter().rfind(|run| run.is_complete).or(runs.last());
            newest.extend(last_complete.copied());
            if let Some(run) = runs.last().filter(|run| !run.filters.explained.is_empty()) {
                let (target, skips) = (timeline.target.to_owned(), run.filters.explained.clone());
                gaps.skips.push(TargetSkips { target, skips });
            }
        }
        gaps.stopped
            .sort_by_key(|group| (!group.is_coverage_loss(), std::cmp::Reverse(group.specs.len())));
        gaps.run_nowhere = nowhere::find_specs_run_nowhere(&newest, &gaps.stopped);
        gaps
    }

    /// Keeps only the specs with these names.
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

    /// Adds a group. If another target has the same one, they are joined.
    fn add(&mut self, mut group: StoppedSpecGroup) {
        let targets = std::mem::take(&mut group.targets);
        let is_same = |existing: &&mut StoppedSpecGroup| {
            existing.has_suite_shrunk == group.has_suite_shrunk
                && (
                    &existing.since,
                    &existing.last_run,
                    existing.why,
                    &existing.reason,
                    &existing.note,
                    &existing.specs,
                ) == (
                    &group.since,
                    &group.last_run,
                    group.why,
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
    /// Whether they fail a strict gate. Removing a few specs does not, and a note accepts the others.
    #[must_use]
    pub fn is_coverage_loss(&self) -> bool {
        (self.why != NotRunCause::Gone || self.has_suite_shrunk) && self.note.is_none()
    }
}

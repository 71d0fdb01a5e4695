//! Says what did not run: specs that have stopped running in a target, and those that run in none.
//!
//! Each run of a target is a [`Night`]. `grid` and `compare` both make a [`Timeline`] of them for each target, and
//! [`Gaps::new`] finds the rest.

pub mod guesses;
mod nights;
mod nowhere;
mod reasons;
mod runs;
mod stopped;
#[cfg(test)]
mod tests;

use multibeam_reader::roster::{Skip, SkippedSpecs};
use multibeam_reader::trend::Rules;
pub use nights::{Night, Part, joined, split};
pub use reasons::skipped_by_reason;
pub use runs::compare_runs;
use serde::Serialize;

/// The runs of a target that have ended.
#[derive(Debug)]
pub struct Timeline<'a> {
    /// The name of the target.
    pub target: &'a str,
    /// Its runs, the oldest first.
    pub nights: Vec<Night<'a>>,
}

/// Gets the position of a timeline and the names of its specs. Gives for each the reason of a note that accepts it.
pub type Accept<'a> = &'a dyn Fn(usize, &[&str]) -> Vec<Option<String>>;

/// What did not run in the newest runs of some targets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Gaps {
    /// Specs that have stopped running. Those that fail a strict gate come first.
    pub stopped: Vec<Stopped>,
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
pub struct Stopped {
    /// Where they no longer run.
    pub targets: Vec<String>,
    /// The first run in which they did not run.
    pub since: String,
    /// The last run in which they ran; empty if they were always held back.
    pub last_run: String,
    /// What keeps them from running in the newest run.
    pub why: Why,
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
pub enum Why {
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
    pub skips: Vec<Skip>,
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

impl Gaps {
    /// Finds the gaps of these targets.
    #[must_use]
    pub fn new(timelines: &[Timeline<'_>], rules: &Rules, accept: Accept<'_>) -> Self {
        let mut gaps = Self::default();
        let mut newest = Vec::new();
        for (at, timeline) in timelines.iter().enumerate() {
            let (nights, rerun) = guesses::without_reruns(timeline, rules);
            gaps.reruns.extend(rerun);
            for group in stopped::find(timeline.target, &nights, rules, &|names| accept(at, names))
            {
                gaps.add(group);
            }
            let whole = nights.iter().rfind(|night| night.is_whole).or(nights.last());
            newest.extend(whole.copied());
            if let Some(night) = nights.last().filter(|night| !night.filters.explained.is_empty()) {
                let (target, skips) = (timeline.target.to_owned(), night.filters.explained.clone());
                gaps.skips.push(TargetSkips { target, skips });
            }
        }
        gaps.stopped.sort_by_key(|group| (!group.is_loss(), std::cmp::Reverse(group.specs.len())));
        gaps.run_nowhere = nowhere::find(&newest, &gaps.stopped);
        gaps
    }

    /// Keeps only the specs with these names.
    pub fn retain(&mut self, is_wanted: impl Fn(&str) -> bool) {
        self.stopped.retain_mut(|group| {
            group.specs.retain(|spec| is_wanted(&spec.spec));
            !group.specs.is_empty()
        });
        self.run_nowhere.retain_mut(|group| {
            group.specs.retain(|spec| is_wanted(spec));
            !group.specs.is_empty()
        });
    }

    /// The specs that have stopped running in a target, each with its group.
    pub fn stopped_in(&self, target: &str) -> Vec<(&Stopped, &str)> {
        let own =
            self.stopped.iter().filter(|group| group.targets.iter().any(|name| name == target));
        own.flat_map(|group| group.specs.iter().map(move |spec| (group, spec.spec.as_str())))
            .collect()
    }

    /// Adds a group. If another target has the same one, they are joined.
    fn add(&mut self, mut group: Stopped) {
        let targets = std::mem::take(&mut group.targets);
        let is_same = |known: &&mut Stopped| {
            known.has_suite_shrunk == group.has_suite_shrunk
                && (
                    &known.since,
                    &known.last_run,
                    known.why,
                    &known.reason,
                    &known.note,
                    &known.specs,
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
            Some(known) => known.targets.extend(targets),
            None => self.stopped.push(Stopped { targets, ..group }),
        }
    }
}

impl Stopped {
    /// Whether they fail a strict gate. Removing a few specs does not, and a note accepts the others.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        (self.why != Why::Gone || self.has_suite_shrunk) && self.note.is_none()
    }
}

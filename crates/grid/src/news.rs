//! All that a grid has to say: its digest, what did not run, and the answer of a strict gate.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::gaps::{Gaps, Night, Part, Stopped, Timeline};
use multibeam_model::spec_text::finds;
use multibeam_reader::roster::Excuse;

use crate::digest::{Digest, Kind, TargetNews, TestNews, changes};
use crate::gate::{Doubt, Objection};
use crate::grid::{Grid, Wanted};
use crate::history::{Histories, Standing, histories};
use crate::notes::{About, Notes};
use crate::renames::Renames;
use crate::results::{End, Filled, Outcome, Results};

/// The news of a grid. Each format is a method.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct News {
    /// What has become of the tests that ran, and the verdict.
    pub digest: Digest,
    /// What did not run. Stale targets are left out.
    pub gaps: Gaps,
    /// Why the gate does not pass. Failures come first.
    pub objections: Vec<Objection>,
    /// The targets that their run file no longer has.
    pub(crate) retired: BTreeSet<String>,
    pub(crate) doubts: Vec<Doubt>,
    is_strict: bool,
}

impl News {
    /// The news of a grid that was made of these results, filters, and notes.
    #[must_use]
    pub fn new(grid: &Grid<'_>, results: &Results, wanted: &Wanted, notes: &Notes) -> Self {
        let mut histories = histories(results, wanted);
        let wants_all = wanted.targets.is_empty() && wanted.labels.is_empty();
        let mut doubts = if wants_all { Doubt::never_run(&histories) } else { Vec::new() };
        histories.retain(|_, target| {
            target.runs.retain(|run| {
                run.column.end != End::Running && wanted.series_of(&run.column).is_some()
            });
            !target.runs.is_empty()
        });
        let retired = histories.iter().filter(|(_, target)| target.standing == Standing::Retired);
        let retired = BTreeSet::from_iter(retired.map(|(name, _)| (*name).to_owned()));
        doubts.extend(histories.values().filter_map(|target| Doubt::find(target, grid)));
        let gaps = gaps(grid, results, histories, wanted, notes);
        let mut digest = Digest::of(grid);
        for target in digest.targets.iter_mut().filter(|target| retired.contains(&target.name)) {
            target.unclear = Some("retired: the run file no longer has this target".to_owned());
        }
        // A run without failures is a good one, so nothing else would say what has changed when specs were lost.
        let uncompared = grid
            .series
            .iter()
            .zip(&mut digest.targets)
            .filter(|(_, news)| news.compared_with.is_none());
        for (series, news) in uncompared {
            let lost =
                gaps.stopped_in(&series.name).into_iter().filter(|(group, _)| group.is_loss());
            let last_runs = BTreeSet::from_iter(lost.map(|(group, _)| &group.last_run));
            let before = series.runs.iter().position(|head| last_runs.contains(&head.column.run));
            if let Some((before, now)) = before.zip(series.newest()) {
                news.compared_with = Some(series.runs[before].column.run.clone());
                news.changes = changes(series, before, now);
            }
        }
        Self { digest, gaps, objections: Vec::new(), retired, doubts, is_strict: false }.decide()
    }

    /// Lets the verdict also fail for old failures, and for specs that have stopped running.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.is_strict = true;
        self.decide()
    }

    /// The status of a target, in a word.
    #[must_use]
    pub fn status(&self, target: &TargetNews) -> String {
        if self.retired.contains(&target.name) {
            "retired".to_owned()
        } else {
            target.status.to_string()
        }
    }

    /// The specs that have stopped running and fail the gate.
    pub(crate) fn losses(&self) -> impl Iterator<Item = &Stopped> {
        self.gaps.stopped.iter().filter(|group| self.is_strict && group.is_loss())
    }

    /// The old failures that fail the gate. One that no longer runs counts as stopped instead.
    pub(crate) fn old_failures(&self) -> Vec<(&TargetNews, &TestNews)> {
        let mut stopped = BTreeMap::new();
        let old = self.digest.tests(Kind::Old).filter(|(target, test)| {
            let names = || {
                BTreeSet::from_iter(
                    self.gaps.stopped_in(&target.name).into_iter().map(|(_, name)| name),
                )
            };
            self.is_strict
                && !stopped.entry(&target.name).or_insert_with(names).contains(test.test.as_str())
        });
        old.collect()
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// How many specs have stopped running in a target, of those that its suite still has and no note accepts.
    #[must_use]
    pub fn lost_in(&self, target: &str) -> usize {
        self.gaps.stopped_in(target).iter().filter(|(group, _)| group.is_loss()).count()
    }
}

impl From<&Digest> for News {
    fn from(digest: &Digest) -> Self {
        let (gaps, objections, retired, doubts) = Default::default();
        Self { digest: digest.clone(), gaps, objections, retired, doubts, is_strict: false }
    }
}

/// The gaps are those of targets, also in a grid by label: a spec is lost even if another target still runs it.
fn gaps(
    grid: &Grid<'_>,
    results: &Results,
    mut targets: Histories<'_>,
    wanted: &Wanted,
    notes: &Notes,
) -> Gaps {
    targets.retain(|_, target| {
        target.standing != Standing::Retired
            && !target.runs[0].column.is_stale(&grid.rules, grid.now)
    });
    let newest = Vec::from_iter(targets.values().map(|target| target.runs[0]));
    let timelines = targets.iter().map(|(target, history)| Timeline {
        target,
        nights: history
            .runs
            .iter()
            .rev()
            .map(|filled| night(filled, &history.renames, results))
            .collect(),
    });
    let accept = |at: usize, names: &[&str]| -> Vec<Option<String>> {
        let about = About { target: &newest[at].column.target, labels: &newest[at].column.labels };
        let noted = notes.of_each(&names.iter().copied().collect(), &about).into_iter();
        noted.map(|(note, _)| note.map(|note| note.reason.clone())).collect()
    };
    let mut gaps = Gaps::new(&Vec::from_iter(timelines), &grid.rules, &accept);
    if let Some(text) = &wanted.text {
        gaps.retain(|name| finds(text, name));
    }
    gaps
}

fn night<'a>(filled: &'a Filled, renames: &Renames, results: &'a Results) -> Night<'a> {
    let name = |text| results.text(renames.newest(text));
    let selected = filled.cells.iter().filter(|cell| !cell.is_node).map(|cell| {
        let part = match &cell.outcome {
            Outcome::Passed | Outcome::Retried => Part::Passed,
            Outcome::Failed(..) if cell.is_listed => Part::Failed,
            Outcome::Failed(..) => Part::FailedUnlisted,
            Outcome::Skipped(excuse) => Part::Excused(excuse.map(|text| results.text(*text))),
            Outcome::Interrupted => Part::Excused(Excuse::Unknown),
        };
        (name(cell.test), part)
    });
    Night {
        run: &filled.column.run,
        selected: BTreeMap::from_iter(selected).into_iter().collect(),
        recorded: filled.recorded.as_ref(),
        blockers: filled
            .cells
            .iter()
            .filter_map(|cell| Some((name(cell.test), name(cell.blocker?))))
            .collect(),
        filtered: results.text(filled.filtered).into(),
        pending: results.text(filled.pending).into(),
        filters: &filled.filters,
        is_whole: filled.is_whole && !matches!(filled.column.end, End::Incomplete(_)),
    }
}

//! Decides from the records of Multibeam's runs which results count, and which targets still exist.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::Timestamp;
use multibeam_reader::recorded::{Recorded, Scope};

use crate::grid::Wanted;
use crate::notes::Notes;
use crate::renames::{self, Renames};
use crate::results::{End, Filled, Results};

/// The wanted targets, by name.
pub(crate) type Histories<'a> = BTreeMap<&'a str, History<'a>>;

/// The runs of a target.
pub(crate) struct History<'a> {
    /// The newest comes first.
    pub(crate) runs: Vec<&'a Filled>,
    pub(crate) standing: Standing,
    pub(crate) renames: Renames,
}

/// What the newest version of its run file says about a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// Nothing is newer than the target's own last run.
    Unknown,
    /// A later run of other targets still lists it.
    Listed,
    /// It was removed.
    Retired,
}

impl<'a> History<'a> {
    /// The newest run that has ended.
    pub(crate) fn newest(&self) -> Option<&'a Filled> {
        self.runs.iter().copied().find(|run| run.column.end != End::Running)
    }
}

pub(crate) fn histories<'a>(results: &'a Results, wanted: &Wanted) -> Histories<'a> {
    let ages = Ages::new(results);
    let all = once_each(results, &ages);
    let mut targets: BTreeMap<&str, Vec<&Filled>> = BTreeMap::new();
    for run in all.iter().filter(|run| wanted.has(&run.column)) {
        targets.entry(&run.column.target).or_default().push(run);
    }
    let histories = targets.into_iter().map(|(name, runs)| {
        let standing = standing(runs[0], &all, &ages).unwrap_or(Standing::Unknown);
        (name, History { renames: renames::find(&runs, results), standing, runs })
    });
    histories.collect()
}

/// When each job was first recorded. Repeating the merge of an old night does not make that night newer.
struct Ages<'a>(BTreeMap<&'a String, Timestamp>);

impl<'a> Ages<'a> {
    fn new(results: &'a Results) -> Self {
        let mut all =
            Vec::from_iter(results.columns.iter().filter_map(|run| run.recorded.as_ref()));
        all.sort_by_key(|run| Reverse(run.created));
        Self(
            all.into_iter().flat_map(|run| run.jobs.iter().map(|job| (job, run.created))).collect(),
        )
    }

    /// What runs are ordered by, the oldest first.
    fn order(&self, run: &Recorded) -> (Timestamp, Timestamp) {
        (
            run.all_jobs
                .iter()
                .filter_map(|job| self.0.get(job).copied())
                .max()
                .unwrap_or(run.created),
            run.created,
        )
    }
}

/// All columns, the newest first. A copy does not count, and a merge replaces all that has one of its jobs.
fn once_each<'a>(results: &'a Results, ages: &Ages<'_>) -> Vec<&'a Filled> {
    let mut all = Vec::from_iter(&results.columns);
    // A copy may be from before the run was resumed.
    all.sort_by_key(|run| {
        Reverse(run.recorded.as_ref().map(|recorded| (ages.order(recorded), run.is_whole)))
    });
    let (mut copies, mut counted) = (BTreeSet::new(), BTreeSet::new());
    let mut merged: BTreeMap<&str, BTreeSet<&String>> = BTreeMap::new();
    all.retain(|&Filled { column, recorded, .. }| {
        let target = column.target.as_str();
        let is_first =
            copies.insert((&column.run, target, column.started.div_euclid(1_000_000_000)));
        let Some(Recorded { jobs, all_jobs, scope, .. }) = recorded else {
            return is_first && !counted.contains(&(target, &column.run));
        };
        let is_replaced = if jobs.is_empty() {
            merged.get(target).is_some_and(|later| {
                all_jobs.is_empty() || all_jobs.iter().any(|job| later.contains(job))
            })
        } else {
            jobs.iter().any(|job| counted.contains(&(target, job)))
        };
        counted.extend(jobs.iter().map(|job| (target, job)));
        if *scope == Scope::Merged {
            merged.entry(target).or_default().extend(all_jobs);
        }
        is_first && !is_replaced
    });
    all.sort_by_cached_key(|run| Reverse(run.column.order()));
    all
}

fn standing(newest: &Filled, all: &[&Filled], ages: &Ages<'_>) -> Option<Standing> {
    let own = newest.recorded.as_ref()?;
    let (old, own_order) = (own.run_file.as_ref()?, ages.order(own));
    let later = all.iter().filter_map(|run| {
        let other = run.recorded.as_ref().filter(|other| ages.order(other) > own_order)?;
        let new = other
            .run_file
            .as_ref()
            .filter(|new| (&new.name, &new.file) == (&old.name, &old.file))?;
        // Each job may generate a file of the same name, with only its own target.
        (!new.targets.is_disjoint(&old.targets)).then_some((ages.order(other), new))
    });
    let (_, file) = later.max_by_key(|(order, _)| *order)?;
    Some(if file.targets.contains(&newest.column.target) {
        Standing::Listed
    } else {
        Standing::Retired
    })
}

impl Results {
    /// For each target, the known failures of its newest run or merge.
    #[doc(hidden)]
    #[must_use]
    pub fn recorded_notes(&self) -> Notes {
        let newest = once_each(self, &Ages::new(self))
            .into_iter()
            .rev()
            .map(|run| (&run.column.target, run.recorded.as_ref()));
        let mut notes = Notes::default();
        for (target, recorded) in BTreeMap::from_iter(newest) {
            let text = recorded.and_then(|recorded| recorded.notes.as_deref());
            // The run has checked them. Damaged ones accept nothing.
            notes.add_for(
                target,
                Notes::read(text.unwrap_or_default(), i64::MAX).unwrap_or_default(),
            );
        }
        notes
    }
}

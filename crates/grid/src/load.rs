//! From the runs that the reader finds to the columns of a grid.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_model::Timestamp;
use multibeam_reader::order::{self, Slot};
use multibeam_reader::{Place, PlaceKind, ReadError, Reason, Run, Warning, recorded};

use crate::archived;
use crate::results::{Column, End, Filled, Import, Results, Sign};
use crate::stored::{FileMark, Stored};

/// Folders whose times are closer than this, in nanoseconds, were copied together. Their order says nothing.
const COPIED: u64 = 60_000_000_000;

/// The results in some paths.
#[derive(Debug)]
#[non_exhaustive]
pub struct Loaded {
    /// The results.
    pub results: Results,
    /// What was left out, or is not understood.
    pub warnings: Vec<Warning>,
}

/// Reads all runs in these directories or files at the time `now`. Those whose files have not changed come from `old`.
/// If there are others, `keep` gets what should be `old` the next time.
///
/// # Errors
/// When a path has no results, or the only ones cannot be read. Among others, they are a broken run.
pub fn load(
    paths: &[PathBuf],
    old: &Stored,
    now: Timestamp,
    keep: impl FnOnce(&Stored),
) -> Result<Loaded, ReadError> {
    let (mut places, mut warnings) = (Vec::new(), Vec::new());
    for path in paths {
        let found = recorded::find(path)?;
        places.extend(found.places);
        warnings.extend(found.warnings);
    }
    places.sort();
    places.dedup_by(|a, b| a.files == b.files && a.path == b.path);
    let (mut import, mut new, mut is_same) = (Import::new(&old.results), Stored::default(), true);
    // For each column without a time, the time of its folder.
    let mut undated = BTreeMap::new();
    for place in &places {
        let key = format!("{}\0{}\0{}", place.path.display(), place.run, place.target);
        let from = new.results.len();
        // Without the marks of all files, nobody could tell whether they have changed.
        let mut marks: Option<Vec<FileMark>> = place.files.iter().map(|file| mark(file)).collect();
        let has_time = match marks.as_ref().and_then(|marks| old.find(&key, marks)) {
            Some(columns) => {
                import.copy(columns, &mut new.results);
                !old.undated.contains(&key)
            }
            None => {
                let runs = read(place, places.len() == 1, now)?;
                let (has_time, before) =
                    (runs.iter().all(|run| run.started.is_some()), warnings.len());
                // Its process may die or be resumed while these files stay as they are.
                let targets = || runs.iter().flat_map(|run| &run.targets);
                let may_change = targets().any(|target| target.recorded.is_some())
                    && targets().all(|target| {
                        matches!(End::from(&target.end), End::Running | End::Incomplete(_))
                    });
                for run in runs {
                    warnings.extend(new.results.add_run(run, &place.path.to_string_lossy()));
                }
                // It is read again, so that its warnings come each time.
                marks = marks.filter(|_| warnings.len() == before && !may_change);
                is_same &= marks.is_none();
                has_time
            }
        };
        if let Some(marks) = marks {
            new.add(&key, marks, from, now.0);
        }
        if !has_time {
            let written = place.written(now);
            undated.extend((from..new.results.len()).map(|column| (column, written)));
            new.undated.insert(key);
        }
    }
    if !is_same {
        keep(&new);
    }
    if !undated.is_empty() {
        warnings.extend(date(&mut new.results.columns, &undated));
    }
    Ok(Loaded { results: new.results, warnings })
}

fn read(place: &Place, is_alone: bool, now: Timestamp) -> Result<Vec<Run>, ReadError> {
    let read = match archived::runs(place, now) {
        Ok(Some(runs)) => return Ok(runs),
        Ok(None) => recorded::read(place, now),
        Err(error) => Err(error),
    };
    Ok(vec![match read {
        Ok(run) if is_alone && !matches!(place.kind, PlaceKind::Own | PlaceKind::Build) => {
            run.whole()?
        }
        Err(error) if !is_alone => place.unreadable(error, now),
        read => read?,
    }])
}

fn mark(file: &Path) -> Option<FileMark> {
    let metadata = fs::symlink_metadata(file).ok()?;
    let nanos =
        |seconds: i64, rest: i64| seconds.saturating_mul(1_000_000_000).saturating_add(rest);
    Some(FileMark {
        path: file.to_string_lossy().into_owned(),
        identity: (metadata.dev(), metadata.ino()),
        bytes: metadata.len(),
        modified: nanos(metadata.mtime(), metadata.mtime_nsec()),
        changed: nanos(metadata.ctime(), metadata.ctime_nsec()),
    })
}

/// Gives a time to the columns that have none, and says for which targets that is a guess.
fn date(columns: &mut [Filled], undated: &BTreeMap<usize, Option<Timestamp>>) -> Vec<Warning> {
    let slots = columns.iter().enumerate().map(|(at, Filled { column, .. })| Slot {
        target: &column.target,
        run: &column.run,
        started: (!undated.contains_key(&at)).then_some(Timestamp(column.started)),
        written: undated.get(&at).copied().flatten(),
    });
    let times = order::times(&Vec::from_iter(slots));
    let mut targets: BTreeMap<String, Vec<(bool, &mut Filled)>> = BTreeMap::new();
    for (filled, placed) in columns.iter_mut().zip(times) {
        filled.column.started = placed.time.0;
        targets.entry(filled.column.target.clone()).or_default().push((placed.is_guess, filled));
    }
    targets.retain(|_, runs| runs.len() > 1 && runs.iter().any(|(is_guess, _)| *is_guess));
    for runs in targets.values_mut() {
        runs.sort_by(|a, b| a.1.column.order().cmp(&b.1.column.order()));
        let is_bad = |filled: &Filled| {
            matches!(filled.column.end, End::Incomplete(_))
                || filled.cells.iter().any(|cell| cell.sign() == Sign::Failed)
        };
        let order_matters = runs.iter().any(|(_, run)| is_bad(run));
        if let [.., (a, before), (b, newest)] = runs.as_mut_slice()
            && (*a || *b)
            && order_matters
            && newest.column.started.abs_diff(before.column.started) < COPIED
            && !matches!(newest.column.end, End::Incomplete(_))
        {
            newest.column.end = End::Incomplete(Reason::UnknownOrder.to_string());
        }
    }
    targets.into_keys().map(|target| Warning::Order { target }).collect()
}

impl Results {
    /// Adds a column for each target of a run that lies in `place`, and gives the run's errors and warnings. A run that
    /// repeats failures has none: it has only some of the tests, and would count their failures twice.
    pub fn add_run(&mut self, run: Run, place: &str) -> Vec<Warning> {
        if run.is_rerun {
            return Vec::new();
        }
        for mut target in run.targets {
            let mut facts = std::mem::take(&mut target.facts);
            facts.extend(target.version.take().map(|version| ("suite".to_owned(), version)));
            let column = Column {
                run: run.name.clone(),
                target: target.name.clone(),
                labels: target.labels.clone(),
                started: target.started.or(run.started).unwrap_or_default().0,
                seconds: target.took.map(|took| took.as_secs_f64()),
                end: End::from(&target.end),
                facts,
                place: place.to_owned(),
            };
            let (is_whole, roster) = (target.is_whole(), std::mem::take(&mut target.roster));
            let recorded = target.recorded.take();
            self.add_with_roster(column, &target.into_outcomes(), roster, is_whole, recorded);
        }
        run.errors.into_iter().map(Warning::Unreadable).chain(run.warnings).collect()
    }
}

impl From<&multibeam_reader::End> for End {
    fn from(end: &multibeam_reader::End) -> Self {
        use multibeam_reader::End as Read;
        match end {
            Read::Running => Self::Running,
            Read::Passed => Self::Passed,
            Read::NoFailure => Self::Untold,
            Read::Failed => Self::Failed,
            Read::Incomplete(reason) => Self::Incomplete(reason.to_string()),
        }
    }
}

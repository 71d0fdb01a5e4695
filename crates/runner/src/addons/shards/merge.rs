//! Makes one run of the results of several jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_history::{History, Labels, file};
use multibeam_model::outcome::Verdict;
use multibeam_reader::{RunResults, own};
use multibeam_results::RunJson;
use multibeam_results::expected::{Expected, Scope};
use multibeam_results::layout::{PAGE, RunDirectory, TIMELINE};
use multibeam_results::status::status_of;
use multibeam_results::triage::Triage;
use multibeam_shards::merge::{Summary, drop_leftovers, into_targets};
use multibeam_shards::{FORMAT, MERGED_JSON, Merged};
use multibeam_state::Owner;

use super::cover::{COVER_PROFILE, merge_profiles};
use super::find::{Found, find};
use super::job::invocation;
use super::scratch::Scratch;
use super::settings::{Settings, read_durations};
use super::write::{self, DURATIONS};
use crate::addons::triage::examine::{Criteria, examine, is_certified, own_suites};
use crate::addons::triage::stored;
use crate::results::history::import;
use crate::results::runs::paste::RunAt;
use crate::results::runs::report_file::write_matrix;
use crate::results::runs::summary::write as write_summary;
use crate::results::runs::{expected, past};
use crate::results::{certification, page};
use crate::run::Outcome;
use crate::run::conflicts::notes_in_certified_run;
use crate::services::directory;
use crate::setup::run_file::disk::Extent;
use crate::setup::run_file::load::load;
use crate::support::error::Error;
use crate::support::files::{unwritten, write_file, write_json, write_whole};
use crate::support::notice::Notices;

/// What to merge.
#[derive(Clone, Debug, Default)]
pub struct Merge {
    /// Directories and archives with runs somewhere in them.
    pub paths: Vec<PathBuf>,
    /// The results directory that gets the merged run.
    pub results: PathBuf,
    /// How many targets there have to be.
    pub targets: Option<usize>,
    /// A file of durations to add those of the merged run to. It need not exist.
    pub durations: Option<PathBuf>,
}

/// Whether the run in a directory was merged. Such a run has only files, and no ledger.
#[must_use]
pub fn is_merged(directory: &Path) -> bool {
    directory.join(MERGED_JSON).exists()
}

impl Merge {
    /// Merges the runs into a new one, and compares its failures with the notes in a file. The notes of the jobs do not
    /// count. Missing, damaged, and foreign shards are no error: they make the run incomplete.
    ///
    /// # Errors
    /// When there is no run at all, or the files cannot be written. With notes, also when a job is certified.
    pub fn perform(&self, notes: Option<&Path>, notices: &Notices) -> Result<Outcome, Error> {
        self.perform_for(None, notes, notices)
    }

    /// Like [`Self::perform`]. With a run file, the merged run is incomplete unless it has all targets of that,
    /// and its `notes` are the default.
    ///
    /// # Errors
    /// As [`Self::perform`], and when the run file has mistakes.
    #[doc(hidden)]
    pub fn perform_for(
        &self,
        run_file: Option<&Path>,
        notes: Option<&Path>,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let file = run_file.map(|path| load(path, None, Extent::NOTHING, notices)).transpose()?;
        let notes = notes.or_else(|| file.as_ref()?.options.notes.as_deref());
        let notes = notes.map(past::notes_text).transpose();
        let listed = file.as_ref().map_or(&[][..], |file| &file.run.targets);
        let record = Expected {
            notes: notes.as_ref().ok().cloned().flatten(),
            ..expected::new(Scope::Merged, listed, file.as_ref())
        };
        let directory = directory::next(&self.results);
        notes.and_then(|_| self.write(directory.clone(), record.clone(), notices)).inspect_err(
            |error| {
                // Otherwise a gate would take the night before for the newest.
                if file.is_some()
                    && !directory.path().exists()
                    && fs::create_dir_all(directory.path()).is_ok()
                {
                    let record = expected::not_started(record, error);
                    let _ = expected::write(&Owner::unlocked(directory.path()), Some(record));
                }
            },
        )
    }

    fn write(
        &self,
        directory: RunDirectory,
        mut record: Expected,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let notes = record.notes.clone();
        let Merge { paths, results, targets, durations } = self;
        // A file that cannot be used stops the merge before it has made anything.
        if let Some(path) = durations.as_deref().filter(|path| path.exists()) {
            read_durations(path, notices)?;
        }
        let failed = |error| unwritten(results, error);
        // The run gets its place when it is whole.
        let scratch = Scratch::new(results)?;
        let staged = scratch.path().join("run");
        fs::create_dir(&staged).map_err(failed)?;
        let found = find(paths, scratch.path(), notices);
        if notes.is_some() && found.jobs.iter().flat_map(|job| &job.summary).any(is_certified) {
            return Err(notes_in_certified_run());
        }
        let owner = Owner::unlocked(&staged);
        let (mut summary, of_jobs, warnings) =
            write_run(&found, &directory.name(), *targets, &mut record, &staged)?;
        expected::write(&owner, Some(record))?;
        certification::record(&mut summary, &staged);
        write_summary(&owner, &summary)?;
        let merged = RunResults::in_directory(staged.clone())?;
        let mut triage = examine(&merged, &Criteria { notes, rerun: None }, notices)?;
        (triage.alone, triage.skips_unchecked) = (of_jobs.alone, of_jobs.skips_unchecked);
        if triage.notes.is_some() || summary.verdict == Some(Verdict::Passed) {
            triage.test_main_unchecked =
                own_suites(&merged, |target| of_jobs.test_main_unchecked.contains(&target.name))?;
            triage.problems.extend(of_jobs.problems);
        }
        stored::write(&owner, &merged.summary, triage)?;
        let measured = import(std::slice::from_ref(&staged), &Labels::new()).history();
        write_durations(&staged.join(DURATIONS), &measured)?;
        let mut page = page::finish(&owner, results, RunAt::Here(results), notices);
        page.page = page.page.map(|_| directory.path().join(PAGE));
        fs::rename(&staged, directory.path()).map_err(failed)?;
        if let Some(path) = durations {
            add_durations(path, measured)?;
        }
        let summary =
            RunResults { directory: directory.path().to_owned(), summary }.with_plugins().summary;
        let mut status = status_of(&summary);
        status.warnings = warnings;
        Ok(Outcome { status, summary, directory, page })
    }
}

/// Writes the files of the merged run, and gives its summary, what its jobs have found out, and warnings.
fn write_run(
    found: &Found,
    id: &str,
    expected: Option<usize>,
    record: &mut Expected,
    to: &Path,
) -> Result<(RunJson, Triage, Vec<String>), Error> {
    let invocations: Vec<_> = found.directories.iter().map(|job| invocation(job)).collect();
    let mut targets = into_targets(&found.jobs, &invocations);
    let pipelines = found.jobs.iter().zip(&found.directories).map(|(job, directory)| {
        let of_shard = job.record.as_ref().and_then(|record| record.pipeline.clone());
        of_shard.or_else(|| own::expected(directory).ok()??.pipeline)
    });
    record.pipeline = drop_leftovers(&mut targets, &Vec::from_iter(pipelines));
    let mut summary = Summary::new(id, &targets).ok_or_else(|| {
        let none = Error::input("found no run to merge")
            .hint("pass the jobs' results: directories or archives that contain a run.json");
        found.problems.iter().fold(none, |error, problem| error.and(Error::input(problem)))
    })?;
    let mut used = BTreeSet::new();
    let mut triage = Triage::default();
    let mut unread = Vec::new();
    for target in &mut targets {
        target.problems.extend(found.problems.iter().cloned());
        let joined = write::target(target, &found.directories, to)?;
        used.extend(joined.used.iter().map(|at| (target.parts[*at].run, target.parts[*at].job)));
        summary.add(target, &joined);
        for part in &joined.used {
            if let Err(error) = write::add_findings(&mut triage, target, *part, &found.directories)
            {
                unread.push(error.to_string());
            }
        }
    }
    let repeats = targets
        .iter()
        .flat_map(|target| target.repeats.iter().map(|note| format!("{}: {note}", target.name)));
    summary.run.notes.extend(found.repeats.iter().cloned());
    let repeats = repeats.chain(found.repeats.iter().cloned()).chain(unread);
    let mut warnings: Vec<String> =
        repeats.chain(expected.and_then(|expected| summary.expect_targets(expected))).collect();
    warnings.extend(summary.expect(record, &targets));
    // A pipeline may be meant to merge the results of another.
    if let Some((own, of_jobs)) = expected::pipeline().zip(record.pipeline.as_ref())
        && own != *of_jobs
    {
        warnings.push(format!(
            "no job has run in this pipeline, {own}: the results are from {of_jobs}"
        ));
    }
    let jobs = targets.iter().flat_map(|target| &target.parts).map(|part| (part.run, part.job));
    let profiles = BTreeMap::from_iter(jobs)
        .into_values()
        .map(|job| found.directories[job].join(COVER_PROFILE))
        .chain(found.profiles.iter().cloned());
    match merge_profiles(&Vec::from_iter(profiles)) {
        Ok(Some(sum)) => write_file(&to.join(COVER_PROFILE), sum.as_bytes())?,
        Ok(None) => {}
        Err(error) => warnings.push(error.to_string()),
    }
    for (_, job) in &used {
        write::other_files(&found.jobs[*job], &found.directories[*job], to)?;
    }
    for (job, name, new) in &summary.clusters {
        write::snapshot(&found.directories[*job], name, to, new)?;
    }
    if summary.run.matrix_junit {
        write_matrix(&summary.run, to)?;
    }
    let runs = targets.iter().flat_map(|target| &target.parts).map(|part| part.run.to_owned());
    let runs = BTreeSet::from_iter(runs).into_iter().collect();
    write_json(&to.join(MERGED_JSON), &Merged { format: FORMAT, runs })?;
    write_json(&to.join(TIMELINE), &summary.timeline)?;
    Ok((summary.run, triage, warnings))
}

/// Adds durations to a file. Merges that end at the same time wait for each other.
fn add_durations(path: &Path, durations: History) -> Result<(), Error> {
    let _lock = lock(path).map_err(|error| unwritten(path, error))?;
    let earlier = read_durations(path, &Notices::default())?;
    write_durations(path, &Settings { shard: None, durations }.add_to(earlier))
}

/// Locks a file that is replaced by whoever has the lock. It is created empty if there is none.
fn lock(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    loop {
        let file = File::options().create(true).append(true).open(path)?;
        // Some network drives have no locks.
        if file.lock().is_err() || file.metadata()?.ino() == fs::metadata(path)?.ino() {
            return Ok(file);
        }
    }
}

fn write_durations(path: &Path, history: &History) -> Result<(), Error> {
    write_whole(path, |out| Ok(file::write(out, history)?))
}

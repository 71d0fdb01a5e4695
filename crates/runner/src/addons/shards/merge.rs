//! Merges the results of several CI jobs into one run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_history::{History, Labels, file};
use multibeam_model::outcome::Verdict;
use multibeam_reader::{RunResults, own};
use multibeam_results::RunJson;
use multibeam_results::expected::{ExpectedResults, MatrixScope};
use multibeam_results::layout::{PAGE, RunDirectory, TIMELINE};
use multibeam_results::status::status_of;
use multibeam_results::triage::Triage;
use multibeam_shards::merge::{Summary, drop_earlier_pipelines, group_into_targets};
use multibeam_shards::{FORMAT, MERGED_JSON, MergeRecord};
use multibeam_state::Owner;

use super::cover::{COVER_PROFILE, merge_coverage_profiles};
use super::find::{MergeInputs, find_merge_inputs};
use super::job::read_invocation;
use super::scratch::MergeScratchDir;
use super::settings::{Settings, read_durations};
use super::write::{self, DURATIONS_CSV};
use crate::addons::triage::examine::{
    TriageCriteria, custom_suite_targets, requests_certification, triage_results,
};
use crate::addons::triage::stored;
use crate::results::history::import;
use crate::results::runs::paste::RunAt;
use crate::results::runs::report_file::write_matrix_junit;
use crate::results::runs::summary::write_run_json as write_summary;
use crate::results::runs::{expected, past};
use crate::results::{certification, page};
use crate::run::Outcome;
use crate::run::conflicts::certified_run_with_notes_error;
use crate::services::directory;
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::load;
use crate::support::error::Error;
use crate::support::files::{write_creating_dirs, write_error, write_file, write_json};
use crate::support::notice::Notices;

/// The inputs and options of a merge.
#[derive(Clone, Debug, Default)]
pub struct Merge {
    /// Directories and archives to search for runs.
    pub paths: Vec<PathBuf>,
    /// The results directory that gets the merged run.
    pub results: PathBuf,
    /// The expected number of targets.
    pub targets: Option<usize>,
    /// A durations file to update with the merged run's spec durations. It need not exist.
    pub durations: Option<PathBuf>,
}

/// Whether the run in a directory is the result of a merge. Such a run has result files, but no database.
#[must_use]
pub fn is_merged(directory: &Path) -> bool {
    directory.join(MERGED_JSON).exists()
}

impl Merge {
    /// Merges the runs into a new one, and compares its failures with `notes`, a file of known failures. Any such files
    /// that the jobs used are ignored. Missing, damaged, and unrelated shards are not errors: they make the run
    /// incomplete.
    ///
    /// # Errors
    /// When there is no run at all, or the files cannot be written. With notes, also when a job is certified.
    pub fn perform(&self, notes: Option<&Path>, notices: &Notices) -> Result<Outcome, Error> {
        self.perform_with_run_file(None, notes, notices)
    }

    /// Like [`Self::perform`]. With a run file, the merged run is incomplete unless it has all of the file's targets,
    /// and `notes` defaults to the file's setting.
    ///
    /// # Errors
    /// As [`Self::perform`], and when the run file has mistakes.
    #[doc(hidden)]
    pub fn perform_with_run_file(
        &self,
        run_file: Option<&Path>,
        notes: Option<&Path>,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let file =
            run_file.map(|path| load(path, None, PathChecks::NOTHING, notices)).transpose()?;
        let notes = notes.or_else(|| file.as_ref()?.options.notes.as_deref());
        let notes = notes.map(past::read_notes_text).transpose();
        let expected_targets = file.as_ref().map_or(&[][..], |file| &file.run.targets);
        let record = ExpectedResults {
            notes: notes.as_ref().ok().cloned().flatten(),
            ..expected::new_record(MatrixScope::Merged, expected_targets, file.as_ref())
        };
        let directory = directory::for_new_run(&self.results);
        notes.and_then(|_| self.write(directory.clone(), record.clone(), notices)).inspect_err(
            |error| {
                // Record the failed merge. Otherwise `grid --gate` would treat the previous run as the newest.
                if file.is_some()
                    && !directory.path().exists()
                    && fs::create_dir_all(directory.path()).is_ok()
                {
                    let record = expected::with_start_failure(record, error);
                    let _ =
                        expected::write_record(&Owner::unlocked(directory.path()), Some(record));
                }
            },
        )
    }

    fn write(
        &self,
        directory: RunDirectory,
        mut expected_results: ExpectedResults,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let notes = expected_results.notes.clone();
        let Merge { paths, results, targets, durations } = self;
        // Fail on an unusable durations file before anything is written.
        if let Some(path) = durations.as_deref().filter(|path| path.exists()) {
            read_durations(path, notices)?;
        }
        let to_error = |error| write_error(results, error);
        // The run is staged in a scratch directory, and moved into place when it is complete.
        let scratch = MergeScratchDir::new(results)?;
        let staging_dir = scratch.path().join("run");
        fs::create_dir(&staging_dir).map_err(to_error)?;
        let inputs = find_merge_inputs(paths, scratch.path(), notices);
        if notes.is_some()
            && inputs.jobs.iter().flat_map(|job| &job.summary).any(requests_certification)
        {
            return Err(certified_run_with_notes_error());
        }
        let owner = Owner::unlocked(&staging_dir);
        let (mut summary, job_triage, warnings) =
            write_run(&inputs, &directory.name(), *targets, &mut expected_results, &staging_dir)?;
        expected::write_record(&owner, Some(expected_results))?;
        certification::record_answers(&mut summary, &staging_dir);
        write_summary(&owner, &summary)?;
        let merged = RunResults::in_directory(staging_dir.clone())?;
        let mut triage = triage_results(&merged, &TriageCriteria { notes, rerun: None }, notices)?;
        (triage.alone, triage.skips_unchecked) = (job_triage.alone, job_triage.skips_unchecked);
        if triage.notes.is_some() || summary.verdict == Some(Verdict::Passed) {
            triage.test_main_unchecked = custom_suite_targets(&merged, |target| {
                job_triage.test_main_unchecked.contains(&target.name)
            })?;
            triage.problems.extend(job_triage.problems);
        }
        stored::write_triage(&owner, &merged.summary, triage)?;
        let measured_durations =
            import(std::slice::from_ref(&staging_dir), &Labels::new()).history();
        write_durations(&staging_dir.join(DURATIONS_CSV), &measured_durations)?;
        let mut page =
            page::write_report_and_checksums(&owner, results, RunAt::Here(results), notices);
        page.page = page.page.map(|_| directory.path().join(PAGE));
        fs::rename(&staging_dir, directory.path()).map_err(to_error)?;
        if let Some(path) = durations {
            add_durations(path, measured_durations)?;
        }
        let summary =
            RunResults { directory: directory.path().to_owned(), summary }.with_plugins().summary;
        let mut status = status_of(&summary);
        status.warnings = warnings;
        Ok(Outcome { status, summary, directory, page })
    }
}

/// Writes the files of the merged run. Returns its summary, the combined triage (classification of failures) of its
/// jobs, and warnings.
fn write_run(
    inputs: &MergeInputs,
    id: &str,
    expected_target_count: Option<usize>,
    record: &mut ExpectedResults,
    run_dir: &Path,
) -> Result<(RunJson, Triage, Vec<String>), Error> {
    let invocations: Vec<_> = inputs.directories.iter().map(|job| read_invocation(job)).collect();
    let mut targets = group_into_targets(&inputs.jobs, &invocations);
    let pipelines = inputs.jobs.iter().zip(&inputs.directories).map(|(job, directory)| {
        let from_shard = job.record.as_ref().and_then(|record| record.pipeline.clone());
        from_shard.or_else(|| own::read_expected_results(directory).ok()??.pipeline)
    });
    record.pipeline = drop_earlier_pipelines(&mut targets, &Vec::from_iter(pipelines));
    let mut summary = Summary::new(id, &targets).ok_or_else(|| {
        let no_run = Error::input("found no run to merge")
            .hint("pass the jobs' results: directories or archives that contain a run.json");
        inputs.problems.iter().fold(no_run, |error, problem| error.and(Error::input(problem)))
    })?;
    let mut used_jobs = BTreeSet::new();
    let mut triage = Triage::default();
    let mut read_errors = Vec::new();
    for target in &mut targets {
        target.problems.extend(inputs.problems.iter().cloned());
        let merged_target = write::write_merged_target(target, &inputs.directories, run_dir)?;
        used_jobs.extend(
            merged_target
                .used
                .iter()
                .map(|index| (target.parts[*index].run, target.parts[*index].job)),
        );
        summary.add(target, &merged_target);
        for part in &merged_target.used {
            if let Err(error) =
                write::merge_part_triage(&mut triage, target, *part, &inputs.directories)
            {
                read_errors.push(error.to_string());
            }
        }
    }
    let messages = targets
        .iter()
        .flat_map(|target| target.repeats.iter().map(|note| format!("{}: {note}", target.name)));
    summary.run.notes.extend(inputs.superseded_failures.iter().cloned());
    let messages = messages.chain(inputs.superseded_failures.iter().cloned()).chain(read_errors);
    let mut warnings: Vec<String> = messages
        .chain(
            expected_target_count
                .and_then(|expected_target_count| summary.expect_targets(expected_target_count)),
        )
        .collect();
    warnings.extend(summary.check_expected_targets(record, &targets));
    // Only a warning, because a pipeline may deliberately merge the results of another.
    if let Some((current_pipeline, job_pipeline)) =
        expected::ci_pipeline_id().zip(record.pipeline.as_ref())
        && current_pipeline != *job_pipeline
    {
        warnings.push(format!(
            "no job has run in this pipeline, {current_pipeline}: the results are from {job_pipeline}"
        ));
    }
    let jobs = targets.iter().flat_map(|target| &target.parts).map(|part| (part.run, part.job));
    let profiles = BTreeMap::from_iter(jobs)
        .into_values()
        .map(|job| inputs.directories[job].join(COVER_PROFILE))
        .chain(inputs.profiles.iter().cloned());
    match merge_coverage_profiles(&Vec::from_iter(profiles)) {
        Ok(Some(merged_profile)) => {
            write_file(&run_dir.join(COVER_PROFILE), merged_profile.as_bytes())?
        }
        Ok(None) => {}
        Err(error) => warnings.push(error.to_string()),
    }
    for (_, job) in &used_jobs {
        write::copy_unmerged_files(&inputs.jobs[*job], &inputs.directories[*job], run_dir)?;
    }
    for (job, name, new_name) in &summary.clusters {
        write::copy_snapshot(&inputs.directories[*job], name, run_dir, new_name)?;
    }
    if summary.run.matrix_junit {
        write_matrix_junit(&summary.run, run_dir)?;
    }
    let runs = targets.iter().flat_map(|target| &target.parts).map(|part| part.run.to_owned());
    let runs = BTreeSet::from_iter(runs).into_iter().collect();
    write_json(&run_dir.join(MERGED_JSON), &MergeRecord { format: FORMAT, runs })?;
    write_json(&run_dir.join(TIMELINE), &summary.timeline)?;
    Ok((summary.run, triage, warnings))
}

/// Adds durations to a file, under a lock against concurrent merges.
fn add_durations(path: &Path, durations: History) -> Result<(), Error> {
    let _lock = lock_file(path).map_err(|error| write_error(path, error))?;
    let earlier = read_durations(path, &Notices::default())?;
    write_durations(path, &Settings { shard: None, durations }.add_to(earlier))
}

/// Locks a file, and retries if the previous holder has replaced it. A missing file is created empty.
fn lock_file(path: &Path) -> io::Result<File> {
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
    write_creating_dirs(path, |out| Ok(file::write(out, history)?))
}

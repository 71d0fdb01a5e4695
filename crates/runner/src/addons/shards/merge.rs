//! Merges the results of several CI jobs into one run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use multibeam_durations::{History, Labels, file};
use multibeam_reader::{OwnRun, RunResults, own};
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::expected::{ExpectedResults, MatrixScope};
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::layout::{HTML_REPORT, RunDirectory, TIMELINE};
use multibeam_run_format::triage::Triage;
use multibeam_run_format::{Remark, RunJson};
use multibeam_runs::history::import_spec_durations;
use multibeam_runs::paste::RunAt;
use multibeam_runs::report_file::write_matrix_junit;
use multibeam_runs::run_json::write_run_json;
use multibeam_runs::triage::classify::{
    TriageCriteria, requests_certification, targets_with_test_main, triage_results,
};
use multibeam_runs::triage::triage_file;
use multibeam_runs::{certification, expected_results, page, past, run_directory};
use multibeam_shards::merge::{MergedSummary, drop_earlier_pipelines, group_into_targets};
use multibeam_shards::{FORMAT, MergeRecord};
use multibeam_support::error::Error;
use multibeam_support::files::{write_creating_dirs, write_error, write_file, write_json};
use multibeam_support::notice::Notices;
use multibeam_text::shell::quote_word;
use multibeam_text::{format_error_chain, with_hint, with_hints};

use super::cover_profiles::{COVER_PROFILE_FILE, merge_coverage_profiles};
use super::find::{MergeInputs, find_merge_inputs};
use super::job::read_invocation;
use super::scratch::MergeScratchDir;
use super::settings::{ShardSettings, read_durations};
use super::write;
use super::write::DURATIONS_CSV;
use crate::run::Outcome;
use crate::run::conflicts::certified_run_with_notes_error;
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::{LoadedRunFile, load_run_file};

/// The inputs and options of a merge.
#[derive(Clone, Debug, Default)]
pub struct Merge {
    /// Directories and archives to search for runs.
    pub paths: Vec<PathBuf>,
    /// The results directory that gets the merged run.
    pub results: PathBuf,
    /// The expected number of targets. Without it, all targets of the jobs' run files are expected.
    pub targets: Option<usize>,
    /// The pipeline in which the jobs must have run. The default is that of the merge itself.
    pub pipeline: Option<String>,
    /// A durations file to update with the merged run's spec durations. It need not exist.
    pub durations: Option<PathBuf>,
}

impl Merge {
    /// Merges the runs into a new run, and compares its failures with `known_failures`, a file that lists known
    /// failures. The known-failure files that the individual jobs used are ignored. Missing, damaged, and unrelated
    /// shards are not errors: they make the run incomplete.
    /// With a run file, the merged run is incomplete unless it has all of the run file's targets, and `known_failures`
    /// defaults to the file's setting.
    ///
    /// # Errors
    /// When there is no run at all, the run file has mistakes, or the files cannot be written. Also when
    /// `known_failures` is given and a job ran in certified-conformance mode, which allows no known failures.
    pub fn perform(
        &self,
        run_file: Option<&Path>,
        known_failures: Option<&Path>,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let file = run_file
            .map(|path| load_run_file(path, None, PathChecks::NOTHING, notices))
            .transpose()?;
        let known_failures = known_failures.or_else(|| file.as_ref()?.options.notes.as_deref());
        let known_failures = known_failures.map(past::read_known_failures_text).transpose();
        let expected_targets = file.as_ref().map_or(&[][..], |file| &file.run.targets);
        let expected = ExpectedResults {
            known_failures_text: known_failures.as_ref().ok().cloned().flatten(),
            ..expected_results::new_record(
                MatrixScope::Merged,
                expected_targets,
                file.as_ref().map(LoadedRunFile::outline),
            )
        };
        let directory = run_directory::for_new_run(&self.results);
        known_failures
            .and_then(|_| self.write_merged_run(directory.clone(), expected.clone(), notices))
            .inspect_err(|error| {
                // Leave a run directory that records the failed merge. Otherwise the CI check `multibeam grid --gate`
                // would judge the previous run, and might pass.
                if file.is_some()
                    && !directory.path().exists()
                    && fs::create_dir_all(directory.path()).is_ok()
                {
                    let expected = expected_results::with_start_failure(expected, error);
                    let _ = expected_results::write_record(
                        &RunDirOwner::unlocked(directory.path()),
                        Some(expected),
                    );
                }
            })
    }

    /// Finds the jobs' runs, and writes the merged run to `directory`: its reports, summary, failure classification,
    /// spec durations, and HTML report.
    fn write_merged_run(
        &self,
        directory: RunDirectory,
        mut expected_results: ExpectedResults,
        notices: &Notices,
    ) -> Result<Outcome, Error> {
        let known_failures_text = expected_results.known_failures_text.clone();
        let Merge { paths, results, durations, .. } = self;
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
        if known_failures_text.is_some()
            && inputs.jobs.iter().flat_map(|job| &job.summary).any(requests_certification)
        {
            return Err(certified_run_with_notes_error());
        }
        let owner = RunDirOwner::unlocked(&staging_dir);
        let (mut summary, job_triage, warnings) =
            merge_job_files(self, &inputs, &directory.name(), &mut expected_results, &staging_dir)?;
        expected_results::write_record(&owner, Some(expected_results))?;
        certification::record_certification_answers(&mut summary, &staging_dir);
        write_run_json(&owner, &summary)?;
        let merged = RunResults::in_directory(staging_dir.clone())?;
        let mut triage =
            triage_results(&merged, &TriageCriteria { known_failures_text, rerun: None }, notices)?;
        triage.isolated_retries = job_triage.isolated_retries;
        triage.skips_unchecked = job_triage.skips_unchecked;
        triage.test_main_unchecked = targets_with_test_main(&merged, |target| {
            job_triage.test_main_unchecked.contains(&target.name)
        })?;
        triage.problems.extend(job_triage.problems);
        triage_file::write_triage(&owner, &merged.summary, triage)?;
        let measured_durations =
            import_spec_durations(std::slice::from_ref(&staging_dir), &Labels::new()).history();
        write_durations(&staging_dir.join(DURATIONS_CSV), &measured_durations)?;
        let mut html_report =
            page::write_report_and_checksums(&owner, results, RunAt::Here(results), notices);
        html_report.page = html_report.page.map(|_| directory.path().join(HTML_REPORT));
        fs::rename(&staging_dir, directory.path()).map_err(to_error)?;
        if let Some(path) = durations {
            add_durations(path, measured_durations)?;
        }
        let merged = OwnRun::in_directory(directory.path())?;
        let mut status = merged.summary().to_status_json();
        let summary = merged.files.summary;
        status.warnings = warnings;
        Ok(Outcome { status, summary, directory, page: html_report })
    }
}

fn describe_pipeline(id: &str) -> String {
    if id.is_empty() { "jobs without a pipeline id".to_owned() } else { format!("pipeline {id}") }
}

/// Writes the files of the merged run. Each merged target consists of parts, one for each job that ran some of its
/// specs. Returns the run's summary, the combined triage (classification of failures) of the jobs, and warnings.
fn merge_job_files(
    merge: &Merge,
    inputs: &MergeInputs,
    id: &str,
    expected_results: &mut ExpectedResults,
    run_dir: &Path,
) -> Result<(RunJson, Triage, Vec<String>), Error> {
    let invocations: Vec<_> = inputs.job_dirs.iter().map(|job| read_invocation(job)).collect();
    let mut targets = group_into_targets(&inputs.jobs, &invocations);
    let records: Vec<_> =
        inputs.job_dirs.iter().map(|directory| own::read_expected_results(directory)).collect();
    let pipelines = inputs.jobs.iter().zip(&records).map(|(job, record)| {
        let from_shard = job.record.as_ref().and_then(|shard| shard.pipeline.clone());
        from_shard.or_else(|| record.as_ref().ok()?.as_ref()?.pipeline.clone())
    });
    let pipelines: Vec<_> = pipelines.collect();
    expected_results.pipeline = drop_earlier_pipelines(&mut targets, &pipelines);
    let jobs: BTreeSet<_> =
        targets.iter().flat_map(|target| &target.parts).map(|part| part.job).collect();
    let records: Vec<_> = jobs.into_iter().map(|job| &records[job]).collect();
    let is_told_targets = merge.targets.is_some() || expected_results.run_file.is_some();
    expected_results
        .adopt(&records.iter().copied().flatten().flatten().collect::<Vec<_>>(), !is_told_targets);
    let mut summary = MergedSummary::new(id, &targets).ok_or_else(|| {
        let no_run = if inputs.problems.is_empty() {
            Error::input("found no run to merge")
                .hint("pass the jobs' results: directories or archives that contain a run.json")
        } else {
            Error::input("found no run to merge that can be read")
        };
        inputs
            .problems
            .iter()
            .fold(no_run, |error, problem| error.followed_by(Error::input(problem)))
    })?;
    let mut used_jobs = BTreeSet::new();
    let mut triage = Triage::default();
    let mut read_errors = Vec::new();
    for target in &mut targets {
        target.problems.extend(inputs.problems.iter().cloned());
        let merged_target = write::write_merged_target(target, &inputs.job_dirs, run_dir)?;
        used_jobs.extend(
            merged_target
                .used
                .iter()
                .map(|index| (target.parts[*index].run, target.parts[*index].job)),
        );
        summary.add(target, &merged_target);
        for part in &merged_target.used {
            if let Err(error) = write::merge_part_triage(
                &mut triage,
                target,
                *part,
                &inputs.job_dirs,
                &summary.clusters,
            ) {
                read_errors.push(error.to_string());
            }
        }
    }
    let messages = targets
        .iter()
        .flat_map(|target| target.repeats.iter().map(|note| format!("{}: {note}", target.name)));
    summary.run.notes.extend(inputs.superseded_failures.iter().map(Remark::new));
    let messages = messages.chain(inputs.superseded_failures.iter().cloned()).chain(read_errors);
    let mut warnings: Vec<_> = messages.collect();
    let unread = records.iter().filter_map(|record| record.as_ref().err());
    warnings.extend(unread.map(|error| summary.mark_incomplete(format_error_chain(error))));
    warnings.extend(merge.targets.and_then(|count| summary.check_target_count(count)));
    let hint = if is_told_targets || targets.iter().any(|target| target.parts.is_empty()) {
        None
    } else {
        Some(format!(
            "to merge only a part of the run file on purpose, add --targets {}",
            targets.len()
        ))
    };
    warnings.extend(
        summary
            .check_expected_targets(expected_results, &targets)
            .map(|problem| with_hints(problem, &hint)),
    );
    // An empty id asks for jobs that ran in no pipeline.
    let actual = expected_results.pipeline.as_deref().unwrap_or_default();
    if let Some(wanted) = merge.pipeline.clone().or_else(expected_results::ci_pipeline_id)
        && wanted != actual
    {
        let problem = summary.mark_incomplete(format!(
            "the results are from {}, not from {}",
            describe_pipeline(actual),
            describe_pipeline(&wanted)
        ));
        warnings.push(with_hint(
            problem,
            format!("to merge them on purpose, add --pipeline {}", quote_word(actual)),
        ));
    }
    let jobs: BTreeMap<_, _> =
        targets.iter().flat_map(|target| &target.parts).map(|part| (part.run, part.job)).collect();
    let profiles: Vec<_> = jobs
        .into_values()
        .map(|job| inputs.job_dirs[job].join(COVER_PROFILE_FILE))
        .chain(inputs.coverage_profiles.iter().cloned())
        .collect();
    match merge_coverage_profiles(&profiles) {
        Ok(Some(merged_profile)) => {
            write_file(&run_dir.join(COVER_PROFILE_FILE), merged_profile.as_bytes())?
        }
        Ok(None) => {}
        Err(error) => warnings.push(error.to_string()),
    }
    for (_, job) in &used_jobs {
        write::copy_unmerged_files(&inputs.jobs[*job], &inputs.job_dirs[*job], run_dir)?;
    }
    for (job, name, new_name) in &summary.clusters {
        write::copy_snapshot(&inputs.job_dirs[*job], name, run_dir, new_name)?;
    }
    if summary.run.matrix_junit {
        write_matrix_junit(&summary.run, run_dir)?;
    }
    let runs = targets.iter().flat_map(|target| &target.parts).map(|part| part.run.to_owned());
    let runs = runs.collect::<BTreeSet<_>>().into_iter().collect();
    write_json(&run_dir.join(MERGED_JSON), &MergeRecord { format: FORMAT, runs })?;
    write_json(&run_dir.join(TIMELINE), &summary.timeline)?;
    Ok((summary.run, triage, warnings))
}

/// Adds durations to a file, under a lock against concurrent merges.
fn add_durations(path: &Path, durations: History) -> Result<(), Error> {
    let _lock = lock_file(path).map_err(|error| write_error(path, error))?;
    let earlier = read_durations(path, &Notices::default())?;
    write_durations(path, &ShardSettings { shard: None, durations }.add_durations_to(earlier))
}

/// Locks a file, and retries if the previous holder has replaced it. A missing file is created empty.
fn lock_file(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    loop {
        let file = File::options().create(true).append(true).open(path)?;
        // If locking fails, continue without a lock, because some network file systems do not support locks.
        if file.lock().is_err() || file.metadata()?.ino() == fs::metadata(path)?.ino() {
            return Ok(file);
        }
    }
}

fn write_durations(path: &Path, history: &History) -> Result<(), Error> {
    write_creating_dirs(path, |out| Ok(file::write(out, history)?))
}

//! The output step of `multibeam merge`: writes one set of reports for each target from the results of several CI jobs,
//! and copies the jobs' other files into the merged run.

use std::path::{Path, PathBuf};
use std::{fs, io};

use multibeam_files::{WalkError, walk};
use multibeam_ginkgo::render::{ReportDialect, ReportSource, console};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_reader::checksums::{CHECKSUMS_FILE, COMMAND_JOB_FILE};
use multibeam_reader::own::read_triage;
use multibeam_run_format::context::SHARD_DIRECTORY_PREFIX;
use multibeam_run_format::expected::EXPECTED_JSON;
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::layout::{
    E2E_LOG, HTML_REPORT, MATRIX_JUNIT, REQUIRED_TESTS, RUN_JSON, TARGET_FILES, TIMELINE,
    is_single_path_component,
};
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::triage::{TRIAGE_JSON, Triage};
use multibeam_runs::report_file::{ReportFile, write_reports};
use multibeam_runs::snapshots::SNAPSHOTS_DIR;
use multibeam_shards::SHARD_JSON;
use multibeam_shards::merge::{Job, JoinedReport, MergedEntry, MergedTarget, Report, join_reports};
use multibeam_support::error::Error;
use multibeam_support::files::{write_atomically, write_error};

use super::find::strip_run_dir_from_message;

/// The file with the durations of a merged run's specs.
pub(super) const DURATIONS_CSV: &str = "durations.csv";

/// The subdirectory for the job files that are not merged. No target can have this name.
const JOBS_DIR: &str = "_shards";

/// The merged report of a target, read from the reports of its parts. A part is one job's share of the target.
struct MergedReport<'a> {
    suite: &'a SuiteHeader,
    entries: &'a [MergedEntry],
    summaries: Vec<SpecSummary>,
    files: &'a [Result<ReportFile, Error>],
}

/// Joins the reports of a target's parts, writes the result to the target's directory in `run_dir`, and copies the
/// parts' other files there. `job_dirs` has the directory of each job.
pub(super) fn write_merged_target(
    target: &MergedTarget<'_>,
    job_dirs: &[PathBuf],
    run_dir: &Path,
) -> Result<JoinedReport, Error> {
    let files: Vec<_> = target
        .parts
        .iter()
        .map(|part| {
            let from = &job_dirs[part.job];
            ReportFile::for_target(from, part.target_summary().ok_or_else(|| Error::input(""))?)
        })
        .collect();
    let reports = files.iter().zip(&target.parts).map(|(file, part)| {
        let file = file
            .as_ref()
            .map_err(|error| strip_run_dir_from_message(&job_dirs[part.job], error.message()))?;
        let specs = (0..file.len()).map(|index| file.summary(index).clone()).collect();
        Ok(Report { suite: file.suite.clone(), specs })
    });
    let reports: Vec<_> = reports.collect();
    let joined = join_reports(target, &reports);
    let target_dir = run_dir.join(&target.dir);
    let first_report = joined.used.first().and_then(|index| files[*index].as_ref().ok());
    if let Some((suite, first_report)) = joined.suite.as_ref().zip(first_report) {
        let source =
            MergedReport { suite, entries: &joined.entries, summaries: Vec::new(), files: &files };
        source
            .write(first_report.dialect, &target_dir)
            .map_err(|error| write_error(&target_dir, error))?;
    }
    for part in joined.used.iter().map(|index| &target.parts[*index]) {
        let Some(job_target) = part.target_summary() else { continue };
        let from = job_dirs[part.job].join(&job_target.dir);
        let extras_dir = part.shard.map_or(target_dir.clone(), |shard| {
            target_dir.join(format!("{SHARD_DIRECTORY_PREFIX}{}", shard.number()))
        });
        copy_tree(&from, &target_dir, &|name| name == REQUIRED_TESTS)
            .and_then(|()| copy_tree(&from, &extras_dir, &|name| !TARGET_FILES.contains(&name)))
            .map_err(|error| write_error(&extras_dir, error))?;
    }
    Ok(joined)
}

/// Copies a job's files, except its target directories and the files that are merged.
pub(super) fn copy_unmerged_files(job: &Job, from: &Path, run_dir: &Path) -> Result<(), Error> {
    let Ok(summary) = &job.summary else { return Ok(()) };
    if !is_single_path_component(&summary.run) {
        return Ok(());
    }
    let merged_files = [
        RUN_JSON,
        TIMELINE,
        HTML_REPORT,
        MATRIX_JUNIT,
        SHARD_JSON,
        MERGED_JSON,
        DURATIONS_CSV,
        SNAPSHOTS_DIR,
    ];
    let is_unmerged = |name: &str| {
        !merged_files.contains(&name)
            && ![CHECKSUMS_FILE, COMMAND_JOB_FILE, EXPECTED_JSON, TRIAGE_JSON].contains(&name)
            && summary.targets.iter().all(|target| target.dir != name)
    };
    let to = run_dir.join(JOBS_DIR).join(&summary.run);
    copy_tree(from, &to, &is_unmerged).map_err(|error| write_error(&to, error))
}

/// Adds the triage (classification of failures) of one part to `merged`. Names and paths are rewritten for the merged
/// run, those of `clusters` as in its summary.
pub(super) fn merge_part_triage(
    merged: &mut Triage,
    target: &MergedTarget<'_>,
    part: usize,
    job_dirs: &[PathBuf],
    clusters: &[(usize, String, String)],
) -> Result<(), Error> {
    let part = &target.parts[part];
    let Triage {
        isolated_retries: mut retry_tallies,
        mut problems,
        known_failures,
        test_main_unchecked,
        skips_unchecked,
        ..
    } = read_triage(&job_dirs[part.job])?;
    let is_this_target =
        |name: &str| part.target_summary().is_some_and(|job_target| job_target.name == name);
    // A failed spec can hide a failure of the suite's `TestMain`, because both make the process exit with an error. A
    // job checks for such a hidden failure only if it was given a list of known failures.
    let is_unchecked = known_failures.is_none()
        && part.target_summary().is_some_and(|job_target| !job_target.failures.is_empty());
    if is_unchecked || test_main_unchecked.iter().any(|name| is_this_target(name)) {
        merged.test_main_unchecked.insert(target.name.clone());
    }
    problems.retain(|problem| {
        problem.kind == ProblemKind::TriageUnfinished
            || matches!(
                problem.kind,
                ProblemKind::MaskedByKnownFailure
                    | ProblemKind::MaskedByStop
                    | ProblemKind::Inseparable
            ) && is_this_target(&problem.target)
    });
    merged.problems.extend(problems.into_iter().map(|problem| Problem {
        target: target.name.clone(),
        subject: format!("{} ({part})", problem.subject),
        ..problem
    }));
    for mut skips in skips_unchecked.into_iter().filter(|skips| is_this_target(&skips.target)) {
        skips.target.clone_from(&target.name);
        // The newest entry is that of this target.
        if let Some((.., renamed)) =
            clusters.iter().rfind(|(job, name, _)| (*job, name) == (part.job, &skips.cluster))
        {
            skips.cluster.clone_from(renamed);
        }
        merged.skips_unchecked.push(skips);
    }
    retry_tallies.retain(|tally| is_this_target(&tally.target));
    for tally in &mut retry_tallies {
        tally.target.clone_from(&target.name);
        for failure in &mut tally.failures {
            failure.dir = format!("{JOBS_DIR}/{}/{}", part.run, failure.dir);
        }
    }
    merged.isolated_retries.extend(retry_tallies);
    Ok(())
}

/// Copies the snapshot of a job's cluster, if there is one, and gives it the cluster's new name.
pub(super) fn copy_snapshot(
    job_dir: &Path,
    name: &str,
    run_dir: &Path,
    new_name: &str,
) -> Result<(), Error> {
    let snapshots_dir = job_dir.join(SNAPSHOTS_DIR);
    let from = snapshots_dir.join(name);
    let to = run_dir.join(SNAPSHOTS_DIR).join(new_name);
    let is_real_dir = |path: &Path| path.symlink_metadata().is_ok_and(|meta| meta.is_dir());
    if is_single_path_component(name)
        && is_single_path_component(new_name)
        && is_real_dir(&snapshots_dir)
        && is_real_dir(&from)
    {
        copy_tree(&from, &to, &|_| true).map_err(|error| write_error(&to, error))
    } else {
        Ok(())
    }
}

/// Recursively copies the entries of a directory that `include` accepts. Skips hidden files and symlinks.
fn copy_tree(from: &Path, to: &Path, include: &dyn Fn(&str) -> bool) -> io::Result<()> {
    let entries = walk(from).into_iter().filter_entry(|entry| {
        !entry.is_hidden() && (entry.depth() > 1 || include(&entry.file_name().to_string_lossy()))
    });
    for entry in entries {
        let entry = entry.map_err(WalkError::from)?;
        if entry.file_type().is_file() {
            let to = to.join(entry.relative_path());
            to.parent().map_or(Ok(()), fs::create_dir_all)?;
            io::copy(&mut fs::File::open(entry.path())?, &mut fs::File::create(to)?)?;
        }
    }
    Ok(())
}

impl MergedReport<'_> {
    /// Writes the merged JSON and JUnit reports and `e2e.log` into the directory `to`.
    fn write(mut self, dialect: ReportDialect, to: &Path) -> io::Result<()> {
        for (index, entry) in self.entries.iter().enumerate() {
            let summary = match entry.substitute {
                Some(_) => SpecSummary::parse(&self.load(index)?).map_err(io::Error::other)?,
                None => self.file(entry)?.summary(entry.position).clone(),
            };
            self.summaries.push(summary);
        }
        fs::create_dir_all(to)?;
        write_reports(&self, dialect, to)?;
        write_atomically(&to.join(E2E_LOG), |out| {
            console::write(&self, dialect, out).map_err(io::Error::other)
        })
    }

    fn file(&self, entry: &MergedEntry) -> io::Result<&ReportFile> {
        self.files[entry.part].as_ref().map_err(|error| io::Error::other(error.to_string()))
    }
}

impl ReportSource for MergedReport<'_> {
    type Error = io::Error;

    fn suite(&self) -> &SuiteHeader {
        self.suite
    }

    fn len(&self) -> usize {
        self.entries.len()
    }

    fn summary(&self, index: usize) -> &SpecSummary {
        &self.summaries[index]
    }

    fn load(&self, index: usize) -> io::Result<Vec<u8>> {
        let entry = &self.entries[index];
        let report = self.file(entry)?.load(entry.position)?;
        match &entry.substitute {
            Some(substitute) => substitute.report(&report).map_err(io::Error::other),
            None => Ok(report),
        }
    }
}

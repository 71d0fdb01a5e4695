//! Searches directories and archives for the runs of sharded CI jobs, so that their results can be merged.

use std::path::{Path, PathBuf};
use std::{fs, io};

use multibeam_model::outcome::Verdict;
use multibeam_reader::checksums::{
    COMMAND_JOB_FILE, Checksums, ERROR_MARKER_FILE, checksums_list_run_json,
};
use multibeam_reader::limits::{MAX_SEARCH_DEPTH, MAX_SUMMARY_BYTES};
use multibeam_reader::own::{self, NoResultsReason};
use multibeam_reader::plugins::read_plugin_records;
use multibeam_reader::unpack::{MAX_NESTED_ARCHIVES, Unpacker, has_archive_extension};
use multibeam_reader::{ReadError, RunResults};
use multibeam_run_format::expected::MatrixScope;
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::layout::{RUN_JSON, RunDirectory};
use multibeam_shards::command::{LocatedCommandRecord, assess_commands};
use multibeam_shards::merge::Job;
use multibeam_shards::{MergeRecord, SHARD_JSON, ShardRecord};
use multibeam_support::files::read_limited;
use multibeam_support::notice::Notices;
use multibeam_text::{format_error_chain, with_hint};

use super::command_record::{is_command_record_name, read_command_record};
use super::cover_profiles::StandaloneProfiles;
use super::stored::FAILED_MARK;

/// The runs and related files that the search found.
#[derive(Debug, Default)]
pub(super) struct MergeInputs {
    pub(super) jobs: Vec<Job>,
    /// The directory of each job.
    pub(super) job_dirs: Vec<PathBuf>,
    /// Reasons why the merge is incomplete. There are two kinds: a file is unreadable, and might hold the newest result
    /// of some shard; or a job failed outside any run.
    pub(super) problems: Vec<String>,
    /// Job failures that a later attempt supersedes.
    pub(super) superseded_failures: Vec<String>,
    /// The Go coverage profiles of `ginkgo` commands that started no run.
    pub(super) coverage_profiles: Vec<PathBuf>,
}

/// A file or directory to search.
#[derive(Clone)]
struct SearchEntry {
    path: PathBuf,
    /// The path for messages. For a member of an archive, it starts with the archive's path.
    display_path: PathBuf,
    depth: usize,
    archive_depth: usize,
}

struct Search<'a> {
    scratch: &'a Path,
    unpacker: Unpacker,
    archive_count: usize,
    /// Each run with its directory and, if it is itself a merge, the ids of its source runs.
    runs: Vec<(Job, PathBuf, Vec<String>)>,
    /// The command records: files that say how each `multibeam ginkgo` command finished.
    commands: Vec<LocatedCommandRecord>,
    profiles: StandaloneProfiles,
    problems: Vec<String>,
}

/// Searches `paths` recursively for runs. Archives are unpacked below `scratch`. Skips, with a notice, reruns of
/// failures, runs with `--repeat`, and earlier merges whose source runs are also present.
pub(super) fn find_merge_inputs(
    paths: &[PathBuf],
    scratch: &Path,
    notices: &Notices,
) -> MergeInputs {
    let mut search = Search {
        scratch,
        unpacker: Unpacker::default(),
        archive_count: 0,
        runs: Vec::new(),
        commands: Vec::new(),
        profiles: StandaloneProfiles::default(),
        problems: Vec::new(),
    };
    for path in paths {
        let count_before = search.found_count();
        search.visit(&SearchEntry {
            path: path.clone(),
            display_path: path.clone(),
            depth: 0,
            archive_depth: 0,
        });
        if search.found_count() == count_before {
            notices.warn(format_args!("there is no run in {}", path.display()));
        }
    }
    let Search { runs, commands, profiles, mut problems, .. } = search;
    let ids: Vec<_> = runs.iter().map(|(job, ..)| run_id(job).to_owned()).collect();
    let assessment = assess_commands(commands, &ids);
    problems.extend(assessment.problems);
    problems.sort();
    problems.dedup();
    let profiles = profiles.into_latest();
    let mut inputs = MergeInputs {
        problems,
        coverage_profiles: profiles,
        superseded_failures: assessment.superseded_failures,
        ..MergeInputs::default()
    };
    for (job, directory, source_runs) in runs {
        let skip_reason = match job.summary.as_ref().ok().and_then(|run| run.rerun_of.as_ref()) {
            Some(original_run) => {
                Some(format!("it only repeats the failures of run {original_run}"))
            }
            None if job.summary.as_ref().is_ok_and(|run| run.is_repeated()) => {
                Some("it is a run of --repeat".to_owned())
            }
            None => source_runs
                .iter()
                .any(|run| ids.contains(run))
                .then(|| "it is an earlier merge of these runs".to_owned()),
        };
        if let Some(reason) = skip_reason {
            notices.note(format_args!("run {} is left out: {reason}", run_id(&job)));
        } else {
            inputs.jobs.push(job);
            inputs.job_dirs.push(directory);
        }
    }
    inputs
}

fn run_id(job: &Job) -> &str {
    let from_summary = || Some(job.summary.as_ref().ok()?.run.as_str());
    job.record.as_ref().map(|record| record.run.as_str()).or_else(from_summary).unwrap_or_default()
}

impl Search<'_> {
    fn found_count(&self) -> usize {
        self.runs.len() + self.commands.len() + self.problems.len()
    }

    fn visit(&mut self, current: &SearchEntry) {
        if let Err(error) = self.try_visit(current) {
            self.problems.push(format!("cannot read {}: {error}", current.display_path.display()));
        }
    }

    /// Handles one path according to its kind: reads a command record, unpacks and searches an archive, reads a
    /// Multibeam run directory, or searches the entries of any other directory.
    fn try_visit(&mut self, current: &SearchEntry) -> io::Result<()> {
        let SearchEntry { path, display_path, depth, archive_depth } = current;
        if *depth > MAX_SEARCH_DEPTH || *archive_depth > MAX_NESTED_ARCHIVES {
            return Err(io::Error::other("it is nested too deeply in directories or archives"));
        }
        if path.is_file()
            && is_command_record_name(&path.file_name().unwrap_or_default().to_string_lossy())
        {
            let record = read_command_record(path)?;
            let is_copy = path.ends_with(COMMAND_JOB_FILE);
            self.profiles.add(&record, path)?;
            self.commands.push(LocatedCommandRecord::new(
                record,
                display_path.display().to_string(),
                is_copy,
            ));
            return Ok(());
        }
        if !fs::metadata(path)?.is_dir() {
            self.archive_count += 1;
            let unpack_dir = self.scratch.join(self.archive_count.to_string());
            fs::create_dir(&unpack_dir)?;
            self.unpacker.unpack(path, &unpack_dir)?;
            return self.try_visit(&SearchEntry {
                path: unpack_dir,
                archive_depth: archive_depth + 1,
                ..current.clone()
            });
        }
        // Before Multibeam 0.6, the files that `has_run_files` looks for were written only when a run ended. To
        // recognize unfinished runs of those versions, also look for the shard record and the ledger.
        let has_started =
            path.join(SHARD_JSON).exists() || RunDirectory::at(path).ledger().exists();
        if own::has_run_files(path) || has_started {
            let copy = path.join(COMMAND_JOB_FILE);
            let display_path = display_path.join(COMMAND_JOB_FILE);
            if copy.is_file() {
                self.visit(&SearchEntry { path: copy, display_path, ..current.clone() });
            }
            return self.read_run(path);
        }
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = entry.path();
            if name.ends_with(FAILED_MARK) {
                self.problems.push(format!(
                    "{}: this package failed without a run",
                    display_path.join(&name).display()
                ));
            }
            let is_candidate = has_archive_extension(&name) || is_command_record_name(&name);
            if !name.starts_with('.') && (path.is_dir() || is_candidate && path.is_file()) {
                self.visit(&SearchEntry {
                    path,
                    display_path: display_path.join(name),
                    depth: depth + 1,
                    archive_depth: *archive_depth,
                });
            }
        }
        Ok(())
    }

    /// Reads the run in `directory`, verifies its checksums, and adds it to `self.runs`.
    ///
    /// A shard with missing or damaged results is still added, with the reason in place of its summary. An unsharded
    /// run that never wrote `run.json` gets a placeholder summary if it recorded which results to expect. An unfinished
    /// merge is skipped.
    fn read_run(&mut self, directory: &Path) -> io::Result<()> {
        let read_optional = |name: &str| {
            let path = directory.join(name);
            path.exists().then(|| read_limited(&path, MAX_SUMMARY_BYTES as usize)).transpose()
        };
        let damaged =
            |name: &str, error| io::Error::other(format!("its {name} is damaged: {error}"));
        let shard_record = read_optional(SHARD_JSON)?.map(|bytes| ShardRecord::read(&bytes));
        let shard_record = shard_record.transpose().map_err(|error| damaged(SHARD_JSON, error))?;
        let merge_record = read_optional(MERGED_JSON)?.map(|bytes| MergeRecord::read(&bytes));
        let merge_record = merge_record.transpose().map_err(|error| damaged(MERGED_JSON, error))?;
        let unreadable = |error: ReadError| {
            io::Error::other(strip_run_dir_from_message(directory, &format_error_chain(&error)))
        };
        // Verify the shard and merge records first. If either is corrupt, the results could be attributed to the wrong
        // shard or attempt.
        let checksums = Checksums::read(directory).map_err(unreadable)?;
        checksums.check(|name| [SHARD_JSON, MERGED_JSON].contains(&name)).map_err(unreadable)?;
        let results = RunResults::in_directory(directory.to_owned());
        let summary = match results.and_then(|results| checksums.check(|_| true).map(|()| results))
        {
            Ok(RunResults { mut summary, .. }) => {
                if directory.join(ERROR_MARKER_FILE).exists() {
                    summary.verdict = summary.verdict.max(Some(Verdict::Environment));
                }
                Ok(summary)
            }
            Err(_) if !directory.join(RUN_JSON).exists() => {
                let run = RunDirectory::at(directory);
                let reason = match own::no_results_reason(&run) {
                    Some(reason @ NoResultsReason::NotStarted(_)) => format!("it {reason}"),
                    _ => with_hint(format!("it has no {RUN_JSON}"), "was its job killed?"),
                };
                match own::read_expected_results(directory) {
                    Ok(Some(expected))
                        if shard_record.is_none() && !checksums_list_run_json(directory) =>
                    {
                        if expected.scope == MatrixScope::Merged {
                            return Ok(());
                        }
                        Ok(expected.placeholder_summary(run.name(), &reason))
                    }
                    _ => Err(reason),
                }
            }
            Err(error) => Err(strip_run_dir_from_message(directory, &format_error_chain(&error))),
        };
        if let (None, Err(reason)) = (&shard_record, &summary) {
            return Err(io::Error::other(reason.clone()));
        }
        let targets = summary.iter().flat_map(|run| &run.targets);
        let plugins = targets.filter(|target| !target.dir.is_empty()).map(|target| {
            let plugin_records =
                read_plugin_records(&directory.join(&target.dir)).map_err(io::Error::other)?;
            Ok((
                target.name.clone(),
                plugin_records.into_iter().map(|plugin| plugin.name).collect(),
            ))
        });
        let plugins = plugins.collect::<io::Result<_>>()?;
        let mut job = Job { record: shard_record, summary, timeline: Default::default(), plugins };
        job.timeline = multibeam_reader::own::read_timeline(directory, run_id(&job));
        self.runs.push((
            job,
            directory.to_owned(),
            merge_record.map(|json| json.runs).unwrap_or_default(),
        ));
        Ok(())
    }
}

/// Removes the run's directory, which may be temporary, from the paths in a message.
pub(super) fn strip_run_dir_from_message(directory: &Path, message: &str) -> String {
    message.replace(&*directory.join("").to_string_lossy(), "")
}

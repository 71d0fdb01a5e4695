//! Finds the runs to merge, in directories and archives. It needs only their visible files.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use multibeam_model::outcome::Verdict;
use multibeam_reader::checksums::{COMMAND, Checksums, ERROR_MARK, had_summary};
use multibeam_reader::limits::{DEPTH, SUMMARY};
use multibeam_reader::own::{self, Absence};
use multibeam_reader::plugins::records;
use multibeam_reader::unpack::{MAX_NESTED, Unpacker, is_archive};
use multibeam_reader::{ReadError, RunResults};
use multibeam_results::expected::Scope;
use multibeam_results::layout::{RUN_JSON, RunDirectory};
use multibeam_shards::command::{FoundCommand, judge};
use multibeam_shards::merge::Job;
use multibeam_shards::{MERGED_JSON, Merged, Record, SHARD_JSON};

use super::command::{is_record, read_record};
use super::compat::FAILED_MARK;
use super::cover::LooseProfiles;
use crate::results::runs::timeline;
use crate::support::error::with_causes;
use crate::support::files::read;
use crate::support::notice::Notices;

/// The runs that were found.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) jobs: Vec<Job>,
    /// The directory of each job.
    pub(super) directories: Vec<PathBuf>,
    /// Why the merge is incomplete: files that cannot be read, which may have had the newest result of any shard, and
    /// failures of jobs that their runs do not show.
    pub(super) problems: Vec<String>,
    /// Failures of jobs that a later try replaces.
    pub(super) repeats: Vec<String>,
    /// The coverage profiles of commands without a run.
    pub(super) profiles: Vec<PathBuf>,
}

/// A file or directory, and its name for the user: for a part of an archive, that begins with the archive's.
#[derive(Clone)]
struct Place {
    path: PathBuf,
    shown: PathBuf,
    depth: usize,
    nested: usize,
}

struct Search<'a> {
    scratch: &'a Path,
    unpacker: Unpacker,
    archives: usize,
    /// Each run with its directory and, if it is merged itself, the ids of its runs.
    runs: Vec<(Job, PathBuf, Vec<String>)>,
    commands: Vec<FoundCommand>,
    profiles: LooseProfiles,
    problems: Vec<String>,
}

/// Looks through paths. Archives are unpacked below `scratch`.
pub(super) fn find(paths: &[PathBuf], scratch: &Path, notices: &Notices) -> Found {
    let (unpacker, runs, commands, profiles, problems) = Default::default();
    let mut search = Search { scratch, unpacker, archives: 0, runs, commands, profiles, problems };
    for path in paths {
        let before = search.count();
        search.visit(&Place { path: path.clone(), shown: path.clone(), depth: 0, nested: 0 });
        if search.count() == before {
            notices.warn(format_args!("there is no run in {}", path.display()));
        }
    }
    let Search { runs, commands, profiles, mut problems, .. } = search;
    let ids = Vec::from_iter(runs.iter().map(|(job, ..)| id(job).to_owned()));
    let judged = judge(commands, &ids);
    problems.extend(judged.problems);
    problems.sort();
    problems.dedup();
    let profiles = profiles.into_latest();
    let mut found = Found { problems, profiles, repeats: judged.repeats, ..Found::default() };
    for (job, directory, made_of) in runs {
        let left_out = match job.summary.as_ref().ok().and_then(|run| run.rerun_of.as_ref()) {
            Some(first) => Some(format!("it only repeats the failures of run {first}")),
            None if job.summary.as_ref().is_ok_and(|run| run.is_repeated()) => {
                Some("it is a run of --repeat".to_owned())
            }
            None => made_of
                .iter()
                .any(|run| ids.contains(run))
                .then(|| "it is an earlier merge of these runs".to_owned()),
        };
        if let Some(why) = left_out {
            notices.note(format_args!("run {} is left out: {why}", id(&job)));
        } else {
            found.jobs.push(job);
            found.directories.push(directory);
        }
    }
    found
}

fn id(job: &Job) -> &str {
    let of_summary = || Some(job.summary.as_ref().ok()?.run.as_str());
    job.record.as_ref().map(|record| record.run.as_str()).or_else(of_summary).unwrap_or_default()
}

impl Search<'_> {
    fn count(&self) -> usize {
        self.runs.len() + self.commands.len() + self.problems.len()
    }

    fn visit(&mut self, place: &Place) {
        if let Err(error) = self.look(place) {
            self.problems.push(format!("cannot read {}: {error}", place.shown.display()));
        }
    }

    fn look(&mut self, place: &Place) -> io::Result<()> {
        let Place { path, shown, depth, nested } = place;
        if *depth > DEPTH || *nested > MAX_NESTED {
            return Err(io::Error::other("it is nested too deeply in directories or archives"));
        }
        if path.is_file() && is_record(&path.file_name().unwrap_or_default().to_string_lossy()) {
            let (record, is_copy) = (read_record(path)?, path.ends_with(COMMAND));
            self.profiles.add(&record, path)?;
            self.commands.push(FoundCommand::new(record, shown.display().to_string(), is_copy));
            return Ok(());
        }
        if !fs::metadata(path)?.is_dir() {
            self.archives += 1;
            let to = self.scratch.join(self.archives.to_string());
            fs::create_dir(&to)?;
            self.unpacker.unpack(path, &to)?;
            return self.look(&Place { path: to, nested: nested + 1, ..place.clone() });
        }
        // Runs of releases before 0.6 have no record of their own until they end.
        let has_begun = path.join(SHARD_JSON).exists() || RunDirectory::at(path).ledger().exists();
        if own::is_recorded(path) || has_begun {
            let (copy, shown) = (path.join(COMMAND), shown.join(COMMAND));
            if copy.is_file() {
                self.visit(&Place { path: copy, shown, ..place.clone() });
            }
            return self.read(path);
        }
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            if name.ends_with(FAILED_MARK) {
                self.problems.push(format!(
                    "{}: this package failed without a run",
                    shown.join(&name).display()
                ));
            }
            let is_read = is_archive(&name) || is_record(&name);
            if !name.starts_with('.') && (path.is_dir() || is_read && path.is_file()) {
                self.visit(&Place {
                    path,
                    shown: shown.join(name),
                    depth: depth + 1,
                    nested: *nested,
                });
            }
        }
        Ok(())
    }

    fn read(&mut self, directory: &Path) -> io::Result<()> {
        let file = |name: &str| {
            let path = directory.join(name);
            path.exists().then(|| read(&path, SUMMARY as usize)).transpose()
        };
        let damaged =
            |name: &str, error| io::Error::other(format!("its {name} is damaged: {error}"));
        let record = file(SHARD_JSON)?.map(|bytes| Record::read(&bytes));
        let record = record.transpose().map_err(|error| damaged(SHARD_JSON, error))?;
        let merged = file(MERGED_JSON)?.map(|bytes| Merged::read(&bytes));
        let merged = merged.transpose().map_err(|error| damaged(MERGED_JSON, error))?;
        let unreadable =
            |error: ReadError| io::Error::other(without(directory, &with_causes(&error)));
        // With a wrong record, the results could be taken for those of another shard, or of an earlier try.
        let checksums = Checksums::read(directory).map_err(unreadable)?;
        checksums.check(|name| [SHARD_JSON, MERGED_JSON].contains(&name)).map_err(unreadable)?;
        let found = RunResults::in_directory(directory.to_owned());
        let summary = match found.and_then(|found| checksums.check(|_| true).map(|()| found)) {
            Ok(RunResults { mut summary, .. }) => {
                if directory.join(ERROR_MARK).exists() {
                    summary.verdict = summary.verdict.max(Some(Verdict::Environment));
                }
                Ok(summary)
            }
            Err(_) if !directory.join(RUN_JSON).exists() => {
                let run = RunDirectory::at(directory);
                let why = match own::absence(&run) {
                    Some(why @ Absence::NotStarted(_)) => format!("it {why}"),
                    _ => format!("it has no {RUN_JSON} (hint: was its job killed?)"),
                };
                match own::expected(directory) {
                    Ok(Some(expected)) if record.is_none() && !had_summary(directory) => {
                        if expected.scope == Scope::Merged {
                            return Ok(());
                        }
                        Ok(expected.summary(run.name(), &why))
                    }
                    _ => Err(why),
                }
            }
            Err(error) => Err(without(directory, &with_causes(&error))),
        };
        if let (None, Err(why)) = (&record, &summary) {
            return Err(io::Error::other(why.clone()));
        }
        let targets = summary.iter().flat_map(|run| &run.targets);
        let plugins = targets.filter(|target| !target.dir.is_empty()).map(|target| {
            let all = records(&directory.join(&target.dir)).map_err(io::Error::other)?;
            Ok((target.name.clone(), all.into_iter().map(|plugin| plugin.name).collect()))
        });
        let plugins = plugins.collect::<io::Result<_>>()?;
        let mut job = Job { record, summary, timeline: Default::default(), plugins };
        job.timeline = timeline::read(directory, id(&job));
        self.runs.push((
            job,
            directory.to_owned(),
            merged.map(|json| json.runs).unwrap_or_default(),
        ));
        Ok(())
    }
}

/// A message without the directory of the run in its paths, which may be a temporary one.
pub(super) fn without(directory: &Path, message: &str) -> String {
    message.replace(&*directory.join("").to_string_lossy(), "")
}

//! Writes the files of a merged target.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use multibeam_ginkgo::render::{Dialect, ReportSource, console};
use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_reader::checksums::{CHECKSUMS, COMMAND};
use multibeam_results::context::SHARD_FOLDER;
use multibeam_results::expected::EXPECTED_JSON;
use multibeam_results::layout::{
    LOG, MATRIX_JUNIT, PAGE, REQUIRED_TESTS, RUN_JSON, TARGET_FILES, TIMELINE, is_plain_name,
};
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::{TRIAGE_JSON, Triage};
use multibeam_shards::merge::{Entry, Job, Joined, Report, Target, join};
use multibeam_shards::{MERGED_JSON, SHARD_JSON};

use super::find::without;
use crate::addons::snapshot::SNAPSHOTS;
use crate::addons::triage;
use crate::results::runs::report_file::{ReportFile, write_reports};
use crate::support::error::Error;
use crate::support::files::{unwritten, write_beside};

/// The durations of a merged run's specs.
pub(super) const DURATIONS: &str = "durations.csv";

/// Where the other files of the jobs go. No target has such a name.
const JOBS: &str = "_shards";

/// The merged report of a target, read from the reports of its parts.
struct Source<'a> {
    suite: &'a SuiteHeader,
    entries: &'a [Entry],
    summaries: Vec<SpecSummary>,
    files: &'a [Result<ReportFile, Error>],
}

/// Merges a target into the directory of a run. `directories` are those of the jobs.
pub(super) fn target(
    target: &Target<'_>,
    directories: &[PathBuf],
    run: &Path,
) -> Result<Joined, Error> {
    let files = Vec::from_iter(target.parts.iter().map(|part| {
        let from = &directories[part.job];
        ReportFile::of(from, part.target().ok_or_else(|| Error::input(""))?)
    }));
    let reports = files.iter().zip(&target.parts).map(|(file, part)| {
        let file =
            file.as_ref().map_err(|error| without(&directories[part.job], error.message()))?;
        let specs = (0..file.len()).map(|at| file.summary(at).clone()).collect();
        Ok(Report { suite: file.suite.clone(), specs })
    });
    let joined = join(target, &Vec::from_iter(reports));
    let to = run.join(&target.dir);
    let first = joined.used.first().and_then(|at| files[*at].as_ref().ok());
    if let Some((suite, first)) = joined.suite.as_ref().zip(first) {
        let source =
            Source { suite, entries: &joined.entries, summaries: Vec::new(), files: &files };
        source.write(first.dialect, &to).map_err(|error| unwritten(&to, error))?;
    }
    for part in joined.used.iter().map(|at| &target.parts[*at]) {
        let Some(own) = part.target() else { continue };
        let from = directories[part.job].join(&own.dir);
        let others = part
            .shard
            .map_or(to.clone(), |shard| to.join(format!("{SHARD_FOLDER}{}", shard.number())));
        copy(&from, &to, &|name| name == REQUIRED_TESTS)
            .and_then(|()| copy(&from, &others, &|name| !TARGET_FILES.contains(&name)))
            .map_err(|error| unwritten(&others, error))?;
    }
    Ok(joined)
}

/// Copies what a job has beside its targets and the files that are merged.
pub(super) fn other_files(job: &Job, from: &Path, run: &Path) -> Result<(), Error> {
    let Ok(summary) = &job.summary else { return Ok(()) };
    if !is_plain_name(&summary.run) {
        return Ok(());
    }
    let merged =
        [RUN_JSON, TIMELINE, PAGE, MATRIX_JUNIT, SHARD_JSON, MERGED_JSON, DURATIONS, SNAPSHOTS];
    let is_other = |name: &str| {
        !merged.contains(&name)
            && ![CHECKSUMS, COMMAND, EXPECTED_JSON, TRIAGE_JSON].contains(&name)
            && summary.targets.iter().all(|target| target.dir != name)
    };
    let to = run.join(JOBS).join(&summary.run);
    copy(from, &to, &is_other).map_err(|error| unwritten(&to, error))
}

/// Adds what the specs of a part have shown when they ran again, with the names and paths of the merged run.
pub(super) fn add_findings(
    merged: &mut Triage,
    target: &Target<'_>,
    part: usize,
    directories: &[PathBuf],
) -> Result<(), Error> {
    let part = &target.parts[part];
    let Triage { mut alone, mut problems, notes, test_main_unchecked, skips_unchecked, .. } =
        triage::read(&directories[part.job])?;
    let is_own = |name: &str| part.target().is_some_and(|own| own.name == name);
    // A job looks behind its failures only if it has the notes itself.
    let has_not_looked =
        notes.is_none() && part.target().is_some_and(|own| !own.failures.is_empty());
    if has_not_looked || test_main_unchecked.iter().any(|name| is_own(name)) {
        merged.test_main_unchecked.insert(target.name.clone());
    }
    problems.retain(|problem| {
        problem.kind == Kind::Unexamined
            || matches!(problem.kind, Kind::Masked | Kind::MaskedByStop | Kind::Inseparable)
                && is_own(&problem.target)
    });
    merged.problems.extend(problems.into_iter().map(|problem| Problem {
        target: target.name.clone(),
        subject: format!("{} ({part})", problem.subject),
        ..problem
    }));
    for mut skips in skips_unchecked.into_iter().filter(|skips| is_own(&skips.target)) {
        skips.target.clone_from(&target.name);
        let mut known = merged.skips_unchecked.iter_mut();
        match known.find(|of| of.target == skips.target && of.cluster == skips.cluster) {
            Some(known) => known.specs += skips.specs,
            None => merged.skips_unchecked.push(skips),
        }
    }
    alone.retain(|tally| is_own(&tally.target));
    for tally in &mut alone {
        tally.target.clone_from(&target.name);
        for failure in &mut tally.failures {
            failure.dir = format!("{JOBS}/{}/{}", part.run, failure.dir);
        }
    }
    merged.alone.extend(alone);
    Ok(())
}

/// Copies the snapshot of a job's cluster, if there is one, and gives it the cluster's new name.
pub(super) fn snapshot(job: &Path, name: &str, run: &Path, new: &str) -> Result<(), Error> {
    let folder = job.join(SNAPSHOTS);
    let (from, to) = (folder.join(name), run.join(SNAPSHOTS).join(new));
    let is_no_link = |path: &Path| path.symlink_metadata().is_ok_and(|meta| meta.is_dir());
    if is_plain_name(name) && is_plain_name(new) && is_no_link(&folder) && is_no_link(&from) {
        copy(&from, &to, &|_| true).map_err(|error| unwritten(&to, error))
    } else {
        Ok(())
    }
}

/// Copies the wanted entries of a directory, with all below them. Hidden files and links are left out.
fn copy(from: &Path, to: &Path, is_wanted: &dyn Fn(&str) -> bool) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (name, kind) = (entry.file_name(), entry.file_type()?);
        if name.as_encoded_bytes().starts_with(b".") || !is_wanted(&name.to_string_lossy()) {
            continue;
        }
        if kind.is_dir() {
            copy(&entry.path(), &to.join(name), &|_| true)?;
        } else if kind.is_file() {
            fs::create_dir_all(to)?;
            io::copy(&mut fs::File::open(entry.path())?, &mut fs::File::create(to.join(name))?)?;
        }
    }
    Ok(())
}

impl Source<'_> {
    fn write(mut self, dialect: Dialect, to: &Path) -> io::Result<()> {
        for (at, entry) in self.entries.iter().enumerate() {
            let summary = match entry.substitute {
                Some(_) => SpecSummary::parse(&self.load(at)?).map_err(io::Error::other)?,
                None => self.file(entry)?.summary(entry.position).clone(),
            };
            self.summaries.push(summary);
        }
        fs::create_dir_all(to)?;
        write_reports(&self, dialect, to)?;
        write_beside(&to.join(LOG), |out| {
            console::write(&self, dialect, out).map_err(io::Error::other)
        })
    }

    fn file(&self, entry: &Entry) -> io::Result<&ReportFile> {
        self.files[entry.part].as_ref().map_err(|error| io::Error::other(error.to_string()))
    }
}

impl ReportSource for Source<'_> {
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

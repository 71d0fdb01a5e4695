//! Reading the results of one run as columns of a history.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::Path;

use multibeam_compare::input::{Run, Target};
use multibeam_compare::report;
use multibeam_conformance::junit::{Case, Item, JunitError, JunitReader};
use multibeam_conformance::text::lossy;
use multibeam_grid::{Column, End};
use multibeam_model::outcome::Verdict;
use multibeam_results::build::Build;
use multibeam_results::layout::{JUNIT, REPORT};
use multibeam_results::run_json::{RunJson, TargetJson, timestamp};

use super::super::cases::{self, Mixed};
use super::super::read::RunResults;
use super::damaged::{self, UNDATED, Unread};
use super::find::{Kind, Place, files, is_junit};
use super::other::other;
use super::paths::{changed, names};
use crate::error::{CliError, with_causes};
use crate::terminal::warn;

const SECOND: i64 = 1_000_000_000;

/// How many digits of a digest are kept: enough to tell two suites apart.
const DIGEST: usize = 12;

/// Reads a place: a column with its tests for each target.
///
/// # Errors
/// When it cannot be read at all. A target that cannot be read gets a column that says so.
pub(super) fn read(place: &Place) -> Result<Vec<(Column, Target)>, Unread> {
    match place.kind {
        Kind::Run => Ok(run(&place.path)?),
        Kind::Build => Ok(build(&place.path)?),
        Kind::Other => other(&place.path),
    }
}

fn run(path: &Path) -> Result<Vec<(Column, Target)>, CliError> {
    let found = RunResults::open(path, path.to_str())?;
    let read = found.summary.targets.iter().map(|target| read_target(&path.join(&target.dir)));
    Ok(columns(&found.summary, read.collect(), &path.to_string_lossy()))
}

/// The columns of a run of Multibeam. `read` has the outcomes of each target, or why they cannot be read.
/// A run that repeats failures has none: it has only some of the tests, and would count their failures twice.
pub(super) fn columns(
    summary: &RunJson,
    read: Vec<Result<Target, String>>,
    place: &str,
) -> Vec<(Column, Target)> {
    if summary.rerun_of.is_some() {
        return Vec::new();
    }
    let mut ends = Vec::new();
    let mut outcomes = Vec::new();
    for (target, read) in summary.targets.iter().zip(read) {
        let (end, read) = match read {
            Ok(read) => (end(summary, target), read),
            Err(error) => {
                warn(format_args!("{}/{}: {error}", summary.run, target.name));
                (damaged::end(), Target::default())
            }
        };
        ends.push(end);
        outcomes.push(read);
    }
    let run = Run::of(summary, outcomes);
    let columns = run.targets.into_iter().zip(&summary.targets).zip(ends);
    let columns = columns.map(|((outcomes, target), end)| {
        let started = timestamp(&target.started.unwrap_or(summary.started)).0;
        let seconds = target.ended.map(|ended| (timestamp(&ended).0 - started) as f64 / 1e9);
        let column = Column {
            run: summary.run.clone(),
            target: target.name.clone(),
            labels: target.labels.clone(),
            started,
            seconds,
            end,
            facts: facts(summary, target),
            place: place.to_owned(),
        };
        (column, outcomes)
    });
    columns.collect()
}

/// The outcomes of a target. One that was never discovered has no files.
fn read_target(directory: &Path) -> Result<Target, String> {
    let open = |name| File::open(directory.join(name)).map(BufReader::new);
    let is_missing = |error: &io::Error| error.kind() == io::ErrorKind::NotFound;
    match open(REPORT) {
        Ok(file) => report::read(file).map_err(|error| with_causes(&error)),
        Err(error) if is_missing(&error) => match open(JUNIT) {
            Ok(file) => {
                let mut found = Vec::new();
                junit(file, &mut found).map_err(|error| with_causes(&error))?;
                Ok(cases::outcomes(&[found.as_slice()], Mixed::Failed))
            }
            Err(error) if is_missing(&error) => Ok(Target::default()),
            Err(error) => Err(error.to_string()),
        },
        Err(error) => Err(error.to_string()),
    }
}

fn end(run: &RunJson, target: &TargetJson) -> End {
    match target.verdict {
        None if run.ended.is_none() => End::Running,
        None => End::Incomplete("it has no verdict".to_owned()),
        Some(Verdict::Passed) => End::Passed,
        Some(Verdict::Failed) => End::Failed,
        Some(other) => End::Incomplete(target.cause.clone().unwrap_or_else(|| other.to_string())),
    }
}

/// What can differ from run to run and break tests.
fn facts(run: &RunJson, target: &TargetJson) -> BTreeMap<String, String> {
    let mut facts = BTreeMap::new();
    let mut add = |what: &str, value: String| {
        if !value.is_empty() {
            facts.insert(what.to_owned(), value);
        }
    };
    add("clusters", target.clusters.join(", "));
    add("multibeam", run.multibeam.clone());
    if let Some(suite) = &target.suite {
        add("suite", suite.version.clone().unwrap_or_default());
        add("suite binary", suite.digest.get(..DIGEST).unwrap_or(&suite.digest).to_owned());
        add("suite arguments", arguments(&suite.arguments));
    }
    facts
}

/// Each flag with its value in a line, except for the seed, which is another one in every run.
fn arguments(all: &[String]) -> String {
    let flags = all.chunk_by(|_, next| !next.starts_with('-')).map(|flag| flag.join(" "));
    let is_seed = |flag: &str| flag.trim_start_matches('-').starts_with("ginkgo.seed");
    Vec::from_iter(flags.filter(|flag| !is_seed(flag))).join("\n")
}

fn build(path: &Path) -> Result<Vec<(Column, Target)>, CliError> {
    let failed = |error: &dyn std::fmt::Display| {
        CliError::input(format!("cannot read the build in {}: {error}", path.display()))
    };
    let mut is_sound = true;
    let [started, finished] = ["started.json", "finished.json"].map(|name| {
        let file = path.join(name);
        object(&file).unwrap_or_else(|error| {
            warn(format_args!("{}: {error}", file.display()));
            is_sound = false;
            None
        })
    });
    let build = Build::read(started.as_deref(), finished.as_deref()).map_err(|it| failed(&it))?;
    let mut end = match (&build.verdict, build.passed) {
        _ if !is_sound => damaged::end(),
        _ if build.ended.is_none() => End::Running,
        (Some(verdict), _) if verdict.starts_with("incomplete") => End::Incomplete(verdict.clone()),
        (_, Some(true)) => End::Passed,
        (_, Some(false)) => End::Failed,
        (_, None) => End::Untold,
    };
    let files = files(path).map_err(|error| failed(&error))?;
    let mut found = Vec::new();
    // Nobody knows whether a build with a damaged summary has all of its results.
    for file in files.iter().filter(|file| is_sound && file.file_name().is_some_and(is_junit)) {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let mut of_file = Vec::new();
        let read = File::open(file).map_err(JunitError::Read);
        if let Err(error) = read.and_then(|it| junit(BufReader::new(it), &mut of_file))
            && !cases::is_unrelated(&name, &error)
        {
            warn(format_args!("{}: {}", file.display(), with_causes(&error)));
            end = damaged::end();
        }
        found.push(of_file);
    }
    // Multibeam writes one case for each spec. Two with the same name are two specs.
    let mixed = if build.run.is_some() { Mixed::Failed } else { Mixed::Flaked };
    let target = cases::outcomes(&Vec::from_iter(found.iter().map(Vec::as_slice)), mixed);
    let started = build.started.or(build.ended).map(|seconds| seconds.saturating_mul(SECOND));
    let (run, name) = names(path);
    let seconds = build.started.zip(build.ended).map(|(from, to)| (to - from) as f64);
    let suite = build.version.map(|version| ("suite".to_owned(), version));
    let column = Column {
        run: build.run.unwrap_or(run),
        target: build.target.unwrap_or(name),
        labels: build.labels,
        started: started.unwrap_or_else(|| if is_sound { changed(path) } else { UNDATED }),
        seconds,
        end,
        facts: suite.into_iter().collect(),
        place: path.to_string_lossy().into_owned(),
    };
    Ok(vec![(column, target)])
}

/// A file with a JSON object, in UTF-8; `None` if there is no such file.
fn object(file: &Path) -> io::Result<Option<Vec<u8>>> {
    let bytes = match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let text = lossy(&bytes).into_owned();
    serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(&text)?;
    Ok(Some(text.into_bytes()))
}

/// Adds the cases of a file, as far as it can be read.
fn junit(file: impl io::Read, cases: &mut Vec<Case>) -> Result<(), JunitError> {
    let mut reader = JunitReader::tolerant(file);
    while let Some(item) = reader.next_item()? {
        if let Item::Case(case) = item {
            cases.push(case);
        }
    }
    Ok(())
}

//! Reading results of other tools: a Sonobuoy tarball, a directory of Hydrophone's, any `e2e.log` and JUnit files,
//! or Ginkgo's JSON report. Unlike `multibeam verify`, this reads all JUnit files of a directory.

use std::fs::File;
use std::io::BufReader;
use std::mem::take;
use std::path::Path;

use multibeam_compare::input::{Run, Target};
use multibeam_conformance::input::InputError;
use multibeam_conformance::junit::{Case, Junit};
use multibeam_conformance::log::Component;
use multibeam_conformance::{Evidence, Minor, input};
use multibeam_report::reading::{Reported, read};
use multibeam_results::run_json::timestamp;

use super::cases::{Mixed, is_unrelated, outcomes};
use crate::error::{CliError, Exit};

/// The label for the version of the API server, which is read from the log.
const KUBERNETES: &str = "kubernetes";

/// Reads a path. Each directory with a JUnit file becomes a target.
///
/// # Errors
/// When there is no JUnit file, or it cannot be read.
pub(super) fn run(path: &Path) -> Result<Run, CliError> {
    match report(path)? {
        Some(reported) => Ok(of_report(path, reported)),
        None => Ok(with_evidence(path)?.0),
    }
}

/// The run in Ginkgo's JSON report.
pub(super) fn of_report(path: &Path, reported: Reported) -> Run {
    let started = reported.suite.map(|suite| suite.start_time).filter(|time| !time.is_zero());
    let started = started.map_or(0, |time| timestamp(&time).0);
    Run { id: path.display().to_string(), started, targets: vec![reported.outcomes] }
}

/// Reads Ginkgo's JSON report; `None` if the path is not a JSON file.
///
/// # Errors
/// When it cannot be read.
pub(crate) fn report(path: &Path) -> Result<Option<Reported>, CliError> {
    if path.extension().is_none_or(|end| end != "json") || !path.is_file() {
        return Ok(None);
    }
    let name = path.to_string_lossy().into_owned();
    let file = File::open(path)
        .map_err(|error| CliError::input(format!("cannot read {name}: {error}")))?;
    let mut one = read(BufReader::new(file))
        .map_err(|error| CliError::of(Exit::INPUT, &error).within(format!("in {name}")))?;
    let suite = one.suite.as_ref().map_or("", |suite| suite.suite_description.as_str());
    one.outcomes.name = if suite.is_empty() { name } else { suite.to_owned() };
    Ok(Some(one))
}

/// Reads JUnit files, and gives all that was read for each target.
///
/// # Errors
/// As [`run`].
pub(crate) fn with_evidence(path: &Path) -> Result<(Run, Vec<Evidence>), CliError> {
    of_evidence(path, evidence(path)?, Mixed::Failed)
}

/// The directories in a path that have a JUnit file or a log.
///
/// # Errors
/// When it cannot be read, or has no file with such a name.
pub(super) fn evidence(path: &Path) -> Result<Vec<Evidence>, InputError> {
    let mut found = input::results(path)?;
    for evidence in &mut found {
        let files = evidence.junit.take().into_iter().chain(take(&mut evidence.more_junit));
        let mut files =
            files.filter(|(name, read)| !read.as_ref().is_err_and(|it| is_unrelated(name, it)));
        evidence.junit = files.next();
        evidence.more_junit = files.collect();
    }
    found.retain(|evidence| evidence.junit.is_some() || evidence.log.is_some());
    Ok(found)
}

/// The run in what was found in a path, and what was found for each of its targets.
///
/// # Errors
/// As [`run`].
pub(super) fn of_evidence(
    path: &Path,
    mut found: Vec<Evidence>,
    mixed: Mixed,
) -> Result<(Run, Vec<Evidence>), CliError> {
    let shown = path.display().to_string();
    let shown = shown.trim_end_matches('/').to_owned();
    found.retain(|evidence| evidence.junit.is_some());
    let mut run = Run { id: shown.clone(), ..Run::default() };
    for evidence in &found {
        for (name, junit) in evidence.junit.iter().chain(&evidence.more_junit) {
            let junit = junit.as_ref().map_err(|error| {
                CliError::of(Exit::INPUT, error).within(format!("in {}", evidence.path(name)))
            })?;
            let begun = junit.suites.iter().filter_map(|suite| suite.header.begun).min();
            run.started = run.started.max(begun.unwrap_or_default().saturating_mul(1_000_000_000));
        }
        run.targets.push(target(evidence, &shown, mixed));
    }
    if run.targets.is_empty() {
        let what = format!("expected a JUnit file, such as junit_01.xml, in {shown}");
        return Err(CliError::input(what));
    }
    Ok((run, found))
}

fn target(evidence: &Evidence, root: &str, mixed: Mixed) -> Target {
    let below = evidence.place.strip_prefix(root).map(|rest| rest.trim_start_matches('/'));
    let name = below.filter(|rest| !rest.is_empty()).unwrap_or(&evidence.place).to_owned();
    let files = Vec::from_iter(junits(evidence).map(|junit| junit.cases.as_slice()));
    let mut target = Target { name, ..outcomes(&files, mixed) };
    if let Some(minor) = version(evidence, Component::ApiServer).and_then(Minor::parse) {
        target.labels.insert(KUBERNETES.to_owned(), minor.to_string());
    }
    target
}

/// The JUnit files of a place that can be read.
pub(super) fn junits(evidence: &Evidence) -> impl Iterator<Item = &Junit> {
    let files = evidence.junit.iter().chain(&evidence.more_junit);
    files.filter_map(|(_, junit)| junit.as_ref().ok())
}

/// The cases in all JUnit files of a place.
pub(crate) fn cases(evidence: &Evidence) -> Vec<&Case> {
    junits(evidence).flat_map(|junit| &junit.cases).collect()
}

/// The version of the API server or of the suite, from the log.
pub(crate) fn version(evidence: &Evidence, of: Component) -> Option<&str> {
    let (_, log) = evidence.read_log()?;
    Some(&log.versions.iter().find(|line| line.component == of)?.version)
}

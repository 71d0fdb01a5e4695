//! Reading results of other tools: a Sonobuoy tarball, a directory of Hydrophone's, any `e2e.log` and JUnit files,
//! or Ginkgo's JSON report. Unlike `multibeam verify`, this reads all JUnit files of a directory.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use multibeam_compare::input::{Run, Target};
use multibeam_conformance::junit::Case;
use multibeam_conformance::log::Component;
use multibeam_conformance::{Evidence, Minor, input};
use multibeam_report::reading::{Reported, read};
use multibeam_results::run_json::timestamp;

use super::cases::{Mixed, outcomes};
use crate::error::{CliError, Exit};

/// The label for the version of the API server, which is read from the log.
const KUBERNETES: &str = "kubernetes";

/// Reads a path. Each directory with a JUnit file becomes a target.
///
/// # Errors
/// When there is no JUnit file, or it cannot be read.
pub(super) fn run(path: &Path, mixed: Mixed) -> Result<Run, CliError> {
    let Some(reported) = report(path)? else { return Ok(with_evidence(path, mixed)?.0) };
    let started = reported.suite.map(|suite| suite.start_time).filter(|time| !time.is_zero());
    let started = started.map_or(0, |time| timestamp(&time).0);
    Ok(Run { id: path.display().to_string(), started, targets: vec![reported.outcomes] })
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
pub(crate) fn with_evidence(path: &Path, mixed: Mixed) -> Result<(Run, Vec<Evidence>), CliError> {
    let shown = path.display().to_string();
    let shown = shown.trim_end_matches('/').to_owned();
    let mut found = input::results(path)?;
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
    let mut target = Target { name, ..outcomes(&cases(evidence), mixed) };
    if let Some(minor) = version(evidence, Component::ApiServer).and_then(Minor::parse) {
        target.labels.insert(KUBERNETES.to_owned(), minor.to_string());
    }
    target
}

/// The cases in all JUnit files of a place.
pub(crate) fn cases(evidence: &Evidence) -> Vec<&Case> {
    let files = evidence.junit.iter().chain(&evidence.more_junit);
    files.filter_map(|(_, junit)| junit.as_ref().ok()).flat_map(|junit| &junit.cases).collect()
}

/// The version of the API server or of the suite, from the log.
pub(crate) fn version(evidence: &Evidence, of: Component) -> Option<&str> {
    let (_, log) = evidence.read_log()?;
    Some(&log.versions.iter().find(|line| line.component == of)?.version)
}

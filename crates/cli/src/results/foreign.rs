//! Reading results of other tools for a comparison: a Sonobuoy tarball, a directory of Hydrophone's, or any
//! `e2e.log` and `junit_01.xml`. `multibeam verify` reads them in the same way.

use std::path::Path;
use std::time::Duration;

use multibeam_compare::input::{Outcome, Run, Target};
use multibeam_conformance::junit::{Case, Junit};
use multibeam_conformance::log::Component;
use multibeam_conformance::{Evidence, Minor, input};
use multibeam_model::SpecState;
use multibeam_model::spec_text::without_lists;
use multibeam_report::junit::message;

use crate::error::{CliError, Exit};

/// The label for the version of the API server, which is read from the log.
const KUBERNETES: &str = "kubernetes";

/// Reads a path. Each directory with a JUnit file becomes a target.
///
/// # Errors
/// When there is no JUnit file, or it cannot be read.
pub(super) fn run(path: &Path) -> Result<Run, CliError> {
    Ok(with_evidence(path)?.0)
}

/// The same, with all that was read for each target.
///
/// # Errors
/// As [`run`].
pub(crate) fn with_evidence(path: &Path) -> Result<(Run, Vec<Evidence>), CliError> {
    let shown = path.display().to_string();
    let shown = shown.trim_end_matches('/').to_owned();
    let mut found = input::collect(&[path.to_owned()])?;
    found.retain(|evidence| evidence.junit.is_some());
    let mut run = Run { id: shown.clone(), ..Run::default() };
    for evidence in &found {
        let Some((name, junit)) = &evidence.junit else { continue };
        let junit = junit.as_ref().map_err(|error| {
            CliError::of(Exit::INPUT, error).within(format!("in {}", evidence.path(name)))
        })?;
        let begun = junit.suites.iter().filter_map(|suite| suite.header.begun).min();
        run.started = run.started.max(begun.unwrap_or_default().saturating_mul(1_000_000_000));
        run.targets.push(target(evidence, junit, &shown));
    }
    if run.targets.is_empty() {
        let what = format!("expected a JUnit file, such as junit_01.xml, in {shown}");
        return Err(CliError::input(what));
    }
    Ok((run, found))
}

fn target(evidence: &Evidence, junit: &Junit, root: &str) -> Target {
    let below = evidence.place.strip_prefix(root).map(|rest| rest.trim_start_matches('/'));
    let name = below.filter(|rest| !rest.is_empty()).unwrap_or(&evidence.place).to_owned();
    let mut target = Target { name, ..Target::default() };
    if let Some(minor) = version(evidence, Component::ApiServer).and_then(Minor::parse) {
        target.labels.insert(KUBERNETES.to_owned(), minor.to_string());
    }
    // A JUnit file does not tell skipped specs from unselected ones.
    for case in junit.cases.iter().filter(|case| case.state.ran()) {
        add(&mut target, case);
    }
    target
}

/// Adds a case that ran.
pub(super) fn add(target: &mut Target, case: &Case) {
    let name = name(case);
    let seconds = case.time.trim().parse().ok().filter(|seconds| *seconds > 0.0);
    if let Some(took) = seconds.and_then(|it| Duration::try_from_secs_f64(it).ok()) {
        target.took.insert(name.clone(), took);
    }
    match case.is_spec() {
        true => target.add(name, outcome(case)),
        false => target.add_suite_node(name, outcome(case)),
    }
}

/// The name of a case among the outcomes.
pub(crate) fn name(case: &Case) -> String {
    without_lists(&case.required_name()).to_owned()
}

fn outcome(case: &Case) -> Outcome {
    if case.state.is_failure() {
        // Kubernetes' suites leave the attribute empty.
        let message = match &case.printed {
            Some(printed) if case.message.is_empty() => message(&printed.failure.text),
            _ => case.message.clone(),
        };
        return Outcome::Failed { state: SpecState::Failed, message };
    }
    Outcome::Passed
}

/// The version of the API server or of the suite, from the log.
pub(crate) fn version(evidence: &Evidence, of: Component) -> Option<&str> {
    let (_, log) = evidence.read_log()?;
    Some(&log.versions.iter().find(|line| line.component == of)?.version)
}

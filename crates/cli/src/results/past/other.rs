//! Reading results of Sonobuoy, Hydrophone, or Ginkgo as columns of a history.

use std::path::Path;

use multibeam_compare::input::{Run, Target};
use multibeam_conformance::Evidence;
use multibeam_conformance::input::InputError;
use multibeam_grid::{Column, End};
use multibeam_report::reading::Reported;

use super::super::cases::Mixed;
use super::super::foreign;
use super::damaged::{UNDATED, Unread};
use super::paths::{changed, names};

/// Reads an archive, a JSON report, or a directory: a column with its tests for each target.
///
/// # Errors
/// When it cannot be read, or has no results.
pub(super) fn other(path: &Path) -> Result<Vec<(Column, Target)>, Unread> {
    if let Some(reported) = foreign::report(path)? {
        let end = end_of_report(&reported);
        return Ok(columns(path, foreign::of_report(path, reported), vec![end]));
    }
    let found = foreign::evidence(path).map_err(|error| {
        // Archives of other things often have links, for which they are refused.
        let is_other = matches!(error, InputError::Nothing { .. } | InputError::Entry { .. });
        Unread { error: error.into(), may_be_unrelated: is_other && path.is_file() }
    })?;
    let may_be_unrelated = found.is_empty();
    if path.is_dir() && !found.is_empty() && found.iter().all(goes_on) {
        let (run, target) = names(path);
        let (end, place) = (End::Running, path.to_string_lossy().into_owned());
        let column = Column { run, target, started: UNDATED, end, place, ..Column::default() };
        return Ok(vec![(column, Target::default())]);
    }
    let (run, found) = foreign::of_evidence(path, found, Mixed::Flaked)
        .map_err(|error| Unread { error, may_be_unrelated })?;
    Ok(columns(path, run, found.iter().map(end_of_junit).collect()))
}

/// Whether the suite has not come to its end, at which it writes a summary and the JUnit file.
fn goes_on(evidence: &Evidence) -> bool {
    evidence.junit.is_none() && evidence.read_log().is_some_and(|(_, log)| log.summary.is_none())
}

fn columns(path: &Path, found: Run, ends: Vec<End>) -> Vec<(Column, Target)> {
    let (run, name) = names(path);
    let is_alone = found.targets.len() == 1;
    let started = match found.started {
        0 => changed(path),
        begun => begun,
    };
    let columns = found.targets.into_iter().zip(ends).map(|(target, end)| {
        let column = Column {
            run: run.clone(),
            target: if is_alone { name.clone() } else { target.name.clone() },
            labels: target.labels.clone(),
            started,
            end,
            place: path.to_string_lossy().into_owned(),
            ..Column::default()
        };
        (column, target)
    });
    columns.collect()
}

fn end_of_report(reported: &Reported) -> End {
    let suites = reported.suite.iter().chain(&reported.more_suites);
    let failed = suites.filter(|suite| !suite.suite_succeeded);
    end_of(failed.map(|suite| suite.special_suite_failure_reasons.join(", ")))
        .unwrap_or(End::Passed)
}

/// Ginkgo writes the same into JUnit files. They cannot say that a run passed: other files may be missing.
fn end_of_junit(evidence: &Evidence) -> End {
    let failed = foreign::junits(evidence).flat_map(|junit| &junit.suites).filter_map(|suite| {
        let property = |name: &str| {
            let found = suite.properties.iter().find(|(key, ..)| key == name);
            found.map_or("", |(_, value, _)| value.as_str())
        };
        let reasons = property("SpecialSuiteFailureReason");
        (property("SuiteSucceeded") == "false").then(|| reasons.to_owned())
    });
    end_of(failed).unwrap_or_default()
}

/// How a run ends if suites failed, each with its reasons apart from its specs; `None` if none did.
fn end_of(failed: impl Iterator<Item = String>) -> Option<End> {
    let failed = Vec::from_iter(failed);
    match failed.iter().find(|reasons| !reasons.is_empty()) {
        Some(reasons) => {
            Some(End::Incomplete(format!("it failed outside of its tests: {reasons}")))
        }
        None => (!failed.is_empty()).then_some(End::Failed),
    }
}

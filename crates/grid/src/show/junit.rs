//! Renders the newest run of each target as JUnit XML, for GitLab, Jenkins, and others. Only tests that fail the CI
//! gate (`multibeam grid --gate`) are reported as failures. An inconclusive run is an error.

use multibeam_model::judgement::Evidence;
use multibeam_reader::test::title;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::show::gaps::describe_stop_cause;
use multibeam_text::junit::{self, Case, Outcome, Suite};

use super::words;
use crate::digest::{TargetDigest, TestClassification};
use crate::gate::GateBlocker;
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::results::CellOutcome;
use crate::series::Series;

impl GateReport {
    /// A suite for each target, with a case for each of its tests. The report passes only if the gate does.
    pub fn render_junit(&self, grid: &Grid<'_>) -> String {
        let digest = &self.digest;
        let old_failures = self.old_failures();
        let suites = grid.series.iter().zip(&digest.targets).map(|(series, target_digest)| {
            let affects_verdict =
                digest.verdict_targets().any(|target| target.name == target_digest.name);
            let old_failures =
                old_failures.iter().filter(|(target, _)| target.name == target_digest.name);
            let mut cases = cases(
                series,
                target_digest,
                affects_verdict,
                &old_failures.map(|(_, test)| test.id()).collect(),
            );
            let stopped_specs =
                self.coverage_losses().filter(|group| group.targets.contains(&series.name));
            let stopped_specs: BTreeMap<_, _> = stopped_specs
                .flat_map(|group| group.specs.iter().map(move |spec| (spec.spec.as_str(), group)))
                .collect();
            cases.retain(|case| !stopped_specs.contains_key(case.name.as_str()));
            cases.extend(stopped_specs.into_iter().map(|(name, group)| Case {
                classname: series.name.clone(),
                name: name.to_owned(),
                seconds: Some(0.0),
                outcome: Outcome::Failed,
                message: "stopped running".to_owned(),
                text: describe_stop_cause(group),
            }));
            Suite { name: series.name.clone(), cases, ..Suite::default() }
        });
        let mut suites: Vec<_> = suites.collect();
        self.blockers.iter().for_each(|blocker| add_blocker(&mut suites, blocker));
        junit::write(&suites)
    }
}

/// Appends the hint of a blocker (a reason why the gate does not pass) to the cases that it is about. If there are none,
/// adds a case for the blocker itself.
fn add_blocker(suites: &mut Vec<Suite>, blocker: &GateBlocker) {
    let GateBlocker { verdict, target, message, hint, .. } = blocker;
    let outcome = if *verdict == Evidence::Failure { Outcome::Failed } else { Outcome::Error };
    let titles: BTreeSet<_> = blocker.titles().collect();
    let cases =
        suites.iter_mut().filter(|suite| suite.name == *target).flat_map(|suite| &mut suite.cases);
    let matching: Vec<_> = cases
        .filter(|case| {
            case.outcome == outcome && (titles.is_empty() || titles.contains(&case.name))
        })
        .collect();
    let text = format!("hint: {hint}");
    if matching.is_empty() {
        let case = Case {
            classname: target.clone(),
            name: "the gate".to_owned(),
            seconds: Some(0.0),
            outcome,
            message: message.clone(),
            text,
        };
        suites.push(Suite { name: target.clone(), cases: vec![case], ..Suite::default() });
    } else {
        matching
            .into_iter()
            .for_each(|case| case.text = format!("{}\n{text}", case.text).trim_start().to_owned());
    }
}

/// The cases for one target's newest run, with an extra case for the run itself if it is inconclusive (`unclear`).
/// `old_failures` are the tests that have failed since the oldest run.
fn cases(
    series: &Series<'_>,
    target_digest: &TargetDigest,
    affects_verdict: bool,
    old_failures: &BTreeSet<(&str, u32)>,
) -> Vec<Case> {
    let case = |name: &str, seconds: Option<f32>, outcome, description: Option<(String, &str)>| {
        let (message, text) = match (description, outcome) {
            (None, _) => Default::default(),
            (Some((description, text)), Outcome::Failed | Outcome::Error) => {
                (description, text.to_owned())
            }
            (Some((description, text)), _) => (String::new(), format!("{description}\n{text}")),
        };
        let classname = series.name.clone();
        let seconds = seconds.or(Some(0.0));
        Case { classname, name: name.to_owned(), seconds, outcome, message, text }
    };
    let run_case = target_digest.unclear.as_ref().map(|reason| {
        let outcome = if affects_verdict { Outcome::Error } else { Outcome::Skipped };
        case("the newest run", None, outcome, Some((reason.clone(), "")))
    });
    let tests = series.tests.iter().filter_map(|row| {
        let newest = series.newest_finished_index()?;
        let entry = target_digest.tests.iter().find(|entry| entry.id() == row.id());
        let is_failing = !target_digest.stale
            && entry.is_some_and(|entry| entry.kind == TestClassification::Failing);
        let outcome = if is_failing || old_failures.contains(&row.id()) {
            Outcome::Failed
        } else {
            match row.outcome_at(newest) {
                CellOutcome::Nothing => return None,
                result if result < CellOutcome::Passed || target_digest.unclear.is_some() => {
                    Outcome::Skipped
                }
                _ => Outcome::Passed,
            }
        };
        let failure = match entry {
            Some(entry) if row.message(newest).is_none() => {
                Some((entry.cause.as_ref(), entry.message.as_str()))
            }
            _ => row.message(newest).map(|message| (row.cause(newest), message)),
        };
        let text = failure.map(|(cause, message)| words::describe_failure(cause, message));
        let description =
            text.as_deref().map(|text| (entry.map(words::describe_test).unwrap_or_default(), text));
        Some(case(&title(row.name, row.occurrence), row.seconds(newest), outcome, description))
    });
    run_case.into_iter().chain(tests).collect()
}

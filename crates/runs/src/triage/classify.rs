//! Compares a run's reports with the user's list of known failures, in which each entry is called a note. For a rerun,
//! also checks that the specs that failed earlier have results. This module only lists problems:
//! [`Conclusion`](multibeam_run_format::Conclusion) decides whether the CI job passes.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::disposition::{SpecDisposition, is_multibeam_reason};
use multibeam_grid::{KnownFailureNotes, Note};
use multibeam_model::outcome::Verdict;
use multibeam_model::round::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::{NameSource, SpecList};
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::RunResults;
use multibeam_reader::plugins::read_plugin_records;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::triage::{KnownFailureComparison, KnownFailureSpec, Triage};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::{count, sanitize_line};
use serde::{Deserialize, Serialize};

use super::repeat;
use super::target_report::TargetSpecReport;

const MAX_SPECS_IN_MESSAGE: usize = 5;

/// The expectations that a run's results are compared with.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TriageCriteria {
    /// The text of the notes file, which lists known failures.
    #[serde(rename = "notes")]
    pub known_failures_text: Option<String>,
    /// Set if the run repeats the failures of an earlier one.
    pub rerun: Option<RerunExpectations>,
}

/// The specs for which a rerun of earlier failures must have results.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RerunExpectations {
    /// The names of the specs, by the name of their target.
    #[serde(rename = "specs")]
    pub specs_by_target: BTreeMap<String, BTreeSet<String>>,
    /// Problems that were known before the rerun started.
    pub problems: Vec<Problem>,
    /// How many of the specs that had failed the user has left out.
    #[serde(default, rename = "leftOut", skip_serializing_if = "Option::is_none")]
    pub left_out: Option<NonZeroUsize>,
}

impl TriageCriteria {
    /// Whether there are no criteria, so that the test results alone decide whether the job passes.
    pub fn is_empty(&self) -> bool {
        self.known_failures_text.is_none() && self.rerun.is_none()
    }

    /// The known failures of each target of a run.
    pub fn known_failures(&self, spec: &RunSpec) -> Result<Vec<Vec<String>>, Error> {
        let Some(notes) = &self.known_failures_text else { return Ok(Vec::new()) };
        let notes = KnownFailureNotes::read(notes, i64::MAX).or_fail(ErrorKind::Input)?;
        let names = |target: &TargetSpec| {
            let name = Round::parse(spec.mode.as_ref(), &target.name).target;
            let target_notes =
                notes.match_known_failures(&SpecList::default(), name, &target.labels);
            target_notes.into_iter().map(|(note, _)| note.line_and_text().1.to_owned()).collect()
        };
        Ok(spec.targets.iter().map(names).collect())
    }
}

/// Whether a run requested conformance certification, and at least one of its targets has a suite.
pub fn requests_certification(run: &RunJson) -> bool {
    run.requests_certification() && run.targets.iter().any(|target| target.suite.is_some())
}

/// Classifies a run's failures as far as is possible without retrying them.
pub fn triage_results(
    results: &RunResults,
    criteria: &TriageCriteria,
    notices: &Notices,
) -> Result<Triage, Error> {
    let mut triage = Triage { repeated: repeat::failure_rates(results)?, ..Triage::default() };
    if let Some(expected) = &criteria.rerun
        && results.summary.verdict <= Some(Verdict::Failed)
    {
        triage.problems = check_rerun(results, expected, notices)?;
    }
    triage.not_rerun = criteria.rerun.as_ref().and_then(|rerun| rerun.left_out);
    if let Some(notes) = &criteria.known_failures_text {
        // `i64::MAX` as the current time disables the check for notes dated in the future, which already ran when the
        // run started.
        let notes = KnownFailureNotes::read(notes, i64::MAX).or_fail(ErrorKind::Input)?;
        let comparison = compare_with_known_failures(results, &notes, &mut triage.problems)?;
        for KnownFailureSpec { line, spec, .. } in &comparison.unmatched {
            notices.warn(format_args!(
                "line {line} of the known failures matches no spec: {}",
                sanitize_line(spec)
            ));
        }
        triage.known_failures = Some(comparison);
    }
    let has_known_failures = criteria.known_failures_text.is_some();
    triage.test_main_unchecked = targets_with_test_main(results, |target| {
        may_mask_test_main_failure(&results.summary, target, has_known_failures)
    })?;
    Ok(triage)
}

/// Whether a target could pass although the suite's `TestMain` failed. A `TestMain` failure shows only in the exit
/// status of a suite process. That status is not informative if a spec failed, a spec attempt was lost, or the run was
/// resumed.
pub(crate) fn may_mask_test_main_failure(
    run: &RunJson,
    target: &TargetJson,
    has_known_failures: bool,
) -> bool {
    let may_pass = matches!(run.verdict, Some(Verdict::Passed | Verdict::Failed))
        && (has_known_failures || target.verdict == Some(Verdict::Passed));
    let exit_status_is_reliable =
        run.resumed.is_empty() && target.lost_attempts.is_empty() && target.failures.is_empty();
    may_pass && !exit_status_is_reliable
}

/// The names of the targets that `include` accepts. Those whose `TestMain` cannot fail are omitted. For a run that
/// does not say so, only Kubernetes' own suite is known to be one.
pub fn targets_with_test_main(
    results: &RunResults,
    include: impl Fn(&TargetJson) -> bool,
) -> Result<BTreeSet<String>, Error> {
    let mut names = BTreeSet::new();
    for target in results.summary.targets.iter().filter(|target| include(target)) {
        let Some(suite) = &target.suite else { continue };
        let may_fail = match suite.may_fail_in_test_main {
            Some(may_fail) => may_fail,
            None => {
                TargetSpecReport::read(results, target)?.suite.suite_description != KUBERNETES_SUITE
            }
        };
        if may_fail {
            names.insert(results.summary.target_round(target).target.to_owned());
        }
    }
    Ok(names)
}

/// Sorts the notes into three groups: those whose specs failed as expected, those whose specs now pass, and those that
/// match no spec. Adds each failure that no note excuses to `problems`.
fn compare_with_known_failures(
    results: &RunResults,
    notes: &KnownFailureNotes,
    problems: &mut Vec<Problem>,
) -> Result<KnownFailureComparison, Error> {
    let mut known_failures = BTreeMap::new();
    let mut passing = BTreeMap::new();
    let mut unmatched = BTreeMap::new();
    let mut matched_lines = BTreeSet::new();
    let mut still_failing_lines = BTreeSet::new();
    for target in &results.summary.targets {
        let round = results.summary.target_round(target);
        let report = TargetSpecReport::read(results, target)?;
        let noted_spec = |note: &Note, spec: &str| KnownFailureSpec {
            target: round.target.to_owned(),
            spec: spec.to_owned(),
            line: note.line_and_text().0,
            reason: note.reason.clone(),
        };
        let mut noted_indexes = BTreeSet::new();
        for (note, specs) in
            notes.match_known_failures(&report.spec_list(), round.target, &target.labels)
        {
            let (line, text) = note.line_and_text();
            if specs.is_empty() && !report.specs.is_empty() {
                unmatched.insert(
                    line,
                    KnownFailureSpec { target: String::new(), ..noted_spec(note, text) },
                );
            }
            for index in specs {
                let spec = &report.specs[index];
                let is_first_note = noted_indexes.insert(index);
                matched_lines.insert(line);
                if spec.outcome.is_failure() || spec.report.is_flaked() {
                    still_failing_lines.insert(line);
                } else if spec.outcome == SpecDisposition::Passed {
                    passing.entry(line).or_insert_with(|| noted_spec(note, spec.id.text()));
                }
                if spec.outcome.is_failure() && is_first_note {
                    known_failures.insert(
                        (line, round.target, spec.id.clone()),
                        noted_spec(note, spec.id.text()),
                    );
                }
            }
        }
        let unexcused = unexcused_problems(results, target, &report, &noted_indexes)?;
        problems.extend(
            unexcused
                .into_iter()
                .map(|(kind, subject)| Problem::in_round(kind, round).with_subject(subject)),
        );
    }
    Ok(KnownFailureComparison {
        matched: known_failures.into_values().collect(),
        passing: passing
            .into_values()
            .filter(|note| !still_failing_lines.contains(&note.line))
            .collect(),
        unmatched: unmatched
            .into_values()
            .filter(|note| !matched_lines.contains(&note.line))
            .collect(),
        ..KnownFailureComparison::default()
    })
}

/// A target's problems that known failures do not excuse. `noted_indexes` identifies the specs that the notes list. A
/// note excuses a spec that failed, or was skipped because of another failure (`HeldBack`). It does not excuse a spec
/// that crashed or was interrupted (`CutShort`).
fn unexcused_problems(
    results: &RunResults,
    target: &TargetJson,
    report: &TargetSpecReport<'_>,
    noted_indexes: &BTreeSet<usize>,
) -> Result<Vec<(ProblemKind, String)>, Error> {
    let plugins = read_plugin_records(&results.directory.join(&target.dir))?.into_iter();
    let plugins = plugins.filter(|plugin| plugin.verdict != Some(Verdict::Passed));
    let mut problems: Vec<_> = plugins.map(|plugin| (ProblemKind::Plugin, plugin.name)).collect();
    if target.verdict != Some(Verdict::Failed) {
        return Ok(problems);
    }
    // A spec that fails, and then reaches its `specTimeout` in its clean-up, has the report of an ordinary failure.
    let timed_out = target.failures.iter().filter(|failure| failure.cause.is_some());
    let timed_out: BTreeSet<_> =
        timed_out.map(|failure| collapse_white_space(&failure.spec)).collect();
    for (index, spec) in report.specs.iter().enumerate() {
        let has_timed_out = || timed_out.contains(&collapse_white_space(spec.id.text()));
        let kind = match spec.outcome {
            SpecDisposition::Failed if has_timed_out() => ProblemKind::CutShort,
            SpecDisposition::Crashed => ProblemKind::Crash,
            SpecDisposition::CutShort => ProblemKind::CutShort,
            SpecDisposition::Failed if !noted_indexes.contains(&index) => ProblemKind::Failure,
            SpecDisposition::HeldBack if !noted_indexes.contains(&index) => ProblemKind::HeldBack,
            _ => continue,
        };
        problems.push((kind, collapse_white_space(spec.id.text())));
    }
    // After its timeout or an interrupt, a suite skips the remaining specs as if they were not selected.
    let reached_specs = report
        .specs
        .iter()
        .filter(|spec| spec.outcome != SpecDisposition::Unselected || spec.report.num_attempts > 0);
    if reached_specs.count() < target.specs.as_ref().map_or(0, |specs| specs.selected as usize) {
        problems.push((ProblemKind::NoResult, String::new()));
    }
    // The failure reasons that Multibeam adds itself are already in the summary.
    let reasons = report
        .suite
        .special_suite_failure_reasons
        .iter()
        .filter(|reason| !is_multibeam_reason(reason));
    problems.extend(reasons.map(|reason| (ProblemKind::Suite, reason.clone())));
    Ok(problems)
}

/// Checks that a rerun has a result for each expected spec. This is checked after the run, because the specs of a suite
/// on another host cannot be listed in advance.
fn check_rerun(
    results: &RunResults,
    expected: &RerunExpectations,
    notices: &Notices,
) -> Result<Vec<Problem>, Error> {
    let mut problems = expected.problems.clone();
    let mut skipped = BTreeSet::new();
    let mut has_result = false;
    for target in &results.summary.targets {
        let round = results.summary.target_round(target);
        let report = TargetSpecReport::read(results, target)?;
        let list = report.spec_list();
        for name in expected.specs_by_target.get(round.target).into_iter().flatten() {
            let specs: Vec<_> = list
                .resolve(name, NameSource::Tool)
                .into_iter()
                .map(|index| &report.specs[index])
                .collect();
            if specs
                .iter()
                .any(|spec| spec.outcome == SpecDisposition::Passed || spec.outcome.is_failure())
            {
                has_result = true;
            } else if specs.iter().all(|spec| {
                spec.outcome == SpecDisposition::Unselected && spec.report.num_attempts == 0
            }) {
                problems.push(
                    Problem::in_round(ProblemKind::RerunSpecMissing, round).with_subject(name),
                );
            } else if specs.iter().all(|spec| spec.outcome != SpecDisposition::HeldBack) {
                skipped.insert(name.as_str());
            }
        }
    }
    if !skipped.is_empty() {
        notices.warn(format_args!(
            "this run has skipped {}",
            describe_failed_specs(&skipped.into_iter().collect::<Vec<_>>())
        ));
        if !has_result {
            problems.push(Problem::new(ProblemKind::AllSkipped));
        }
    }
    Ok(problems)
}

/// Formats the number of failed specs, followed by the first few names.
pub fn describe_failed_specs(specs: &[&str]) -> String {
    let names: Vec<_> = specs
        .iter()
        .take(MAX_SPECS_IN_MESSAGE)
        .map(|spec| format!("\"{}\"", sanitize_line(spec)))
        .collect();
    let more = if specs.len() > MAX_SPECS_IN_MESSAGE { ", …" } else { "" };
    format!("{}: {}{more}", count(specs.len(), "failed spec"), names.join(", "))
}

#[cfg(test)]
mod tests;

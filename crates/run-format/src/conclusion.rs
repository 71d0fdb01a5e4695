//! Decides whether a job (one invocation of `multibeam run` or `merge`) passes, and with which exit status.
//!
//! The *verdict* is the raw result of the tests. The *conclusion* also considers the *triage*: retries, and the user's
//! list of known failures. All commands and reports get the conclusion from [`Conclusion::new`].

use std::collections::BTreeSet;

use multibeam_model::judgement::{Evidence, Judgement};
use multibeam_model::outcome::Verdict;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_text::count;
use serde::Serialize;

use crate::problem::{Problem, ProblemKind};
use crate::run_json::{RunJson, TargetJson};
use crate::triage::KnownFailureComparison;
use crate::triage::{
    KnownFailureSpec, MAX_FAILURE_REASONS, PassFailTally, Triage, TriageRow, TriageSection,
    UncheckedSkips,
};

/// A run's final result: whether its job passes, why not, and the findings about retries and known failures.
///
/// A job passes only if every selected spec has a result, every suite has finished, and every failure is of a spec
/// listed as a known failure. As JSON, this is the `conclusion` of `--json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Conclusion {
    passed: bool,
    exit_status: u8,
    verdict: Verdict,
    /// The stored triage, plus the problems derived from `run.json`.
    #[serde(flatten)]
    triage: Triage,
    #[serde(skip)]
    has_several_targets: bool,
}

impl Conclusion {
    /// Computes the conclusion from a run's stored summary (`run.json`) and triage.
    pub fn new(run: &RunJson, mut triage: Triage) -> Self {
        let verdict = run.verdict.unwrap_or(Verdict::Incomplete);
        if verdict > Verdict::Failed {
            triage.problems = vec![Problem::new(ProblemKind::Incomplete)];
        } else if triage.problems.iter().all(|problem| problem.kind != ProblemKind::LegacyMessage) {
            triage.problems = all_problems(run, &triage);
        }
        let has_known_failures =
            triage.known_failures.as_ref().is_some_and(|comparison| !comparison.matched.is_empty());
        let specs = match verdict {
            Verdict::Passed => Evidence::Good,
            Verdict::Failed if has_known_failures => Evidence::Good,
            Verdict::Failed => Evidence::Failure,
            Verdict::Incomplete => Evidence::Unfinished,
            Verdict::Environment => Evidence::BrokenEnvironment,
        };
        let problems = triage.problems.iter().map(|problem| problem.kind.evidence());
        let exit_status = problems.chain([specs]).collect::<Judgement>().exit_status();
        let targets: BTreeSet<&str> =
            run.targets.iter().map(|target| run.target_round(target).target).collect();
        if exit_status != 0 {
            triage.test_main_unchecked.clear();
        }
        let mut conclusion = Self {
            passed: exit_status == 0,
            exit_status,
            verdict,
            triage,
            has_several_targets: targets.len() > 1,
        };
        conclusion.triage.known_failures = known_failures_with_summary(&conclusion);
        conclusion
    }

    /// Whether the job passes.
    pub fn has_passed(&self) -> bool {
        self.passed
    }

    /// The exit status of `multibeam run`.
    pub fn exit_status(&self) -> u8 {
        self.exit_status
    }

    /// Whether everything has run, regardless of failures.
    pub fn is_complete(&self) -> bool {
        self.exit_status <= Verdict::Failed.exit_status()
    }

    /// Whether the job passes although specs have failed.
    pub fn has_only_known_failures(&self) -> bool {
        self.passed && self.verdict == Verdict::Failed
    }

    /// Human-readable reasons why the job does not pass.
    pub fn reasons(&self) -> Vec<String> {
        let (failures, others): (Vec<_>, Vec<_>) =
            self.triage.problems.iter().partition(|problem| problem.kind == ProblemKind::Failure);
        let specs: BTreeSet<_> = failures.iter().map(|failure| &failure.subject).collect();
        let unknown_failures_reason = match specs.len() {
            0 => None,
            1 => Some("1 failed spec is not a known failure".to_owned()),
            count => Some(format!("{count} failed specs are not known failures")),
        };
        others
            .iter()
            .map(ToString::to_string)
            .chain(unknown_failures_reason)
            .take(MAX_FAILURE_REASONS)
            .collect()
    }

    /// All problems, and the findings about retries, repeated rounds, and known failures.
    pub fn triage(&self) -> &Triage {
        &self.triage
    }

    /// The findings beyond the verdict, as sections for display.
    pub fn display_sections<'a>(&'a self) -> Vec<TriageSection<'a>> {
        let subject = |spec: &str, target: &str| {
            if self.has_several_targets && !target.is_empty() {
                format!("{spec} (in {target})")
            } else {
                spec.to_owned()
            }
        };
        let tally_row = |tally: &'a PassFailTally| TriageRow {
            finding: tally.finding.clone(),
            subject: subject(&tally.spec, &tally.target),
            reason: "",
            failures: &tally.failures,
        };
        let known_failure_row = |entry: &'a KnownFailureSpec| TriageRow {
            finding: format!("line {}", entry.line),
            subject: subject(&entry.spec, &entry.target),
            reason: &entry.reason,
            failures: &[],
        };
        let section = |title: &str, rows| TriageSection {
            title: title.to_owned(),
            rows,
            remarks: Vec::new(),
        };
        let Triage {
            isolated_retries,
            repeated,
            known_failures,
            test_main_unchecked,
            skips_unchecked,
            ..
        } = &self.triage;
        let mut sections = vec![
            section(
                "Failed specs, retried in isolation",
                isolated_retries.iter().map(tally_row).collect(),
            ),
            section("Failure rates", repeated.iter().map(tally_row).collect()),
        ];
        let differs_from_verdict = self.exit_status != self.verdict.exit_status();
        let reasons = if known_failures.is_some() || differs_from_verdict {
            self.reasons()
        } else {
            Vec::new()
        };
        let failure_remarks = reasons.into_iter().map(|reason| format!("The job fails: {reason}."));
        let pass_remark =
            self.has_only_known_failures().then_some("The job passes: all failures are known.");
        let test_main_remarks = test_main_unchecked.iter().map(|target| {
            format!("Multibeam cannot tell whether a TestMain would fail {target}: a known failure, a stop, or a lost process hides its exit status.")
        });
        let skip_remarks =
            skips_unchecked.iter().map(|UncheckedSkips { target, cluster, specs }| {
                let specs = count(*specs, "skipped spec");
                format!("In {target}, cluster {cluster} could not be asked to run {specs}.")
            });
        let remarks = failure_remarks
            .chain(pass_remark.map(str::to_owned))
            .chain(test_main_remarks)
            .chain(skip_remarks)
            .collect();
        if let Some(known_failures) = known_failures {
            sections.extend([
                section(
                    "Known failures that match no spec",
                    known_failures.unmatched.iter().map(known_failure_row).collect(),
                ),
                section(
                    "Known failures that pass",
                    known_failures.passing.iter().map(known_failure_row).collect(),
                ),
                TriageSection {
                    remarks,
                    ..section(
                        "Known failures",
                        known_failures.matched.iter().map(known_failure_row).collect(),
                    )
                },
            ]);
        } else {
            sections.push(TriageSection { remarks, ..section("Notes on the verdict", Vec::new()) });
        }
        sections.retain(|section| !section.rows.is_empty() || !section.remarks.is_empty());
        sections
    }
}

/// The problems that `run.json` and the triage show, also those of a run that is incomplete.
pub fn all_problems(run: &RunJson, triage: &Triage) -> Vec<Problem> {
    let mut problems: BTreeSet<Problem> = triage.problems.iter().cloned().collect();
    for target in &run.targets {
        problems.extend(target_problems(run, target, triage));
    }
    for target in run.targets.iter().filter(|target| target.may_fail_in_test_main()) {
        let name = run.target_round(target).target;
        if triage.test_main_unchecked.contains(name)
            && problems.iter().all(|problem| problem.target != name)
        {
            let unchecked = Problem::new(ProblemKind::TestMainUnchecked);
            problems.insert(Problem { target: name.to_owned(), ..unchecked });
        }
    }
    problems.into_iter().collect()
}

/// The problems that a target's entry in `run.json` shows, apart from known failures.
fn target_problems(run: &RunJson, target: &TargetJson, triage: &Triage) -> Vec<Problem> {
    let round = run.target_round(target);
    let problem = |kind| Problem::in_round(kind, round);
    let specs = target.specs.clone().unwrap_or_default();
    // A known failure or a stop can hide that Go's `TestMain` failed too. If the triage detects such a masked failure,
    // it has a problem for it, and `run.json` lists a failed process with an empty name. Do not report that process as
    // a second problem.
    let is_masked_failure = |stored_problem: &Problem| {
        stored_problem.is_masked_failure() && stored_problem.target == round.target
    };
    let is_covered_by_triage = triage.problems.iter().any(is_masked_failure)
        && target.failed_processes.iter().all(|failed| failed.process.is_empty());
    let conditions = [
        (specs.failed_suite_nodes > 0, ProblemKind::SuiteNode),
        (!target.failed_processes.is_empty() && !is_covered_by_triage, ProblemKind::Process),
        (specs.lost > 0 || specs.not_run > 0, ProblemKind::NoResult),
    ];
    let mut problems: Vec<_> =
        conditions.into_iter().filter(|(holds, _)| *holds).map(|(_, kind)| problem(kind)).collect();
    if target.verdict != Some(Verdict::Passed) {
        let has_no_visible_cause =
            problems.is_empty() && target.failures.is_empty() && !is_covered_by_triage;
        if let Some(cause) = &target.cause {
            problems.push(problem(ProblemKind::Suite).with_subject(cause.to_string()));
        } else if has_no_visible_cause {
            problems.push(problem(ProblemKind::Suite).with_subject("no spec says why"));
        }
    }
    let known = triage.known_failures.iter().flat_map(|known| &known.matched);
    let known_failures: BTreeSet<_> = known
        .filter(|entry| entry.target == round.target)
        .map(|entry| collapse_white_space(&entry.spec))
        .collect();
    let failed = target.failures.iter().map(|failure| collapse_white_space(&failure.spec));
    problems.extend(
        failed
            .filter(|spec| !known_failures.contains(spec))
            .map(|spec| problem(ProblemKind::Failure).with_subject(spec)),
    );
    problems
}

/// The conclusion's comparison with the known failures, with `only_known_failures` and `job_failure_reasons` filled in.
/// Both are derived values that scripts read.
fn known_failures_with_summary(conclusion: &Conclusion) -> Option<KnownFailureComparison> {
    conclusion.triage().known_failures.clone().map(|comparison| KnownFailureComparison {
        only_known_failures: conclusion.has_only_known_failures(),
        job_failure_reasons: conclusion.reasons(),
        ..comparison
    })
}

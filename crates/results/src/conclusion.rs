//! Whether a job passes. All commands and pages get that from [`Conclusion::new`].

use std::collections::BTreeSet;

use multibeam_model::outcome::Verdict;
use multibeam_model::spec_text::squeeze;
use multibeam_text::count;
use serde::Serialize;

use crate::compat;
use crate::problem::{Kind, Problem};
use crate::run_json::{RunJson, TargetJson};
use crate::triage::{MAX_REASONS, NotedSpec, Row, Section, Tally, Triage, UncheckedSkips};

/// The exit status for wrong input.
const WRONG_INPUT: u8 = 3;

/// What a run comes to: whether its job passes, why not, and what tries and notes have shown.
///
/// A job passes only if every selected spec has a result, every suite has come to its end, and every failure is that
/// of a spec which a note names. As JSON, this is the `conclusion` of `--json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Conclusion {
    passed: bool,
    exit_status: u8,
    verdict: Verdict,
    /// With the problems that the summary shows.
    #[serde(flatten)]
    triage: Triage,
    #[serde(skip)]
    has_several_targets: bool,
}

impl Conclusion {
    /// Draws the conclusion from the stored facts of a run.
    #[doc(hidden)]
    #[must_use]
    pub fn new(run: &RunJson, mut triage: Triage) -> Self {
        let verdict = run.verdict.unwrap_or(Verdict::Incomplete);
        if verdict > Verdict::Failed {
            triage.problems = vec![Problem::new(Kind::Incomplete)];
        } else if triage.problems.iter().all(|problem| problem.kind != Kind::Stated) {
            let shown = run.targets.iter().flat_map(|target| problems_of(run, target, &triage));
            let all: BTreeSet<Problem> = shown.chain(triage.problems.iter().cloned()).collect();
            triage.problems = all.into_iter().collect();
        }
        let has = |kind| triage.problems.iter().any(|problem| problem.kind == kind);
        let has_known = triage.notes.as_ref().is_some_and(|notes| !notes.known.is_empty());
        let has_failed = verdict == Verdict::Failed && !has_known
            || triage.problems.iter().any(|problem| problem.kind != Kind::Inherited);
        let exit_status = match verdict {
            Verdict::Incomplete | Verdict::Environment => verdict.exit_status(),
            _ if has(Kind::JobError) => Verdict::Environment.exit_status(),
            _ if has(Kind::Missing) || has(Kind::AllSkipped) => WRONG_INPUT,
            _ if has(Kind::Unexamined) => Verdict::Incomplete.exit_status(),
            _ if has_failed => Verdict::Failed.exit_status(),
            _ if has(Kind::Inherited) => Verdict::Incomplete.exit_status(),
            _ => Verdict::Passed.exit_status(),
        };
        let targets: BTreeSet<&str> =
            run.targets.iter().map(|target| run.round(target).target).collect();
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
        conclusion.triage.notes = compat::stated_notes(&conclusion);
        conclusion
    }

    /// Whether the job passes.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.passed
    }

    /// The exit status of `multibeam run`.
    #[must_use]
    pub fn exit_status(&self) -> u8 {
        self.exit_status
    }

    /// Whether everything has run, be it passed or failed.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.exit_status <= Verdict::Failed.exit_status()
    }

    /// Whether the job passes although specs have failed.
    #[must_use]
    pub fn has_only_known_failures(&self) -> bool {
        self.passed && self.verdict == Verdict::Failed
    }

    /// Why the job does not pass, for people.
    #[must_use]
    pub fn reasons(&self) -> Vec<String> {
        let (failures, others): (Vec<_>, Vec<_>) =
            self.triage.problems.iter().partition(|problem| problem.kind == Kind::Failure);
        let specs: BTreeSet<_> = failures.iter().map(|failure| &failure.subject).collect();
        let unknown = match specs.len() {
            0 => None,
            1 => Some("1 failed spec is not a known failure".to_owned()),
            count => Some(format!("{count} failed specs are not known failures")),
        };
        others.iter().map(ToString::to_string).chain(unknown).take(MAX_REASONS).collect()
    }

    /// The findings of tries, rounds, and notes, and all problems.
    #[doc(hidden)]
    #[must_use]
    pub fn triage(&self) -> &Triage {
        &self.triage
    }

    /// What it says beyond the verdict, in words.
    #[doc(hidden)]
    #[must_use]
    pub fn sections<'a>(&'a self) -> Vec<Section<'a>> {
        let subject = |spec: &str, target: &str| {
            if self.has_several_targets && !target.is_empty() {
                format!("{spec} (in {target})")
            } else {
                spec.to_owned()
            }
        };
        let counted = |tally: &'a Tally| Row {
            finding: tally.finding.clone(),
            subject: subject(&tally.spec, &tally.target),
            reason: "",
            failures: &tally.failures,
        };
        let noted = |note: &'a NotedSpec| Row {
            finding: format!("line {}", note.line),
            subject: subject(&note.spec, &note.target),
            reason: &note.reason,
            failures: &[],
        };
        let section =
            |title: &str, rows| Section { title: title.to_owned(), rows, remarks: Vec::new() };
        let Triage { alone, repeated, notes, test_main_unchecked, skips_unchecked, .. } =
            &self.triage;
        let mut sections = vec![
            section("Failed specs, retried in isolation", alone.iter().map(counted).collect()),
            section("Failure rates", repeated.iter().map(counted).collect()),
        ];
        let is_surprise = self.exit_status != self.verdict.exit_status();
        let reasons = self.reasons().into_iter().filter(|_| notes.is_some() || is_surprise);
        let fails = reasons.map(|why| format!("The job fails: {why}."));
        let passes =
            self.has_only_known_failures().then_some("The job passes: all failures are known.");
        let doubts = test_main_unchecked.iter().map(|target| {
            format!("Multibeam cannot tell whether a TestMain would fail {target}: a known failure, a stop, or a lost process hides its exit status.")
        });
        let skips = skips_unchecked.iter().map(|UncheckedSkips { target, cluster, specs }| {
            let specs = count(*specs, "skipped spec");
            format!("In {target}, cluster {cluster} could not be asked to run {specs}.")
        });
        let remarks = fails.chain(passes.map(str::to_owned)).chain(doubts).chain(skips).collect();
        if let Some(notes) = notes {
            sections.extend([
                section(
                    "Known failures that match no spec",
                    notes.unmatched.iter().map(noted).collect(),
                ),
                section("Known failures that pass", notes.passing.iter().map(noted).collect()),
                Section {
                    remarks,
                    ..section("Known failures", notes.known.iter().map(noted).collect())
                },
            ]);
        } else {
            sections.push(Section { remarks, ..section("Notes on the verdict", Vec::new()) });
        }
        sections.retain(|section| !section.rows.is_empty() || !section.remarks.is_empty());
        sections
    }
}

/// What the summary of a target shows, apart from known failures.
fn problems_of(run: &RunJson, target: &TargetJson, triage: &Triage) -> Vec<Problem> {
    let round = run.round(target);
    let problem = |kind| Problem::in_round(kind, round);
    let specs = target.specs.clone().unwrap_or_default();
    // The summary has a hidden failure as that of a process without a name.
    let is_hidden = |own: &Problem| own.is_hidden_failure() && own.target == round.target;
    let is_explained = triage.problems.iter().any(is_hidden)
        && target.failed_processes.iter().all(|failed| failed.process.is_empty());
    let counted = [
        (specs.failed_suite_nodes > 0, Kind::SuiteNode),
        (!target.failed_processes.is_empty() && !is_explained, Kind::Process),
        (specs.lost > 0 || specs.not_run > 0, Kind::NoResult),
    ];
    let mut problems: Vec<_> =
        counted.into_iter().filter(|(holds, _)| *holds).map(|(_, kind)| problem(kind)).collect();
    if target.verdict != Some(Verdict::Passed) {
        let is_unexplained = problems.is_empty() && target.failures.is_empty() && !is_explained;
        let cause = target.cause.as_deref().or(is_unexplained.then_some("no spec says why"));
        problems.extend(cause.map(|cause| problem(Kind::Suite).about(cause)));
    }
    let notes = triage.notes.iter().flat_map(|notes| &notes.known);
    let known: BTreeSet<_> =
        notes.filter(|note| note.target == round.target).map(|note| squeeze(&note.spec)).collect();
    let failed = target.failures.iter().map(|failure| squeeze(&failure.spec));
    problems.extend(
        failed.filter(|spec| !known.contains(spec)).map(|spec| problem(Kind::Failure).about(spec)),
    );
    problems
}

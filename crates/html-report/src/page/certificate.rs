//! The section of the HTML report that says whether the results prove conformance.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_html::{Column, Markup, State, badge, html, table, verdict_banner};
use multibeam_reader::{Outcome, TargetRun};
use multibeam_run_format::summary::TargetSummary;
use multibeam_run_format::{Remark, RemarkKind, RunJson};
use multibeam_text::{escape_unprintable, to_sentence};

use super::FailureLinks;
use super::formatting::{count, join_with_and, render_message};
use crate::input::{Certificate, ConformanceAnswer, Problem, ReportInput};

const RUN_NOT_ENDED_MESSAGE: &str = "Not yet. The run has not ended.";
const UNDECIDABLE_MESSAGE: &str = "These results are not enough to decide.";

/// How many violations of each rule are listed.
const MAX_FINDINGS: usize = 100;

const CONFORMANCE_TAG: &str = "[Conformance]";

/// The certification status of a target.
struct TargetCertification<'a> {
    name: &'a str,
    certificate: &'a Certificate,
    /// `None` while the target is still running and nothing has failed.
    answer: Option<ConformanceAnswer>,
    problems: Vec<&'a Problem>,
    /// Why passing results may still not be accepted.
    caveat: Option<String>,
}

/// Whether certification is the purpose of the run, so that this section precedes the failures.
pub(super) fn is_certification_run(run: &ReportInput) -> bool {
    let is_requested = run
        .record()
        .is_some_and(|record| record.requests_certification() && record.rerun_of.is_none());
    is_requested || run.results.targets.iter().zip(&run.certificates).any(ran_most_required_tests)
}

/// Whether more than half of the required tests ran. If their number is unknown, one test suffices.
fn ran_most_required_tests((target, certificate): (&TargetRun, &Option<Certificate>)) -> bool {
    certificate
        .as_ref()
        .is_some_and(|certificate| conformance_results(target).count() * 2 > certificate.required)
}

/// For each conformance test that ran, whether it failed.
pub fn conformance_results(target: &TargetRun) -> impl Iterator<Item = bool> {
    target
        .specs()
        .filter(|test| test.name.contains(CONFORMANCE_TAG))
        .filter_map(|test| test.outcome.failed())
}

/// The answer in one line, for a run that is not meant for certification.
pub(super) fn short_answer(run: &ReportInput) -> Markup {
    let answer = if run.certificates.iter().all(Option::is_none) {
        unverified_answer(run).1
    } else {
        "No. Only some of the required tests ran; `multibeam verify` lists the rest.".to_owned()
    };
    html! { p { "Can this be certified? " (render_message(&answer)) } }
}

/// The details for [`short_answer`].
pub(super) fn short_section(run: &ReportInput, links: &FailureLinks<'_>) -> Markup {
    if run.results.targets.iter().flat_map(conformance_results).next().is_none() {
        // Nothing can prevent the certification of another suite.
        return html! {};
    }
    let certificates = run.certificates.iter().flatten();
    let problems = certificates.flat_map(|certificate| &certificate.problems);
    let names_failed_spec = |problem: &&Problem| {
        problem.findings.iter().any(|finding| links.contains_key(finding.as_str()))
    };
    html! {
        @for problem in problems.filter(names_failed_spec) { (render_problem(None, problem, false, links)) }
        (recorded_obstacles_and_notes(run))
    }
}

/// Renders the full section.
pub(super) fn section(run: &ReportInput, links: &FailureLinks<'_>) -> Markup {
    if run.certificates.iter().all(Option::is_none) {
        let (state, answer) = unverified_answer(run);
        return html! { (verdict_banner(state, &answer)) (recorded_obstacles_and_notes(run)) };
    }
    let empty = empty_certificate();
    let mut targets = Vec::new();
    for (index, (summary, target)) in
        run.summary.targets.iter().zip(&run.results.targets).enumerate()
    {
        let record = run.record().map(|record| (record, &record.targets[index]));
        if !record.is_some_and(|(record, target)| record.has_only_plugins(target)) {
            let caveat = record.and_then(|(_, target)| target.multi_cluster_warning());
            targets.push(target_certification(
                summary,
                target,
                run.certificate(index).unwrap_or(&empty),
                caveat,
            ));
        }
    }
    let (answer, headline) = overall_answer(run, &targets);
    let rows = html! {
        @for TargetCertification { name, certificate, answer, caveat, .. } in &targets {
            tr {
                th.short scope="row" { (escape_unprintable(name)) }
                td { @if caveat.is_some() { (badge(State::Flaky, "no precedent")) } @else { (self::answer_badge(*answer)) } }
                td { (escape_unprintable(&certificate.release)) }
                td.number { (passed_of_required(certificate)) }
            }
        }
    };
    let mut by_list: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (summary, certificate) in run.summary.targets.iter().zip(&run.certificates) {
        let list = certificate.as_ref().map(|certificate| &certificate.test_list);
        if let Some(list) = list.filter(|list| !list.is_empty()) {
            by_list.entry(list).or_default().push(summary.name.clone());
        }
    }
    let columns = [
        Column::Text("Target"),
        Column::Text("Certifiable"),
        Column::Text("Release"),
        Column::Number("Required tests passed"),
    ];
    html! {
        (verdict_banner(answer, &headline))
        @if let [TargetCertification { certificate, .. }] = &targets[..] {
            p { "Required tests passed: " (passed_of_required(certificate)) "." }
        } @else {
            (table("Certification status by target", &columns, &rows))
        }
        @for (list, names) in &by_list {
            p { "The required tests" @if by_list.len() > 1 { " of " (escape_unprintable(&self::join_with_and(names))) } " are from " (escape_unprintable(list)) "." }
        }
        @for caveat in targets.iter().flat_map(|target| &target.caveat) { p { (render_message(&to_sentence(caveat))) } }
        @for TargetCertification { name, problems, .. } in &targets {
            @for (index, problem) in problems.iter().enumerate() {
                (render_problem((targets.len() > 1).then_some(name), problem, index == 0, links))
            }
        }
        (recorded_obstacles_and_notes(run))
    }
}

fn passed_of_required(certificate: &Certificate) -> String {
    match certificate.passed {
        Some(0) if certificate.required == 0 => "none".to_owned(),
        Some(passed) if certificate.required > 0 => format!("{passed} of {}", certificate.required),
        _ => "unknown".to_owned(),
    }
}

/// Determines a target's certification status. While the target is still running, only problems about failed specs are
/// shown, because its result files list the specs that have yet to run as skipped.
fn target_certification<'a>(
    summary: &'a TargetSummary,
    target: &TargetRun,
    certificate: &'a Certificate,
    caveat: Option<String>,
) -> TargetCertification<'a> {
    let has_ended = summary.verdict.is_some();
    let failed: BTreeSet<&String> = target
        .tests
        .iter()
        .filter(|test| test.has_failed() || test.outcome == Outcome::Interrupted)
        .map(|test| &test.name)
        .collect();
    let is_final = |problem: &&Problem| {
        has_ended || problem.findings.iter().any(|finding| failed.contains(finding))
    };
    let answer = (has_ended || !failed.is_empty()).then_some(certificate.answer);
    TargetCertification {
        name: &summary.name,
        certificate,
        answer,
        caveat: if answer == Some(ConformanceAnswer::Yes) { caveat } else { None },
        problems: certificate.problems.iter().filter(is_final).collect(),
    }
}

/// The answer to "Can this be certified?" if no target was verified, because no conformance test ran or there is only a
/// JSON report.
fn unverified_answer(run: &ReportInput) -> (State, String) {
    let failure_flags: Vec<_> = run.results.targets.iter().flat_map(conformance_results).collect();
    let failed = failure_flags.iter().filter(|failed| **failed).count();
    if failed > 0 {
        (State::Failed, format!("No. {} failed.", count(failed, "conformance test")))
    } else if run.summary.verdict.is_none() {
        (State::Running, RUN_NOT_ENDED_MESSAGE.to_owned())
    } else if failure_flags.is_empty() {
        (State::Missing, "No conformance test ran, so there is nothing to certify.".to_owned())
    } else {
        (
            State::Missing,
            format!("{UNDECIDABLE_MESSAGE} Certification needs e2e.log and junit_01.xml."),
        )
    }
}

/// The result for a target in which no conformance test ran.
fn empty_certificate() -> Certificate {
    Certificate {
        answer: ConformanceAnswer::No,
        release: String::new(),
        test_list: String::new(),
        required: 0,
        passed: Some(0),
        problems: Vec::new(),
        listed: BTreeMap::new(),
    }
}

/// The banner state and headline that answer "Can this be certified?" for the whole run. `State::Flaky` is used for a
/// qualified yes.
fn overall_answer(run: &ReportInput, targets: &[TargetCertification<'_>]) -> (State, String) {
    let targets_with = |answer: Option<ConformanceAnswer>| -> Vec<String> {
        let matching = targets.iter().filter(|target| target.answer == answer);
        matching.map(|target| target.name.to_owned()).collect()
    };
    let [yes, unknown, no] =
        [ConformanceAnswer::Yes, ConformanceAnswer::Unknown, ConformanceAnswer::No]
            .map(|answer| targets_with(Some(answer)));
    let unfinished = targets_with(None);
    if yes.len() == targets.len() {
        let is_prevented = run.record().is_some_and(RunJson::has_run_level_blocker);
        let obstacle = if is_prevented {
            "something else prevents certification"
        } else if targets.iter().any(|target| target.caveat.is_some()) {
            "the CNCF has no precedent for results from several clusters"
        } else {
            return (State::Passed, "Yes. All required tests passed.".to_owned());
        };
        return (State::Flaky, format!("All required tests passed, but {obstacle}."));
    }
    if unknown.len() == targets.len() {
        return (State::Missing, UNDECIDABLE_MESSAGE.to_owned());
    }
    if no.len() == targets.len() {
        return (State::Failed, "No.".to_owned());
    }
    if no.is_empty() && unknown.is_empty() {
        return (State::Running, RUN_NOT_ENDED_MESSAGE.to_owned());
    }
    let has_caveat = |name: &String| targets.iter().any(|t| t.name == name && t.caveat.is_some());
    let (without_precedent, yes): (Vec<_>, Vec<_>) = yes.into_iter().partition(has_caveat);
    let mut parts = Vec::new();
    for (prefix, names) in [
        ("Yes for", yes),
        ("No precedent for", without_precedent),
        ("No for", no),
        ("Unknown for", unknown),
        ("Not yet for", unfinished),
    ] {
        if !names.is_empty() {
            parts.push(format!("{prefix} {}", join_with_and(&names)));
        }
    }
    (State::Failed, parts.join(". ") + ".")
}

fn answer_badge(answer: Option<ConformanceAnswer>) -> Markup {
    match answer {
        Some(ConformanceAnswer::Yes) => badge(State::Passed, "yes"),
        Some(ConformanceAnswer::Unknown) => badge(State::Missing, "unknown"),
        Some(ConformanceAnswer::No) => badge(State::Failed, "no"),
        None => badge(State::Running, "not yet"),
    }
}

/// Renders a violated rule. Only a target's first problem is expanded, because the others mostly follow from it.
fn render_problem(
    target: Option<&str>,
    problem: &Problem,
    is_first: bool,
    links: &FailureLinks<'_>,
) -> Markup {
    let finding_count = problem.findings.len();
    html! {
        details open[is_first && problem.counts && finding_count <= 10] {
            summary {
                @if let Some(target) = target { (escape_unprintable(target)) ": " }
                (render_message(&problem.title)) " (" (finding_count) ")"
                @if !problem.counts { span.muted { " does not prevent certification" } }
            }
            ul.problems {
                @for finding in problem.findings.iter().take(MAX_FINDINGS) {
                    li { (linked_finding(finding, links)) }
                }
                @if finding_count > MAX_FINDINGS {
                    li { "and " (finding_count - MAX_FINDINGS) " more; " code { "multibeam verify" } " lists all" }
                }
            }
            @if !problem.advice.is_empty() { p.muted { "What to do: " (render_message(&problem.advice)) } }
        }
    }
}

/// A finding, linked to its details if it names a failed spec.
fn linked_finding(finding: &str, links: &FailureLinks<'_>) -> Markup {
    match links.get(finding) {
        Some(link) => html! { a href=(link) { (escape_unprintable(finding)) } },
        // Backticks in a test name are not markup.
        None if finding.contains(CONFORMANCE_TAG) => html! { (escape_unprintable(finding)) },
        None => render_message(finding),
    }
}

fn describe_remark(remark: &Remark) -> String {
    match remark.kind {
        RemarkKind::NotRequested => {
            "the run was not started with `--mode certified-conformance`".to_owned()
        }
        _ => remark.to_string(),
    }
}

/// The obstacles to certification and the notes for reviewers that `run.json` records.
fn recorded_obstacles_and_notes(run: &ReportInput) -> Markup {
    let Some(summary) = run.record() else { return html! {} };
    let reasons = &summary.for_certificate().not_certifiable;
    html! {
        @if !reasons.is_empty() {
            p { "What prevents certification:" }
            ul.problems { @for reason in reasons { li { (render_message(&describe_remark(reason))) } } }
        }
        @if !summary.notes.is_empty() {
            p { "CNCF reviewers may ask about:" }
            ul.problems { @for note in &summary.notes { li { (render_message(&describe_remark(note))) } } }
        }
    }
}

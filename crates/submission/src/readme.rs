//! Generates the README.md of a conformance submission: how the results were produced, and how to reproduce them.
//!
//! Each statement about the run comes from its summary or its files, and must hold after a stop, a resume, and a merge.
//! The README also lists *lost attempts*: executions of specs that were cut short by the loss of their process, worker,
//! or cluster.

mod instructions;

use std::collections::BTreeSet;
use std::fmt::Write as _;

use multibeam_conformance::catalog::CatalogOrigin;
use multibeam_conformance::log::Component;
use multibeam_conformance::{Evidence, Verdict, VerificationReport};
use multibeam_ginkgo::report::GoTime;

use multibeam_run_format::RemarkKind;
use multibeam_run_format::run_json::{LostAttemptJson, RunJson, SuiteJson, TargetJson};
use multibeam_run_format::summary::{RunState, TargetSummary};
use multibeam_text::markdown::{cell, code, code_block};

use self::instructions::write_run_instructions;
use crate::paths::{strip_directories_from_value, without_directories};
use crate::plan::Submission;

/// The length at which the cause of a lost attempt is truncated. Longer causes end in process output, which the README
/// does not need.
const MAX_CAUSE_CHARS: usize = 200;

/// How many specs of a lost attempt the README names.
const MAX_SPECS_NAMED: usize = 3;

/// The inputs for generating a README.
#[derive(Debug, Clone, Copy)]
pub struct ReadmeInputs<'a> {
    /// The submission.
    pub submission: &'a Submission<'a>,
    /// The run that produced the submission's results.
    pub run: &'a RunJson,
    /// The submission's parsed log and JUnit file.
    pub evidence: &'a Evidence,
}

/// The text of README.md. `is_official` is whether the run took its suite from Kubernetes' own registry.
pub fn render_readme(
    inputs: &ReadmeInputs<'_>,
    verification: &VerificationReport,
    is_official: bool,
) -> String {
    let mut out = String::new();
    let product = &inputs.submission.product;
    let title = format!("{} {}", product.field("name"), product.field("version"));
    let _ = writeln!(
        out,
        "# {} for Kubernetes {}\n",
        escape_markdown(&title),
        inputs.submission.release
    );
    out.push_str(
        "How to reproduce the conformance results in this directory, and how they were \
         produced.\n\n",
    );
    write_result(&mut out, verification);
    let _ = writeln!(out, "## The cluster\n\n{}\n", product.setup.trim_end());
    if let Some(suite) = &inputs.submission.target.suite {
        write_run_instructions(&mut out, inputs, suite, is_official);
        write_run_details(&mut out, inputs, suite);
    }
    write_spec_distribution(&mut out, inputs);
    write_lost_attempts(&mut out, &inputs.submission.target.lost_attempts);
    write_clean_ups(&mut out, inputs);
    out.truncate(out.trim_end().len());
    out.push('\n');
    out
}

fn write_result(out: &mut String, verification: &VerificationReport) {
    let mut verification = verification.clone();
    if let Some(CatalogOrigin::File(path)) = &mut verification.origin {
        *path = format!("the file {}", path.rsplit('/').next().unwrap_or_default());
    }
    let passed = escape_markdown(&verification.describe_passed_tests());
    let _ = writeln!(
        out,
        "## The result\n\nThe tests were run and checked with Multibeam, a runner for Ginkgo suites: {passed}.\n"
    );
    out.push_str(match verification.verdict {
        Verdict::Verified => return,
        Verdict::NotVerified => "These results cannot be used for certification:\n\n",
        Verdict::CouldNotTell => "It is not known whether these results qualify:\n\n",
    });
    for reason in verification.rejection_reasons() {
        let _ = writeln!(out, "- {}", code(&without_directories(&reason)));
    }
    out.push('\n');
}

fn write_run_details(out: &mut String, inputs: &ReadmeInputs<'_>, suite: &SuiteJson) {
    let target = inputs.submission.target;
    out.push_str("## What was run\n\n| | |\n|---|---|\n");
    let mut row = |label: &str, value: String| {
        let _ = writeln!(out, "| {label} | {value} |");
    };
    row("API server in the log", versions(inputs.evidence, Component::ApiServer));
    row("suite", cell(suite.version.as_deref().unwrap_or("unknown")));
    row("SHA-256 of the suite", cell(&suite.digest));
    row("Ginkgo", cell(&suite.ginkgo));
    if !inputs.run.multibeam.is_empty() {
        row("Multibeam in `run.json`", cell(&inputs.run.multibeam));
    }
    row("run and target", format!("{}, {}", cell(&inputs.run.run), cell(&target.name)));
    for (key, value) in &target.labels {
        row(&cell(key), cell(&strip_directories_from_value(value)));
    }
    if let (Some(started), Some(ended)) = (&target.started, &target.ended) {
        let times = format!("{} and {}", format_time(started), format_time(ended));
        row("started and ended", format!("{times}, {} apart", format_elapsed(started, ended)));
    }
    if let Some(specs) = &target.specs {
        let summary =
            TargetSummary::from_run_json(inputs.run, target, RunState::from_run_json(inputs.run));
        let counts = summary.counts.labeled().into_iter().filter(|(_, count)| *count > 0);
        let states: Vec<_> = counts.map(|(label, count)| format!("{count} {label}")).collect();
        let selected = format!("{} in the suite, {} selected", specs.total, specs.selected);
        row("specs", format!("{selected}: {}", states.join(", ")));
    }
    out.push('\n');
}

/// Describes which clusters ran the specs. A session is one Ginkgo run on one cluster.
fn write_spec_distribution(out: &mut String, inputs: &ReadmeInputs<'_>) {
    let target = inputs.submission.target;
    out.push_str("## How the specs were distributed\n\n");
    let is_during_target = |time: &&GoTime| {
        target.started.is_some_and(|started| started.cmp_instant(time).is_lt())
            && target.ended.is_none_or(|ended| time.cmp_instant(&ended).is_lt())
    };
    let resumes: Vec<_> = inputs.run.resumed.iter().filter(is_during_target).collect();
    let sessions = target.sessions.iter().filter(|session| session.reports != Some(0));
    let lost = target.lost_attempts.iter().filter_map(|lost| lost.cluster.as_ref());
    let clusters = sessions.map(|session| &session.cluster).chain(lost);
    let clusters: BTreeSet<_> = clusters.map(|name| code(name)).collect();
    // Another cluster may have had the same name. A note says so, except after a resume with an earlier release.
    let are_names_reliable = resumes.is_empty() && caveats(inputs.run, target).next().is_none();
    let clusters: Vec<_> = clusters.into_iter().collect();
    let _ = match clusters.as_slice() {
        [] => Ok(()),
        [only_cluster] if are_names_reliable => {
            writeln!(out, "All specs ran on one cluster, {only_cluster}.")
        }
        names => {
            writeln!(out, "The suite ran on clusters with these names: {}.", names.join(", "))
        }
    };
    let processes =
        inputs.evidence.parsed_junit().and_then(|(_, junit)| junit.property("ParallelTotal"));
    if let Some((total, _)) = processes {
        let _ =
            writeln!(out, "The number of suite processes in the JUnit file is {}.", code(total));
    }
    out.push_str(
        "Sessions are numbered over all targets of a run. Their reports include those of suite \
         nodes, such as `BeforeSuite`.\n\n| session | cluster | reports | state |\n|---:|---|---:|---|\n",
    );
    for session in &target.sessions {
        let state = match session.lost {
            Some(false) => "closed",
            Some(true) => "lost",
            None => "open",
        };
        let reports = session.reports.map_or("unknown".to_owned(), |reports| reports.to_string());
        let _ = writeln!(
            out,
            "| {} | {} | {reports} | {state} |",
            session.session,
            cell(&session.cluster)
        );
    }
    out.push('\n');
    for resumed in resumes {
        let _ = writeln!(
            out,
            "The run, or a job that was merged into it, was resumed at {}.\n",
            format_time(resumed)
        );
    }
    for note in caveats(inputs.run, target) {
        let _ = writeln!(out, "Note: {}.\n", escape_markdown(&without_directories(note)));
    }
    let summary = inputs.evidence.parsed_log().and_then(|(_, log)| log.summary.as_ref()?.counts);
    if let Some(flaked) = summary.map(|counts| counts.flaked).filter(|flaked| *flaked > 0) {
        let _ = writeln!(out, "Specs that passed only at a later attempt: {flaked}.\n");
    }
}

/// Lists the lost attempts, and the failures that an outage has excused.
fn write_lost_attempts(out: &mut String, lost: &[LostAttemptJson]) {
    out.push_str(
        "## Lost attempts\n\nAn attempt is lost with its process or worker, or if it fails during an \
         outage of its cluster. Its specs may then run again, as they may after a stop, or after \
         skipping themselves on one of several clusters. ",
    );
    if lost.is_empty() {
        return out.push_str("No attempt was lost.\n\n");
    }
    out.push_str(
        "These were lost:\n\n| specs | cluster | cause | last attempt |\n|---|---|---|---|\n",
    );
    for attempt in lost {
        let mut specs: Vec<String> =
            attempt.specs.iter().take(MAX_SPECS_NAMED).map(|spec| cell(spec)).collect();
        if attempt.specs.len() > MAX_SPECS_NAMED {
            specs.push(format!("and {} more", attempt.specs.len() - MAX_SPECS_NAMED));
        }
        let cluster = attempt.cluster.as_deref().map_or("unknown".to_owned(), cell);
        let cause: String =
            without_directories(&attempt.cause).chars().take(MAX_CAUSE_CHARS).collect();
        let is_last = if attempt.last { "yes" } else { "no" };
        let _ =
            writeln!(out, "| {} | {cluster} | {} | {is_last} |", specs.join(", "), cell(&cause));
    }
    out.push('\n');
    for (spec, message) in lost.iter().filter_map(LostAttemptJson::excused_failure) {
        let message = code_block("text", &without_directories(message));
        let _ = writeln!(
            out,
            "{} failed during an outage. Its message, with shortened paths:\n\n{message}",
            code(spec)
        );
    }
}

fn write_clean_ups(out: &mut String, inputs: &ReadmeInputs<'_>) {
    out.push_str("## Clean-ups\n\n");
    let clusters = &inputs.submission.target.clusters;
    let cleaned: Vec<_> =
        inputs.run.cleaned.iter().filter(|cleaned| clusters.contains(&cleaned.cluster)).collect();
    if cleaned.iter().all(|cleaned| cleaned.removed.is_empty()) {
        out.push_str("Multibeam removed nothing that specs had left in the clusters.\n\n");
        return;
    }
    out.push_str(
        "Multibeam cleaned up these clusters after suite processes that had died, of any target of \
         the run:\n\n",
    );
    for cleaned in cleaned {
        for object in &cleaned.removed {
            let _ = writeln!(out, "- {}: {}", code(&cleaned.cluster), code(object));
        }
    }
    out.push('\n');
}

/// The caveats that the run recorded about a target's results. One is omitted: that the required tests were known only
/// from the suite's own list. The results have since been verified again, possibly against a better list.
fn caveats<'a>(run: &'a RunJson, target: &'a TargetJson) -> impl Iterator<Item = &'a str> {
    run.notes
        .iter()
        .filter(|note| note.is_about(target) && note.kind != RemarkKind::RequiredTestsUnknown)
        .map(|note| note.text.as_str())
}

/// All versions of a component in the log.
fn versions(evidence: &Evidence, component: Component) -> String {
    let lines = evidence.parsed_log().map(|(_, log)| log.versions.as_slice()).unwrap_or_default();
    let matching = lines.iter().filter(|line| line.component == component);
    let version_cells: Vec<String> = matching.map(|line| cell(&line.version)).collect();
    if version_cells.is_empty() { "not in the log".to_owned() } else { version_cells.join(", ") }
}

/// A line of text in which all Markdown is escaped.
fn escape_markdown(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if "\\`*_[]<>#|&".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

fn format_time(time: &GoTime) -> String {
    let whole_seconds = GoTime::from_unix(time.to_unix().0, 0);
    whole_seconds.unwrap_or(*time).to_string()
}

fn format_elapsed(from: &GoTime, to: &GoTime) -> String {
    let seconds = (to.to_unix().0 - from.to_unix().0).max(0);
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
    }
}

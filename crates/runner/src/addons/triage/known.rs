//! Known failures: a job passes if notes cover all that went wrong in its run. A note covers only the failure of a spec
//! that ran to its end.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::spec::match_text;
use multibeam_grid::Notes;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_reader::plugins::{is_plugin_test, records};
use multibeam_reader::{Outcome, Role, RunResults};
use multibeam_results::run_json::UNCERTIFIED;
use multibeam_results::triage::{Noted, NotedSpec};
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::count;

use crate::error::Error;
use crate::runs::report_file::ReportFile;

/// How Ginkgo's messages begin for the specs of an Ordered container that a failure has kept from running.
const KEPT_FROM_RUNNING: [&str; 2] =
    ["Spec skipped because an earlier spec", "Spec skipped because a BeforeAll node failed"];

/// Ginkgo's message for the spec that runs when the time of the whole suite is up.
const SUITE_TIMEOUT: &str = "A suite timeout occurred";

/// The error for notes in a certified run.
pub(crate) fn refusal() -> Error {
    Error::input("a certified run takes no --notes: each of its specs has to pass")
        .hint(r"leave out `certified: true`, or select the specs with --focus '\[Conformance\]'")
}

/// Whether a run has asked to be certified. This does not hold for a merged run of several kinds of jobs.
pub(crate) fn is_certified(run: &RunJson) -> bool {
    run.mode.as_ref().is_none_or(|mode| mode.cannot_certify.is_none())
        && !run.not_certifiable.iter().any(|why| why == UNCERTIFIED)
        && run.targets.iter().any(|target| target.suite.is_some())
}

/// Compares the results of a run with notes.
pub(crate) fn judge(found: &RunResults, notes: &Notes) -> Result<Noted, Error> {
    let (run, mut noted) = (&found.summary, Noted::default());
    let (mut passing, mut needed, mut unknown) =
        (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    let mut known = BTreeMap::new();
    for (read, target) in found.read().whole()?.targets.iter().zip(&run.targets) {
        let name = run.round_of(&target.name).0;
        let notes_of = |spec: &str| {
            Vec::from_iter(notes.all_known(spec, name, &target.labels).map(|(line, reason)| {
                NotedSpec { target: name.into(), spec: spec.into(), line, reason: reason.into() }
            }))
        };
        for test in
            read.tests.iter().filter(|test| test.role == Role::Test && !is_plugin_test(&test.name))
        {
            for note in notes_of(&test.name) {
                match test.outcome {
                    Outcome::Passed => drop(passing.entry(note.line).or_insert(note)),
                    Outcome::Skipped => {}
                    _ => drop(needed.insert(note.line)),
                }
            }
        }
        for failure in &target.failures {
            match notes_of(&failure.spec).into_iter().next() {
                Some(note) => drop(known.insert((note.line, name, &failure.spec), note)),
                None => drop(unknown.insert(&failure.spec)),
            }
        }
        let why = beyond_notes(found, target, |spec| !notes_of(spec).is_empty())?;
        noted.not_covered.extend(why.map(|why| format!("in {}, {why}", target.name)));
    }
    noted.known = known.into_values().collect();
    noted.passing = passing.into_values().filter(|note| !needed.contains(&note.line)).collect();
    if !unknown.is_empty() {
        noted.not_covered.push(format!("no note covers {}", count(unknown.len(), "failed spec")));
    }
    if !matches!(run.verdict, Some(Verdict::Passed | Verdict::Failed)) {
        noted.not_covered = vec!["the run is incomplete".to_owned()];
    }
    noted.only_known_failures = noted.not_covered.is_empty() && !noted.known.is_empty();
    Ok(noted)
}

/// What went wrong in a target, and is more than the failure of a spec.
fn beyond_notes(
    found: &RunResults,
    target: &TargetJson,
    is_known: impl Fn(&str) -> bool,
) -> Result<Option<String>, Error> {
    let plugins = records(&found.directory.join(&target.dir))?;
    if let Some(plugin) = plugins.iter().find(|plugin| plugin.verdict != Some(Verdict::Passed)) {
        return Ok(Some(format!("plugin {} did not pass", plugin.name)));
    } else if target.verdict == Some(Verdict::Passed) {
        return Ok(None);
    }
    let specs = target.specs.clone().unwrap_or_default();
    let is_cut_short = |state| matches!(state, SpecState::Interrupted | SpecState::Aborted);
    let troubles = [
        (specs.failed_suite_nodes > 0, "a suite node failed"),
        (!target.failed_processes.is_empty(), "a suite process failed outside of its specs"),
        (specs.lost > 0 || specs.not_run > 0, "not every spec has a result"),
        (
            target.failures.iter().any(|failure| is_cut_short(failure.state)),
            "a spec was interrupted or aborted",
        ),
        (target.failures.is_empty(), "something other than a spec failed"),
    ];
    let trouble = troubles.into_iter().find_map(|(holds, why)| holds.then(|| why.to_owned()));
    if let Some(why) = target.cause.clone().or(trouble) {
        return Ok(Some(why));
    }
    let report = ReportFile::of(&found.directory, target)?;
    let reports = || (0..report.len()).map(|index| report.summary(index));
    // After its timeout or an interrupt, a suite skips the remaining specs as if they were not selected.
    let reached = reports().filter(|spec| spec.is_spec() && !spec.is_unselected()).count();
    if reached < specs.selected as usize
        || reports().any(|spec| spec.failure_message.as_deref() == Some(SUITE_TIMEOUT))
    {
        return Ok(Some("the suite ended early".to_owned()));
    } else if let Some(reason) = report.suite.special_suite_failure_reasons.first() {
        return Ok(Some(format!("the suite failed: {reason}")));
    }
    let unrun = reports().filter(|spec| {
        let message = spec.failure_message.as_deref().unwrap_or_default();
        KEPT_FROM_RUNNING.iter().any(|start| message.starts_with(start))
    });
    let mut unrun = unrun.map(|spec| match_text(&spec.container_texts, &spec.leaf_text));
    Ok(unrun.find(|spec| !is_known(spec)).map(|spec| {
        format!("a failure in its Ordered container kept {spec:?} from running, which has no note")
    }))
}

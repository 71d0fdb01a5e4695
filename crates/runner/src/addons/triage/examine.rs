//! Holds the reports of a run against its notes, and against the earlier failures that it repeats. This only finds
//! facts. [`Conclusion`](multibeam_results::Conclusion) says what they come to.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::compat::{Fate, is_own_reason};
use multibeam_grid::{Note, Notes};
use multibeam_model::compat::Round;
use multibeam_model::known::KnownFailures;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::{SpecList, Writer};
use multibeam_model::spec_text::squeeze;
use multibeam_reader::RunResults;
use multibeam_reader::plugins::records;
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::{Noted, NotedSpec, Triage};
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::{clean, count};
use serde::{Deserialize, Serialize};

use super::repeat;
use super::reported::Reported;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// How many specs a message names.
const MAX_NAMED: usize = 5;

/// What the results of a run are compared with.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Criteria {
    /// The text of the user's notes.
    pub(crate) notes: Option<String>,
    pub(crate) rerun: Option<Expected>,
}

/// What a run of earlier failures has to show.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Expected {
    /// The specs of each target.
    pub(crate) specs: BTreeMap<String, BTreeSet<String>>,
    /// What was known to be wrong before it began.
    pub(crate) problems: Vec<Problem>,
}

impl Criteria {
    /// Whether the verdict alone decides.
    pub(crate) fn is_empty(&self) -> bool {
        self.notes.is_none() && self.rerun.is_none()
    }

    /// The known failures of each target of a run.
    pub(crate) fn known_failures(&self, spec: &RunSpec) -> Result<KnownFailures, Error> {
        let Some(notes) = &self.notes else { return Ok(KnownFailures::default()) };
        let notes = Notes::read(notes, i64::MAX).or_fail(ErrorKind::Input)?;
        let names = |target: &TargetSpec| {
            let name = Round::read(spec.mode.as_ref(), &target.name).target;
            let own = notes.known(&SpecList::default(), name, &target.labels);
            own.into_iter().map(|(note, _)| note.source().1.to_owned()).collect()
        };
        Ok(KnownFailures { by_target: spec.targets.iter().map(names).collect() })
    }
}

/// Whether a run has asked to be certified. This does not hold for a merged run of several kinds of jobs.
pub(crate) fn is_certified(run: &RunJson) -> bool {
    run.asks_for_certificate() && run.targets.iter().any(|target| target.suite.is_some())
}

/// Finds all that needs no further run of a spec.
pub(crate) fn examine(
    found: &RunResults,
    criteria: &Criteria,
    notices: &Notices,
) -> Result<Triage, Error> {
    let mut triage = Triage { repeated: repeat::rates(found)?, ..Triage::default() };
    if let Some(expected) =
        criteria.rerun.as_ref().filter(|_| found.summary.verdict <= Some(Verdict::Failed))
    {
        triage.problems = not_shown(found, expected, notices)?;
    }
    if let Some(notes) = &criteria.notes {
        // Their dates were checked when the run began.
        let notes = Notes::read(notes, i64::MAX).or_fail(ErrorKind::Input)?;
        let noted = compare(found, &notes, &mut triage.problems)?;
        for NotedSpec { line, spec, .. } in &noted.unmatched {
            notices.warn(format_args!(
                "line {line} of the known failures matches no spec: {}",
                clean(spec)
            ));
        }
        triage.notes = Some(noted);
    }
    let has_notes = criteria.notes.is_some();
    triage.test_main_unchecked =
        own_suites(found, |target| may_hide_test_main(&found.summary, target, has_notes))?;
    Ok(triage)
}

/// Whether a job may pass although the exit status of one of a target's processes says nothing about its `TestMain`.
pub(crate) fn may_hide_test_main(run: &RunJson, target: &TargetJson, has_notes: bool) -> bool {
    let may_pass =
        run.verdict == Some(Verdict::Passed) || has_notes && run.verdict == Some(Verdict::Failed);
    let is_undisturbed =
        run.resumed.is_empty() && target.lost_attempts.is_empty() && target.failures.is_empty();
    may_pass && !is_undisturbed
}

/// The names of the wanted targets, except those with Kubernetes' suite. Its `TestMain` checks nothing.
pub(crate) fn own_suites(
    found: &RunResults,
    is_wanted: impl Fn(&TargetJson) -> bool,
) -> Result<BTreeSet<String>, Error> {
    let mut names = BTreeSet::new();
    for target in
        found.summary.targets.iter().filter(|target| target.suite.is_some() && is_wanted(target))
    {
        if Reported::read(found, target)?.suite.suite_description != KUBERNETES_SUITE {
            names.insert(found.summary.round(target).target.to_owned());
        }
    }
    Ok(names)
}

fn compare(found: &RunResults, notes: &Notes, problems: &mut Vec<Problem>) -> Result<Noted, Error> {
    let mut known = BTreeMap::new();
    let mut passing = BTreeMap::new();
    let mut unmatched = BTreeMap::new();
    let mut matched = BTreeSet::new();
    let mut needed = BTreeSet::new();
    for target in &found.summary.targets {
        let round = found.summary.round(target);
        let reported = Reported::read(found, target)?;
        let noted = |note: &Note, spec: &str| NotedSpec {
            target: round.target.to_owned(),
            spec: spec.to_owned(),
            line: note.source().0,
            reason: note.reason.clone(),
        };
        let mut covered = BTreeSet::new();
        for (note, specs) in notes.known(&reported.list(), round.target, &target.labels) {
            let (line, text) = note.source();
            if specs.is_empty() && !reported.specs.is_empty() {
                unmatched.insert(line, NotedSpec { target: String::new(), ..noted(note, text) });
            }
            for at in specs {
                let spec = &reported.specs[at];
                let is_first = covered.insert(at);
                matched.insert(line);
                if spec.fate.is_failure() || spec.report.is_flaked() {
                    needed.insert(line);
                } else if spec.fate == Fate::Passed {
                    passing.entry(line).or_insert_with(|| noted(note, spec.id.text()));
                }
                if spec.fate.is_failure() && is_first {
                    known
                        .insert((line, round.target, spec.id.clone()), noted(note, spec.id.text()));
                }
            }
        }
        let more = beyond_notes(found, target, &reported, &covered)?;
        problems.extend(
            more.into_iter().map(|(kind, subject)| Problem::in_round(kind, round).about(subject)),
        );
    }
    Ok(Noted {
        known: known.into_values().collect(),
        passing: passing.into_values().filter(|note| !needed.contains(&note.line)).collect(),
        unmatched: unmatched.into_values().filter(|note| !matched.contains(&note.line)).collect(),
        ..Noted::default()
    })
}

/// What went wrong in a target, and is more than the failure of a spec that is `covered`.
fn beyond_notes(
    found: &RunResults,
    target: &TargetJson,
    reported: &Reported<'_>,
    covered: &BTreeSet<usize>,
) -> Result<Vec<(Kind, String)>, Error> {
    let plugins = records(&found.directory.join(&target.dir))?.into_iter();
    let plugins = plugins.filter(|plugin| plugin.verdict != Some(Verdict::Passed));
    let mut problems: Vec<_> = plugins.map(|plugin| (Kind::Plugin, plugin.name)).collect();
    if target.verdict != Some(Verdict::Failed) {
        return Ok(problems);
    }
    for (at, spec) in reported.specs.iter().enumerate() {
        let kind = match spec.fate {
            Fate::Crashed => Kind::Crash,
            Fate::CutShort => Kind::CutShort,
            Fate::Failed if !covered.contains(&at) => Kind::Failure,
            Fate::HeldBack if !covered.contains(&at) => Kind::HeldBack,
            _ => continue,
        };
        problems.push((kind, squeeze(spec.id.text())));
    }
    // After its timeout or an interrupt, a suite skips the remaining specs as if they were not selected.
    let reached = reported
        .specs
        .iter()
        .filter(|spec| spec.fate != Fate::Unselected || spec.report.num_attempts > 0);
    if reached.count() < target.specs.as_ref().map_or(0, |specs| specs.selected as usize) {
        problems.push((Kind::NoResult, String::new()));
    }
    // The summary has what Multibeam's own reasons say.
    let reasons =
        reported.suite.special_suite_failure_reasons.iter().filter(|why| !is_own_reason(why));
    problems.extend(reasons.map(|why| (Kind::Suite, why.clone())));
    Ok(problems)
}

/// Checks that a rerun has each of its specs. The suites of pods and services are not known before.
fn not_shown(
    found: &RunResults,
    expected: &Expected,
    notices: &Notices,
) -> Result<Vec<Problem>, Error> {
    let mut problems = expected.problems.clone();
    let mut skipped = BTreeSet::new();
    let mut has_result = false;
    for target in &found.summary.targets {
        let round = found.summary.round(target);
        let reported = Reported::read(found, target)?;
        let list = reported.list();
        for name in expected.specs.get(round.target).into_iter().flatten() {
            let specs: Vec<_> = list
                .resolve(name, Writer::Tool)
                .into_iter()
                .map(|at| &reported.specs[at])
                .collect();
            if specs.iter().any(|spec| spec.fate == Fate::Passed || spec.fate.is_failure()) {
                has_result = true;
            } else if specs
                .iter()
                .all(|spec| spec.fate == Fate::Unselected && spec.report.num_attempts == 0)
            {
                problems.push(Problem::in_round(Kind::Missing, round).about(name));
            } else if specs.iter().all(|spec| spec.fate != Fate::HeldBack) {
                skipped.insert(name.as_str());
            }
        }
    }
    if !skipped.is_empty() {
        notices.warn(format_args!(
            "this run has skipped {}",
            named(&skipped.into_iter().collect::<Vec<_>>())
        ));
        problems.extend((!has_result).then(|| Problem::new(Kind::AllSkipped)));
    }
    Ok(problems)
}

/// The number of some failed specs, and the first of them.
pub(crate) fn named(specs: &[&str]) -> String {
    let names: Vec<_> =
        specs.iter().take(MAX_NAMED).map(|spec| format!("\"{}\"", clean(spec))).collect();
    let more = if specs.len() > MAX_NAMED { ", …" } else { "" };
    format!("{}: {}{more}", count(specs.len(), "failed spec"), names.join(", "))
}

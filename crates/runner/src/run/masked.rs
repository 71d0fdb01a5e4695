//! Looks behind known failures and stops.
//!
//! A process with a failed or interrupted spec exits with 1, whatever its `TestMain` finds afterwards, such as a leak.
//! So before notes or a resume let such a suite pass, the passed specs of those processes have to pass once more.
//! Those of an Ordered container run in their order, without the rest of it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::argv::quote_meta;
use multibeam_ginkgo::catalog::SpecIndex as CatalogIndex;
use multibeam_ginkgo::compat::Fate;
use multibeam_model::compat::Round;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::RunRecord;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::SpecId;
use multibeam_model::spec_text::squeeze;
use multibeam_model::{ClusterId, ProcessId, SessionId, SpecIndex, SpecState, TargetId};
use multibeam_results::problem::{Kind, Problem};
use multibeam_text::count;
use multibeam_worker::agent::host::directory_of;
use multibeam_worker::discover::{DEFAULT_TIMEOUT, may_fail_in_main};
use multibeam_worker::guard::clock::BootMillis;
use multibeam_worker::suite::process::{GuardProgram, Launch, spawn};

use super::again::{Again, focus_on};
use crate::addons::triage::reported::{Reported, Spec};
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Whether a stop may hide a failure of one of these suites.
pub(super) async fn is_possible(spec: &RunSpec) -> bool {
    for target in &spec.targets {
        if may_fail_in_main(Path::new(&target.suite.binary)).await {
            return true;
        }
    }
    false
}

/// Removes the targets whose suite has no `TestMain` that could fail.
pub(super) async fn keep_possible(targets: &mut BTreeSet<String>, spec: &RunSpec) {
    for target in &spec.targets {
        if !may_fail_in_main(Path::new(&target.suite.binary)).await {
            targets.remove(Round::read(spec.mode.as_ref(), &target.name).target);
        }
    }
}

/// What failures and stops have hidden in some targets. An interrupt leaves the run [`Kind::Unexamined`].
pub(super) async fn uncover(
    again: Again<'_>,
    wanted: &BTreeSet<String>,
    record: &RunRecord,
) -> Result<Vec<Problem>, Error> {
    let (kind, cause, folder) = if again.first.summary.verdict == Some(Verdict::Passed) {
        (Kind::MaskedByStop, "a stop", "after-stop")
    } else {
        (Kind::Masked, "a known failure", "without-known")
    };
    let masked = |target: &TargetSpec, how: String| Problem {
        target: target.name.clone(),
        ..Problem::new(kind).about(how)
    };
    let mut problems = Vec::new();
    let mut targets = Vec::new();
    for (id, result) in (0..).map(TargetId).zip(&again.first.summary.targets) {
        let target = again.target(result)?;
        if !wanted.contains(&target.name) {
            continue;
        }
        let reported = Reported::read(again.first, result)?;
        let Neighbours { by_filter, inseparable } = Neighbours::find(&reported, record);
        problems.extend(inseparable.into_iter().map(|text| Problem {
            kind: Kind::Inseparable,
            ..masked(target, format!("{:?}", squeeze(text)))
        }));
        if by_filter.is_empty() && !result.failures.is_empty() {
            let has_passed = tokio::select! {
                has_passed = passes_without_tests(&again, target) => has_passed?,
                () = again.control.end_requested() => return Ok(vec![Problem::new(Kind::Unexamined)]),
            };
            problems.extend(
                (!has_passed)
                    .then(|| masked(target, "its TestMain fails without any test".to_owned())),
            );
        }
        let mut specs = 0;
        for (filter, texts) in by_filter {
            let mut target = target.clone();
            focus_on(&mut target.suite, &reported.suite.suite_description, texts.iter().copied())?;
            if filter.is_some() {
                take(&mut target.suite.args, &["ginkgo.label-filter"]);
                target.suite.label_filter = filter;
            }
            if !targets.contains(&target) {
                specs += texts.len();
                targets.push(target);
            }
        }
        let repeats = repeated_passes(record, id);
        if !repeats.is_empty()
            && let Some(catalog) = again.catalog(target).await?
        {
            for (cluster, passed) in repeats {
                let known = passed.iter().filter(|spec| (spec.0 as usize) < catalog.specs.len());
                let texts = Vec::from_iter(known.map(|of| catalog.full_text(CatalogIndex(of.0))));
                let mut target = TargetSpec { clusters: vec![cluster.0], ..target.clone() };
                let description = &reported.suite.suite_description;
                focus_on(&mut target.suite, description, texts.iter().map(String::as_str))?;
                specs += texts.len();
                targets.push(target);
            }
        }
        if specs > 0 {
            again.notices.info(format_args!(
                "{}: running {} again, because {cause} hides the status of TestMain",
                target.name,
                count(specs, "spec")
            ));
        }
    }
    if targets.is_empty() {
        return Ok(problems);
    }
    let (found, None) = again.run(&targets, Duration::MAX, |_, _| ()).await else {
        return Ok(vec![Problem::new(Kind::Unexamined)]);
    };
    let found = found?;
    for ((target, result), number) in targets.iter().zip(&found.summary.targets).zip(1..) {
        if result.verdict != Some(Verdict::Passed) {
            let dir = again.keep(&found, result, &format!("{folder}-{number}"))?;
            problems.push(masked(target, format!("see {dir}")));
        }
    }
    Ok(problems)
}

/// The texts of the specs that have passed in a process with a failure, or in one that did not come to its end.
#[derive(Default)]
struct Neighbours<'a> {
    /// By the label filter that keeps a failed spec with the same text out. Most need none.
    by_filter: BTreeMap<Option<String>, BTreeSet<&'a str>>,
    /// Those that have both the text and the labels of a failed spec.
    inseparable: BTreeSet<&'a str>,
}

impl<'a> Neighbours<'a> {
    fn find(reported: &'a Reported<'_>, record: &RunRecord) -> Self {
        let process =
            |spec: &Spec<'_>| (spec.session.map(|own| own.session), spec.report.parallel_process);
        let specs = || reported.specs.iter();
        let failed = failed_processes(record).map(|id| (Some(id.session.0), id.number.0.into()));
        let processes: BTreeSet<_> =
            specs().filter(|spec| spec.fate.is_failure()).map(process).chain(failed).collect();
        // A spec that was held back has a note, and may fail too.
        let unwanted = specs().filter(|spec| spec.fate.is_failure() || spec.fate == Fate::HeldBack);
        let unwanted: BTreeSet<_> = unwanted.map(|spec| &spec.id).collect();
        let unwanted_texts: BTreeSet<_> = unwanted.iter().map(|id| id.text()).collect();
        let mut found = Self::default();
        for spec in specs() {
            if spec.fate != Fate::Passed
                || !processes.contains(&process(spec)) && !was_cut_off(spec, record)
            {
                continue;
            }
            let text = spec.id.text();
            if !unwanted_texts.contains(text) {
                found.by_filter.entry(None).or_default().insert(text);
            } else if unwanted.iter().any(|id| id.text() == text && labels(id) == labels(&spec.id))
            {
                found.inseparable.insert(text);
            } else {
                let namesakes = specs().map(|other| &other.id).filter(|id| id.text() == text);
                let filter = label_filter(&spec.id, namesakes);
                found.by_filter.entry(Some(filter)).or_default().insert(text);
            }
        }
        found
    }
}

/// The specs that have passed in a process with a failure, although the report of another attempt counts.
fn repeated_passes(record: &RunRecord, id: TargetId) -> BTreeMap<ClusterId, BTreeSet<SpecIndex>> {
    let failed = BTreeSet::from_iter(failed_processes(record));
    let mut found: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for group in record.targets.get(&id).into_iter().flat_map(|target| target.groups.values()) {
        let best = group.best_reports();
        for attempt in
            group.attempts.iter().filter(|of| of.is_result() && failed.contains(&of.process))
        {
            let passed = attempt.received.values().filter(|report| {
                report.state == SpecState::Passed && best[&report.spec].0.number != attempt.number
            });
            for (cluster, report) in passed.filter_map(|of| Some((record.cluster_of(attempt)?, of)))
            {
                found.entry(cluster).or_default().insert(report.spec);
            }
        }
    }
    found
}

/// The processes with a failed spec, also where another report of that spec counts.
fn failed_processes(record: &RunRecord) -> impl Iterator<Item = ProcessId> {
    record.attempts().filter(|(_, attempt)| attempt.has_failed()).map(|(_, of)| of.process)
}

/// Whether the process of a spec was stopped, cancelled, or lost.
fn was_cut_off(spec: &Spec<'_>, record: &RunRecord) -> bool {
    let session = spec.session.and_then(|own| record.sessions.get(&SessionId(own.session)));
    session.into_iter().flat_map(|session| &session.processes).any(|(id, process)| {
        i64::from(id.number.0) == spec.report.parallel_process && process.ended != Some(true)
    })
}

fn labels(spec: &SpecId) -> BTreeSet<&str> {
    spec.labels().iter().map(String::as_str).collect()
}

/// A filter that selects, among `namesakes`, only the specs with the labels of `wanted`.
fn label_filter<'a>(wanted: &'a SpecId, namesakes: impl Iterator<Item = &'a SpecId>) -> String {
    let own = labels(wanted);
    let all: BTreeSet<_> = namesakes.flat_map(labels).collect();
    // Only a regular expression tells upper case from lower case. A label has no slash.
    let term = |label: &str| {
        format!("{}/^{}$/", if own.contains(label) { "" } else { "!" }, quote_meta(label))
    };
    all.into_iter().map(term).collect::<Vec<_>>().join(" && ")
}

/// Starts a suite so that only its `TestMain` runs.
async fn passes_without_tests(again: &Again<'_>, target: &TargetSpec) -> Result<bool, Error> {
    let guard = GuardProgram::this_program().or_fail(ErrorKind::Environment)?;
    // Its output may have secrets.
    let scratch = tempfile::tempdir().or_fail(ErrorKind::Environment)?;
    let binary = Path::new(&target.suite.binary);
    let mut args = target.suite.args.clone();
    take(&mut args, &["test.run", "report-dir"]);
    let lease = BootMillis::now().after(DEFAULT_TIMEOUT);
    let args = ["-test.run=^$", "-ginkgo.skip=."].map(str::to_owned).into_iter().chain(args);
    let cluster = &again.spec.clusters[target.clusters[0] as usize];
    let mut launch = Launch::new(
        binary,
        &directory_of(&target.suite, binary),
        &scratch.path().join("output"),
        lease,
    )
    .args(args)
    .env("MULTIBEAM_TARGET", &target.name)
    .env("MULTIBEAM_CLUSTER", &cluster.name);
    launch.env.extend(target.suite.env.iter().map(|(name, value)| (name.into(), value.into())));
    // As in a discovery, it gets no cluster.
    let launch = launch.env("MULTIBEAM_DISCOVERY", "1");
    Ok(spawn(&guard, launch).await.or_fail(ErrorKind::Environment)?.wait().await.is_success())
}

//! Detects masked `TestMain` failures.
//!
//! A suite process exits with 1 if a spec fails or is interrupted. That masks any other problem that Go's `TestMain`
//! finds afterwards, such as a leak. The CI job could then pass by mistake, if the failed spec is a known failure or
//! the interrupted run is resumed.
//!
//! To find such problems, this module reruns only the specs that passed in the affected processes, and requires a clean
//! exit. Passed specs of an Ordered container run in their order, without the container's other specs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::argv::quote_meta;
use multibeam_ginkgo::catalog::SpecIndex as CatalogIndex;
use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::RunRecord;
use multibeam_model::round::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::SpecId;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_model::{ClusterId, ProcessId, SessionId, SpecIndex, SpecState, TargetId};
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_runs::triage::first_run::focus_on_specs;
use multibeam_runs::triage::target_report::{ReportedSpec, TargetSpecReport};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_text::count;
use multibeam_worker::agent::host::suite_working_dir;
use multibeam_worker::discover::{DEFAULT_TIMEOUT, may_fail_in_test_main};
use multibeam_worker::guard::clock::BootMillis;
use multibeam_worker::suite::process::{GuardProgram, Launch, spawn};

use super::follow_up::FollowUpRun;

/// Whether any of the run's suites has a `TestMain` that could fail.
pub(super) async fn can_test_main_fail(spec: &RunSpec) -> bool {
    for target in &spec.targets {
        if may_fail_in_test_main(Path::new(&target.suite.binary)).await {
            return true;
        }
    }
    false
}

/// Removes the targets whose suite has no `TestMain` that could fail.
pub(super) async fn retain_if_test_main_can_fail(targets: &mut BTreeSet<String>, spec: &RunSpec) {
    for target in &spec.targets {
        if !may_fail_in_test_main(Path::new(&target.suite.binary)).await {
            targets.remove(Round::parse(spec.mode.as_ref(), &target.name).target);
        }
    }
}

/// Finds the `TestMain` failures that spec failures or stops have masked in the named targets. If the check is
/// interrupted, it returns a [`ProblemKind::TriageUnfinished`] problem, which keeps the job from passing.
pub(super) async fn find_failures(
    follow_up: FollowUpRun<'_>,
    target_names: &BTreeSet<String>,
    record: &RunRecord,
) -> Result<Vec<Problem>, Error> {
    let summary = &follow_up.first_run.results.summary;
    let mut checked = summary
        .targets
        .iter()
        .filter(|target| target_names.contains(summary.target_round(target).target));
    let (kind, cause, dir_prefix) = if checked.all(|target| target.verdict == Some(Verdict::Passed))
    {
        (ProblemKind::MaskedByStop, "a stop or a lost process", "after-stop")
    } else {
        (ProblemKind::MaskedByKnownFailure, "a known failure", "without-known")
    };
    let new_problem = |target: &TargetSpec, detail: String| Problem {
        target: target.name.clone(),
        ..Problem::new(kind).with_subject(detail)
    };
    let mut problems = Vec::new();
    let mut recheck_targets = Vec::new();
    for (id, target_summary) in
        (0..).map(TargetId).zip(&follow_up.first_run.results.summary.targets)
    {
        let target = follow_up.first_run.target_spec(target_summary)?;
        if !target_names.contains(&target.name) {
            continue;
        }
        let target_report = TargetSpecReport::read(follow_up.first_run.results, target_summary)?;
        let SpecsToRecheck { by_filter, inseparable } =
            SpecsToRecheck::find(&target_report, record);
        problems.extend(inseparable.into_iter().map(|text| Problem {
            kind: ProblemKind::Inseparable,
            ..new_problem(target, format!("{:?}", collapse_white_space(text)))
        }));
        if by_filter.is_empty() && !target_summary.failures.is_empty() {
            let has_passed = tokio::select! {
                has_passed = passes_without_tests(&follow_up, target) => has_passed?,
                () = follow_up.control.wait_for_end_request() => return Ok(vec![Problem::new(ProblemKind::TriageUnfinished)]),
            };
            if !has_passed {
                problems
                    .push(new_problem(target, "its TestMain fails without any test".to_owned()));
            }
        }
        let mut spec_count = 0;
        for (filter, texts) in by_filter {
            let mut target = target.clone();
            focus_on_specs(
                &mut target.suite,
                &target_report.suite.suite_description,
                texts.iter().copied(),
            )?;
            if filter.is_some() {
                take_flag_values(&mut target.suite.args, &["ginkgo.label-filter"]);
                target.suite.label_filter = filter;
            }
            if !recheck_targets.contains(&target) {
                spec_count += texts.len();
                recheck_targets.push(target);
            }
        }
        let superseded = superseded_passes(record, id);
        if !superseded.is_empty()
            && let Some(catalog) = follow_up.list_specs(target).await?
        {
            for (cluster, passed) in superseded {
                let in_catalog =
                    passed.iter().filter(|spec| (spec.0 as usize) < catalog.specs.len());
                let texts: Vec<_> =
                    in_catalog.map(|index| catalog.full_text(CatalogIndex(index.0))).collect();
                let mut target = TargetSpec { clusters: vec![cluster.0], ..target.clone() };
                let description = &target_report.suite.suite_description;
                focus_on_specs(&mut target.suite, description, texts.iter().map(String::as_str))?;
                spec_count += texts.len();
                recheck_targets.push(target);
            }
        }
        if spec_count > 0 {
            follow_up.notices.info(format_args!(
                "{}: running {} again, because {cause} hides the status of TestMain",
                target.name,
                count(spec_count, "spec")
            ));
        }
    }
    if recheck_targets.is_empty() {
        return Ok(problems);
    }
    let (results, None) = follow_up.run(&recheck_targets, Duration::MAX, |_| ()).await else {
        return Ok(vec![Problem::new(ProblemKind::TriageUnfinished)]);
    };
    let results = results?;
    for ((target, target_summary), number) in
        recheck_targets.iter().zip(&results.summary.targets).zip(1..)
    {
        if target_summary.verdict != Some(Verdict::Passed) {
            let dir = follow_up.first_run.keep_artifacts(
                &results,
                target_summary,
                &format!("{dir_prefix}-{number}"),
            )?;
            problems.push(new_problem(target, format!("see {dir}")));
        }
    }
    Ok(problems)
}

/// The texts of the specs that passed in a process that had a failure or did not finish.
#[derive(Default)]
struct SpecsToRecheck<'a> {
    /// The spec texts, grouped by the label filter that their rerun needs. The key is usually `None`. A filter is
    /// needed only to exclude a failed spec that has the same text but different labels.
    by_filter: BTreeMap<Option<String>, BTreeSet<&'a str>>,
    /// Specs that no filter can select, because a failed spec has the same text and labels.
    inseparable: BTreeSet<&'a str>,
}

impl<'a> SpecsToRecheck<'a> {
    fn find(target_report: &'a TargetSpecReport<'_>, record: &RunRecord) -> Self {
        let process_key = |spec: &ReportedSpec<'_>| {
            (spec.session.map(|session| session.session), spec.report.parallel_process)
        };
        let specs = || target_report.specs.iter();
        let failed = failed_processes(record).map(|id| (Some(id.session.0), id.number.0.into()));
        let affected_processes: BTreeSet<_> = specs()
            .filter(|spec| spec.outcome.is_failure())
            .map(process_key)
            .chain(failed)
            .collect();
        // A held-back spec was skipped after a failure in its Ordered container. The job can pass only if that spec is
        // listed as a known failure too, so it might fail if it ran. Exclude it like a failed spec.
        let excluded = specs()
            .filter(|spec| spec.outcome.is_failure() || spec.outcome == SpecDisposition::HeldBack);
        let excluded: BTreeSet<_> = excluded.map(|spec| &spec.id).collect();
        let excluded_texts: BTreeSet<_> = excluded.iter().map(|id| id.text()).collect();
        let mut to_recheck = Self::default();
        for spec in specs() {
            if spec.outcome != SpecDisposition::Passed
                || !affected_processes.contains(&process_key(spec))
                    && !was_process_interrupted(spec, record)
            {
                continue;
            }
            let text = spec.id.text();
            if !excluded_texts.contains(text) {
                to_recheck.by_filter.entry(None).or_default().insert(text);
            } else if excluded.iter().any(|id| id.text() == text && labels(id) == labels(&spec.id))
            {
                to_recheck.inseparable.insert(text);
            } else {
                let same_text = specs().map(|other| &other.id).filter(|id| id.text() == text);
                let filter = label_filter(&spec.id, same_text);
                to_recheck.by_filter.entry(Some(filter)).or_default().insert(text);
            }
        }
        to_recheck
    }
}

/// The specs that passed in a process with a failure, by cluster, if the target's report shows a different attempt of
/// the spec. Such passes are found only in `record`.
fn superseded_passes(record: &RunRecord, id: TargetId) -> BTreeMap<ClusterId, BTreeSet<SpecIndex>> {
    let failed: BTreeSet<_> = failed_processes(record).collect();
    let mut by_cluster: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for group in record.targets.get(&id).into_iter().flat_map(|target| target.groups.values()) {
        let best = group.best_reports();
        for attempt in group
            .attempts
            .iter()
            .filter(|entry| entry.counts_as_result() && failed.contains(&entry.process))
        {
            let passed = attempt.received.values().filter(|report| {
                report.state == SpecState::Passed && best[&report.spec].0.number != attempt.number
            });
            for (cluster, report) in
                passed.filter_map(|entry| Some((record.cluster_of(attempt)?, entry)))
            {
                by_cluster.entry(cluster).or_default().insert(report.spec);
            }
        }
    }
    by_cluster
}

/// The processes with a failed spec, even if that spec's final report is from another attempt.
fn failed_processes(record: &RunRecord) -> impl Iterator<Item = ProcessId> {
    record.attempts().filter(|(_, attempt)| attempt.has_failed()).map(|(_, failed)| failed.process)
}

/// Whether the process of a spec was stopped, cancelled, or lost.
fn was_process_interrupted(spec: &ReportedSpec<'_>, record: &RunRecord) -> bool {
    let session = spec.session.and_then(|summary| record.sessions.get(&SessionId(summary.session)));
    session.into_iter().flat_map(|session| &session.processes).any(|(id, process)| {
        i64::from(id.number.0) == spec.report.parallel_process && process.ended != Some(true)
    })
}

fn labels(spec: &SpecId) -> BTreeSet<&str> {
    spec.labels().iter().map(String::as_str).collect()
}

/// A label filter that selects, among `same_text`, only the specs with exactly the labels of `spec`.
fn label_filter<'a>(spec: &'a SpecId, same_text: impl Iterator<Item = &'a SpecId>) -> String {
    let spec_labels = labels(spec);
    let all_labels: BTreeSet<_> = same_text.flat_map(labels).collect();
    // Use `/regex/` terms, because Ginkgo matches plain labels case-insensitively. Labels cannot contain a slash, so
    // the delimiter needs no escaping.
    let term = |label: &str| {
        format!("{}/^{}$/", if spec_labels.contains(label) { "" } else { "!" }, quote_meta(label))
    };
    all_labels.into_iter().map(term).collect::<Vec<_>>().join(" && ")
}

/// Runs only the `TestMain` of a suite, and returns whether it succeeds.
async fn passes_without_tests(
    follow_up: &FollowUpRun<'_>,
    target: &TargetSpec,
) -> Result<bool, Error> {
    let guard = GuardProgram::current_exe().or_fail(ErrorKind::Environment)?;
    // The output may contain secrets, so it stays out of the results.
    let scratch = tempfile::tempdir().or_fail(ErrorKind::Environment)?;
    let binary = Path::new(&target.suite.binary);
    let mut args = target.suite.args.clone();
    take_flag_values(&mut args, &["test.run", "report-dir"]);
    let kill_deadline = BootMillis::now().after(DEFAULT_TIMEOUT);
    let args = ["-test.run=^$", "-ginkgo.skip=."].map(str::to_owned).into_iter().chain(args);
    let cluster = &follow_up.first_run.spec.clusters[target.clusters[0] as usize];
    let mut launch = Launch::new(
        binary,
        &suite_working_dir(&target.suite, binary),
        &scratch.path().join("output"),
        kill_deadline,
    )
    .args(args)
    .env("MULTIBEAM_TARGET", &target.name)
    .env("MULTIBEAM_CLUSTER", &cluster.name);
    launch.env.extend(target.suite.env.iter().map(|(name, value)| (name.into(), value.into())));
    // This variable tells the suite that it has no cluster, as when its specs are listed.
    let launch = launch.env("MULTIBEAM_DISCOVERY", "1");
    Ok(spawn(&guard, launch).await.or_fail(ErrorKind::Environment)?.wait().await.is_success())
}

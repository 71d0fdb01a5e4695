//! Tests that merging gives the same results as an unsharded run, and never passes with missing or invalid shards.

use std::collections::BTreeMap;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::dryrun::Selection;
use multibeam_ginkgo::report::{GoTime, SpecSummary};
use multibeam_ginkgo::spec::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::context::SHARD_LABEL;
use multibeam_run_format::{RunJson, TargetJson};
use proptest::prelude::*;
use serde_json::{Value, from_value, json};

use crate::division::Division;
use crate::merge::{
    Invocation, Job, MergedSummary, Report, drop_earlier_pipelines, group_into_targets,
    join_reports,
};
use crate::record::{DivisionRecord, ShardRecord};
use crate::shard::Shard;
use crate::tests::suite::{catalog, duration, groups};

/// The simulated results of one job.
#[derive(Clone, Debug)]
struct JobOutput {
    job: Job,
    report: Result<Report, String>,
}

/// The line and the state of each spec, sorted.
type States = Vec<(i64, &'static str)>;

fn at(second: i64) -> GoTime {
    GoTime::from_unix(1_800_000_000 + second, 0).unwrap()
}

/// The results of a run of ten seconds in which the specs in these lines fail.
fn run(full_catalog: &Catalog, shard: Option<Shard>, failing: &[u32], second: i64) -> JobOutput {
    let division = Division::of(full_catalog, shard.map_or(1, Shard::count), duration);
    let shard_catalog = shard.map_or_else(
        || full_catalog.clone(),
        |shard| division.catalog_for_shard(full_catalog, shard),
    );
    let mut specs = shard_catalog.specs.clone();
    specs.sort_by_key(|spec| !spec.is_selected());
    let (mut reports, mut states, mut failures) = (Vec::new(), BTreeMap::new(), Vec::new());
    for spec in specs {
        let state = match spec.selection {
            Selection::Selected if failing.contains(&spec.location.line) => "failed",
            Selection::Selected => "passed",
            Selection::Skipped => "skipped",
            Selection::Pending => "pending",
        };
        *states.entry(state).or_insert(0) += u32::from(spec.is_selected());
        failures.extend((state == "failed").then(|| json!({"spec": spec.leaf, "state": state})));
        let location = json!({"LineNumber": spec.location.line});
        let report = json!({"LeafNodeType": "It", "LeafNodeText": spec.leaf, "LeafNodeLocation": location, "State": state});
        reports.push(from_value::<SpecSummary>(report).unwrap());
    }
    states.retain(|_, count| *count > 0);
    let verdict = if failures.is_empty() { "passed" } else { "failed" };
    let (id, started, ended) =
        (format!("r{second}-{}", shard.map_or(0, Shard::number)), at(second), at(second + 10));
    let labels = BTreeMap::from_iter(shard.map(|shard| (SHARD_LABEL, shard)));
    let target = json!({
        "name": "t", "dir": "t", "labels": labels, "clusters": ["kind"], "verdict": verdict, "started": started,
        "ended": ended, "failures": failures, "lostAttempts": [],
        "suite": {"digest": shard_catalog.suite_digest, "catalogDigest": "c", "ginkgo": "2.28.3", "arguments": shard_catalog.arguments},
        "specs": {
            "total": shard_catalog.specs.len(), "selected": shard_catalog.selected_spec_count(), "states": states, "lost": 0, "notRun": 0,
            "failedSuiteNodes": 0,
        },
        "sessions": [{"session": 0, "cluster": "kind", "lost": false, "reports": shard_catalog.selected_spec_count()}],
    });
    let summary = json!({
        "format": 1, "run": id, "name": "n", "started": started, "ended": ended, "resumed": [], "verdict": verdict,
        "notCertifiable": Vec::from_iter(shard.map(|shard| format!("t: {}", multibeam_run_format::Remark::shard(shard)))),
        "seed": 1, "matrixJunit": false, "cleaned": [], "targets": [target],
    });
    let divided = json!({"suite": shard_catalog.suite_digest, "clusterVersion": "v1.36.2", "division": division});
    let record = shard.map_or(Value::Null, |shard| json!({
        "format": 1, "run": id, "name": "n", "started": started, "shard": shard, "pipeline": "7",
        "targets": [{"name": "t", "labels": {}, "divided": divided}],
    }));
    let suite = json!({
        "SuiteSucceeded": verdict == "passed", "StartTime": started, "EndTime": ended, "PreRunStats": shard_catalog.pre_run_stats,
    });
    let (record, summary) = (from_value(record).unwrap(), Ok(from_value(summary).unwrap()));
    let report = Ok(Report { suite: from_value(suite).unwrap(), specs: reports });
    JobOutput {
        job: Job { record, summary, timeline: Default::default(), plugins: Default::default() },
        report,
    }
}

fn shards(full_catalog: &Catalog, count: u32, failing: &[u32]) -> Vec<JobOutput> {
    Shard::all(count)
        .map(|shard| run(full_catalog, Some(shard), failing, shard.number().into()))
        .collect()
}

/// The merged run, and the specs in the report of its last target.
fn merge(outputs: &[JobOutput]) -> (RunJson, States) {
    let jobs = Vec::from_iter(outputs.iter().map(|output| output.job.clone()));
    let mut targets = group_into_targets(&jobs, &vec![Invocation::default(); jobs.len()]);
    // Without its shard.json, a job still has its pipeline in expected.json.
    let pipeline = |job: &Job| job.record.as_ref().map_or(Some("7".into()), |r| r.pipeline.clone());
    let pipelines: Vec<_> = jobs.iter().map(pipeline).collect();
    drop_earlier_pipelines(&mut targets, &pipelines);
    let (mut summary, mut states) = (MergedSummary::new("merged", &targets).unwrap(), Vec::new());
    for target in &targets {
        let reports =
            Vec::from_iter(target.parts.iter().map(|part| outputs[part.job].report.clone()));
        let joined = join_reports(target, &reports);
        let passed = joined.suite.as_ref().is_some_and(|suite| suite.suite_succeeded);
        assert_eq!(passed, joined.verdict == Verdict::Passed);
        states = Vec::from_iter(joined.entries.iter().map(|entry| {
            let spec = &reports[entry.part].as_ref().unwrap().specs[entry.position];
            (spec.line, if entry.substitute.is_some() { "not run" } else { spec.state.as_str() })
        }));
        summary.add(target, &joined);
    }
    states.sort_unstable();
    (summary.run, states)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn shards_in_any_order_give_the_specs_and_states_of_one_run(
        groups in groups(),
        order in (1..7_usize).prop_flat_map(|count| Just(Vec::from_iter(0..count)).prop_shuffle()),
        failing in proptest::collection::vec(0..90_u32, 0..3),
    ) {
        let whole = catalog(&groups);
        let one = run(&whole, None, &failing, 0);
        let mut expected: States = one.report.as_ref().unwrap().specs.iter().map(|spec| (spec.line, spec.state.as_str())).collect();
        expected.sort_unstable();
        let all = shards(&whole, order.len() as u32, &failing);
        let (merged, states) = merge(&Vec::from_iter(order.iter().map(|at| all[*at].clone())));
        prop_assert_eq!(&states, &expected);
        prop_assert_eq!(&merged, &merge(&all).0);
        let summary = one.job.summary.as_ref().unwrap();
        prop_assert_eq!((merged.verdict, &merged.targets[0].specs), (summary.verdict, &summary.targets[0].specs));
        prop_assert_eq!(merged.not_certifiable.is_empty(), merged.verdict == Some(Verdict::Passed));
        prop_assert_eq!(merge(&[one]).1, expected);
    }

    #[test]
    fn without_any_one_shard_the_run_is_incomplete(groups in groups(), count in 2..7_u32, gone in any::<prop::sample::Index>()) {
        let whole = catalog(&groups);
        let mut all = shards(&whole, count, &[]);
        let mut gone = all.remove(gone.index(all.len()));
        let (merged, states) = merge(&all);
        prop_assert_eq!(merged.verdict, Some(Verdict::Incomplete));
        prop_assert_eq!(merged.targets[0].cause.as_ref().map(ToString::to_string), Some(format!("shard {} is missing", gone.record().shard)));
        prop_assert!(states.iter().map(|(line, _)| *line).eq(0..whole.specs.len() as i64));
        let not_run = states.iter().filter(|(_, state)| *state == "not run").count() as u32;
        prop_assert_eq!(not_run, gone.target().specs.as_ref().unwrap().selected);
        prop_assert_eq!(merged.targets[0].specs.as_ref().unwrap().not_run, not_run);
    }
}

impl JobOutput {
    fn record(&mut self) -> &mut ShardRecord {
        self.job.record.as_mut().unwrap()
    }

    fn divided(&mut self) -> &mut DivisionRecord {
        self.record().targets[0].divided.as_mut().unwrap()
    }

    fn summary(&mut self) -> &mut RunJson {
        self.job.summary.as_mut().unwrap()
    }

    fn target(&mut self) -> &mut TargetJson {
        &mut self.summary().targets[0]
    }

    fn report(&mut self) -> &mut Report {
        self.report.as_mut().unwrap()
    }

    /// Makes the first spec look as if it had not been selected, also in the summary.
    fn forget_a_result(&mut self) {
        self.report().specs[0].state = SpecState::Skipped;
        *self.target().specs.as_mut().unwrap().states.values_mut().next().unwrap() -= 1;
    }

    fn label(&mut self, value: &str) {
        self.record().targets[0].labels.insert("cni".to_owned(), value.to_owned());
    }
}

/// A suite of this many parallel specs.
fn suite(specs: u32) -> Catalog {
    catalog(&Vec::from_iter((0..specs).map(|number| (false, vec![(number, Selection::Selected)]))))
}

fn third_shard(full_catalog: &Catalog, failing: &[u32], second: i64) -> JobOutput {
    run(full_catalog, Some("3/3".parse().unwrap()), failing, second)
}

#[test]
fn a_truncated_or_unrelated_shard_is_reported() {
    type Corruption = fn(&mut JobOutput);
    let cases: &[(&str, Corruption)] = &[
        ("SHA-256 other, not abc", |shard| {
            *shard = third_shard(&Catalog { suite_digest: "other".into(), ..suite(12) }, &[], 3)
        }),
        ("selects other specs (11, not 12)", |shard| *shard = third_shard(&suite(11), &[], 3)),
        ("expected one of 3 shards", |shard| {
            *shard = run(&suite(12), Some("3/4".parse().unwrap()), &[], 3)
        }),
        ("expected one of 3 shards", |shard| *shard = run(&suite(12), None, &[], 3)),
        ("other durations (f00, not built-in)", |shard| {
            shard.record().durations = Some("f00".into())
        }),
        ("in another way", |shard| {
            shard.divided().division = Division::of(&suite(12), 3, |_| Default::default())
        }),
        ("version v1.36.1, not v1.36.2", |shard| {
            shard.divided().cluster_version = Some("v1.36.1".into())
        }),
        ("pipeline 6, not in 7", |shard| {
            shard.record().pipeline = Some("6".into());
            shard.record().started = at(0);
        }),
        ("no pipeline, not in 7", |shard| shard.record().pipeline = None),
        ("belongs to target v1.35.0: its cluster has the version v1.35.0", |shard| {
            shard.record().targets[0].name = "v1.35.0".into();
            shard.divided().cluster_version = Some("v1.35.0".into());
        }),
        ("its shard.json is missing", |shard| shard.job.record = None),
        ("killed", |shard| shard.job.summary = Err("killed".into())),
        ("cut", |shard| shard.report = Err("cut".into())),
        ("does not belong to its shard.json", |shard| shard.summary().run = "other".into()),
        ("does not belong to its run.json", |shard| shard.report().suite.start_time = at(99)),
        ("does not belong to its run.json", |shard| {
            shard.report().specs[0].state = SpecState::Failed
        }),
        ("has 11 specs, not 12", |shard| drop(shard.report().specs.remove(0))),
        ("has not divided", |shard| shard.record().targets[0].divided = None),
        ("has no result for a spec", JobOutput::forget_a_result),
        ("too many results", |shard| {
            shard.report().specs[11] = SpecSummary {
                state: SpecState::Skipped,
                num_attempts: 1,
                ..shard.report().specs[0].clone()
            }
        }),
        ("not its own", |shard| shard.report().specs[11].num_attempts = 1),
        ("for another reason", |shard| shard.summary().verdict = None),
        ("it has not ended", |shard| shard.target().verdict = None),
        ("the run was stopped", |shard| {
            (shard.target().verdict, shard.target().cause) =
                (Some(Verdict::Incomplete), Some(multibeam_run_format::summary::HaltCause::Stopped))
        }),
        ("has skipped itself in shard 3/3", |shard| {
            shard
                .report()
                .suite
                .special_suite_failure_reasons
                .push("Suite skipped in BeforeSuite".into());
        }),
    ];
    let good = shards(&suite(12), 3, &[]);
    assert_eq!(merge(&good).0.verdict, Some(Verdict::Passed));
    for (expected, corrupt) in cases {
        let mut outputs = good.clone();
        corrupt(&mut outputs[2]);
        let target = merge(&outputs).0.targets.remove(0);
        let cause = target.cause.unwrap().to_string();
        assert!(cause.contains(expected) && cause.contains("run r3-"), "{expected}: {cause}");
        assert_eq!(target.verdict, Some(Verdict::Incomplete), "{expected}");
    }
}

#[test]
fn the_newer_result_of_a_retried_job_counts() {
    let (full_catalog, all_lines) = (suite(12), Vec::from_iter(0..12));
    let merge_with_retry = |first_failures: &[u32], retry: JobOutput| {
        let mut outputs = shards(&full_catalog, 3, &[]);
        outputs[2] = third_shard(&full_catalog, first_failures, 3);
        outputs.insert(0, retry);
        merge(&outputs).0
    };
    let passed_on_retry = merge_with_retry(&all_lines, third_shard(&full_catalog, &[], 60));
    assert_eq!(passed_on_retry.verdict, Some(Verdict::Passed));
    assert_eq!(
        passed_on_retry.notes[1].to_string(),
        "t: shard 3/3 (run r60-3) repeats run r3-3, which ended as failed and does not count"
    );
    assert_eq!(
        merge_with_retry(&[], third_shard(&full_catalog, &all_lines, 60)).verdict,
        Some(Verdict::Failed)
    );
    assert_eq!(
        merge_with_retry(&[], third_shard(&full_catalog, &[], 3)).notes.len(),
        1,
        "a copy is no repetition"
    );

    let mut killed = third_shard(&full_catalog, &[], 60);
    (killed.job.summary, killed.record().targets[0].divided) = (Err("killed".into()), None);
    assert_eq!(merge_with_retry(&[], killed).verdict, Some(Verdict::Incomplete));

    let mut renamed = third_shard(&full_catalog, &[], 60);
    renamed.record().name = "other".into();
    for (retry, expected) in [
        (third_shard(&full_catalog, &[], 5), "at the same time"),
        (third_shard(&suite(11), &[], 60), "other specs"),
        (renamed, "the name other"),
    ] {
        let target = merge_with_retry(&all_lines, retry).targets.remove(0);
        assert_eq!(target.verdict, Some(Verdict::Incomplete), "{expected}");
        assert!(target.cause.unwrap().to_string().contains(expected), "{expected}");
    }
}

#[test]
fn a_whole_run_of_other_specs_does_not_replace_a_failed_one() {
    let (merged, _) = merge(&[run(&suite(12), None, &[0], 0), run(&suite(3), None, &[], 60)]);
    assert_eq!(merged.verdict, Some(Verdict::Incomplete));
}

#[test]
fn a_matrix_is_sorted_into_targets() {
    let mut outputs = Vec::new();
    for (cni, failing) in [("calico", &[][..]), ("cilium/1.20", &[4])] {
        let mut cell = shards(&suite(12), 2, failing);
        cell.iter_mut().for_each(|output| output.label(cni));
        outputs.extend(cell);
    }
    let (merged, _) = merge(&outputs);
    let actual = Vec::from_iter(
        merged.targets.iter().map(|target| (&*target.name, &*target.dir, target.verdict.unwrap())),
    );
    assert_eq!(
        actual,
        [
            ("t-calico", "t-calico", Verdict::Passed),
            ("t-cilium/1.20", "t-cilium-1.20", Verdict::Failed)
        ]
    );
    let sessions = Vec::from_iter(
        merged.targets[1].sessions.iter().map(|session| (session.session, &*session.cluster)),
    );
    assert_eq!(sessions, [(2, "t-cilium-1.20-kind-shard-1"), (3, "t-cilium-1.20-kind-shard-2")]);
    assert_eq!(
        serde_json::json!(merged)["notCertifiable"],
        serde_json::json!(["t-cilium/1.20: failed"])
    );
}

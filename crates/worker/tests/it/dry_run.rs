//! Tests that spec discovery, which runs no suite nodes, agrees with Ginkgo's dry runs.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};

use bytes::Bytes;
use multibeam_fixtures::suites::{NEWEST, VERSIONS, WITH_COMMAND, built};
use multibeam_ginkgo::argv::SuiteOptions;
use multibeam_ginkgo::catalog::{Catalog, CatalogInputs};
use multibeam_ginkgo::dryrun::{DryRun, PlannedSpec};
use multibeam_ginkgo::probe::{ListedSpec, ProbeOutcome};
use multibeam_ginkgo::protocol::Request;
use multibeam_ginkgo::serial::{AdjacentSpecPairs, StablePairSearch};
use multibeam_ginkgo::spec::SpecHeader;
use multibeam_worker::discover::{DiscoverOptions, discover};
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::common::guard;

/// Variables that select what the suites do in their own code.
const BEHAVIOR_VARIABLES: [&str; 2] = ["REPORTING_CODE", "QUIRK"];

fn options(suite: &Path, seed: i64, options: SuiteOptions, dir: &TempDir) -> DiscoverOptions {
    DiscoverOptions {
        suite: suite.into(),
        options,
        seed,
        env: Vec::new(),
        directory: dir.path().into(),
        cache: dir.path().join("cache"),
        timeout: std::time::Duration::from_secs(300),
        allow_programmatic_focus: true,
    }
}

/// Does a dry run of a suite.
fn dry_run(options: &DiscoverOptions, seed_offset: i64) -> DryRun {
    let report = options.directory.join("dry-run.json");
    let seed = options.seed + seed_offset;
    let args = match seed_offset {
        0 => options.options.dry_run_args(report.to_str().unwrap(), seed),
        _ => options.options.shuffled().dry_run_args(report.to_str().unwrap(), seed),
    };
    let mut suite = Command::new(&options.suite);
    let env = options
        .env
        .iter()
        .filter(|(name, _)| BEHAVIOR_VARIABLES.iter().any(|variable| name == variable));
    suite.args(args).current_dir(&options.directory).envs(env.cloned());
    suite.stdout(Stdio::null()).stderr(Stdio::null());
    suite.status().unwrap();
    DryRun::parse(&Bytes::from(std::fs::read(report).unwrap())).unwrap()
}

fn headers(specs: &[PlannedSpec]) -> impl Iterator<Item = &SpecHeader> {
    specs.iter().map(|spec| &spec.header)
}

/// The catalog of the same groups, made from dry runs.
fn catalog_from_dry_runs(options: &DiscoverOptions, discovered: &Catalog) -> Catalog {
    let listed = dry_run(options, 0);
    let listed_spec = |index: &multibeam_ginkgo::catalog::SpecIndex| ListedSpec {
        header: listed.specs[index.0 as usize].header.clone(),
        raw: Bytes::new(),
        selected: discovered.spec(*index).is_selected(),
        questions: 0,
    };
    let mut serial: Vec<_> = discovered.serial_groups.iter().flatten().collect();
    serial.sort();
    let serial: Vec<ListedSpec> = serial.into_iter().map(listed_spec).collect();
    let Ok(Request::SuiteWillBegin(suite)) =
        Request::parse("POST", "/suite-will-begin", Bytes::from("{}"))
    else {
        panic!("a suite report is one");
    };
    let mut stable_pairs =
        AdjacentSpecPairs::of(serial.iter().map(|listed_spec| &listed_spec.header));
    stable_pairs.intersect(&AdjacentSpecPairs::of(headers(&listed.specs)));
    let mut stable_pairs = StablePairSearch::new(stable_pairs);
    if serial.iter().filter(|listed_spec| listed_spec.selected).count() > 1 {
        while let Some(seed_offset) = stable_pairs.next_order_number() {
            stable_pairs.retain_adjacent_in(&AdjacentSpecPairs::of(headers(
                &dry_run(options, seed_offset).specs,
            )));
        }
    }
    let parallel =
        discovered.groups.iter().map(|group| group.iter().map(listed_spec).collect()).collect();
    let probe = ProbeOutcome { parallel, serial, suite };
    let catalog = Catalog::from_discovery(CatalogInputs {
        suite_digest: discovered.suite_digest.clone(),
        arguments: options.options.identifying_args(options.seed),
        seed: options.seed,
        ginkgo: listed.suite.ginkgo.with_exact(discovered.ginkgo.exact),
        suite_version: discovered.suite_version.clone(),
        required_tests: discovered.required_tests.clone(),
        own_settings: discovered.own_settings.clone(),
        dry_run: &listed,
        probe: &probe,
        lasting: &stable_pairs.pairs(),
    });
    Catalog { may_fail_in_test_main: discovered.may_fail_in_test_main, ..catalog.unwrap() }
}

/// Discovers a suite, and checks that none of its nodes runs.
async fn discover_suite(
    version: &str,
    name: &str,
    seed: i64,
    settings: SuiteOptions,
) -> (Catalog, Case) {
    discover_configured_suite(version, name, seed, settings, "").await
}

/// Like [`discover_suite`], with `code` selecting settings that the suite applies in its own code.
async fn discover_configured_suite(
    version: &str,
    name: &str,
    seed: i64,
    settings: SuiteOptions,
    code: &'static str,
) -> (Catalog, Case) {
    let dir = tempfile::tempdir().unwrap();
    let trace_file = dir.path().join("told");
    let mut options = options(&built(version, name), seed, settings, &dir);
    let trace_variables = ["MULTIBEAM_TRACE", "REPORTING_TO", "QUIRK_ONCE"];
    options.env = trace_variables.map(|name| (name.into(), trace_file.clone().into())).into();
    options.env.extend(BEHAVIOR_VARIABLES.map(|name| (name.into(), code.into())));
    let discovered = discover(&guard(), &options)
        .await
        .unwrap_or_else(|error| panic!("{version} {name}: {error}"));
    let lines = std::fs::read_to_string(&trace_file).unwrap_or_default();
    for line in lines.lines() {
        assert_eq!(line, "start, MULTIBEAM_DISCOVERY=1", "{version} {name} {code}: {lines}");
    }
    for file in std::fs::read_dir(dir.path()).unwrap() {
        let name = file.unwrap().file_name();
        assert!(name == "cache" || name == "told" && !lines.is_empty(), "{code}: {name:?}");
    }
    (discovered.catalog, Case { options, _dir: dir })
}

/// A suite, and how to do a dry run of it.
struct Case {
    options: DiscoverOptions,
    _dir: TempDir,
}

/// Runs tests concurrently, because they spend half of their time waiting.
async fn run_concurrently(
    cases: impl IntoIterator<Item = impl Future<Output = ()> + Send + 'static>,
) {
    let mut running = JoinSet::new();
    for case in cases {
        if running.len() == 4 {
            running.join_next().await.unwrap().unwrap();
        }
        running.spawn(case);
    }
    while let Some(ended) = running.join_next().await {
        ended.unwrap();
    }
}

/// Workers of several versions compare catalogs byte by byte, and runs are resumed with them.
#[tokio::test(flavor = "multi_thread")]
async fn slow_a_catalog_is_byte_for_byte_that_of_dry_runs() {
    let suites = [
        ("zoo.test", false),
        ("zoo.test", true),
        ("zoo-focused.test", true),
        ("shaped.test", false),
        ("reporting.test", false),
        ("reporting.test", true),
        ("quirks.test", true),
    ];
    let built = VERSIONS.into_iter().flat_map(|version| {
        suites.into_iter().map(move |(name, randomize_all)| (version, name, randomize_all))
    });
    let built =
        built.filter(|(version, name, _)| *name != "quirks.test" || WITH_COMMAND.contains(version));
    let others = [("frozen", "frozen.test", false)];
    let cases =
        built.chain(others).zip(1..).map(|((version, name, randomize_all), seed)| async move {
            let settings = SuiteOptions { randomize_all, ..SuiteOptions::default() };
            let (discovered, case) = discover_suite(version, name, seed, settings).await;
            let expected = catalog_from_dry_runs(&case.options, &discovered);
            assert!(discovered.to_json() == expected.to_json(), "{version} {name} {seed}");
        });
    run_concurrently(cases).await;
}

/// The source line on which a container of the reporting suite starts.
fn line_of(container: &str) -> usize {
    let source = include_str!("../../../../tests/suites/reporting/reporting_test.go");
    let name = format!("(\"{container}\"");
    1 + source.lines().position(|line| line.contains(&name)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_selection_is_that_of_a_dry_run() {
    let focus = [&[][..], &["one|first"], &["^Reporting suite reports", "third$"]];
    let skip = [&[][..], &["twice"], &["tw", "in(ner| any)"]];
    let label = [None, Some("a || size: isSubsetOf {big}"), Some("!(a || /^d$/)")];
    let twice_to_any = format!("{}-{}", line_of("reports twice"), line_of("in any order"));
    let file = [
        vec![],
        vec![format!("--ginkgo.focus-file=reporting_test.go:{twice_to_any}")],
        vec![
            format!("--ginkgo.skip-file=rep.*go:{}", line_of("the inner container")),
            "--ginkgo.skip-file=other".to_owned(),
        ],
    ];
    let strings = |texts: &[&str]| texts.iter().map(ToString::to_string).collect();
    let cases = (0..27).map(|number| {
        // Every combination of any two of the four filters occurs.
        let (a, b, c) = (number % 3, number / 3 % 3, number / 9);
        let settings = SuiteOptions {
            focus: strings(focus[a]),
            skip: strings(skip[b]),
            label_filter: label[c].map(str::to_owned),
            args: file[(a + b + c) % 3].clone(),
            ..SuiteOptions::default()
        };
        let version = NEWEST;
        async move {
            let (discovered, case) = discover_suite(version, "reporting.test", 1, settings).await;
            let expected = dry_run(&case.options, 0);
            let expected: Vec<_> = expected.specs.iter().map(PlannedSpec::selection).collect();
            let discovered: Vec<_> = discovered.specs.iter().map(|spec| spec.selection).collect();
            assert_eq!(discovered, expected, "{:?}", case.options.options);
        }
    });
    run_concurrently(cases).await;
}

/// A suite does not get flags that would make it write reports.
#[tokio::test]
async fn slow_a_suite_writes_no_report_during_discovery() {
    let reports = tempfile::tempdir().unwrap();
    let path = reports.path().display();
    let args = vec![format!("--report-dir={path}"), format!("--test.coverprofile={path}/cover")];
    let settings = SuiteOptions { args, ..SuiteOptions::default() };
    discover_suite(NEWEST, "reporting.test", 1, settings).await;
    assert_eq!(std::fs::read_dir(reports.path()).unwrap().count(), 0);
}

/// Settings in a suite's own code take precedence.
#[tokio::test(flavor = "multi_thread")]
async fn slow_suites_that_configure_themselves_are_discovered_correctly() {
    let codes = [
        "shuffled",
        "unshuffled",
        "seed",
        "shuffled seed",
        "unshuffled seed",
        "filter",
        "uncaptured filter",
        "swapped filter",
        "strict",
    ];
    let cases = codes.into_iter().flat_map(|code| [(code, false), (code, true)]);
    let cases = cases.map(|(code, randomize_all)| {
        let version = NEWEST;
        async move {
            let settings = SuiteOptions { randomize_all, ..SuiteOptions::default() };
            let (discovered, case) =
                discover_configured_suite(version, "reporting.test", 1, settings, code).await;
            let expected = catalog_from_dry_runs(&case.options, &discovered);
            assert!(discovered.to_json() == expected.to_json(), "{code} {randomize_all}");
        }
    });
    run_concurrently(cases).await;
    discover_configured_suite(NEWEST, "reporting.test", 1, SuiteOptions::default(), "reports")
        .await;
}

/// Only the newest releases report priorities. Without these, the order of a run with one process is not
/// known.
#[tokio::test(flavor = "multi_thread")]
async fn slow_specs_with_priorities_are_found() {
    for version in WITH_COMMAND {
        let settings = SuiteOptions { randomize_all: true, ..SuiteOptions::default() };
        let (discovered, case) =
            discover_configured_suite(version, "quirks.test", 1, settings, "priority").await;
        let keys = |specs: &mut dyn Iterator<Item = String>| specs.collect::<BTreeSet<_>>();
        let listed = dry_run(&case.options, 0);
        assert_eq!(
            keys(&mut discovered.specs.iter().map(|spec| spec.key().to_string())),
            keys(&mut headers(&listed.specs).map(|spec| spec.key().to_string())),
            "{version}"
        );
        let leaves = |group: &Vec<_>| -> Vec<&str> {
            group.iter().map(|index| discovered.spec(*index).leaf.as_str()).collect()
        };
        let groups: Vec<Vec<&str>> = discovered.serial_groups.iter().map(leaves).collect();
        // Other specs with consecutive priorities may also be kept together.
        assert!(groups.contains(&vec!["step 1", "step 2", "step 3"]), "{version}: {groups:?}");
        assert!(groups.len() >= 5, "{version}: {groups:?}");
        if version == NEWEST {
            assert!(
                discovered.to_json() == catalog_from_dry_runs(&case.options, &discovered).to_json()
            );
        }
    }
}

/// As in Kubernetes v1.36. Otherwise workers that discover the suite in different ways take it for different suites.
#[tokio::test(flavor = "multi_thread")]
async fn slow_specs_with_a_priority_have_the_order_of_a_dry_run() {
    let settings = SuiteOptions { randomize_all: true, ..SuiteOptions::default() };
    let (discovered, case) =
        discover_configured_suite("2.28.0", "quirks.test", 1, settings, "slow-first").await;
    assert!(
        discovered.specs[..12].iter().all(|spec| spec.labels.iter().any(|label| label == "Slow"))
    );
    assert!(discovered.to_json() == catalog_from_dry_runs(&case.options, &discovered).to_json());
}

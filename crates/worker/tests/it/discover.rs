//! Discovery of real suites, built with every available Ginkgo version, and of files that are not suites.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use multibeam_fixtures::suites::{NEWEST, VERSIONS, built};
use multibeam_ginkgo::argv::SuiteOptions;
use multibeam_ginkgo::dryrun::{DryRun, Selection};
use multibeam_ginkgo::reorder::predict_discovery;
use multibeam_ginkgo::version::Version;
use multibeam_worker::discover::{
    DiscoverError, DiscoverOptions, Discovery, discover, inspect, warm_discovery_cache,
};
use tempfile::TempDir;

use crate::common::guard;

fn options(suite: &Path, dir: &TempDir) -> DiscoverOptions {
    DiscoverOptions {
        suite: suite.into(),
        options: SuiteOptions::default(),
        seed: 42,
        env: Vec::new(),
        directory: dir.path().into(),
        cache: dir.path().join("cache"),
        timeout: Duration::from_secs(300),
        allow_programmatic_focus: false,
    }
}

/// Makes the shaped suite large enough to be cached. The additional specs are not selected.
fn large_suite_options(suite: &Path, dir: &TempDir) -> DiscoverOptions {
    DiscoverOptions { env: vec![("SHAPED_EXTRA".into(), "600".into())], ..options(suite, dir) }
}

/// A script that starts the shaped suite after these commands.
fn wrapped(dir: &TempDir, commands: &str) -> PathBuf {
    let shaped = built(NEWEST, "shaped.test");
    let script = dir.path().join("wrapped.test");
    std::fs::write(&script, format!("#!/bin/sh\n{commands}\nexec '{}' \"$@\"\n", shaped.display()))
        .unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    script
}

/// The files in the cache, without the suite's digest, which is only kept for a suite that is not brand new.
fn discovery_files(options: &DiscoverOptions) -> Vec<PathBuf> {
    let files = std::fs::read_dir(&options.cache).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| !path.ends_with("last-suite.json")).collect()
}

async fn discover_or_reuse(options: &DiscoverOptions) -> Result<Discovery, DiscoverError> {
    discover(&guard(), options).await
}

async fn discovery_error(suite: &Path) -> DiscoverError {
    let dir = tempfile::tempdir().unwrap();
    discover_or_reuse(&options(suite, &dir)).await.unwrap_err()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_finds_the_zoo_of_every_version() {
    for version in VERSIONS {
        let dir = tempfile::tempdir().unwrap();
        let options = options(&built(version, "zoo.test"), &dir);
        let discovery =
            discover_or_reuse(&options).await.unwrap_or_else(|error| panic!("{version}: {error}"));
        let catalog = &discovery.catalog;
        assert_eq!(catalog.ginkgo.exact, Version::parse(version), "{version}");
        assert_eq!(catalog.suite_version, None, "{version}");
        assert_eq!(catalog.required_tests, [], "{version}");
        assert!(!discovery.cached && !catalog.programmatic_focus, "{version}");

        let spec_indexes: Vec<_> =
            catalog.groups.iter().chain(&catalog.serial_groups).flatten().copied().collect();
        let unique: BTreeSet<_> = spec_indexes.iter().collect();
        assert_eq!((spec_indexes.len(), unique.len()), (catalog.specs.len(), catalog.specs.len()));
        assert!(catalog.groups.iter().any(|group| group.len() > 1), "Ordered containers");
        assert!(catalog.serial_groups.len() > 1, "{version}");
        assert!(catalog.specs.iter().any(|spec| spec.ordinal > 0), "duplicated names");
        assert!(catalog.specs.iter().any(|spec| spec.selection == Selection::Pending));
        // The probe finds the same serial specs that newer Ginkgo versions label as such.
        if Version::parse(version).unwrap() >= Version::new(2, 22, 0) {
            for spec in &catalog.specs {
                let labelled = spec.labels.iter().any(|label| label == "Serial");
                assert_eq!(spec.is_serial(), labelled, "{version}: {}", spec.key());
            }
        }
        let dry_run =
            DryRun::parse(&Bytes::from(std::fs::read(&discovery.dry_run).unwrap())).unwrap();
        assert_eq!(dry_run.specs.len(), catalog.specs.len());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_shaped_suite_of_every_version_is_discovered_and_cached() {
    for version in VERSIONS {
        let dir = tempfile::tempdir().unwrap();
        let mut options = large_suite_options(&built(version, "shaped.test"), &dir);
        options.options.args = vec!["--provider=local".into(), "--report-dir=/nowhere".into()];
        let discovery =
            discover_or_reuse(&options).await.unwrap_or_else(|error| panic!("{version}: {error}"));
        let catalog = &discovery.catalog;
        assert!(catalog.suite_version.as_ref().is_some_and(|version| version.starts_with("v1.")));
        assert_eq!(catalog.suite_digest.len(), 64);
        assert_eq!(catalog.required_tests.len(), 402, "{version}");
        assert!(catalog.serial_groups.len() > 1, "{version}");

        let again = discover_or_reuse(&options).await.unwrap();
        assert!(again.cached);
        assert_eq!(again.catalog, discovery.catalog);
        assert_eq!(again.dry_run, discovery.dry_run);

        // With another seed the specs are the same, but their order is not.
        options.seed = 43;
        let other = discover_or_reuse(&options).await.unwrap();
        assert!(!other.cached, "the first time, the suite is started to compare");
        let texts = |discovery: &Discovery| -> BTreeSet<_> {
            discovery.catalog.specs.iter().map(|spec| spec.key()).collect()
        };
        assert_eq!(texts(&other), texts(&discovery));
        assert_ne!(other.catalog.specs, discovery.catalog.specs);
        assert_eq!(
            discovery_files(&options).len(),
            5,
            "two files for each discovery, one for their seeds, no temporary ones"
        );
    }
}

fn report_of(discovery: &Discovery) -> Bytes {
    std::fs::read(&discovery.dry_run).unwrap().into()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_order_with_another_seed_can_be_computed() {
    let zoos = VERSIONS.into_iter().map(|version| (version, "zoo.test"));
    for (version, name) in zoos.chain([(NEWEST, "shaped.test")]) {
        let dir = tempfile::tempdir().unwrap();
        let mut options = options(&built(version, name), &dir);
        options.options.randomize_all = true;
        let baseline = discover_or_reuse(&options).await.unwrap();
        for seed in [3, i64::from(i32::MAX)] {
            options.seed = seed;
            let (catalog, report) =
                predict_discovery(&baseline.catalog, &report_of(&baseline), &options.options, seed)
                    .unwrap();
            let discovery = discover_or_reuse(&options).await.unwrap();
            assert!(!discovery.cached, "a small suite is always listed");
            let catalog = multibeam_ginkgo::catalog::Catalog {
                may_fail_in_test_main: discovery.catalog.may_fail_in_test_main,
                ..catalog
            };
            assert!(catalog.to_json() == discovery.catalog.to_json(), "{version} {name}");
            let keys = |report: &Bytes| -> Vec<_> {
                let specs = DryRun::parse(report).unwrap().specs;
                specs.iter().map(|spec| (spec.header.key(), spec.selection())).collect()
            };
            assert_eq!(keys(&report), keys(&report_of(&discovery)));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_new_filter_needs_no_listing_unless_the_suite_disagrees() {
    let dir = tempfile::tempdir().unwrap();
    // This is the Ginkgo of Kubernetes v1.36, whose priorities have to be inferred.
    let mut options = large_suite_options(&built("2.28.0", "shaped.test"), &dir);
    let cases: [(&[&str], &[&str], _, _); 9] = [
        (&["sig-node"], &[], Some("!Serial"), false),
        (&["(?i)dns", r"\[Serial\]"], &["Daemon", "taint"], None, true),
        (&[], &["sig-(node|apps)"], None, true),
        (&[], &[], Some("serial"), true),
        (&["sig-apps"], &["Daemon"], Some("!(Slow, Serial)"), true),
        (&[], &[], Some("/^S/ && Feature: isEmpty"), true),
        // Only in Rust is this an intersection of classes.
        (&["sig-cli|sig-[a&&b]pps"], &[], None, false),
        (&[], &[], Some("/Slow|S[e&&x]rial/"), false),
        (&[r"\Q[sig-auth]\E"], &[], None, false),
    ];
    for (number, (focus, skip, labels, is_cached)) in cases.into_iter().enumerate() {
        let owned = |patterns: &[&str]| patterns.iter().map(ToString::to_string).collect();
        (options.options.focus, options.options.skip) = (owned(focus), owned(skip));
        options.options.label_filter = labels.map(str::to_owned);
        let discovery = discover_or_reuse(&options).await.unwrap();
        assert_eq!(discovery.cached, is_cached, "{focus:?} {labels:?}");
        if is_cached {
            let uncached =
                DiscoverOptions { cache: dir.path().join(number.to_string()), ..options.clone() };
            let uncached = discover_or_reuse(&uncached).await.unwrap();
            assert!(discovery.catalog == uncached.catalog, "{focus:?} {labels:?}");
            let [discovery, uncached] = [discovery, uncached]
                .map(|discovery| DryRun::parse(&report_of(&discovery)).unwrap().suite);
            assert_eq!(discovery, uncached);
        }
    }
}

/// Comparing the spec orders of two seeds shows whether the order can be computed for other seeds.
#[tokio::test(flavor = "multi_thread")]
async fn slow_the_third_seed_of_a_large_suite_needs_no_listing() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = large_suite_options(&built(NEWEST, "shaped.test"), &dir);
    for (seed, is_cached) in [(1, false), (2, false), (3, true)] {
        options.seed = seed;
        assert_eq!(discover_or_reuse(&options).await.unwrap().cached, is_cached, "{seed}");
    }
    let elsewhere = DiscoverOptions { cache: dir.path().join("new"), ..options.clone() };
    assert!(
        discover_or_reuse(&options).await.unwrap().catalog
            == discover_or_reuse(&elsewhere).await.unwrap().catalog
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_second_seed_needs_no_listing_after_cache_warming() {
    let dir = tempfile::tempdir().unwrap();
    let counted = wrapped(&dir, "case $* in *parallel.total=0*) ;; *) echo >> starts ;; esac");
    let count = || std::fs::read_to_string(dir.path().join("starts")).unwrap().lines().count();
    let binary = inspect(&counted).await.unwrap();
    let small = options(&counted, &dir);
    assert!(!discover_or_reuse(&small).await.unwrap().cached);
    let before = count();
    warm_discovery_cache(&guard(), &small, &binary).await.unwrap();
    assert_eq!(count(), before, "a small suite is not remembered");

    let mut options = large_suite_options(&counted, &dir);
    assert!(!discover_or_reuse(&options).await.unwrap().cached);
    let first = count() - before;
    warm_discovery_cache(&guard(), &options, &binary).await.unwrap();
    assert_eq!(count(), before + 2 * first, "it is started as for a discovery");
    for seed in [1, 7] {
        options.seed = seed;
        assert!(discover_or_reuse(&options).await.unwrap().cached, "{seed}");
    }
    warm_discovery_cache(&guard(), &options, &binary).await.unwrap();
    assert_eq!(count(), before + 2 * first + 2, "one short start for each");
}

#[tokio::test]
async fn slow_a_cached_list_is_validated_against_the_suite() {
    let dir = tempfile::tempdir().unwrap();
    let options = options(&wrapped(&dir, "export SHAPED_EXTRA=$(cat extra)"), &dir);
    for (extra, is_cached) in [(600, false), (600, true), (601, false), (601, true)] {
        std::fs::write(dir.path().join("extra"), extra.to_string()).unwrap();
        let discovery = discover_or_reuse(&options).await.unwrap();
        assert_eq!((discovery.catalog.specs.len(), discovery.cached), (402 + extra, is_cached));
    }
}

#[tokio::test]
async fn slow_a_suite_whose_order_cannot_be_computed_is_started_for_every_seed() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = large_suite_options(&built(NEWEST, "shaped.test"), &dir);
    let first = discover_or_reuse(&options).await.unwrap();
    // As if the suite had been different with the first seed.
    let version = first.catalog.suite_version.unwrap();
    let files = std::fs::read_dir(&options.cache).unwrap().map(|file| file.unwrap().path());
    let entry = files.into_iter().find(|path| path.to_string_lossy().ends_with(".catalog.json"));
    let entry = entry.unwrap();
    let text = std::fs::read_to_string(&entry).unwrap();
    assert!(text.contains(&version));
    std::fs::write(&entry, text.replace(&version, "v1.0.0")).unwrap();
    for seed in [43, 44, 45] {
        options.seed = seed;
        let discovery = discover_or_reuse(&options).await.unwrap();
        assert!(!discovery.cached, "{seed}");
        assert_eq!(discovery.catalog.suite_version.as_ref(), Some(&version));
    }
}

#[tokio::test]
async fn slow_damaged_caches_are_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let options = large_suite_options(&built(NEWEST, "shaped.test"), &dir);
    let discovery = discover_or_reuse(&options).await.unwrap();
    let files = discovery_files(&options);
    assert_eq!(files.len(), 3);
    for file in files.into_iter().filter(|file| !file.to_string_lossy().ends_with(".seeds.json")) {
        let whole = std::fs::read(&file).unwrap();
        let half = &whole[..whole.len() / 2];
        let other_format =
            String::from_utf8_lossy(&whole).replacen("\"format\":2", "\"format\":9", 1);
        for damaged in [half, b"", other_format.as_bytes()] {
            if damaged == whole {
                continue;
            }
            std::fs::write(&file, damaged).unwrap();
            let again = discover_or_reuse(&options).await.unwrap();
            assert!(!again.cached, "{}", file.display());
            assert_eq!(again.catalog, discovery.catalog);
            assert!(discover_or_reuse(&options).await.unwrap().cached);
        }
    }
}

#[tokio::test]
async fn slow_the_catalog_reflects_the_suites_filters() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(&built(NEWEST, "zoo.test"), &dir);
    options.options.skip = vec!["Dangerous".into(), "hostile".into()];
    options.options.label_filter = Some("!red".into());
    options.options.randomize_all = true;
    let discovery = discover_or_reuse(&options).await.unwrap();
    let catalog = &discovery.catalog;
    assert_eq!(catalog.filters.skip, ["Dangerous", "hostile"]);
    assert_eq!(catalog.filters.label_filter, "!red");
    assert!(catalog.randomize_all);
    assert_eq!(catalog.selected_spec_count(), catalog.pre_run_stats.specs_that_will_run as usize);
    assert!(catalog.selected_groups().count() < catalog.groups.len());
    for spec in catalog.specs.iter().filter(|spec| spec.is_selected()) {
        assert!(!spec.match_text().contains("Dangerous"));
        assert!(!spec.labels.contains(&"red".to_owned()));
    }
}

#[tokio::test]
async fn slow_errors_name_files_that_are_not_suites() {
    let dir = tempfile::tempdir().unwrap();
    assert!(matches!(discovery_error(Path::new("/no/such")).await, DiscoverError::NotFound { .. }));
    assert!(matches!(discovery_error(dir.path()).await, DiscoverError::NotAFile { .. }));

    let text = dir.path().join("text");
    std::fs::write(&text, "just words\n").unwrap();
    assert!(matches!(discovery_error(&text).await, DiscoverError::NotExecutable { .. }));
    std::fs::set_permissions(&text, std::fs::Permissions::from_mode(0o755)).unwrap();
    assert!(matches!(discovery_error(&text).await, DiscoverError::NotGinkgo { .. }));

    let script = dir.path().join("script");
    std::fs::write(&script, "#!/bin/sh\necho a script ran; exit 3\n").unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let error = discovery_error(&script).await.to_string();
    assert!(error.contains("exit status 3") && error.contains("a script ran"), "{error}");
    for program in ["/bin/true", "/bin/ls", "/bin/cat", "/bin/sleep", "/bin/echo"] {
        let error = discovery_error(Path::new(program)).await;
        assert!(matches!(error, DiscoverError::NotGinkgo { .. }), "{program}: {error}");
    }
}

#[tokio::test]
async fn slow_a_ginkgo_v1_suite_gets_a_specific_error() {
    let error = discovery_error(&built("v1", "v1.test")).await;
    assert!(matches!(error, DiscoverError::GinkgoV1 { .. }), "{error}");
}

#[tokio::test]
async fn slow_programmatic_focus_is_refused_unless_allowed() {
    for version in VERSIONS {
        let dir = tempfile::tempdir().unwrap();
        let mut options = options(&built(version, "zoo-focused.test"), &dir);
        for _ in 0..2 {
            let error = discover_or_reuse(&options).await.unwrap_err();
            assert!(matches!(error, DiscoverError::ProgrammaticFocus { .. }), "{version}: {error}");
        }
        options.allow_programmatic_focus = true;
        let discovery = discover_or_reuse(&options).await.unwrap();
        assert!(discovery.catalog.programmatic_focus);
        assert!(discovery.catalog.selected_spec_count() < discovery.catalog.specs.len());
    }
}

#[tokio::test]
async fn slow_a_selection_of_nothing_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(&built(NEWEST, "zoo.test"), &dir);
    options.options.focus = vec!["no spec is called this".into()];
    let error = discover_or_reuse(&options).await.unwrap_err();
    assert!(matches!(error, DiscoverError::NothingSelected { total, .. } if total > 50), "{error}");
}

#[tokio::test]
async fn slow_a_suite_that_refuses_its_arguments_says_why() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(&built(NEWEST, "zoo.test"), &dir);
    options.options.args = vec!["--no-such-flag=1".into()];
    let error = discover_or_reuse(&options).await.unwrap_err();
    assert!(matches!(error, DiscoverError::DryRunFailed { .. }), "{error}");
    assert!(error.to_string().contains("no-such-flag"), "{error}");
    options.options.args = vec!["--ginkgo.seed=1".into()];
    assert!(matches!(discover_or_reuse(&options).await.unwrap_err(), DiscoverError::Arguments(_)));

    options.options.args = Vec::new();
    options.options.label_filter = Some("(((".into());
    let error = discover_or_reuse(&options).await.unwrap_err();
    assert!(matches!(error, DiscoverError::DryRunFailed { .. }), "{error}");
    let text = error.to_string();
    assert!(text.contains("Syntax Error Parsing Label Filter\n  (((\n"), "{text:?}");
}

#[tokio::test]
async fn slow_a_suite_that_hangs_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let script = dir.path().join("hang");
    std::fs::write(&script, "#!/bin/sh\necho waiting; while :; do sleep 1; done\n").unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let mut options = options(&script, &dir);
    options.timeout = Duration::from_millis(500);
    let error = discover_or_reuse(&options).await.unwrap_err();
    assert!(matches!(error, DiscoverError::TimedOut { .. }), "{error}");
    assert!(error.to_string().contains("waiting"), "{error}");
}

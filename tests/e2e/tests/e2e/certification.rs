//! Certifying a vendor's fork of Kubernetes: all outputs agree, and submissions are accurate.

use multibeam_e2e::{ProgramOutput, Results};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::lab::Lab;
use crate::support::system::System;
use crate::support::vendor::{Build, Change, Halfway, Vendor, tests_of};

const CERTIFIABLE: &str = "the results can be used for certification";
const NOT_CERTIFIABLE: &str = "the results cannot be used for certification";

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

fn certify(vendor: &Vendor, build: &Build) -> (ProgramOutput, Results) {
    vendor.run(&vendor.file(&[("metal", build)]), &[])
}

#[test]
fn slow_a_fork_that_lacks_a_test_is_reported_before_the_run_and_refused_everywhere() {
    let (vendor, mut fork) = (Vendor::new(), Build::new(37, 1, "+acme.1"));
    let removed_test = fork.tests.remove(0);
    let (output, results) = certify(&vendor, &fork);
    let output = output.expect(0);
    assert_has(
        &output.stderr,
        &format!("lacks 1 of the 462 tests in the built-in list of v1.37: {removed_test}"),
    );
    assert_has(&output.stdout, &format!("metal: {NOT_CERTIFIABLE}"));
    let html = results.read("index.html");
    assert_has(&html, "461 of 462");
    assert_has(&html, "The required tests are from the built-in list of v1.37.");
    let _ = vendor.0.run(["verify".as_ref(), results.path().as_os_str()]).expect(1);
    assert_has(&vendor.bundle(&[]).expect(1).stdout, &format!("missing: {removed_test}"));
    let overruled = vendor.bundle(&["--suite", "build-0-0/e2e.test"]).expect(1);
    assert_has(&overruled.stderr, "--suite is ignored");
    let _ = vendor.bundle(&["--force"]).expect(0);
    assert_has(&vendor.readme(37), "These results cannot be used for certification");
}

#[test]
fn a_backport_may_drop_the_tests_that_its_branch_has_dropped() {
    let vendor = Vendor::new();
    let fork = Build { tests: tests_of(36, 5), ..Build::new(36, 4, "+acme.1") };
    let (output, results) = certify(&vendor, &fork);
    assert!(!output.stderr.contains("cannot be used"), "{}", output.stderr);
    assert_has(
        &output.stdout,
        &format!("metal: {CERTIFIABLE}\n  443 of 443 required tests passed"),
    );
    assert_eq!(vendor.status(&results)["certified"], true);
    let _ = vendor.bundle(&[]).expect(0);
    assert_has(&vendor.verify_elsewhere(&["bundle"]).expect(0).stdout, "warning[tests-dropped]");
}

#[test]
fn slow_the_list_of_a_fork_is_not_kept_as_that_of_its_release() {
    let (vendor, lab, official) = (Vendor::new(), Lab::new(), Build::new(38, 1, ""));
    let mut fork = official.clone();
    let removed_test = fork.tests.remove(0);
    let cluster = lab.cluster("a");
    cluster.server.objects(|objects| objects.git_version = "v1.38.1+acme.1".to_owned());
    let (suite, kubeconfig) = (vendor.install("fork", &fork), cluster.kubeconfig.to_str().unwrap());
    let run = [
        "run",
        "--plain",
        "--no-probe",
        "--processes=1",
        "--suite",
        &suite,
        "--kubeconfig",
        kubeconfig,
    ];
    let own_list_note = "according to the suite's own list, because that of v1.38 is not known";
    assert_has(&vendor.0.run(run).expect(0).stdout, own_list_note);
    assert_has(&vendor.bundle(&[]).expect(0).stdout, own_list_note);
    assert_has(&vendor.readme(38), own_list_note);
    let _ = vendor.0.run(["verify", "bundle"]).expect(2);

    // A fork can also be fetched as the release, before or after the real one.
    let _ = vendor.fetch("fork", &fork);
    let _ = vendor.fetch("official", &official);
    assert_has(&vendor.fetch("fork", &fork).stderr, "this suite of v1.38.1 lacks 1 test");
    assert_has(
        &vendor.0.run(["verify", "bundle"]).expect(1).stdout,
        &format!("missing: {removed_test}"),
    );
    assert_eq!(vendor.status(&vendor.0.results())["certified"], false);
    // A copy of the run has no ledger, and its run.json is out of date.
    std::fs::remove_dir_all(vendor.0.results().path().join(".multibeam")).unwrap();
    assert_eq!(vendor.status(&vendor.0.results())["certified"], false);
}

#[test]
fn slow_a_suite_cannot_vouch_for_the_lack_of_many_tests() {
    let (vendor, mut fork) = (Vendor::new(), Build::new(38, 1, ""));
    fork.tests.drain(..100);
    // The list that was kept from a mirror is no better than the suite's own.
    for has_mirror in [false, true] {
        if has_mirror {
            let _ = vendor.fetch("mirror", &fork);
        }
        let (output, results) = certify(&vendor, &fork);
        assert_has(&output.stderr, "may not qualify: this list of v1.38 lacks 100 tests of v1.37");
        assert_has(&output.stdout, "metal: cannot tell");
        let verified =
            vendor.0.run(["verify".as_ref(), results.path().as_os_str()]).expect(2).stdout;
        let _ = vendor.bundle(&["--force"]).expect(0);
        for text in [
            output.stdout,
            verified,
            results.read("index.html"),
            results.read("run.json"),
            vendor.readme(38),
        ] {
            assert_has(&text, "gets the official list");
        }
    }
    let _ = vendor.fetch("mirror", &Build::new(38, 1, ""));
    let (output, _) = certify(&vendor, &Build::new(38, 1, ""));
    assert_has(&output.stdout, CERTIFIABLE);
    assert_has(&output.stdout, "the list of the suite v1.38.1, which is not known to be official");
}

#[test]
fn slow_a_resume_on_another_build_works_but_cannot_be_certified() {
    let (vendor, lab) = (Vendor::new(), Lab::new());
    let (build, event) =
        (Build::new(37, 1, "-acme.1"), Halfway::Resume(Signal::SIGKILL, Change::NewBuild));
    let (output, _) = vendor.run_with_event("metal", &build, &lab.cluster("a"), event);
    let output = output.expect(0);
    assert_has(
        &output.stdout,
        "cluster a runs v1.37.1-acme.1-rebuilt.2, but ran v1.37.1-acme.1 earlier",
    );
    assert_has(&output.stdout, NOT_CERTIFIABLE);
    let _ = vendor.bundle(&[]).expect(1);
    let _ = vendor.bundle(&["--force"]).expect(0);
    assert_has(
        &vendor.readme(37),
        "ran on v1.37.1-acme.1 (UID uid-of-a), and on v1.37.1-acme.1-rebuilt.2",
    );
    assert_has(&vendor.verify_elsewhere(&["bundle"]).expect(1).stdout, "different builds");
    let _ = vendor.0.run(["merge", "--results", "merged", "results"]).expect(0);
    let _ = vendor.0.run(["bundle", "--results", "merged"]).expect(1);
}

#[test]
fn slow_a_target_that_never_started_is_replaced_by_a_newer_build() {
    let vendor = Vendor::new();
    let (broken, fixed) = (Build::new(36, 5, "+acme.1"), Build::new(36, 5, "+acme.2"));
    let other = Build::new(37, 1, "");
    let unreachable = Lab::new();
    let unreachable = unreachable.cluster("gone");
    unreachable.refuse_all();
    let target = json!({"name": broken.version, "clusters": [unreachable.entry()]});
    let file = vendor.file(&[(&other.version, &other)]).target_json(target);
    let _ = vendor.run(&file, &[]).0.expect(4);
    assert_has(&vendor.bundle(&[]).expect(3).stderr, "never prepared");
    let newer = certify_as(&vendor, &fixed);
    let _ = vendor.bundle(&[]).expect(0);
    assert_has(&vendor.readme(36), &newer);
    assert_has(&vendor.readme(37), &other.version);
}

/// Runs a build in a target that is named after it, and returns the id of the run.
fn certify_as(vendor: &Vendor, build: &Build) -> String {
    vendor.run(&vendor.file(&[(&build.version, build)]), &[]).1.run()
}

fn build_with_a_skipping_test() -> Build {
    let build = Build::new(37, 1, "");
    Build { skips: Some(build.tests[7].clone()), ..build }
}

#[test]
fn slow_a_required_test_that_skips_itself_prevents_certification() {
    let (vendor, build) = (Vendor::new(), build_with_a_skipping_test());
    let (output, results) = certify(&vendor, &build);
    let reason = format!("skipped: {}", build.tests[7]);
    let stdout = output.expect(0).stdout;
    assert_has(&stdout, NOT_CERTIFIABLE);
    assert_has(&stdout, &reason);
    assert_has(results.summary()["notCertifiable"][0].as_str().unwrap(), &reason);
    assert_eq!(vendor.status(&results)["certified"], false);
    let _ = vendor.0.run(["merge", "--results", "merged", "results"]).expect(0);
    let merged = vendor.0.run(["status", "--json", "--results", "merged"]).stdout;
    assert_has(&merged.replace(' ', ""), r#""certified":false"#);
}

#[test]
fn slow_a_required_test_that_skips_itself_prevents_certification_on_services() {
    let vendor = Vendor::new();
    let system = System::start(&vendor.0);
    for (build, is_certified) in
        [(Build::new(37, 1, ""), true), (build_with_a_skipping_test(), false)]
    {
        let file =
            multibeam_e2e::RunFile::new(vendor.install(&is_certified.to_string(), &build).as_ref());
        let run = system.submit(file.set(&["certified"], true).processes(1).target("t", &["a"]));
        let summary = system.finish(&run, 0).summary();
        assert_eq!(summary["notCertifiable"] == json!([]), is_certified, "{summary}");
        assert_eq!(system.status(&run)["certified"], is_certified);
    }
}

#[test]
fn slow_a_readme_is_only_about_its_own_target() {
    let (vendor, good) = (Vendor::new(), Build::new(37, 1, ""));
    let bad = Build::new(36, 2, "");
    let bad = Build { fails: Some(bad.tests[0].clone()), ..bad };
    let (output, _) = vendor.run(&vendor.file(&[("old", &bad), ("new", &good)]), &[]);
    assert_has(&output.expect(1).stdout, &format!("new: {CERTIFIABLE}"));
    let bundled = vendor.bundle(&["--target", "new"]).expect(0);
    let readme = vendor.readme(37);
    assert_has(&readme, "certified: true\n");
    for text in [readme, bundled.stderr] {
        assert!(!text.contains("cannot be used") && !text.contains("old"), "{text}");
    }
}

#[test]
fn slow_a_readme_says_only_what_is_known_about_the_suite() {
    let vendor = Vendor::new();
    let login = vendor.0.write("private/pull.json", "{}");
    let file = vendor.file(&[("metal", &Build::new(37, 1, "+acme.1"))]);
    let args = json!([format!("--docker-config-file={}", login.display())]);
    let _ = vendor.run(&file.set(&["suite", "args"], args), &[]).0.expect(0);
    let _ = vendor.bundle(&[]).expect(0);
    let readme = vendor.readme(37);
    assert_has(&readme, "a custom build of `e2e.test`, with the version `v1.37.1+acme.1`");
    assert_has(&readme, "--docker-config-file=./pull.json");
    for claim in ["unmodified", "registry.k8s.io", vendor.0.path().to_str().unwrap()] {
        assert!(!readme.contains(claim), "{claim} in:\n{readme}");
    }
}

#[test]
fn slow_a_fixed_build_replaces_the_failed_one_and_a_smoke_test_replaces_nothing() {
    let (vendor, first) = (Vendor::new(), Build::new(37, 1, "+acme.1"));
    let first = Build { fails: Some(first.tests[3].clone()), ..first };
    let fixed = Build::new(37, 1, "+acme.2");
    // Without a run file, a target is named after the version of its cluster.
    let _ = vendor.run(&vendor.file(&[(&first.version, &first)]), &[]).0.expect(1);
    let file = vendor.file(&[(&fixed.version, &fixed)]);
    let certified = vendor.run(&file, &[]).1.run();
    let narrow = file.clone().set(&["suite", "focus"], json!(["CronJob"]));
    let _ = vendor.run(&narrow, &[]).0.expect(0);
    let smoke = file.set(&["certified"], false).set(&["suite", "focus"], json!([]));
    let smoke = vendor.run(&smoke, &["--mode", "quick"]).1.run();
    vendor.0.write("none.yaml", &narrow.set(&["suite", "focus"], json!(["no such spec"])).text());
    let _ = vendor.0.run(["run", "-f", "none.yaml"]).expect(3);

    let notes = vendor.bundle(&[]).expect(0).stderr;
    assert_has(&notes, &format!("v1.37.1+acme.1: the results of run {certified} replace"));
    assert_has(&notes, &format!("of run {smoke} is left out, because it was not meant for"));
    assert_has(&notes, "is left out: it did not start");
    assert_has(&vendor.readme(37), &certified);
    assert_has(&vendor.0.run(["bundle"]).expect(0).stderr, &format!("using run {certified}"));
    let refused = vendor.bundle(&["--target", &first.version]).expect(1);
    assert_has(&refused.stderr, "bundle/v1.37/turbo still has an earlier submission");
}

#[test]
fn slow_complete_results_count_although_the_run_did_not_ask_for_certification() {
    let vendor = Vendor::new();
    let build = Build::new(37, 1, "");
    let failing = Build { fails: Some(build.tests[0].clone()), ..build.clone() };
    let _ =
        vendor.run(&vendor.file(&[("metal", &failing)]).set(&["failFast"], true), &[]).0.expect(2);
    let file = vendor.file(&[("metal", &build)]).set(&["certified"], false);
    let (output, results) = vendor.run(&file, &[]);
    assert_has(&output.stdout, CERTIFIABLE);
    assert_eq!(results.summary()["notCertifiable"], json!([]));
    let _ = vendor.bundle(&[]).expect(0);
    assert!(!vendor.readme(37).contains("cannot be used"));
    // It is still no certified run, which would refuse known failures.
    vendor.0.write("known.txt", "");
    let merge = ["merge", "--results", "merged", "--notes", "known.txt"];
    let _ = vendor.0.run(merge.into_iter().chain(results.path().to_str())).expect(0);
}

#[test]
fn slow_a_shard_and_a_repeated_run_break_rules_of_their_own() {
    for (flag, rule) in [("--shard=1/2", "error[run-shard]"), ("--repeat=2", "error[run-repeat]")] {
        let vendor = Vendor::new();
        let file = vendor.file(&[("metal", &Build::new(37, 1, ""))]).set(&["certified"], false);
        let results = vendor.run(&file, &[flag]).1;
        let verified = vendor.0.run(["verify".as_ref(), results.path().as_os_str()]).expect(1);
        assert_has(&verified.stdout, rule);
    }
}

//! Tests for the directory layouts of submissions and results, and for choosing the list of required tests.

use multibeam_conformance::catalog::{Catalog, CatalogOrigin};
use multibeam_conformance::input::InputError;
use multibeam_conformance::report::{self, Format, Paint};
use multibeam_conformance::rules::{Rule, Status};
use multibeam_conformance::{Request, Verdict, input, urls_to_check, verify};
use multibeam_fixtures::submission::{self, Submission, broken_rules};
use serde_json::json;

use crate::rules::mistakes::{SPEC, link, put, remove, rerun, set_changed_files, without_dropped};

#[test]
fn a_link_is_listed_and_never_followed() {
    let mut submission = Submission::good();
    link(&mut submission, "e2e.log");
    let root = tempfile::tempdir().unwrap();
    let directory = submission.write(root.path());
    let collected = input::collect(&[directory]).unwrap();
    let checked = verify(&collected[0], &submission.request);
    assert_eq!(broken_rules(&checked), [Rule::FilesPlain]);
    assert!(collected[0].log.is_none());
}

#[test]
fn an_unknown_release_gives_no_verdict_unless_there_is_a_mistake() {
    let mut submission = Submission::good();
    submission.directory = "v1.99/turbo".into();
    let text = submission.text("e2e.log").replace("v1.36.", "v1.99.");
    put(&mut submission, "e2e.log", &text);
    let checked = submission.verify();
    assert_eq!(checked.verdict, Verdict::CouldNotTell, "{:?}", submission::finding_lines(&checked));
    assert_eq!(checked.origin, None);
    remove(&mut submission, "README.md");
    assert_eq!(submission.verify().verdict, Verdict::NotVerified);
}

#[test]
fn a_list_that_is_given_overrides_the_built_in_one() {
    let mut submission = Submission::good();
    let text = "- codename: '[sig-zoo] Felines should purr [Conformance]'\n  release: v1.30\n\
                - codename: '[sig-zoo] Later [Conformance]'\n  release: v1.37\n";
    let origin = CatalogOrigin::File("conformance.yaml".into());
    submission.request.catalog = Some(Catalog::parse(origin, text).unwrap());
    let checked = submission.verify();
    assert_eq!(broken_rules(&checked), [Rule::TestsRequired]);
    assert_eq!((checked.required, checked.passed), (1, Some(0)));
}

#[test]
fn a_test_that_a_later_patch_release_has_dropped_is_only_a_warning() {
    let unchanged = |run: &mut submission::Run| assert_eq!(run.specs.len(), 446);
    let check = |suite: &str, change: fn(&mut submission::Run), requested: Option<&str>| {
        let mut submission = Submission::good();
        rerun(&mut submission, change);
        let line = "e2e test version: v1.36.1";
        let other = if suite.is_empty() { "" } else { &format!("e2e test version: {suite}") };
        submission.replace("e2e.log", line, other);
        submission.request.version = requested.map(|release| release.parse().unwrap());
        let checked = submission.verify();
        (broken_rules(&checked), checked.required, checked.passed.unwrap(), checked.verdict)
    };
    use Rule::{LogVersionLines, TestsDropped};
    use Verdict::Verified;
    assert_eq!(check("v1.36.4", unchanged, None), (vec![], 446, 446, Verified));
    assert_eq!(check("v1.36.4", without_dropped, None), (vec![TestsDropped], 443, 443, Verified));
    assert_eq!(check("v1.36.5", without_dropped, None), (vec![], 443, 443, Verified));
    assert_eq!(check("v1.36.12+k3s1", unchanged, None), (vec![], 446, 446, Verified));
    assert_eq!(check("", unchanged, None), (vec![LogVersionLines], 446, 446, Verified));
    let warned = (vec![TestsDropped, LogVersionLines], 443, 443, Verified);
    assert_eq!(check("", without_dropped, None), warned);
    assert_eq!(check("", without_dropped, Some("v1.36")), warned);
    let requested = check("", without_dropped, Some("v1.36.5"));
    assert_eq!(requested, (vec![LogVersionLines], 443, 443, Verified));
    assert_eq!(check("", without_dropped, Some("v1.36.4")), warned);
}

#[test]
fn a_verdict_from_outdated_lists_has_a_warning() {
    let submission = Submission::good();
    let request = |date: &str| Request { today: Some(date.parse().unwrap()), ..Request::default() };
    let check = |request: Request| Submission { request, ..submission.clone() }.verify();
    assert_eq!(check(Request::default()).outdated, None);
    assert_eq!(check(request("2026-12-18")).outdated, None);
    let checked = check(request("2027-06-01"));
    assert_eq!(checked.verdict, Verdict::Verified);
    let warning = "v1.39 may be out by now";
    for format in
        [Format::Text(Paint::default()), Format::Json, Format::Junit, Format::Sarif, Format::Github]
    {
        let mut out = Vec::new();
        report::write(&mut out, format, std::slice::from_ref(&checked)).unwrap();
        let out = String::from_utf8(out).unwrap();
        let expected = if format == Format::Json { "\"lacking\": \"v1.39\"" } else { warning };
        assert!(out.contains(expected), "{format:?}: {out}");
    }
    // The built-in lists are not used if the suite's own list and the newest release are given.
    let mut list = Catalog::built_in(submission::MINOR).unwrap();
    list.origin = CatalogOrigin::File("conformance.yaml".into());
    let given = Request { catalog: Some(list), ..request("2027-06-01") };
    assert!(check(given.clone()).outdated.is_some());
    let latest = Some("v1.39".parse().unwrap());
    assert_eq!(check(Request { latest, ..given }).outdated, None);
    assert!(
        check(Request { latest, ..request("2026-12-18") })
            .outdated
            .is_some_and(|outdated| outdated.known)
    );
}

#[test]
fn the_list_beside_results_counts_only_for_an_unknown_release() {
    let mut submission = Submission::good();
    let list = "- codename: '[sig-zoo] Felines should purr [Conformance]'\n  release: v1.30\n";
    let root = tempfile::tempdir().unwrap();
    let names = ["e2e.log", "junit_01.xml"];
    for name in names {
        std::fs::write(root.path().join(name), &submission.files[name]).unwrap();
    }
    let path = root.path().join("conformance.yaml");
    let verified = || {
        let whole = input::collect(&[root.path().to_owned()]).unwrap().remove(0);
        let bare = names.iter().chain([&"conformance.yaml"]).map(|name| root.path().join(name));
        let bare = input::collect(&bare.collect::<Vec<_>>()).unwrap().remove(0);
        let checked = verify(&whole, &Request::default());
        assert_eq!(checked.outcomes, verify(&bare, &Request::default()).outcomes);
        checked
    };
    std::fs::write(&path, list).unwrap();
    assert_eq!(verified().origin, Some(CatalogOrigin::BuiltIn("v1.36.1".parse().unwrap())));
    std::fs::write(
        root.path().join("e2e.log"),
        submission.text("e2e.log").replace("v1.36", "v1.38"),
    )
    .unwrap();
    let checked = verified();
    assert!(checked.uses_suite_list());
    assert_eq!(broken_rules(&checked), [Rule::TestsRequired]);
    assert_eq!(checked.origin, Some(CatalogOrigin::File(path.display().to_string())));
    assert_eq!((checked.required, checked.passed), (1, Some(0)));
    // A list that cannot be read is ignored.
    std::fs::write(&path, "no list").unwrap();
    assert_eq!(verified().origin, None);
    // A list inside a submission is not trusted, because the submitter controls it.
    put(&mut submission, "conformance.yaml", list);
    let checked = submission.verify();
    assert_eq!(broken_rules(&checked), [Rule::FilesOnly]);
    assert_eq!(checked.origin, Some(CatalogOrigin::BuiltIn("v1.36.1".parse().unwrap())));
}

#[test]
fn results_without_a_submission_get_their_release_from_the_log() {
    let submission = Submission::good();
    let root = tempfile::tempdir().unwrap();
    let target = root.path().join("20260101-000000-abcd/cilium");
    std::fs::create_dir_all(&target).unwrap();
    for name in ["e2e.log", "junit_01.xml"] {
        std::fs::write(target.join(name), &submission.files[name]).unwrap();
    }
    std::fs::write(root.path().join("20260101-000000-abcd/run.json"), "{}").unwrap();
    for paths in
        [vec![root.path().to_owned()], vec![target.join("e2e.log"), target.join("junit_01.xml")]]
    {
        let collected = input::collect(&paths).unwrap();
        assert_eq!(collected.len(), 1);
        let checked = verify(&collected[0], &submission.request);
        assert_eq!(checked.verdict, Verdict::Verified, "{:?}", submission::finding_lines(&checked));
        assert_eq!(checked.claim.unwrap().minor, submission::MINOR);
        assert!(!checked.submission);
    }
    // One of the two files is not enough.
    let alone = |name: &str| input::collect(&[target.join(name)]).unwrap().remove(0);
    let junit = alone("junit_01.xml");
    assert_eq!(broken_rules(&verify(&junit, &submission.request)), [Rule::FilesPresent]);
    // All tests of a list that was given are required, whatever release it is of.
    let catalog = Catalog::built_in(submission::MINOR);
    let checked = verify(&junit, &Request { catalog, ..Request::default() });
    assert_eq!((checked.claim, checked.required, checked.passed), (None, 446, Some(446)));
    let undecided = checked.outcomes.iter().filter(|o| matches!(o.status, Status::CouldNotTell(_)));
    assert_eq!(undecided.map(|o| o.rule).collect::<Vec<_>>(), [Rule::ReleaseSupported]);
    // Without a JUnit file it is unknown which tests passed.
    let checked = verify(&alone("e2e.log"), &submission.request);
    assert_eq!((checked.required, checked.passed), (443, None));
    let mut text = Vec::new();
    report::write(&mut text, Format::Text(Paint::PLAIN), &[checked]).unwrap();
    let text = String::from_utf8(text).unwrap();
    assert!(
        text.contains("(from its log): unknown how many of 443 required tests passed"),
        "{text}"
    );
}

#[test]
fn a_product_file_beside_results_does_not_make_them_a_submission() {
    let submission = Submission::good();
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("product.yaml");
    std::fs::write(&file, "apiVersion: multibeam.dev/v1\nkind: Product\n").unwrap();
    for paths in [vec![root.path().to_owned()], vec![file]] {
        let error = input::collect(&paths).unwrap_err();
        assert!(matches!(error, InputError::Nothing { .. }), "{error}");
    }
    for name in ["e2e.log", "junit_01.xml"] {
        std::fs::write(root.path().join(name), &submission.files[name]).unwrap();
    }
    let collected = input::collect(&[root.path().to_owned()]).unwrap();
    let checked = verify(&collected[0], &submission.request);
    assert_eq!((checked.verdict, checked.submission), (Verdict::Verified, false));
}

#[test]
fn several_submissions_in_one_directory_are_verified_separately() {
    let root = tempfile::tempdir().unwrap();
    let mut submission = Submission::good();
    submission.write(root.path());
    submission.directory = "v1.36/other".into();
    submission.write(root.path());
    let collected = input::collect(&[root.path().to_owned()]).unwrap();
    let products: Vec<_> = collected.iter().map(|e| e.folder.clone().unwrap().1).collect();
    assert_eq!(products, ["other", "turbo"]);
    assert!(collected.iter().all(|e| verify(e, &submission.request).verdict == Verdict::Verified));
    assert_eq!(urls_to_check(&collected[0]).len(), 4);
    // Each is read once, even if several paths lead to it.
    let below = root.path().join("v1.36/../v1.36");
    let twice = input::collect(&[below, root.path().to_owned()]).unwrap();
    assert_eq!(twice.len(), 2);
    assert!(twice.iter().all(|evidence| evidence.place.contains("/../")));
}

#[test]
fn a_skip_that_left_out_nothing_is_not_an_error() {
    let with_skip = |skip: &str, lost: bool| {
        let mut submission = Submission::good();
        rerun(&mut submission, |run| {
            run.config["SkipStrings"] = json!([skip]);
            if lost {
                let text = run.specs.remove(0);
                run.skipped.push(text);
            }
        });
        let checked = submission.verify();
        let outcome = checked.outcomes.iter().find(|outcome| outcome.rule == Rule::RunSkip);
        let messages = outcome.unwrap().findings().iter().map(|finding| finding.message.clone());
        (checked.verdict, messages.collect::<String>())
    };
    let (verdict, messages) = with_skip(r"\[NoSkip\]", false);
    assert_eq!(verdict, Verdict::Verified);
    assert!(messages.ends_with(", but every required test ran"), "{messages}");
    let (verdict, messages) = with_skip("FlowSchema", true);
    assert_eq!(verdict, Verdict::NotVerified);
    assert!(messages.ends_with("1 required tests did not run"), "{messages}");
    // The skip of e2e.test itself, if nothing is selected.
    let (verdict, messages) = with_skip(r"\[Flaky\]|\[Feature:.+\]", false);
    assert_eq!((verdict, messages.as_str()), (Verdict::Verified, ""));
}

#[test]
fn what_ginkgo_prints_after_a_name_is_not_part_of_it() {
    let lists = " [sig-api-machinery, Conformance] [>= 1.0.0] [etcd: [>=3 <4], kubelet: [>=1.35]]";
    let mut submission = Submission::good();
    submission.replace("e2e.log", SPEC, &format!("{SPEC}{lists}"));
    assert_eq!(broken_rules(&submission.verify()), []);
    // In JUnit files, the bot takes it as part of the name.
    submission.replace("junit_01.xml", SPEC, &format!("{SPEC} [kubelet: [>=1.35]]"));
    let checked = submission.verify();
    assert_eq!(broken_rules(&checked), [Rule::TestsRequired]);
    let findings = submission::finding_lines(&checked).concat();
    assert!(findings.contains("with [kubelet: [>=1.35]] after its name"), "{findings}");
}

/// Types and logos of submissions that were accepted for v1.35 to v1.37.
#[test]
fn products_like_those_that_were_accepted_are_verified() {
    for (field, value) in [
        ("type: distribution", "type: Distribution"),
        ("type: distribution", "type: hosted"),
        ("type: distribution", "type: Hosted"),
        ("type: distribution", "type: platform"),
        ("type: distribution", "type: Installer"),
        ("encabulator.svg", "encabulator.png"),
        ("encabulator.svg", "encabulator.svgg"),
        ("Turbo Team <turbo@yoyo.dyne>", "<turbo@yoyo.dyne>"),
        ("Turbo Team <turbo@yoyo.dyne>", "Turbo<turbo@yoyo.dyne>"),
    ] {
        let mut submission = Submission::good();
        submission.replace("PRODUCT.yaml", field, value);
        let checked = submission.verify();
        assert_eq!(
            checked.verdict,
            Verdict::Verified,
            "{value}: {:?}",
            submission::finding_lines(&checked)
        );
    }
}

#[test]
fn the_release_comes_from_the_path_and_not_from_the_log() {
    let mut submission = Submission::good();
    submission.directory = "v1.33/turbo/results".into();
    let checked = submission.verify();
    assert_eq!(checked.claim.unwrap().minor.to_string(), "v1.33");
    assert_eq!(checked.product.as_deref(), Some("turbo/results"));
    assert_eq!(checked.verdict, Verdict::NotVerified);
    set_changed_files(&mut submission, &["v1.36/turbo/results/e2e.log"]);
    let checked = submission.verify();
    assert_eq!(checked.verdict, Verdict::Verified, "{:?}", submission::finding_lines(&checked));
}

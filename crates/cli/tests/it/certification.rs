//! Tests `multibeam verify` and `multibeam conformance`.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;

use multibeam_conformance::catalog::Catalog;
use multibeam_conformance::{MinorRelease, certifiable_releases};
use multibeam_fixtures::submission::Submission;
use serde_json::Value;

use crate::common::{multibeam, suite};

/// Runs `multibeam` in `directory`, and returns the exit status, stdout, and stderr.
fn run(directory: &Path, args: &[&str]) -> (i32, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_multibeam"));
    command.args(args).current_dir(directory).env_remove("MULTIBEAM_LOG").stdin(Stdio::null());
    // No test asks Kubernetes' own registry, or sees the lists in the user's cache.
    command.env("MULTIBEAM_REGISTRY", "./suite").env("XDG_CACHE_HOME", directory.join(".cache"));
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

const TEST: &str = "[sig-zoo] Felines should purr [Conformance]";

/// Results of a run of one spec, and the list that requires it.
fn results() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
    write("required.yaml", &format!("- codename: '{TEST}'\n  release: v1.30\n"));
    write(
        "junit_01.xml",
        &format!(
            "<testsuites tests=\"1\"><testsuite tests=\"1\">\n\
             <testcase name=\"[It] {TEST}\"></testcase></testsuite></testsuites>"
        ),
    );
    write(
        "e2e.log",
        &format!(
            "e2e test version: v1.36.2\nkube-apiserver version: v1.36.2\n• [0.1 seconds]\n{TEST}\n\
             SUCCESS! -- 1 Passed | 0 Failed | 0 Pending | 0 Skipped\nPASS\n"
        ),
    );
    directory
}

#[test]
fn the_exit_status_tells_the_verdicts_apart() {
    let directory = results();
    let dir = directory.path();
    let (status, stdout, stderr) = run(dir, &["verify", ".", "--required", "required.yaml"]);
    assert_eq!((status, stderr.as_str()), (0, ""), "{stdout}");
    assert!(stdout.contains(".  verified") && !stdout.contains('\x1b'), "{stdout}");
    assert!(stdout.contains("v1.36 (from its log): 1 of 1 required tests passed"), "{stdout}");

    let pair = ["verify", "e2e.log", "junit_01.xml"];
    let (status, stdout, _) = run(dir, &pair);
    assert_eq!(status, 1, "{stdout}");
    assert!(
        stdout.contains("error[tests-required]") && stdout.contains("… and 433 more"),
        "{stdout}"
    );

    let (status, stdout, _) = run(dir, &["verify", ".", "--release", "v1.99", "--json"]);
    let parsed: Value = serde_json::from_str(&stdout).unwrap();
    // A release other than that in the log is an error, whatever tests it requires.
    assert_eq!((status, &parsed["verdict"]), (1, &"not-verified".into()), "{stdout}");
    fs::write(
        dir.join("e2e.log"),
        fs::read_to_string(dir.join("e2e.log")).unwrap().replace("v1.36", "v1.99"),
    )
    .unwrap();
    let (status, stdout, _) = run(dir, &["verify", "."]);
    assert_eq!(status, 2, "{stdout}");
    assert!(stdout.contains("could not tell[tests-required]"), "{stdout}");

    for (args, expected) in [
        (&["verify", "nowhere"][..], "cannot read nowhere"),
        (&["verify", "required.yaml"], "expected a directory, a tar archive"),
        (&["verify"], "required arguments"),
        (&["verify", ".", "--required", "e2e.log"], "e2e.log: "),
        (&["conformance", "diff", "v1.36"], "expected 2 lists, got 1"),
        (&["conformance", "list", "v1.35", "v1.36"], "expected 1 list, got 2"),
        (&["conformance", "list", "v1.99"], "the list of v1.99 is not built in"),
    ] {
        let (status, _, stderr) = run(dir, args);
        assert_eq!(status, 3, "{args:?}: {stderr}");
        assert!(stderr.contains(expected), "{args:?}: {stderr}");
    }
}

#[test]
fn non_conformance_results_are_skipped_if_conformance_results_exist() {
    let directory = results();
    let dir = directory.path();
    fs::create_dir(dir.join("other")).unwrap();
    let other = "<testsuites><testsuite><testcase name=\"1.1\"/></testsuite></testsuites>";
    fs::write(dir.join("other/junit.xml"), other).unwrap();
    let (status, stdout, stderr) = run(dir, &["verify", ".", "--required", "required.yaml"]);
    assert_eq!(status, 0, "{stdout}");
    assert_eq!(stderr, "note: ./other contains no conformance tests, so it is not verified\n");
    let (status, stdout, _) = run(dir, &["verify", "other"]);
    assert_eq!(status, 1, "{stdout}");
}

#[test]
fn control_characters_in_archive_entries_are_escaped() {
    let directory = results();
    let dir = directory.path();
    let hostile = dir.join("\u{1b}[2J");
    fs::create_dir(&hostile).unwrap();
    fs::copy(dir.join("junit_01.xml"), hostile.join("junit.xml")).unwrap();
    let packed = |names: &[&str]| {
        let mut tar = Command::new("tar");
        let status = tar.args(["cf", "a.tar"]).args(names).current_dir(dir).status();
        assert!(status.unwrap().success());
    };
    // An archive with the same file twice is refused, and the message names the file.
    packed(&["--hard-dereference", "\u{1b}[2J/junit.xml", "\u{1b}[2J/junit.xml"]);
    let (status, stdout, stderr) = run(dir, &["verify", "a.tar"]);
    assert!(!stderr.contains('\u{1b}') && stderr.contains("\\u{1b}[2J/junit.xml"), "{stderr}");
    assert_eq!((status, stdout.as_str()), (3, ""));
    let other = "<testsuites><testsuite><testcase name=\"1.1\"/></testsuite></testsuites>";
    fs::write(hostile.join("junit.xml"), other).unwrap();
    packed(&["\u{1b}[2J", "e2e.log", "junit_01.xml"]);
    let (_, stdout, stderr) = run(dir, &["verify", "a.tar"]);
    assert!(!stderr.contains('\u{1b}') && stderr.contains("\\u{1b}[2J contains no"), "{stderr}");
    assert!(!stdout.contains('\u{1b}'), "{stdout}");
}

#[test]
fn findings_are_printed_in_every_format() {
    let directory = results();
    for (format, expected) in [
        ("json", "\"rule\": \"tests-required\""),
        ("junit", "<failure>"),
        ("sarif", "\"ruleId\": \"tests-required\""),
        ("github", "::error file=./junit_01.xml,title=tests-required::missing: [sig-"),
    ] {
        let (status, stdout, stderr) = run(directory.path(), &["verify", ".", "--format", format]);
        assert_eq!((status, stderr.as_str()), (1, ""));
        assert!(stdout.contains(expected), "{format}: {}", &stdout[..stdout.len().min(2000)]);
    }
    let (status, rules, _) = run(directory.path(), &["verify", "--rules"]);
    assert_eq!(status, 0);
    assert!(rules.contains("tests-required") && rules.contains("bot, scenario 13"), "{rules}");
}

/// Releases such as v1.37 or 1.37 that a text names.
fn releases(text: &str) -> BTreeSet<MinorRelease> {
    let starts = text.match_indices("1.").map(|(offset, _)| offset);
    let word_starts = starts
        .filter(|offset| !text[..*offset].ends_with(|c: char| c.is_ascii_digit() || c == '.'));
    let word =
        |offset: usize| text[offset..].split(|c: char| !c.is_ascii_digit() && c != '.').next();
    let words = word_starts.filter_map(word).map(|word| word.trim_end_matches('.'));
    words.filter(|word| word.len() == "1.37".len()).filter_map(MinorRelease::parse).collect()
}

/// When the list of a new release is added, this test finds the texts that have to be updated.
#[test]
fn certification_guidance_names_the_qualifying_releases() {
    let directory = tempfile::tempdir().unwrap();
    let dir = directory.path();
    let (status, lines, _) = run(dir, &["conformance", "releases"]);
    let qualifying: BTreeSet<MinorRelease> =
        lines.lines().map(|line| line.parse().unwrap()).collect();
    let newest = *Catalog::built_in_minors().last().unwrap();
    let newest_known = multibeam_conformance::catalog::KnownCatalogs::default().newest_release();
    assert_eq!((status, &qualifying), (0, &certifiable_releases(newest_known)));
    let (_, json, _) = run(dir, &["conformance", "releases", "--json", "--latest", "v1.30"]);
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["qualifying"], serde_json::json!(["v1.28", "v1.29", "v1.30"]));

    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/certification.md");
    let page = fs::read_to_string(page).unwrap();
    let walkthrough = page.split("\n## ").find(|part| part.starts_with("From zero")).unwrap();
    assert_eq!(releases(walkthrough), qualifying, "docs/certification.md");
    let example = |name: &str| run(dir, &["init", "--example", name]).1;
    let file = example("certification");
    assert_eq!(releases(&file), qualifying, "the example certification");
    for release in &qualifying {
        assert!(
            walkthrough.contains(&format!("--kubeconfig {release}.yaml")),
            "no cluster of {release}"
        );
    }
    fs::write(dir.join("run.yaml"), file).unwrap();
    let (_, text, errors) = run(dir, &["check", "--file-only", "-f", "run.yaml"]);
    assert_eq!(
        (text.as_str(), errors.as_str()),
        ("run.yaml: valid, 3 targets on 3 clusters\n", "")
    );
    // The example also has a version in quotes.
    let product = example("product").replace("'1.30'", "");
    assert_eq!(releases(&product), qualifying, "the example product");
    assert!(page.contains(&format!("The lists of v1.15 to {newest} are built in.")));
}

#[test]
fn lists_come_from_releases_files_and_suites() {
    let directory = results();
    let dir = directory.path();
    // A checkout of submissions has directories that are called like releases.
    fs::create_dir(dir.join("v1.30")).unwrap();
    let (status, stdout, _) = run(dir, &["conformance", "list", "v1.30"]);
    assert_eq!((status, stdout.lines().count()), (0, 402));
    let (_, stdout, _) = run(dir, &["conformance", "list", "--from", "required.yaml"]);
    assert_eq!(stdout, format!("v1.30   {TEST}\n"));
    let (_, stdout, _) = run(dir, &["conformance", "diff", "v1.28", "v1.29"]);
    assert!(stdout.contains("8 added, 0 removed, 39 renamed, 341 unchanged"), "{stdout}");
    let (_, stdout, _) = run(dir, &["conformance", "diff", "v1.35", "v1.36", "--json"]);
    let diff: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(diff["added"].as_array().unwrap().len(), 5);
    let (_, stdout, _) = run(dir, &["conformance", "stats", "v1.30", "--json"]);
    let stats: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(stats["all"]["serial"], 25);
    assert!(stats["all"]["seconds"].as_u64().unwrap().abs_diff(6263) <= 1, "{stats}");

    let suite = suite("shaped.test");
    let (status, stdout, stderr) = run(dir, &["conformance", "stats", suite.to_str().unwrap()]);
    assert_eq!(status, 0, "{stderr}");
    assert!(
        stdout.contains("sig-api-machinery") && stdout.contains("the list of the suite"),
        "{stdout}"
    );
}

/// Puts a suite of this version where the tests' `MULTIBEAM_REGISTRY` is. It requires the one test of the results.
fn publish(directory: &Path, version: &str) {
    let script = format!(
        "#!/bin/sh\ncase $1 in\n--version) echo {version};;\n--list-images) echo a.example/b:1;;\n\
         --list-conformance-tests) cat '{}/required.yaml';;\nesac\n",
        directory.display()
    );
    fs::create_dir_all(directory.join("suite")).unwrap();
    let path = directory.join("suite/e2e.test");
    fs::write(&path, script).unwrap();
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
}

#[test]
fn a_release_that_is_not_built_in_gets_its_list_from_its_suite() {
    for first in [
        &["conformance", "list", "v1.80.2"][..],
        &["images", "list", "--release", "v1.80.2"],
        // With --latest and without a PRODUCT.yaml, no web server is asked.
        &["verify", "e2e.log", "junit_01.xml", "--online", "--latest", "v1.80"],
    ] {
        let directory = results();
        let dir = directory.path();
        let log = fs::read_to_string(dir.join("e2e.log")).unwrap().replace("v1.36", "v1.80");
        fs::write(dir.join("e2e.log"), log).unwrap();
        let (status, _, stderr) = run(dir, &["conformance", "list", "v1.80.2"]);
        assert!(status == 3 && stderr.contains(", as of 20"), "{stderr}");

        publish(dir, "v1.80.2");
        let verify = ["verify", "e2e.log", "junit_01.xml"];
        assert_eq!(run(dir, &verify).0, 2, "without --online, nothing is fetched");
        let (status, _, stderr) = run(dir, first);
        assert_eq!(status, if first[0] == "verify" { 2 } else { 0 }, "{first:?}: {stderr}");

        fs::remove_dir_all(dir.join("suite")).unwrap();
        let (status, stdout, _) = run(dir, &verify);
        assert!(
            stdout.contains(
                "1 of 1 required tests passed, according to the list of the suite v1.80.2"
            ),
            "{stdout}"
        );
        assert!(
            status == 2 && stdout.contains("may be that of a fork"),
            "it is from a mirror: {stdout}"
        );
        assert_eq!(run(dir, &["conformance", "list"]).1, format!("v1.30   {TEST}\n"));
        let (_, stdout, stderr) = run(dir, &["conformance", "releases"]);
        assert_eq!(stdout, "v1.78\nv1.79\nv1.80\n");
        assert!(stderr.contains("required-tests/v1.80.2.yaml"), "{stderr}");
        let (status, _, stderr) = run(dir, &["conformance", "list", "v1.80.3"]);
        assert!(status == 0 && stderr.contains("using the list of the suite v1.80.2"), "{stderr}");
    }
}

#[test]
fn a_suite_of_another_version_does_not_define_a_release() {
    let directory = results();
    let dir = directory.path();
    publish(dir, "v1.80.2+vendor");
    assert_eq!(run(dir, &["images", "list", "--release", "v1.80.2"]).0, 0);
    let (status, _, stderr) = run(dir, &["conformance", "list", "v1.81"]);
    assert!(status == 3 && stderr.contains("is that of v1.80.2"), "{stderr}");
    let (_, stdout, stderr) = run(dir, &["conformance", "releases"]);
    assert!(!stdout.contains("v1.80"), "{stdout}");
    // The date of the built-in data is printed, whatever today's date is.
    assert!(stderr.contains("as of 20") || stderr.contains("made on 20"), "{stderr}");
}

#[test]
fn urls_are_checked_through_the_proxy_of_the_environment() {
    let home = tempfile::tempdir().unwrap();
    let mut submission = Submission::good();
    let product = submission.text("PRODUCT.yaml").replace("yoyo.dyne/", "yoyo.invalid/");
    submission.files.insert("PRODUCT.yaml".to_owned(), product.into_bytes());
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut verify = multibeam(home.path());
    verify.args(["verify", "--online", "--latest", "v1.36"]).arg(submission.write(home.path()));
    verify.env("HTTPS_PROXY", format!("http://{}", proxy.local_addr().unwrap()));
    verify.env_remove("NO_PROXY").env_remove("no_proxy");

    let (requests, received) = mpsc::channel();
    std::thread::spawn(move || {
        for connection in proxy.incoming().map(Result::unwrap) {
            let line = BufReader::new(&connection).lines().next();
            requests.send(line.unwrap().unwrap()).unwrap();
        }
    });
    let output = verify.output().unwrap();
    let request_lines = Vec::from_iter(received.try_iter());
    assert!(
        request_lines.contains(&"CONNECT yoyo.invalid:443 HTTP/1.1".to_owned()),
        "{request_lines:?}: {output:?}"
    );
}

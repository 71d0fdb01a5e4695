//! `multibeam report`: HTML reports for runs and for other tools' results.

use std::fs;
use std::path::Path;

use crate::common::multibeam;
use crate::results::results;

fn run(home: &Path, args: &[&str]) -> (i32, String, String) {
    crate::common::run(multibeam(home).arg("report").args(args))
}

#[test]
fn the_report_of_a_run_is_in_its_directory_and_uses_earlier_runs() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[]);
    results(home.path(), "20260101-000100-bbbb", 1, &[("serves", "ipvs")]);
    let (code, text, errors) = run(home.path(), &[]);
    let page = "results/20260101-000100-bbbb/index.html";
    assert_eq!((code, text.trim_end(), errors.as_str()), (0, page, ""));
    let page = fs::read_to_string(home.path().join(page)).unwrap();
    for part in [
        "1. late after 1s",
        "new: passed in 1 earlier run",
        "kube-proxy=ipvs",
        "multibeam run --rerun-failed 20260101-000100-bbbb --spec serves",
        "No conformance test ran",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains('\u{1b}'));
}

#[test]
fn the_report_of_other_results_is_written_next_to_them() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path().canonicalize().unwrap();
    let junit = "<testsuites><testsuite timestamp=\"2026-01-01T00:00:00\">\n\
        <testcase name=\"[It] [sig-a] x [Conformance]\"><failure message=\"no &lt;route&gt; to host\"/></testcase>\n\
        </testsuite></testsuites>";
    fs::create_dir(home.join("hydrophone")).unwrap();
    fs::write(home.join("hydrophone/junit_01.xml"), junit).unwrap();
    fs::write(home.join("hydrophone/e2e.log"), "e2e test version: v1.36.2\n").unwrap();
    let json = r#"[{"SuiteDescription":"own suite","SpecReports":[{"LeafNodeType":"It","LeafNodeText":"y",
        "State":"failed","Failure":{"Message":"late"}}]}]"#;
    fs::write(home.join("report.json"), json).unwrap();
    let (code, text, errors) = run(&home, &["hydrophone", "report.json"]);
    assert_eq!((code, errors.as_str()), (0, ""));
    let pages: Vec<String> = text.lines().map(|path| fs::read_to_string(path).unwrap()).collect();
    assert_eq!(text.lines().next(), home.join("hydrophone.html").to_str());
    assert!(
        pages[0].contains("no &lt;route&gt; to host")
            && pages[0].contains("Conformance tests failed")
    );
    assert!(pages[1].contains("own suite") && pages[1].contains("1. late"));
    assert_eq!(
        fs::read_dir(home.join("hydrophone")).unwrap().count(),
        2,
        "nothing was added there"
    );
}

#[test]
fn the_report_of_a_kubernetes_junit_file_has_the_message_location_and_log() {
    let home = tempfile::tempdir().unwrap();
    let failed = "[FAILED] no pod&#xA;In [It] at: test/e2e/a.go:15 @ 01/01/26 00:00:01&#xA;";
    let junit = format!(
        "<testsuites><testsuite><testcase name=\"[It] [sig-a] x [sig-a]\"><failure message=\"\">{failed}</failure>\
         <system-err>&gt; Enter [It] x - test/e2e/a.go:9 @ 01/01/26&#xA;STEP: wait&#xA;{failed}\
         At noon - event for web: {{kubelet}} Killing: stop</system-err></testcase></testsuite></testsuites>"
    );
    fs::write(home.path().join("junit_01.xml"), junit).unwrap();
    fs::write(home.path().join("e2e.log"), "I0101 e2e.go:1] e2e test version: v1.36.2+k3s1\n")
        .unwrap();
    assert_eq!(run(home.path(), &[".", "-o", "page.html"]).0, 0);
    let page = fs::read_to_string(home.path().join("page.html")).unwrap();
    for part in
        ["1. no pod<", "v1.36.2/test/e2e/a.go#L15", "a.go#L9", "STEP: wait", "stop (kubelet)"]
    {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[test]
fn without_results_there_is_no_report() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("other.json"), "{}").unwrap();
    for (args, expected) in [
        (&["missing"][..], "no run missing in results"),
        (&["other.json"], "expected a Ginkgo JSON report"),
        (&["a", "b", "-o", "page.html"], "expected one run with --output, got 2"),
    ] {
        let (code, text, errors) = run(home.path(), args);
        assert_eq!((code, text.as_str()), (3, ""), "{errors}");
        assert!(errors.contains(expected), "{errors}");
    }
    assert_eq!(
        fs::read_dir(home.path())
            .unwrap()
            .filter(|entry| {
                entry.as_ref().unwrap().file_name().to_string_lossy().ends_with(".html")
            })
            .count(),
        0
    );
}

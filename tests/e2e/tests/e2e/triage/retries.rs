//! Retries and repeated rounds test the same thing as the original run, and leave its files unchanged.

use multibeam_e2e::{Scratch, suites};

use super::{RUN, assert_contains, output, tally};
use crate::support::generated::{GeneratedSuite, it, marked, node};

#[test]
fn slow_a_retry_whose_process_fails_has_not_passed() {
    let suite = GeneratedSuite::new(&[it("stops", &["leak+fail", "leak"])]);
    suite.output(&format!("{RUN} --confirm-failures"), 1);
    let run = suite.results();
    let counts = tally(&run, "alone", "stops");
    assert_eq!(counts["finding"], "its process failed in 3 of 3 tries");
    let dir = counts["failures"][2]["dir"].as_str().unwrap();
    assert_contains(&run.read(&format!("{dir}/spec.log")), "something has leaked");
}

#[test]
fn slow_retries_and_rounds_have_the_name_of_their_target() {
    let suite = GeneratedSuite::new(&[it("reaches the gateway", &["fail-in=ipv6"])]);
    suite.run_file(|file| file.target("ipv4", &["a"]).target("ipv6", &["b"]));
    assert_contains(&suite.output("run -f run.yaml --confirm-failures", 1), "fails alone, 3 of 3");
    assert_contains(&suite.output("run -f run.yaml --repeat 3", 1), "always fails, 3 of 3");
}

#[test]
fn slow_retries_keep_the_report_that_the_suite_has_written() {
    let writes = marked("Writes", node("ReportAfterSuite", &["pass"]));
    let suite =
        GeneratedSuite::new(&[it("adds", &["fail", "pass"]), it("subtracts", &["pass"]), writes]);
    assert_contains(&suite.output(&format!("{RUN} --confirm-failures"), 1), "passed alone");
    assert_eq!(suite.read("own.txt"), "1 passed, 1 failed");
}

#[test]
fn slow_retries_keep_the_cover_profile() {
    let binary = suites::built(suites::KUBERNETES, "covered.test");
    let [plain, retried] = ["", "--confirm-failures --confirm-specs 1"].map(|flags| {
        let scratch = Scratch::new();
        let profile = scratch.path().join("cover.out");
        // Two specs fail, because the path in `COVERED_MEET` does not exist.
        let run =
            format!("run --suite {} --processes 1 --env COVERED_MEET=nowhere", binary.display());
        output(&scratch, &format!("{run} {flags} -- -test.coverprofile={}", profile.display()), 1);
        std::fs::read_to_string(profile).unwrap()
    });
    assert_contains(&plain, " 1 3\n");
    assert_eq!(retried, plain);
}

#[test]
fn slow_findings_with_a_large_unknown_key_take_little_memory() {
    let suite = GeneratedSuite::new(&[it("works", &["pass"])]);
    suite.output(RUN, 0);
    let run = suite.results();
    std::fs::remove_file(run.path().join("checksums.sha256")).unwrap();
    // As a tree, these 16 MB would take 700 MB.
    let text = format!(
        r#"{{"format":1,"alone":[],"repeated":[],"notes":null,"x":[{}0]}}"#,
        "[0],".repeat(4_000_000)
    );
    std::fs::write(run.path().join("triage.json"), text).unwrap();
    let mut limited = suite
        .scratch
        .multibeam_at("sh".as_ref(), ["-c", r#"ulimit -d 400000; exec "$0" report "$1""#]);
    limited.env("TOKIO_WORKER_THREADS", "2").arg(multibeam_e2e::program_path()).arg(run.path());
    let finished = limited.output().unwrap();
    assert!(finished.status.success(), "{finished:?}");
}

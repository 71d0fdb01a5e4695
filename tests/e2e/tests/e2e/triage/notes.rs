//! `--notes` for `run` and `merge`.

use multibeam_e2e::Scratch;
use serde_json::json;

use super::{FAILS, PASSES, assert_contains, focused, job_summary, new_run, output, shell, triage};

#[test]
fn slow_known_failures_are_shown_and_do_not_fail_the_job() {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", focused("States fails$|States passes").target("t", &["a"]));
    scratch.write(
        "notes",
        "# waits for a kernel\nknown States fails\nknown States passes\nknown States",
    );
    let (printed, run) = new_run(&scratch, "run -f run.yaml --notes notes", 0);
    assert_eq!(run.summary()["verdict"], "failed");
    let notes = &triage(&run)["notes"];
    assert_eq!(notes["known"][0]["spec"], FAILS);
    assert_eq!(notes["passing"], json!([{"target": "t", "spec": PASSES, "line": 3, "reason": ""}]));
    let job = job_summary(&scratch, &run);
    assert!(job.contains("::warning") && !job.contains("::error"), "{job}");
    for text in [printed, run.read("index.html"), job] {
        assert_contains(&text, "waits for a kernel");
        assert_contains(&text, "Known failures that pass");
    }
    output(&scratch, "merge results --results merged", 1);

    scratch.write("notes", "known target=t States fails");
    output(&scratch, "run -f run.yaml --notes notes --repeat 2", 0);
    output(&scratch, "run -f run.yaml --notes missing", 3);
}

#[test]
fn slow_notes_cover_nothing_but_failed_specs() {
    let failure_and = |other: &str| focused(&format!("States fails$|{other}"));
    for (file, status, reason) in [
        (failure_and("States passes").env("ZOO_AFTERSUITE_FAIL", "1"), 1, "a suite node failed"),
        (
            failure_and("Ordered failing in the middle"),
            1,
            "from running, which is not listed as known",
        ),
        (failure_and("Dangerous is killed").env("ZOO_KILL", "1"), 2, "the run is incomplete"),
        (failure_and("Serial takes its time").set(&["failFast"], true), 2, "the run is incomplete"),
        (
            focused("hangs and listens")
                .env("ZOO_HANG_POLITE", "1")
                .set(&["suite", "timeout"], "5s"),
            1,
            "The job fails: in t",
        ),
    ] {
        let scratch = Scratch::new();
        scratch.write("notes", "known fails\nknown Dangerous\nknown Suite\nknown Serial");
        scratch.run_file("run.yaml", file.target("t", &["a"]));
        for command in ["run -f run.yaml", "merge results"] {
            assert_contains(&output(&scratch, &format!("{command} --notes notes"), status), reason);
        }
    }
}

#[test]
fn slow_a_merge_with_notes_needs_all_shards_and_no_error_of_a_job() {
    let scratch = Scratch::new();
    scratch.write("notes", "known States");
    scratch.run_file("run.yaml", focused("States (fails|panics)$").target("t", &["a"]));
    for (shard, status) in [("1/2", 2), ("2/2", 0)] {
        output(
            &scratch,
            &format!("run -f run.yaml --notes notes --results jobs --shard {shard}"),
            0,
        );
        output(&scratch, "merge jobs --notes notes", status);
    }
    output(&scratch, "merge jobs --notes notes --targets 2", 2);

    shell(&scratch, "mkdir -p reports/junit_01.xml/occupied");
    let job = scratch.run(super::split_args(
        "run -f run.yaml --notes notes --results other --report-dir reports",
    ));
    assert!(job.code() > 2, "{job:?}");
    output(&scratch, "merge other --notes notes", 4);
}

#[test]
fn slow_a_certified_run_takes_no_notes() {
    let scratch = Scratch::new();
    scratch.write("notes", "known States");
    scratch.run_file(
        "run.yaml",
        focused("States fails$").set(&["certified"], true).target("t", &["a"]),
    );
    assert_contains(&output(&scratch, "run -f run.yaml --notes notes", 3), "takes no --notes");
    assert!(scratch.runs().is_empty());
    output(&scratch, "run -f run.yaml", 1);
    assert_contains(&output(&scratch, "merge results --notes notes", 3), "takes no --notes");
}

//! Where results are stored, how commands find runs, and the messages if there are none.

use std::fs;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, suites, zoo};

/// A run with one spec, which can be made to hang.
fn one_spec_run() -> RunFile {
    zoo(suites::KUBERNETES)
        .set(&["suite", "focus"], serde_json::json!(["hangs and listens"]))
        .processes(1)
        .target("zoo", &["a"])
}

/// Runs `multibeam` in a different directory than that of the run file.
fn run_elsewhere(scratch: &Scratch, args: &[&str], results: Option<&str>) -> ProgramOutput {
    let mut command = scratch.multibeam(args);
    command.current_dir(scratch.path().join("here"));
    if let Some(results) = results {
        command.env("MULTIBEAM_RESULTS", results);
    }
    Program::start(command).wait()
}

#[test]
fn slow_results_are_next_to_the_run_file_unless_a_directory_is_given() {
    let scratch = Scratch::new();
    for name in ["here", "there"] {
        fs::create_dir(scratch.path().join(name)).unwrap();
    }
    let _ = scratch.run_file("there/run.yaml", one_spec_run());
    let run = ["run", "--plain", "-f", "../there/run.yaml"];
    let runs = |location: &str| {
        let entries = fs::read_dir(scratch.path().join(location).join("results"));
        // The same directory has a file with their durations.
        let runs =
            entries.into_iter().flatten().filter(|entry| entry.as_ref().unwrap().path().is_dir());
        runs.count()
    };

    let output = run_elsewhere(&scratch, &run, None).expect(0);
    assert_eq!((runs("there"), runs("here")), (1, 0));
    let location = format!("results in {}/there/results/", scratch.path().display());
    assert!(output.stdout.contains(&location), "{}", output.stdout);
    let not_found = run_elsewhere(&scratch, &["status"], None).expect(3);
    assert!(
        not_found.stderr.contains("next to the run file; use --results"),
        "{}",
        not_found.stderr
    );
    let _ = run_elsewhere(&scratch, &["status", "--results", "../there/results"], None).expect(0);

    // The default name also works if it is given explicitly.
    let _ =
        run_elsewhere(&scratch, &[&run[..], &["--results", "results"]].concat(), None).expect(0);
    let _ = run_elsewhere(&scratch, &run, Some("results")).expect(0);
    assert_eq!((runs("there"), runs("here")), (1, 2));
}

#[test]
fn slow_a_file_cannot_be_the_results_directory() {
    let scratch = Scratch::new();
    let file = scratch.run_file("run.yaml", one_spec_run());
    let file = file.to_str().unwrap();
    let _ = scratch.write("taken", "");
    let refused = scratch.run(["run", "--plain", "-f", file, "--results", "taken"]).expect(3);
    assert!(refused.stderr.contains("cannot create a directory in taken"), "{}", refused.stderr);
    let _ = scratch.run(["run", "--plain", "-f", file]).expect(0);
    let refused = scratch.run(["results", "--to", "taken"]).expect(3);
    assert!(refused.stderr.contains("taken"), "{}", refused.stderr);
}

#[test]
fn slow_a_renamed_directory_causes_no_panic() {
    let scratch = Scratch::new();
    let (output, results) = scratch.run_to_end(one_spec_run());
    let _ = output.expect(0);
    fs::rename(results.path(), results.path().with_file_name("other")).unwrap();
    // The panic would come when the process exits, and not every time.
    for _ in 0..5 {
        for args in [&["status", "other"][..], &["results", "other"], &["run", "--resume", "other"]]
        {
            let output = scratch.run(args).expect(3);
            assert!(output.stderr.contains("do not rename"), "{}", output.stderr);
            assert!(!output.stderr.contains("panicked"), "{}", output.stderr);
        }
    }
}

#[test]
fn a_run_under_way_cannot_be_resumed() {
    let scratch = Scratch::new();
    let file = scratch.run_file("run.yaml", one_spec_run().env("ZOO_HANG_POLITE", "1"));
    let program = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    scratch.wait_for_a_hang("a");
    let refused = scratch.run(["run", "--resume", &scratch.results().run()]).expect(3);
    assert!(refused.stderr.contains("is in progress"), "{}", refused.stderr);
    let _ = scratch.run(["cancel"]).expect(0);
    let _ = program.wait().expect(2);
}

#[test]
fn results_that_cannot_be_written_can_go_elsewhere() {
    let scratch = Scratch::new();
    let file = scratch.run_file("run.yaml", one_spec_run().env("ZOO_HANG_POLITE", "1"));
    let program = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    scratch.wait_for_a_hang("a");
    let results = scratch.results();
    fs::write(results.path().join("zoo"), "where a directory should be").unwrap();
    let _ = scratch.run(["cancel"]).expect(0);
    let output = program.wait().expect(4);
    let hint = format!("multibeam results {} --to DIR", results.run());
    assert!(output.stderr.contains(&hint), "{}", output.stderr);
    let _ = scratch.run(["results", "--to", "elsewhere"]).expect(0);
    assert!(scratch.path().join("elsewhere/zoo/e2e.log").is_file());
}

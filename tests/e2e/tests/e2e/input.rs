//! Bad input gives a clear error, and does no harm.

use std::path::Path;

use multibeam_e2e::{
    Program, ProgramOutput, RunFile, Scratch, copy_program, program_path, suites, trace, zoo,
};
use serde_json::json;

const VERSION: &str = suites::KUBERNETES;

/// Runs a run file that must be refused, and returns the error. Nothing may have been started.
fn refusal_message(scratch: &Scratch, file: RunFile) -> String {
    let path = scratch.run_file("run.yaml", file);
    let output = scratch.run(["run", "--plain", "-f", path.to_str().unwrap()]).expect(3);
    assert!(scratch.runs().is_empty(), "a run was created");
    assert_eq!(scratch.trace("a").len(), 0, "a spec has run");
    assert!(output.stderr.contains("error"), "{output:?}");
    output.stderr
}

fn run_file_for(path: &Path) -> RunFile {
    RunFile::new(path).target("zoo", &["a"])
}

#[track_caller]
fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "expected {part:?} in:\n{text}");
    }
}

#[test]
fn files_that_are_not_suites() {
    let scratch = Scratch::new();
    let stderr = refusal_message(&scratch, run_file_for(Path::new("no/such/e2e.test")));
    assert_contains_all(&stderr, &["run.yaml:9:15: error: ", "no/such/e2e.test", "hint"]);

    let text = scratch.write("e2e.test", "this is no program");
    assert_contains_all(
        &refusal_message(&scratch, run_file_for(&text)),
        &["run.yaml:", "e2e.test", "chmod +x"],
    );

    let stderr = refusal_message(&scratch, run_file_for(Path::new("/bin/true")));
    assert_contains_all(
        &stderr,
        &["run.yaml:", "target zoo: ", "/bin/true", "Ginkgo", "\"binary\""],
    );

    let stderr = refusal_message(&scratch, run_file_for(&suites::built("v1", "v1.test")));
    assert_contains_all(&stderr, &["run.yaml:", "Ginkgo 1", "hint"]);

    // Suites that have to be started for the check get separate errors, with their output.
    let file = RunFile::new(Path::new("/bin/true")).target("one", &["a"]).target_json(
        json!({"name": "two", "clusters": [{"name": "b"}], "suite": {"binary": "/bin/ls"}}),
    );
    let stderr = refusal_message(&scratch, file);
    assert_contains_all(
        &stderr,
        &["target one: ", "target two: ", "/bin/ls", "/bin/true", "    | "],
    );
    assert_contains_all(&stderr, &["run.yaml: 2 errors"]);
}

/// All mistakes that can be found without starting anything are reported together.
#[test]
fn all_mistakes_at_once() {
    let scratch = Scratch::new();
    scratch.write("text.test", "this is no program");
    let text = "apiVersion: multibeam.dev/v1
kind: Run
speed: 9
suite: {binary: nowhere.test, workdir: none, labelFilter: 'a &'}
targets:
  - {name: a, clusters: [{name: x, kubeconfig: no-such-file}]}
  - {name: a, suite: {binary: text.test, focus: ['[']}, clusters: [{name: y, processes: many}]}
";
    let path = scratch.write("run.yaml", text);
    let path = path.to_str().unwrap();
    let mistakes = [
        ("3:1", "unknown-key"),
        ("4:17", "bad-suite"),
        ("4:40", "bad-suite"),
        ("4:62", "bad-label-filter"),
        ("6:48", "bad-kubeconfig"),
        ("7:12", "duplicate"),
        ("7:31", "bad-suite"),
        ("7:51", "bad-pattern"),
        ("7:89", "wrong-type"),
    ];
    let reported = scratch.run(["check", "--json", "-f", path]).expect(3).stdout;
    let reported: serde_json::Value = serde_json::from_str(&reported).unwrap();
    assert_eq!(reported["format"], 1);
    let items = reported["items"].as_array().unwrap().iter();
    let positions: Vec<(String, &str)> = items
        .map(|finding| {
            (
                format!("{}:{}", finding["line"], finding["column"]),
                finding["code"].as_str().unwrap(),
            )
        })
        .collect();
    let positions: Vec<(&str, &str)> =
        positions.iter().map(|(position, code)| (position.as_str(), *code)).collect();
    assert_eq!(positions, mistakes, "{reported:#}");
    for command in ["run", "check"] {
        let stderr = scratch.run([command, "-f", path]).expect(3).stderr;
        for (position, _) in mistakes {
            assert_contains_all(&stderr, &[&format!("run.yaml:{position}: error: ")]);
        }
        assert_contains_all(&stderr, &["run.yaml: 9 errors"]);
    }
    // The list of specs does not depend on the kubeconfig.
    let stderr = scratch.run(["list", "-f", path]).expect(3).stderr;
    assert_contains_all(&stderr, &["run.yaml: 8 errors"]);
    // The file itself can be checked on a host without suites and kubeconfigs.
    let stderr = scratch.run(["check", "--file-only", "-f", path]).expect(3).stderr;
    assert_contains_all(&stderr, &["run.yaml: 5 errors"]);
    assert!(scratch.runs().is_empty());
}

#[test]
fn nothing_selected() {
    let scratch = Scratch::new();
    let file = zoo(VERSION).set(&["suite", "focus"], json!(["no spec is called so"]));
    let stderr = refusal_message(&scratch, file.target("zoo", &["a"]));
    assert_contains_all(&stderr, &["zoo", "no spec"]);
}

#[test]
fn slow_a_certified_run_refuses_focused_specs_and_skips() {
    let scratch = Scratch::new();
    let focused = RunFile::new(&suites::built(VERSION, "zoo-focused.test"))
        .set(&["certified"], true)
        .target("zoo", &["a"]);
    assert_contains_all(&refusal_message(&scratch, focused), &["focus"]);
    let skips = zoo(VERSION)
        .set(&["certified"], true)
        .set(&["suite", "skip"], json!(["anything"]))
        .target("zoo", &["a"]);
    assert_contains_all(&refusal_message(&scratch, skips), &["skip", "certified"]);
    // Without `certified` it runs, but says that it cannot be certified.
    let focused = RunFile::new(&suites::built(VERSION, "zoo-focused.test")).target("zoo", &["a"]);
    let (output, results) = scratch.run_to_end(focused);
    let _ = output.expect(0);
    let executions = trace::executions(&scratch.trace("a"));
    assert_eq!(executions.len(), 1);
    let reasons = results.summary()["notCertifiable"].to_string();
    assert!(reasons.contains("focus"), "{reasons}");
}

#[test]
fn run_files_with_mistakes() {
    let scratch = Scratch::new();
    let text = "apiVersion: multibeam.dev/v1\nkind: Run\nsuite: {binary: ./a, focsu: x}\ntargets:\n\
        - {name: a, clusters: [{name: x, processes: many}]}\n- {name: a, clusters: [{name: y}]}\n";
    scratch.write("bad.yaml", text);
    for command in ["run", "list", "check"] {
        let stderr = scratch.run([command, "-f", "bad.yaml"]).expect(3).stderr;
        assert_contains_all(
            &stderr,
            &[
                "bad.yaml:3:",
                "unknown key \"focsu\"",
                "did you mean \"focus\"",
                "bad.yaml:5:",
                "bad.yaml:6:",
            ],
        );
    }
    scratch.write("broken.yaml", "suite: [unclosed\n");
    assert_contains_all(
        &scratch.run(["run", "-f", "broken.yaml"]).expect(3).stderr,
        &["broken.yaml:"],
    );
    let stderr = scratch.run(["run", "-f", "nowhere.yaml"]).expect(3).stderr;
    assert_contains_all(&stderr, &["nowhere.yaml", "multibeam init"]);
    assert!(scratch.runs().is_empty());
}

#[test]
fn missing_results() {
    let scratch = Scratch::new();
    let run_refused = |args: &[&str]| -> ProgramOutput { scratch.run(args).expect(3) };
    for command in ["status", "logs", "results", "attach", "cancel"] {
        assert_contains_all(&run_refused(&[command]).stderr, &["no run in results", "hint"]);
        assert_contains_all(
            &run_refused(&[command, "20200101-000000-abcd"]).stderr,
            &["20200101-000000-abcd"],
        );
    }
    assert_contains_all(
        &run_refused(&["run", "--resume", "20200101-000000-abcd"]).stderr,
        &["no run"],
    );
    assert_contains_all(
        &run_refused(&["run", "--rerun-failed", "20200101-000000-abcd"]).stderr,
        &["no run"],
    );
    assert_eq!(scratch.run(["runs"]).expect(0).stdout, "no runs\n");

    // Directories that are not runs are ignored.
    let foreign = scratch.path().join("results/photos");
    std::fs::create_dir_all(&foreign).unwrap();
    std::fs::write(foreign.join("cat.jpeg"), "meow").unwrap();
    assert_contains_all(&run_refused(&["results", "photos"]).stderr, &["no run photos"]);
    assert_contains_all(&run_refused(&["status"]).stderr, &["no run in results"]);
    assert_eq!(std::fs::read_dir(&foreign).unwrap().count(), 1);
}

#[test]
fn slow_data_of_another_version() {
    let scratch = Scratch::new();
    let file = zoo(VERSION).set(&["suite", "focus"], json!(["passes \\[Conformance"]));
    let (output, results) = scratch.run_to_end(file.target("zoo", &["a"]));
    let _ = output.expect(0);
    let marker = results.path().join(".multibeam/ledger/FORMAT");
    let before = std::fs::read_to_string(&marker).unwrap_or_else(|error| {
        let entries = std::fs::read_dir(marker.parent().unwrap()).unwrap();
        panic!("{error}: {:?}", entries.map(|entry| entry.unwrap().path()).collect::<Vec<_>>())
    });
    let (prefix, _) = before.trim().rsplit_once(' ').unwrap();
    for (format, message) in [("1", "outdated data format"), ("4000000000", "newer")] {
        std::fs::write(&marker, format!("{prefix} {format}\n")).unwrap();
        for command in [&["results"][..], &["logs"], &["run", "--resume", &results.run()]] {
            let output = scratch.run(command);
            assert_eq!(output.code(), 4, "{output:?}");
            assert_contains_all(&output.stderr, &[message, "hint"]);
        }
    }
    // The reports can still be read.
    assert_eq!(results.report("zoo").count("passed"), 1);
    std::fs::write(&marker, before).unwrap();
    let _ = scratch.run(["results"]).expect(0);
}

/// Multibeam can be upgraded during a run. The run continues with the binary that it started with.
#[test]
fn slow_a_run_continues_after_the_multibeam_binary_is_removed() {
    let scratch = Scratch::new();
    let copy = scratch.path().join("multibeam");
    copy_program(&program_path(), &copy);
    let file = zoo(VERSION).set(&["suite", "focus"], json!(["passes \\[Conformance"]));
    let file = scratch.run_file("run.yaml", file.target("zoo", &["a"]));
    let args = ["run", "--plain", "-f", file.to_str().unwrap()];
    let run = Program::start(scratch.multibeam_at(&copy, args));
    std::fs::remove_file(&copy).unwrap();
    let _ = run.wait().expect(0);
    assert_eq!(trace::executions(&scratch.trace("a")).len(), 1);
}

//! The example of the `runner` crate runs a suite without the `multibeam` binary.

use std::path::Path;

use multibeam_e2e::{Program, RunFile, Scratch, suites};

#[test]
fn slow_the_example_runs_the_suite_of_the_demo_and_the_library_prints_nothing() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .processes(3)
        .env("SHAPED_SCALE", "2000")
        .target("t", &["a", "b"]);
    let file = scratch.run_file("run.yaml", file);
    let example = Path::new(env!("CARGO_BIN_EXE_runner-example"));
    let output = Program::start(scratch.multibeam_at(example, [file])).wait().expect(0);
    assert_eq!(output.stderr, "");
    let (specs, last) = output.stdout.trim_end().rsplit_once('\n').unwrap();
    assert_eq!(specs.lines().filter(|line| line.starts_with("passed [sig-")).count(), 402);
    assert_eq!(specs.lines().count(), 402);
    assert_eq!(last, format!("results in {}", scratch.results().path().display()));
    assert_eq!(scratch.results().report("t").count("passed"), 402);
}

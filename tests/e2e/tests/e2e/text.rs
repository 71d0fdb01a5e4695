//! Suite output cannot inject workflow commands into the log of a CI job.

use multibeam_e2e::{Scratch, suites, zoo};
use serde_json::{Value, json};

#[test]
fn slow_no_command_of_a_suite_reaches_a_runner() {
    let scratch = Scratch::new();
    // A spec fails, because it cannot create this file, and names it.
    let hostile_path = "/none/a\n::error::b ##[error]c\n ::stop-commands::d ##vso[task.complete] section_start:1:e";
    let file = zoo(suites::KUBERNETES)
        .set(&["suite", "focus"], json!([r"crashes once \[Dis"]))
        .env("ZOO_CRASH_ONCE", hostile_path)
        .target("t", &["a"]);
    let file = scratch.run_file("run.yaml", file);
    let run = ["run", "-f", file.to_str().unwrap()];
    let json = [&run[..], &["--json"]].concat();
    for args in [&run[..], &json, &["results"], &["logs"], &["compare"], &["grid", "--markdown"]] {
        let output = scratch.run(args);
        let printed = format!("{}\n{}", output.stdout, output.stderr);
        assert!(printed.contains("/none/a") || args[0] == "grid", "{args:?}: {printed}");
        for line in printed.lines() {
            let has_command =
                ["##[", "##vso[", "section_start:"].iter().any(|marker| line.contains(marker));
            assert!(!has_command && !line.trim_start().starts_with("::"), "{args:?}: {line}");
        }
        if args == json {
            let events =
                output.stdout.lines().map(|line| line.parse::<Value>().unwrap().to_string());
            assert!(events.collect::<String>().contains("::error::b ##[error]c"));
        }
    }
    assert!(scratch.runs()[0].log("t").contains("::error::b ##[error]c"));
}

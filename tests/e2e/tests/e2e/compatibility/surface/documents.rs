//! The JSON that commands print for scripts, with all paths and types, and the exit statuses.

use multibeam_e2e::Surface;
use multibeam_fixtures::events;
use multibeam_model::Timestamp;
use multibeam_model::event::Event;
use serde_json::Value;

use crate::support::stored::{StoredReleaseData, every_release, releases_since, stop};

/// Adds what a command prints.
fn add(surface: &mut Surface, name: &str, stored: &StoredReleaseData, args: &[&str]) -> Value {
    let output = stored.run(args);
    let document = serde_json::from_str(&output.stdout);
    let mut document: Value =
        document.unwrap_or_else(|error| panic!("{name}: {error}: {output:?}"));
    // The type of `outdated` depends on today's date.
    if let Some(keys) = document.as_object_mut() {
        keys.remove("outdated");
    }
    surface.document(name, &document);
    surface.fixed(format!("{name}: exit status"), output.code().to_string());
    document
}

/// This uses runs of the oldest release, which every later one can read.
#[test]
fn slow_json_output_of_commands() {
    let stored = every_release().remove(0);
    let file = |name: &str| stored.file("files").join(name).to_str().unwrap().to_owned();
    let surface = &mut Surface::default();
    let runs = add(surface, "runs --json", &stored, &["runs", "--json"]);
    let named = |name: &str| {
        let run = runs.as_array().unwrap().iter().find(|run| run["name"] == name).unwrap();
        run["run"].as_str().unwrap()
    };
    let (passed, failed) = (named("passed"), named("failed"));
    let (run_file, product) = (file("failed.yaml"), file("product.yaml"));
    let bad = stored.scratch.write("bad.yaml", "kind: Run\nsuit: {}\ncertified: 5\n");
    let failed_dir = format!("results/{failed}");
    for (name, args) in [
        ("results --json", &["results", "--json", failed][..]),
        ("status --json", &["status", "--json", failed]),
        ("list --json", &["list", "--json", "-f", &run_file]),
        ("plan --json", &["plan", "--json", "-f", &run_file]),
        ("history list --json", &["history", "list", "--json"]),
        ("check --json", &["check", "--json", "--file-only", "-f", &run_file]),
        ("check --json of mistakes", &["check", "--json", "-f", bad.to_str().unwrap()]),
        ("compare --json", &["compare", "--json", passed, failed]),
        (
            "verify --format json",
            &["verify", "--format", "json", "--release", "v1.34", &failed_dir],
        ),
        ("bundle --json", &["bundle", "--json", "--product", &product, failed]),
        ("conformance list --json", &["conformance", "list", "--json", "v1.34"]),
        ("conformance diff --json", &["conformance", "diff", "--json", "v1.33", "v1.34"]),
        ("conformance stats --json", &["conformance", "stats", "--json", "v1.34"]),
        ("conformance releases --json", &["conformance", "releases", "--json"]),
        ("grid --json", &["grid", "--json"]),
        ("grid --gate --json", &["grid", "--gate", "--json"]),
        ("aggregator check --json", &["aggregator", "check", "--json", "ledger"]),
    ] {
        add(surface, name, &stored, args);
    }
    let second = releases_since("0.2.0").remove(0);
    for command in ["summary", "runs"] {
        let args = ["coverage", command, "--json", "--results", "coverage"];
        add(surface, &format!("coverage {command} --json"), &second, &args);
    }
    let third = releases_since("0.3.0").remove(0);
    add(surface, "merge --json", &third, &["merge", "--json", "shards", "--results", "again"]);
    let (aggregator, at) = stored.serve("aggregator", &["aggregator", "--data", "ledger"]);
    let members = ["aggregator", "list", "--json", "--aggregator", &at, "--plaintext"];
    add(surface, "aggregator list --json", &stored, &members);
    stop(aggregator);
    surface.assert_compatible("documents");
}

#[test]
fn events() {
    let mut surface = Surface::default();
    for kind in events::samples() {
        let event = serde_json::to_value(Event { at: Timestamp(0), what: kind }).unwrap();
        surface.document(event["event"].as_str().unwrap(), &event);
    }
    surface.assert_compatible("events");
}

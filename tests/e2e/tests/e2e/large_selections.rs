//! Suites with hundreds of selected specs.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked};

fn container(specs: impl Iterator<Item = Value>) -> GeneratedSuite {
    GeneratedSuite::new(&[
        json!({"kind": "Describe", "text": "storage", "children": Vec::from_iter(specs)}),
    ])
}

/// The filter of each process 1 needs several patterns.
#[test]
fn slow_serial_specs_that_skip_themselves_start_once_on_each_cluster() {
    let suite = container((0..560).map(|n| marked("Serial", it(&format!("case {n}"), &["skip"]))));
    suite.run_file(|file| file.target("t", &["a", "b", "c", "d"]));
    suite.output("run -f run.yaml", 0);
    assert_eq!(suite.results().target("t")["specs"]["states"], json!({"skipped": 560}));
    let starts = suite.runs_of("It");
    let spec_cluster_pairs =
        starts.iter().map(|run| (run["node"].as_u64(), run["cluster"].as_str()));
    assert_eq!([starts.len(), BTreeSet::from_iter(spec_cluster_pairs).len()], [4 * 560; 2]);
}

#[test]
fn slow_all_specs_are_listed_again_only_if_one_has_a_priority() {
    let starts = |priority: i32| {
        let spec = |n| it(&format!("case {n}"), &["pass"]);
        let prioritized = marked(&format!("SpecPriority={priority}"), spec(1000));
        let suite = container((0..500).map(spec).chain([prioritized]).chain((500..1000).map(spec)));
        suite.run_file(|file| file.target("t", &["a"]));
        suite.output("list -f run.yaml", 0);
        suite.read("suite/trace").matches("set-up").count()
    };
    assert_eq!([0, 1, -1].map(starts), [2, 4, 4]);
}

#[test]
fn a_run_lists_its_specs_only_once() {
    let suite = GeneratedSuite::new(&[it("alfa", &["pass"])]);
    let script = "#!/bin/sh\necho \"$MULTIBEAM_DISCOVERY\" >>starts\nexec ./s.test \"$@\"\n";
    let wrapper = suite.scratch.write("wrapper", script);
    fs::set_permissions(wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    let discoveries = |command: &str| {
        suite.scratch.write("starts", "");
        suite.output(&format!("{command} --suite ./wrapper --seed 1"), 0);
        suite.read("starts").matches('1').count()
    };
    let for_one_listing = discoveries("list");
    assert!(for_one_listing > 0);
    assert_eq!(discoveries("run"), for_one_listing);
}

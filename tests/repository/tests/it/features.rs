//! `cargo test -p NAME` and `make demo` use the build of `make test`, because they select the same features of every crate.

use std::collections::BTreeSet;

use crate::cargo::{cargo, members};

/// The crates that the tests of a selection are built from, each with its features.
fn crates(selection: &[&str]) -> BTreeSet<String> {
    let tree = cargo(&[&["tree", "--prefix=none", "--format={p} with [{f}]"], selection].concat());
    let lines = tree.lines().filter(|line| !line.is_empty());
    lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn slow_every_crate_is_tested_with_the_features_of_the_workspace() {
    let workspace = crates(&["--workspace"]);
    for package in members() {
        if package["targets"].as_array().unwrap().iter().all(|target| target["test"] == false) {
            continue;
        }
        let name = package["name"].as_str().unwrap();
        let package_crates = crates(&["--package", name]);
        let Some(mismatch) = package_crates.difference(&workspace).next() else { continue };
        let (dependency, _) = mismatch.split_once(" with ").unwrap();
        let expected = Vec::from_iter(workspace.iter().filter(|line| line.starts_with(dependency)));
        panic!(
            "`cargo test -p {name}` builds {mismatch}, but the workspace builds {expected:?}\n\
             (hint: add a third-party crate or its feature to tests/support/features, and a feature of one of ours to \
             the dev-dependencies of {name})"
        );
    }
}

#[test]
fn the_demo_is_built_with_the_features_of_the_tests() {
    let script = include_str!("../../../../tools/demo/run");
    let build = script.lines().find(|line| line.contains("cargo build")).unwrap();
    let mut selection = Vec::from_iter(build.split(' ').skip_while(|word| *word != "-p"));
    selection.push("--edges=normal,build");
    let (demo, tests) = (crates(&selection), crates(&["--workspace"]));
    assert_eq!(Vec::from_iter(demo.difference(&tests)), [""; 0]);
}

#[test]
fn the_binary_has_no_test_fixtures() {
    let tree = cargo(&[
        "tree",
        "--package=multibeam",
        "--edges=normal",
        "--prefix=none",
        "--format={lib} with [{f}]",
    ]);
    assert!(tree.contains("multibeam_ginkgo with"), "{tree}");
    assert_eq!(tree.lines().find(|line| line.contains("fixtures")), None);
}

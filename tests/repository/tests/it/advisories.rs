//! Every security advisory for a dependency has been reviewed. The known advisories are in tests/advisories,
//! so this needs no network. `tests/advisories/update` adds new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use semver::{Version, VersionReq};

fn file(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn rows(path: &str) -> Vec<Vec<String>> {
    let text = std::fs::read_to_string(file(path)).unwrap();
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split('\t').map(str::to_owned).collect()).collect()
}

/// The packages of a lock file with their versions.
fn locked(text: &str) -> BTreeSet<(String, Version)> {
    let value = |line: &str, key: &str| {
        Some(line.strip_prefix(key)?.strip_prefix(" = \"")?.strip_suffix('"')?.to_owned())
    };
    let mut name = String::new();
    let mut packages = BTreeSet::new();
    for line in text.lines() {
        name = value(line, "name").unwrap_or(name);
        if let Some(version) = value(line, "version") {
            packages.insert((name.clone(), version.parse().unwrap()));
        }
    }
    packages
}

/// The advisories that affect these packages.
fn found(
    packages: &BTreeSet<(String, Version)>,
    known: &[Vec<String>],
) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for row in known {
        let [package, id, kind, safe] = &row[..] else { panic!("{row:?}") };
        let safe: Vec<VersionReq> = safe
            .split(" | ")
            .filter(|range| !range.is_empty())
            .map(|range| range.parse().unwrap())
            .collect();
        let of = packages.iter().filter(|(name, _)| name == package);
        for (_, version) in
            of.filter(|(_, version)| !safe.iter().any(|range| range.matches(version)))
        {
            found.insert(id.clone(), format!("{package} {version}: {kind}"));
        }
    }
    found
}

#[test]
fn every_advisory_for_a_dependency_was_reviewed() {
    let known = rows("tests/advisories/known.tsv");
    assert!(known.len() > 1000);
    let lock = |path| locked(&std::fs::read_to_string(file(path)).unwrap());
    let packages = &lock("Cargo.lock") | &lock("fuzz/Cargo.lock");
    let mut found = found(&packages, &known);
    for accepted in rows("tests/advisories/accepted.tsv") {
        let known = found.remove(&accepted[0]);
        assert!(known.is_some(), "{} affects no dependency: remove it", accepted[0]);
    }
    assert!(
        found.is_empty(),
        "{found:#?} (hint: run `cargo update`, or add it to tests/advisories/accepted.tsv with a \
         reason; https://rustsec.org/advisories describes each one)"
    );
}

#[test]
fn versions_are_affected_unless_a_range_says_otherwise() {
    let packages = locked("[[package]]\nname = \"a\"\nversion = \"0.9.17\"\n");
    let affected = |safe: &str| {
        let row = ["a", "X", "vulnerability", safe].map(str::to_owned).to_vec();
        !found(&packages, &[row]).is_empty()
    };
    assert!(affected("") && affected(">= 0.10.2 | < 0.10.0, >= 0.9.18"));
    assert!(!affected(">= 0.10.2 | < 0.9.18") && !affected("^0.9.3"));
}

//! Tests for reading result files as real tools write them.

mod dialects;
mod go;
mod memory;
mod plugin_items;
mod trees;

use std::fs;

use multibeam_model::Timestamp;
use tempfile::TempDir;

use crate::model::{Run, TargetRun};
use crate::outcome::Outcome;
use crate::test::TestRole;

/// The beginning of 2026.
const NOW: Timestamp = Timestamp(1_767_225_600_000_000_000);

fn tree(files: &[(&str, &str)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (path, content) in files {
        let path = directory.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    directory
}

/// The run in a directory with these files.
fn read(files: &[(&str, &str)]) -> Run {
    crate::location::read(tree(files).path(), NOW).unwrap()
}

/// The tests that count, each with the letter for its outcome, or the message of its failure.
fn tests(target: &TargetRun) -> Vec<String> {
    let counted =
        target.tests.iter().filter(|test| test.role == TestRole::Test || test.has_failed());
    let line = |test: &crate::test::Test| match &test.outcome {
        Outcome::Passed => format!("{} P", test.name),
        Outcome::Flaked => format!("{} R", test.name),
        Outcome::Skipped(_) => format!("{} S", test.name),
        Outcome::Interrupted => format!("{} I", test.name),
        Outcome::Failed { .. } => format!("{}: {}", test.name, test.message()),
    };
    counted.map(line).collect()
}

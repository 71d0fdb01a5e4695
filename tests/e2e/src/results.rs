//! The result files of a run.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::junit::Junit;
use crate::report::Report;

/// The directory with a run's results.
#[derive(Clone, Debug)]
pub struct Results {
    path: PathBuf,
}

impl Results {
    /// The results in a directory.
    pub fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The run's name.
    pub fn run(&self) -> String {
        self.path.file_name().unwrap().to_string_lossy().into_owned()
    }

    /// Reads a file.
    pub fn read(&self, file: &str) -> String {
        let path = self.path.join(file);
        let text = std::fs::read(&path);
        let text = text.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        String::from_utf8(text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// The summary in run.json.
    pub fn summary(&self) -> Value {
        serde_json::from_str(&self.read("run.json")).unwrap()
    }

    /// Asserts that the run's time counts from before `expected.json` was made, which precedes checks and discovery.
    pub fn assert_timed_from_before_the_checks(&self) {
        let expected: Value = serde_json::from_str(&self.read("expected.json")).unwrap();
        let [started, created] = [&self.summary()["started"], &expected["created"]]
            .map(|time| time.as_str().unwrap().trim_end_matches('Z').to_owned());
        assert!(started <= created, "started at {started}, after {created}");
    }

    /// A target's part of the summary.
    pub fn target(&self, name: &str) -> Value {
        let summary = self.summary();
        let targets = summary["targets"].as_array().unwrap();
        let matching = targets.iter().find(|target| target["name"] == name);
        matching.unwrap_or_else(|| panic!("no target {name} in {summary:#}")).clone()
    }

    /// The directory of a target's files.
    pub fn target_dir(&self, name: &str) -> PathBuf {
        self.path.join(self.target(name)["dir"].as_str().unwrap())
    }

    /// A target's report.json.
    pub fn report(&self, target: &str) -> Report {
        Report::read(&self.target_dir(target).join("report.json"))
    }

    /// A target's junit_01.xml.
    pub fn junit(&self, target: &str) -> Junit {
        Junit::read(&self.target_dir(target).join("junit_01.xml"))
    }

    /// A target's e2e.log. It may contain invalid UTF-8 from the suite.
    pub fn log(&self, target: &str) -> String {
        let log = std::fs::read(self.target_dir(target).join("e2e.log")).unwrap();
        String::from_utf8_lossy(&log).into_owned()
    }
}

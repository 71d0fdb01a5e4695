//! Run files for tests.

use std::path::Path;

use serde_json::{Value, json};

/// Builds a run file. It is written as JSON, which is also valid YAML.
#[derive(Clone, Debug)]
pub struct RunFile(Value);

/// A run of the zoo of a Ginkgo version.
pub fn zoo(version: &str) -> RunFile {
    RunFile::new(&crate::suites::zoo(version))
}

impl RunFile {
    /// A run of a suite, without any target yet. It is not certified, because the zoo has a flaky part.
    pub fn new(binary: &Path) -> Self {
        Self(json!({
            "apiVersion": "multibeam.dev/v1",
            "kind": "Run",
            "certified": false,
            "suite": {"binary": binary, "env": {}},
            "defaults": {"processes": 4},
            "targets": [],
        }))
    }

    /// Sets a key by its path, such as `["limits", "grace"]`.
    #[must_use]
    pub fn set(mut self, path: &[&str], value: impl Into<Value>) -> Self {
        let entry = path.iter().fold(&mut self.0, |entry, key| &mut entry[*key]);
        *entry = value.into();
        self
    }

    /// Leaves `suite.binary` out.
    #[must_use]
    pub fn without_binary(mut self) -> Self {
        self.0["suite"].as_object_mut().unwrap().remove("binary");
        self
    }

    /// Sets an environment variable of the suite.
    #[must_use]
    pub fn env(self, name: &str, value: &str) -> Self {
        self.set(&["suite", "env", name], value)
    }

    /// Sets the number of suite processes per cluster.
    #[must_use]
    pub fn processes(self, processes: u32) -> Self {
        self.set(&["defaults", "processes"], processes)
    }

    /// Adds a target whose clusters have no API server.
    #[must_use]
    pub fn target(self, name: &str, clusters: &[&str]) -> Self {
        let clusters: Vec<Value> = clusters.iter().map(|name| json!({"name": name})).collect();
        self.target_json(json!({"name": name, "clusters": clusters}))
    }

    /// Adds a target in the format of a run file.
    #[must_use]
    pub fn target_json(mut self, target: Value) -> Self {
        self.0["targets"].as_array_mut().unwrap().push(target);
        self
    }

    /// The names of all its clusters.
    pub fn clusters(&self) -> Vec<String> {
        let targets = self.0["targets"].as_array().unwrap().iter();
        let clusters = targets.flat_map(|target| target["clusters"].as_array().unwrap());
        clusters.map(|cluster| cluster["name"].as_str().unwrap().to_owned()).collect()
    }

    /// The text of the run file.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(&self.0).unwrap()
    }
}

//! The artifacts of a command: its exit status, the suite's trace, and its reports.

use std::fs;
use std::path::Path;

use multibeam_e2e::Junit;
use serde::Deserialize;
use serde_json::Value;

use super::suite::{is_crash, key};

#[derive(Debug, Default)]
pub(super) struct CommandArtifacts {
    /// The exit status of the command, or that of each shard.
    pub(super) statuses: Vec<i32>,
    /// The exit status of `merge`.
    pub(super) merged: Option<i32>,
    /// The verdict in run.json.
    pub(super) verdict: Option<String>,
    /// The trace, without the processes of a discovery.
    pub(super) trace: Vec<Event>,
    /// The trace of the discovery processes.
    pub(super) discovery: Vec<Event>,
    pub(super) reports: Vec<Report>,
}

/// A line of the trace.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Event {
    pub(super) event: String,
    pub(super) node: u32,
    pub(super) kind: String,
    /// The key of the spec that the node ran for. Empty outside of specs.
    pub(super) spec: String,
    /// The action that the node performed.
    pub(super) does: String,
    pub(super) note: String,
    pub(super) is_serial: bool,
    pub(super) pid: u32,
    cluster: String,
    is_discovery: bool,
}

/// A JSON report, and the JUnit file beside it.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) has_succeeded: bool,
    pub(super) total: usize,
    pub(super) selected: usize,
    pub(super) specs: Vec<Spec>,
    /// The states of the specs in the JUnit file.
    pub(super) junit_states: Vec<String>,
    pub(super) text: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Spec {
    pub(super) key: String,
    pub(super) state: String,
    pub(super) attempts: u64,
    message: String,
    labels: Vec<String>,
}

impl Event {
    pub(super) fn is_crash(&self) -> bool {
        is_crash(&self.does)
    }

    /// The parts of the text of its spec.
    pub(super) fn text(&self) -> Vec<&str> {
        let texts = self.spec.rsplit_once('@').map_or("", |(texts, _)| texts);
        texts.split('/').filter(|text| !text.is_empty()).collect()
    }

    /// Whether it ends the process with the status of a suite that has passed.
    pub(super) fn is_quiet_exit(&self) -> bool {
        matches!(self.does.as_str(), "exit=0" | "exit=197")
    }

    /// Whether it is a failure before the first spec.
    pub(super) fn keeps_specs_from_running(&self) -> bool {
        let is_early = matches!(self.kind.as_str(), "TestMain" | "Describe")
            || self.kind.ends_with("BeforeSuite");
        is_early && (self.is_crash() || matches!(self.does.as_str(), "fail" | "panic"))
    }
}

impl CommandArtifacts {
    /// Reads the trace in a state directory. There is none if the suite has never started.
    pub(super) fn from_state(state: &Path) -> Self {
        let text = fs::read_to_string(state.join("trace")).unwrap_or_default();
        let events = text.lines().map(|line| serde_json::from_str::<Event>(line).unwrap());
        let (discovery, trace) = events.partition(|event| event.is_discovery);
        Self { trace, discovery, ..Self::default() }
    }

    /// Removes from the trace what a second cluster has run because the first one skipped it.
    pub(super) fn drop_reruns_of_skips(&mut self, groups: &[Vec<String>]) {
        for group in groups {
            let skip =
                self.runs().find(|event| event.does == "skip" && group.contains(&event.spec));
            if let Some(first) = skip.map(|event| event.cluster.clone()) {
                self.trace.retain(|event| event.cluster == first || !group.contains(&event.spec));
            }
        }
    }

    /// The nodes that ran, in their order.
    pub(super) fn runs(&self) -> impl Iterator<Item = &Event> {
        self.trace.iter().filter(|event| event.event == "run")
    }

    /// The bodies of specs that ran, in their order.
    pub(super) fn bodies(&self) -> impl Iterator<Item = &Event> {
        self.runs().filter(|event| event.kind == "It")
    }
}

impl Report {
    /// `None` if the file is missing or has no suite, as after a crash under `ginkgo`.
    pub(super) fn read(json: &Path, junit: &Path) -> Option<Self> {
        let text = fs::read_to_string(json).ok()?;
        let suites: Value = serde_json::from_str(&text).unwrap();
        let suite = suites.get(0)?;
        let specs = list(&suite["SpecReports"]).filter(|spec| spec["LeafNodeType"] == "It");
        let count = |name: &str| suite["PreRunStats"][name].as_u64().unwrap().try_into().unwrap();
        let cases = Junit::read(junit).cases.into_iter();
        let cases = cases.filter(|case| case.name.starts_with("[It]"));
        Some(Self {
            has_succeeded: suite["SuiteSucceeded"].as_bool().unwrap(),
            total: count("TotalSpecs"),
            selected: count("SpecsThatWillRun"),
            specs: specs.map(Spec::from_json).collect(),
            junit_states: cases.map(|case| case.status).collect(),
            text,
        })
    }
}

impl Spec {
    fn from_json(spec: &Value) -> Self {
        let texts = list(&spec["ContainerHierarchyTexts"]).chain([&spec["LeafNodeText"]]);
        let texts = Vec::from_iter(texts.map(|text| text.as_str().unwrap()));
        let line = spec["LeafNodeLocation"]["LineNumber"].as_u64().unwrap_or_default();
        let labels = list(&spec["ContainerHierarchyLabels"]).chain([&spec["LeafNodeLabels"]]);
        Self {
            key: key(&texts, line.try_into().unwrap()),
            state: spec["State"].as_str().unwrap().to_owned(),
            attempts: spec["NumAttempts"].as_u64().unwrap(),
            message: spec["Failure"]["Message"].as_str().unwrap_or_default().to_owned(),
            labels: labels.flat_map(list).map(|label| label.as_str().unwrap().to_owned()).collect(),
        }
    }

    pub(super) fn forget_why_not_run(&mut self) {
        if self.message.starts_with("not run: ") {
            self.message.clear();
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        !matches!(self.state.as_str(), "passed" | "skipped" | "pending")
    }
}

/// Go writes an empty list as `null`.
fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

//! The result files of Sonobuoy-style plugins, and `plugin.json`: the outcome of one plugin on one target.
//!
//! ```text
//! TARGET/plugins/NAME/plugin.json
//! TARGET/plugins/NAME/results/NODE/... (the plugin's complete results)
//! TARGET/plugins/NAME/partial/NODE/... (files from pods that delivered no results)
//! TARGET/plugins/NAME/logs/NODE/CONTAINER.txt
//! ```

use std::path::Path;

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use serde::{Deserialize, Serialize};

use crate::run_json::RunJson;

/// The subdirectory of a target that holds one directory per plugin.
pub const PLUGINS: &str = "plugins";

/// The summary of a plugin.
pub const PLUGIN_JSON: &str = "plugin.json";

/// The version of [`PluginJson`].
pub const PLUGIN_JSON_FORMAT: u32 = 1;

/// The directory with the results of each pod that delivered complete results.
pub const PLUGIN_RESULTS_DIR: &str = "results";

/// The directory with any files collected from pods that did not deliver complete results.
pub const PARTIAL_RESULTS_DIR: &str = "partial";

/// The directory with the logs of each pod.
pub const LOGS: &str = "logs";

/// Whether a file in [`LOGS`] is a log, and not one that is being written.
pub fn is_log_file(path: &Path) -> bool {
    path.extension() == Some("txt".as_ref())
}

/// The placeholder node name for a Job plugin.
pub const JOB_NODE_NAME: &str = "global";

/// The content of `plugin.json`: the settings and outcome of one plugin on one target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PluginJson {
    /// [`PLUGIN_JSON_FORMAT`].
    pub format: u32,
    /// The plugin's name, which is also its directory's.
    pub name: String,
    /// Whether the plugin runs once or on each node.
    pub driver: Driver,
    /// How the result files are parsed.
    pub result_format: ResultFormat,
    /// The names of the files to parse. If empty, files are chosen by extension.
    pub result_files: Vec<String>,
    /// The image in the plugin's definition.
    pub image: String,
    /// The cluster that the plugin ran on.
    pub cluster: Option<String>,
    /// The plugin's lifecycle state.
    pub state: PluginState,
    /// When the plugin started.
    pub started: Option<GoTime>,
    /// When the plugin ended.
    pub ended: Option<GoTime>,
    /// The plugin's verdict.
    pub verdict: Option<Verdict>,
    /// Why the results are incomplete.
    pub cause: Option<String>,
    /// How many tests passed.
    pub passed: u32,
    /// How many tests failed.
    pub failed: u32,
    /// How many tests neither passed nor failed.
    pub skipped: u32,
    /// The plugin's pods.
    pub pods: Vec<PodJson>,
}

/// One pod of a plugin. A Job plugin has a single pod, and a DaemonSet plugin has one per node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodJson {
    /// The pod's node, or [`JOB_NODE_NAME`].
    pub node: String,
    /// The pod's name.
    pub pod: String,
    /// Why the pod has no results. Starts with `timeout` if it took too long.
    pub error: Option<String>,
}

/// Where a plugin runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Driver {
    /// In one pod.
    #[default]
    Job,
    /// In a pod on each node.
    DaemonSet,
}

/// How the results of a plugin are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ResultFormat {
    /// As JUnit.
    Junit,
    /// As the output of `go test -json`.
    Gojson,
    /// As Sonobuoy's own YAML.
    Manual,
    /// Not parsed.
    #[default]
    Raw,
}

/// A plugin's lifecycle state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PluginState {
    /// Not started yet.
    #[default]
    Waiting,
    /// Started; pods may exist.
    Running,
    /// The run was stopped before the plugin finished. No pods exist.
    Stopped,
    /// Finished, with a verdict.
    Ended,
}

impl ResultFormat {
    /// Parses the `result-format` value of a plugin definition.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "junit" | "e2e" => Some(Self::Junit),
            "gojson" => Some(Self::Gojson),
            "manual" => Some(Self::Manual),
            "raw" | "" => Some(Self::Raw),
            _ => None,
        }
    }
}

impl PluginJson {
    /// A name for its pod on `node` that starts as Sonobuoy's does.
    pub fn sonobuoy_pod_name(&self, node: &str) -> String {
        let kind = if self.driver == Driver::Job { "job" } else { "daemon-set" };
        format!("sonobuoy-{}-{kind}-{node}", self.name)
    }

    /// Whether Sonobuoy would parse a file with this name as a result file.
    pub fn is_result_file(&self, name: &str) -> bool {
        if !self.result_files.is_empty() {
            return self.result_files.iter().any(|file| file == name);
        }
        match self.result_format {
            ResultFormat::Junit => name.ends_with(".xml"),
            ResultFormat::Gojson => name.ends_with(".json"),
            ResultFormat::Manual => name.ends_with(".yaml") || name.ends_with(".yml"),
            ResultFormat::Raw => true,
        }
    }

    /// Whether the plugin has all of its results.
    pub fn has_complete_results(&self) -> bool {
        self.verdict.is_some_and(|verdict| verdict <= Verdict::Failed)
    }

    /// The plugin's verdict within this run. An unfinished plugin is incomplete if the run was stopped or cancelled.
    pub fn verdict_in(&self, run: &RunJson) -> Option<Verdict> {
        let is_halted =
            run.resumable || run.cancelled_by.is_some() || self.state == PluginState::Stopped;
        self.verdict.or(is_halted.then_some(Verdict::Incomplete))
    }
}

/// The worst of some verdicts; `None` while one of them is missing.
pub fn worst_verdict(verdicts: impl IntoIterator<Item = Option<Verdict>>) -> Option<Verdict> {
    verdicts.into_iter().try_fold(Verdict::Passed, |worst, verdict| Some(worst.max(verdict?)))
}

/// The latest of some times.
pub fn latest_time(times: impl IntoIterator<Item = Option<GoTime>>) -> Option<GoTime> {
    times.into_iter().flatten().max_by(GoTime::cmp_instant)
}

/// Recomputes a run's verdict and end time from its targets and all its plugins. Targets are unchanged, so that a
/// plugin cannot affect certification.
pub fn apply_plugin_verdicts(run: &mut RunJson, plugins: &[PluginJson]) {
    run.resumable |= plugins.iter().any(|plugin| plugin.state == PluginState::Stopped);
    let target_verdicts = run.targets.iter().map(|target| target.verdict);
    run.verdict =
        worst_verdict(target_verdicts.chain(plugins.iter().map(|plugin| plugin.verdict_in(run))));
    let target_ends = run.targets.iter().map(|target| target.ended);
    let ends = target_ends.chain(plugins.iter().map(|plugin| plugin.ended));
    let has_ended = run.verdict.is_some() && !run.resumable;
    run.ended = if has_ended { latest_time(ends.chain([run.ended])) } else { None };
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_run_has_not_passed_before_its_plugins_have() {
        let time = |second: i64| GoTime::from_unix_nanos(second * 1_000_000_000);
        let suite: RunJson = serde_json::from_value(json!({
            "format": 1, "run": "r", "name": "n", "notCertifiable": [], "started": time(1), "ended": time(2),
            "resumed": [], "verdict": "passed", "seed": 1, "matrixJunit": false, "cleaned": [],
            "targets": [{"name": "t", "dir": "t", "labels": {}, "clusters": [], "verdict": "passed",
                "failures": [], "sessions": [], "lostAttempts": []}],
        }))
        .unwrap();
        let with = |mut run: RunJson, state, verdict: Option<Verdict>| {
            let ended = verdict.map(|_| time(3));
            apply_plugin_verdicts(
                &mut run,
                &[PluginJson { state, verdict, ended, ..PluginJson::default() }],
            );
            assert_eq!(run.targets, suite.targets);
            (run.verdict, run.ended, run.resumable)
        };
        let (failed, incomplete) = (Some(Verdict::Failed), Some(Verdict::Incomplete));
        assert_eq!(with(suite.clone(), PluginState::Running, None), (None, None, false));
        assert_eq!(with(suite.clone(), PluginState::Stopped, None), (incomplete, None, true));
        assert_eq!(with(suite.clone(), PluginState::Ended, failed), (failed, Some(time(3)), false));
        let cancelled = RunJson { cancelled_by: Some("me".to_owned()), ..suite.clone() };
        assert_eq!(with(cancelled, PluginState::Waiting, None), (incomplete, Some(time(2)), false));
    }

    #[test]
    fn a_target_with_only_plugins_does_not_prevent_a_certificate() {
        let target = |name| {
            json!({"name": name, "dir": name, "labels": {}, "clusters": [], "failures": [],
            "sessions": [], "lostAttempts": []})
        };
        let run: RunJson = serde_json::from_value(json!({
            "format": 1, "run": "r", "name": "n", "started": GoTime::from_unix_nanos(1), "resumed": [], "seed": 1,
            "notCertifiable": ["bench: only plugins ran", "bench: failed", "lost: incomplete"],
            "matrixJunit": false, "cleaned": [], "targets": [target("bench"), target("lost")],
        }))
        .unwrap();
        let rest = run.for_certificate();
        assert_eq!(rest.targets, run.targets[1..]);
        assert_eq!(
            serde_json::json!(rest)["notCertifiable"],
            serde_json::json!(["lost: incomplete"])
        );
        let alone = RunJson { targets: run.targets[..1].to_vec(), ..run };
        assert_eq!(alone.for_certificate(), alone);
    }
}

//! The files of plugins, and `plugin.json`: what became of one plugin on one target.
//!
//! ```text
//! TARGET/plugins/NAME/plugin.json
//!                     results/NODE/...        what it has handed back
//!                     partial/NODE/...        what it had written when it was given up
//!                     logs/NODE/CONTAINER.txt
//! ```

use multibeam_ginkgo::report::GoTime;
use multibeam_model::outcome::Verdict;
use serde::{Deserialize, Serialize};

use crate::run_json::RunJson;

/// The directory of a target with a directory for each plugin.
pub const PLUGINS: &str = "plugins";

/// Why a run without a suite cannot be certified. This is how its summary says that it has none.
pub const ONLY_PLUGINS: &str = "only plugins ran";

/// The summary of a plugin.
pub const PLUGIN_JSON: &str = "plugin.json";

/// The version of [`PluginJson`].
pub const PLUGIN_JSON_FORMAT: u32 = 1;

/// The directory with the results of each pod. They are only there if they are whole.
pub const RESULTS: &str = "results";

/// The directory with the files of pods that have no results.
pub const PARTIAL: &str = "partial";

/// The directory with the logs of each pod.
pub const LOGS: &str = "logs";

/// What stands for the node of a Job.
pub const GLOBAL: &str = "global";

/// A plugin on a target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PluginJson {
    /// [`PLUGIN_JSON_FORMAT`].
    pub format: u32,
    /// Its name, and that of its directory.
    pub name: String,
    /// Whether it runs once or on each node.
    pub driver: Driver,
    /// How its results are read.
    pub result_format: ResultFormat,
    /// The names of the files that are read. If there are none, their endings decide.
    pub result_files: Vec<String>,
    /// Its image, as it is defined.
    pub image: String,
    /// The cluster that it ran on.
    pub cluster: Option<String>,
    /// How far it is.
    pub state: State,
    /// When it started.
    pub started: Option<GoTime>,
    /// When it ended.
    pub ended: Option<GoTime>,
    /// How it ended.
    pub verdict: Option<Verdict>,
    /// Why its results are not whole.
    pub cause: Option<String>,
    /// How many of its tests passed.
    pub passed: u32,
    /// How many failed.
    pub failed: u32,
    /// How many did neither.
    pub skipped: u32,
    /// Its pods.
    pub pods: Vec<PodJson>,
}

/// The pod of a Job, or that of a DaemonSet on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodJson {
    /// Its node, or [`GLOBAL`].
    pub node: String,
    /// Its name.
    pub pod: String,
    /// Why it has no results. It begins with `timeout` if it took too long.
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
    /// Not at all.
    #[default]
    Raw,
}

/// How far a plugin is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It is not its turn yet.
    #[default]
    Waiting,
    /// It may have pods.
    Running,
    /// The run was stopped before its end. It has no pods.
    Stopped,
    /// It has a verdict.
    Ended,
}

impl ResultFormat {
    /// The format with this name in a definition.
    #[must_use]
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
    /// Whether a file with this name is read, by Sonobuoy's rule.
    #[must_use]
    pub fn is_result_file(&self, name: &str) -> bool {
        match self.result_format {
            _ if !self.result_files.is_empty() => self.result_files.iter().any(|file| file == name),
            ResultFormat::Junit => name.ends_with(".xml"),
            ResultFormat::Gojson => name.ends_with(".json"),
            ResultFormat::Manual => name.ends_with(".yaml") || name.ends_with(".yml"),
            ResultFormat::Raw => true,
        }
    }

    /// Whether the plugin has all of its results.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.verdict.is_some_and(|verdict| verdict <= Verdict::Failed)
    }

    /// The plugin's verdict as a part of this run: one that has not ended is incomplete if the run does not go on.
    #[must_use]
    pub fn verdict_in(&self, run: &RunJson) -> Option<Verdict> {
        let is_halted = run.resumable || run.cancelled_by.is_some() || self.state == State::Stopped;
        self.verdict.or(is_halted.then_some(Verdict::Incomplete))
    }
}

/// The worst of some verdicts; `None` while one of them is missing.
pub fn worst(verdicts: impl IntoIterator<Item = Option<Verdict>>) -> Option<Verdict> {
    verdicts.into_iter().try_fold(Verdict::Passed, |worst, verdict| Some(worst.max(verdict?)))
}

/// The latest of some times.
pub fn latest(times: impl IntoIterator<Item = Option<GoTime>>) -> Option<GoTime> {
    times.into_iter().flatten().max_by(GoTime::cmp_instant)
}

/// Makes the verdict and the end of a run those of its targets and all of its plugins. Targets stay as they are, so
/// that a plugin cannot change what a certificate rests on.
pub fn conclude(run: &mut RunJson, plugins: &[PluginJson]) {
    run.resumable |= plugins.iter().any(|plugin| plugin.state == State::Stopped);
    let target_verdicts = run.targets.iter().map(|target| target.verdict);
    run.verdict = worst(target_verdicts.chain(plugins.iter().map(|plugin| plugin.verdict_in(run))));
    let target_ends = run.targets.iter().map(|target| target.ended);
    let ends = target_ends.chain(plugins.iter().map(|plugin| plugin.ended));
    run.ended = latest(ends.chain([run.ended])).filter(|_| run.verdict.is_some() && !run.resumable);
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
            conclude(&mut run, &[PluginJson { state, verdict, ended, ..PluginJson::default() }]);
            assert_eq!(run.targets, suite.targets);
            (run.verdict, run.ended, run.resumable)
        };
        let (failed, incomplete) = (Some(Verdict::Failed), Some(Verdict::Incomplete));
        assert_eq!(with(suite.clone(), State::Running, None), (None, None, false));
        assert_eq!(with(suite.clone(), State::Stopped, None), (incomplete, None, true));
        assert_eq!(with(suite.clone(), State::Ended, failed), (failed, Some(time(3)), false));
        let cancelled = RunJson { cancelled_by: Some("me".to_owned()), ..suite.clone() };
        assert_eq!(with(cancelled, State::Waiting, None), (incomplete, Some(time(2)), false));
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
        assert_eq!(rest.not_certifiable, ["lost: incomplete"]);
        let alone = RunJson { targets: run.targets[..1].to_vec(), ..run };
        assert_eq!(alone.for_certificate(), alone);
    }
}

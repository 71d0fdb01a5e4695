//! The options of a run: what a user asks for beside its suites and clusters.
//!
//! The name of a field is its key in the run file and in `options.json`, and its flag. So reading, saving, and resuming
//! need no code for a new option.

use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_probe::Mode as ProbeMode;
use multibeam_runfile::{HumanDuration, Mode};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::describe::{InCluster, Run};
use crate::addons::report_dir::ReportDir;
use crate::addons::shards::{Shard, Sharding};
use crate::addons::snapshot::Journals;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// The options that a resume may change. They concern only what happens after the specs.
const CHANGEABLE_ON_RESUME: [&str; 6] =
    ["notes", "confirmFailures", "confirmSpecs", "confirmTimeout", "reportDir", "reportPrefix"];

/// `None` and `false` mean that the user has said nothing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Options {
    pub(crate) mode: Option<Mode>,
    pub(crate) seed: Option<i64>,
    pub(crate) skip_idle_waits: bool,
    pub(super) probe: Option<StoredProbeMode>,
    pub(super) keep_arguments: bool,
    pub(super) pods: Option<PodOverrides>,
    pub(super) shard: Option<Shard>,
    pub(super) durations: Option<PathBuf>,
    pub(super) report_dir: Option<PathBuf>,
    pub(super) report_prefix: Option<String>,
    pub(super) snapshot: bool,
    /// Empty for the suite's busybox.
    pub(super) journal_pod: Option<String>,
    pub(crate) notes: Option<PathBuf>,
    pub(super) repeat: Option<u32>,
    pub(crate) confirm_failures: bool,
    pub(super) confirm_specs: Option<u32>,
    pub(super) confirm_timeout: Option<HumanDuration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredProbeMode(#[serde(with = "ProbeModeDef")] pub(super) ProbeMode);

#[derive(Serialize, Deserialize)]
#[serde(remote = "ProbeMode", rename_all = "lowercase")]
enum ProbeModeDef {
    Off,
    Warn,
    Require,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct PodOverrides {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) image: Option<String>,
}

/// The options. Each takes precedence over its key in a run file, and is stored with the run.
impl Run {
    /// Runs the specs that a mode selects.
    pub fn mode(mut self, mode: Option<Mode>) -> Self {
        self.options.mode = mode;
        self
    }

    /// Uses this random seed, in place of that of the run file or a new one.
    pub fn seed(mut self, seed: Option<i64>) -> Self {
        self.options.seed = seed;
        self
    }

    /// Ends the idle waits of Kubernetes' serial specs with placeholder pods. A certified run refuses this.
    pub fn skip_idle_waits(mut self, skips_idle_waits: bool) -> Self {
        self.options.skip_idle_waits = skips_idle_waits;
        self
    }

    /// Says what to do about probes of the clusters. By default, a run of Kubernetes' suite warns of what they find.
    pub fn probe(mut self, probe: Option<ProbeMode>) -> Self {
        self.options.probe = probe.map(StoredProbeMode);
        self
    }

    /// Treats Kubernetes' suite as `ginkgo` does: it gets no flags for nodes that are not ready or have taints, and its
    /// `[Disruptive]` specs may run beside others.
    pub fn keep_arguments(mut self) -> Self {
        self.options.keep_arguments = true;
        self
    }

    /// Runs the workers as pods of the clusters.
    pub fn in_cluster(mut self, in_cluster: Option<InCluster>) -> Self {
        self.options.pods =
            in_cluster.map(|InCluster { namespace, image }| PodOverrides { namespace, image });
        self
    }

    /// Runs only a part of the specs, and plans with the durations in a file. A run of earlier failures is never
    /// divided.
    pub fn shard(mut self, sharding: Sharding) -> Self {
        self.options.shard = sharding.shard;
        self.options.durations = sharding.durations;
        self
    }

    /// Also copies the JUnit file, and all that the suite writes into its report directory, to this place.
    pub fn report_dir(mut self, report_dir: Option<ReportDir>) -> Self {
        self.options.set_report_dir(report_dir);
        self
    }

    /// Makes a new run in this process take a [snapshot](crate::snapshot) of each cluster at its end.
    pub fn snapshot(mut self, snapshot: Option<Journals>) -> Self {
        self.options.snapshot = snapshot.is_some();
        self.options.journal_pod = match snapshot {
            Some(Journals::Pod(image)) => Some(image.unwrap_or_default()),
            Some(Journals::KubeletOnly) | None => None,
        };
        self
    }

    /// Reads notes about known failures from a file. If only these fail, the [conclusion](crate::Outcome::conclusion)
    /// is a pass. A certified run refuses this.
    pub fn notes(mut self, notes: Option<PathBuf>) -> Self {
        self.options.notes = notes;
        self
    }

    /// Runs all specs so many times, and counts how often each fails. The run cannot be used for a certificate.
    pub fn repeat(mut self, rounds: Option<u32>) -> Self {
        self.options.repeat = rounds;
        self
    }

    /// At the end, runs each failed spec three times alone. That changes no result.
    pub fn confirm_failures(mut self, confirms: bool) -> Self {
        self.options.confirm_failures = confirms;
        self
    }

    /// Says how many failed specs [`Self::confirm_failures`] runs again: at most 80, and by default 10.
    pub fn confirm_specs(mut self, specs: Option<u32>) -> Self {
        self.options.confirm_specs = specs;
        self
    }

    /// Says how long [`Self::confirm_failures`] may take; by default 15 minutes.
    pub fn confirm_timeout(mut self, timeout: Option<Duration>) -> Self {
        self.options.confirm_timeout = timeout.map(HumanDuration);
        self
    }

    /// The options that are set, by their keys, as they are stored.
    ///
    /// # Errors
    /// When a path is not UTF-8.
    #[doc(hidden)]
    pub fn stored_options(&self) -> Result<Map<String, Value>, Error> {
        self.options.entries()
    }
}

impl Options {
    /// Reads options by their keys. Other keys are ignored.
    pub(crate) fn from_entries(
        entries: impl IntoIterator<Item = (String, Value)>,
    ) -> serde_json::Result<Self> {
        serde_json::from_value(Value::Object(entries.into_iter().collect()))
    }

    /// The options that are set.
    fn entries(&self) -> Result<Map<String, Value>, Error> {
        let keys = serde_json::to_value(self).and_then(serde_json::from_value);
        let mut keys: Map<String, Value> = keys.or_fail(ErrorKind::Input)?;
        keys.retain(|_, value| !matches!(value, Value::Null | Value::Bool(false)));
        Ok(keys)
    }

    /// These options, and `defaults` where these say nothing.
    pub(super) fn with_defaults(&self, defaults: &Self) -> Result<Self, Error> {
        Self::from_entries(defaults.entries()?.into_iter().chain(self.entries()?))
            .or_fail(ErrorKind::Input)
    }

    /// Lets relative paths begin at a directory.
    pub(crate) fn resolve_paths(mut self, directory: &Path) -> Self {
        for path in
            [&mut self.notes, &mut self.durations, &mut self.report_dir].into_iter().flatten()
        {
            *path = directory.join(&path).components().collect();
        }
        self
    }

    /// The lines for a run file. The mode and the seed are written with the selection.
    pub(crate) fn to_run_file_lines(&self) -> Result<String, Error> {
        let entries = Self { mode: None, seed: None, ..self.clone() }.entries()?;
        // JSON is YAML.
        Ok(entries.iter().map(|(key, value)| format!("{key}: {value}\n")).collect())
    }

    /// The flags of the options that would change a run which began with `original`, and cannot.
    pub(super) fn forbidden_changes(&self, original: &Self) -> Result<Vec<String>, Error> {
        let original = original.entries()?;
        let mut changed_options = self.entries()?;
        changed_options.retain(|key, value| {
            !CHANGEABLE_ON_RESUME.contains(&key.as_str()) && original.get(key) != Some(value)
        });
        Ok(changed_options.keys().map(|key| flag_name(key)).collect())
    }

    pub(crate) fn set_report_dir(&mut self, reports: Option<ReportDir>) {
        let (path, prefix) = reports.map(|reports| (reports.path, reports.prefix)).unzip();
        self.report_dir = path;
        self.report_prefix = prefix.filter(|prefix| !prefix.is_empty());
    }

    pub(super) fn report_destination(&self) -> Option<ReportDir> {
        Some(ReportDir {
            path: self.report_dir.clone()?,
            prefix: self.report_prefix.clone().unwrap_or_default(),
        })
    }

    pub(crate) fn sharding(&self) -> Sharding {
        Sharding { shard: self.shard, durations: self.durations.clone() }
    }

    pub(super) fn snapshot_journals(&self) -> Option<Journals> {
        let pod =
            |image: &String| Journals::Pod(Some(image.clone()).filter(|image| !image.is_empty()));
        self.snapshot.then(|| self.journal_pod.as_ref().map_or(Journals::KubeletOnly, pod))
    }
}

fn flag_name(key: &str) -> String {
    match key {
        "pods" => "--in-cluster".to_owned(),
        "probe" => "--no-probe or --require-ready".to_owned(),
        _ => key.chars().fold("--".to_owned(), |flag, letter| {
            let separator = if letter.is_ascii_uppercase() { "-" } else { "" };
            format!("{flag}{separator}{}", letter.to_ascii_lowercase())
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_option_has_a_key_in_the_run_file() {
        let schema = multibeam_runfile::schema();
        let all_options = serde_json::to_value(Options::default()).unwrap();
        let keys = all_options.as_object().unwrap().keys();
        let missing: Vec<_> = keys.filter(|key| schema["properties"].get(key).is_none()).collect();
        assert_eq!(missing, ["mode"], "a mode is saved as its filters");
    }
}

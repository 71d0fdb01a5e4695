//! The options of a run: all user settings other than its suites and clusters.
//!
//! Each field's name determines its key in the run file and in `options.json` (in camelCase), and its flag (in
//! kebab-case). So a new option needs no extra code for reading, saving, or resuming.

use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_probe::Mode as ProbeMode;
use multibeam_runfile::{HumanDuration, Mode};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::builder::{InCluster, Run};
use crate::addons::report_dir::ReportDir;
use crate::addons::shards::{Shard, Sharding};
use crate::addons::snapshot::JournalAccess;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// The options that may be changed when a run is resumed. They affect only the work that follows the last spec.
const CHANGEABLE_ON_RESUME: [&str; 6] =
    ["notes", "confirmFailures", "confirmSpecs", "confirmTimeout", "reportDir", "reportPrefix"];

/// The options of a run. `None` and `false` mean unset.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct RunOptions {
    pub(crate) mode: Option<Mode>,
    pub(crate) seed: Option<i64>,
    pub(crate) skip_idle_waits: bool,
    pub(super) probe: Option<StoredProbeMode>,
    /// Run the suite as `ginkgo` would, without adding flags.
    pub(super) keep_arguments: bool,
    pub(super) pods: Option<PodOverrides>,
    pub(super) shard: Option<Shard>,
    pub(super) durations: Option<PathBuf>,
    pub(super) report_dir: Option<PathBuf>,
    pub(super) report_prefix: Option<String>,
    pub(super) snapshot: bool,
    /// The image of the pod that reads node journals; empty for the suite's busybox.
    pub(super) journal_pod: Option<String>,
    /// The file that lists known failures.
    pub(crate) notes: Option<PathBuf>,
    pub(super) repeat: Option<u32>,
    pub(crate) confirm_failures: bool,
    /// The maximum number of failed specs to retry.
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

/// Option setters. Each option takes precedence over its key in a run file, and is stored with the run.
impl Run {
    /// Runs the specs that a mode selects.
    pub fn mode(mut self, mode: Option<Mode>) -> Self {
        self.options.mode = mode;
        self
    }

    /// Sets the random seed. The default is the run file's seed, or else a new one.
    pub fn seed(mut self, seed: Option<i64>) -> Self {
        self.options.seed = seed;
        self
    }

    /// Some of Kubernetes' serial specs wait a minute for add-on pods that few clusters have. This option creates
    /// placeholder pods, so that the wait ends early. A certified run rejects the option.
    pub fn skip_idle_waits(mut self, skips_idle_waits: bool) -> Self {
        self.options.skip_idle_waits = skips_idle_waits;
        self
    }

    /// Sets the mode of the probe, which starts a few pods to check each cluster's health. By default, a run of
    /// Kubernetes' suite warns about the probe's findings.
    pub fn probe(mut self, probe: Option<ProbeMode>) -> Self {
        self.options.probe = probe.map(StoredProbeMode);
        self
    }

    /// Runs Kubernetes' suite as `ginkgo` would: no flags are added for unready or tainted nodes, and `[Disruptive]`
    /// specs may run concurrently with others.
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

    /// Runs only one shard of the specs. `sharding` may also name a file of spec durations, which is used to balance
    /// the shards and schedule the specs. A rerun of earlier failures is never sharded.
    pub fn shard(mut self, sharding: Sharding) -> Self {
        self.options.shard = sharding.shard;
        self.options.durations = sharding.durations;
        self
    }

    /// Also copies the JUnit file, and all files that the suite writes into its report directory, to this directory.
    pub fn report_dir(mut self, report_dir: Option<ReportDir>) -> Self {
        self.options.set_report_dir(report_dir);
        self
    }

    /// Makes a new run in this process take a [snapshot](crate::snapshot) of each cluster at its end.
    pub fn snapshot(mut self, snapshot: Option<JournalAccess>) -> Self {
        self.options.snapshot = snapshot.is_some();
        self.options.journal_pod = match snapshot {
            Some(JournalAccess::Pod(image)) => Some(image.unwrap_or_default()),
            Some(JournalAccess::KubeletOnly) | None => None,
        };
        self
    }

    /// Reads a list of known failures from the file `notes`. If no other spec fails, the [job
    /// passes](crate::Outcome::conclusion). A certified run rejects this option.
    pub fn notes(mut self, notes: Option<PathBuf>) -> Self {
        self.options.notes = notes;
        self
    }

    /// Runs all specs `rounds` times, and counts how often each fails. The run cannot be certified.
    pub fn repeat(mut self, rounds: Option<u32>) -> Self {
        self.options.repeat = rounds;
        self
    }

    /// After the run, retries each failed spec three times in isolation. The retries are only informative, and do not
    /// change the run's results.
    pub fn confirm_failures(mut self, confirms: bool) -> Self {
        self.options.confirm_failures = confirms;
        self
    }

    /// Sets how many failed specs [`Self::confirm_failures`] retries: at most 80, and by default 10.
    pub fn confirm_specs(mut self, specs: Option<u32>) -> Self {
        self.options.confirm_specs = specs;
        self
    }

    /// Sets the time limit for [`Self::confirm_failures`]; by default 15 minutes.
    pub fn confirm_timeout(mut self, timeout: Option<Duration>) -> Self {
        self.options.confirm_timeout = timeout.map(HumanDuration);
        self
    }

    /// The options that are set, as the JSON object in which they are stored.
    ///
    /// # Errors
    /// When a path is not UTF-8.
    pub fn stored_options(&self) -> Result<Map<String, Value>, Error> {
        self.options.entries()
    }
}

impl RunOptions {
    /// Reads options from key-value pairs. Unknown keys are ignored.
    pub(crate) fn from_entries(
        entries: impl IntoIterator<Item = (String, Value)>,
    ) -> serde_json::Result<Self> {
        serde_json::from_value(Value::Object(entries.into_iter().collect()))
    }

    /// The options that are set.
    fn entries(&self) -> Result<Map<String, Value>, Error> {
        let entries = serde_json::to_value(self).and_then(serde_json::from_value);
        let mut entries: Map<String, Value> = entries.or_fail(ErrorKind::Input)?;
        entries.retain(|_, value| !matches!(value, Value::Null | Value::Bool(false)));
        Ok(entries)
    }

    /// Fills in unset options from `defaults`.
    pub(super) fn with_defaults(&self, defaults: &Self) -> Result<Self, Error> {
        Self::from_entries(defaults.entries()?.into_iter().chain(self.entries()?))
            .or_fail(ErrorKind::Input)
    }

    /// Resolves relative paths against `directory`.
    pub(crate) fn resolve_paths(mut self, directory: &Path) -> Self {
        for path in
            [&mut self.notes, &mut self.durations, &mut self.report_dir].into_iter().flatten()
        {
            *path = directory.join(&path).components().collect();
        }
        self
    }

    /// Formats the options as lines of a run file. The mode and the seed are omitted, because they are written together
    /// with the spec filters.
    pub(crate) fn to_run_file_lines(&self) -> Result<String, Error> {
        let entries = Self { mode: None, seed: None, ..self.clone() }.entries()?;
        // The values are printed as JSON, which is valid YAML.
        Ok(entries.iter().map(|(key, value)| format!("{key}: {value}\n")).collect())
    }

    /// The flags of the options that differ from the `original` ones, and that a resume cannot change.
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

    pub(crate) fn report_destination(&self) -> Option<ReportDir> {
        Some(ReportDir {
            path: self.report_dir.clone()?,
            prefix: self.report_prefix.clone().unwrap_or_default(),
        })
    }

    pub(crate) fn sharding(&self) -> Sharding {
        Sharding { shard: self.shard, durations: self.durations.clone() }
    }

    /// How cluster snapshots get node journals; `None` if no snapshot is requested.
    pub(super) fn snapshot_journals(&self) -> Option<JournalAccess> {
        let pod = |image: &String| {
            JournalAccess::Pod(Some(image.clone()).filter(|image| !image.is_empty()))
        };
        self.snapshot.then(|| self.journal_pod.as_ref().map_or(JournalAccess::KubeletOnly, pod))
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
        let all_options = serde_json::to_value(RunOptions::default()).unwrap();
        let keys = all_options.as_object().unwrap().keys();
        let missing: Vec<_> = keys.filter(|key| schema["properties"].get(key).is_none()).collect();
        assert_eq!(missing, ["mode"], "a mode is saved as its filters");
    }
}

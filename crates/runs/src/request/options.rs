//! The options of a run: all user settings other than its suites and clusters.
//!
//! Each field's name determines its key in the run file and in `options.json` (in camelCase), and its flag (in
//! kebab-case). So a new option needs no extra code for reading or resuming.

use std::path::{Path, PathBuf};

use multibeam_model::run::ProbeMode;
use multibeam_runfile::{HumanDuration, Mode};
use multibeam_shards::Shard;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::report_dir::ReportDir;

/// The options that may be changed when a run is resumed. They affect only the work that follows the last spec.
const CHANGEABLE_ON_RESUME: [&str; 6] =
    ["notes", "confirmFailures", "confirmSpecs", "confirmTimeout", "reportDir", "reportPrefix"];

/// The options of a run. `None` and `false` mean unset.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(missing_docs, reason = "the methods of `Run` with the same names describe the options")]
pub struct RunOptions {
    pub mode: Option<Mode>,
    pub seed: Option<i64>,
    pub skip_idle_waits: bool,
    pub probe: Option<ProbeMode>,
    /// Run the suite as `ginkgo` would, without adding flags.
    pub keep_arguments: bool,
    pub pods: Option<PodOverrides>,
    pub shard: Option<Shard>,
    pub durations: Option<PathBuf>,
    pub report_dir: Option<PathBuf>,
    pub report_prefix: Option<String>,
    pub snapshot: bool,
    /// The image of the pod that reads node journals; empty for the suite's busybox.
    pub journal_pod: Option<String>,
    /// The file that lists known failures.
    pub notes: Option<PathBuf>,
    pub repeat: Option<u32>,
    pub confirm_failures: bool,
    /// The maximum number of failed specs to retry.
    pub confirm_specs: Option<u32>,
    pub confirm_timeout: Option<HumanDuration>,
}

/// Settings of worker pods that take precedence over the run file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PodOverrides {
    /// The namespace of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The image of the pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
}

/// How to get the journals of nodes whose kubelets do not serve them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum JournalAccess {
    /// Omit these journals.
    #[default]
    KubeletOnly,
    /// Read the journals from a privileged pod. The pod uses the given image, or else the suite's busybox image.
    Pod(Option<String>),
}

impl RunOptions {
    /// Reads options from key-value pairs. Unknown keys are ignored.
    pub fn from_entries(
        entries: impl IntoIterator<Item = (String, Value)>,
    ) -> serde_json::Result<Self> {
        serde_json::from_value(Value::Object(entries.into_iter().collect()))
    }

    /// The options that are set.
    pub fn entries(&self) -> Result<Map<String, Value>, Error> {
        let entries = serde_json::to_value(self).and_then(serde_json::from_value);
        let mut entries: Map<String, Value> = entries.or_fail(ErrorKind::Input)?;
        entries.retain(|_, value| !matches!(value, Value::Null | Value::Bool(false)));
        Ok(entries)
    }

    /// Fills in unset options from `defaults`.
    pub fn with_defaults(&self, defaults: &Self) -> Result<Self, Error> {
        Self::from_entries(defaults.entries()?.into_iter().chain(self.entries()?))
            .or_fail(ErrorKind::Input)
    }

    /// Resolves relative paths against `directory`.
    pub fn resolve_paths(mut self, directory: &Path) -> Self {
        for path in
            [&mut self.notes, &mut self.durations, &mut self.report_dir].into_iter().flatten()
        {
            *path = directory.join(&path).components().collect();
        }
        self
    }

    /// The flags of the options that differ from the `original` ones, and that a resume cannot change.
    pub fn forbidden_changes(&self, original: &Self) -> Result<Vec<String>, Error> {
        let original = original.entries()?;
        let mut changed_options = self.entries()?;
        changed_options.retain(|key, value| {
            !CHANGEABLE_ON_RESUME.contains(&key.as_str()) && original.get(key) != Some(value)
        });
        Ok(changed_options.keys().map(|key| flag_name(key)).collect())
    }

    /// Sets `report_dir` and `report_prefix`.
    pub fn set_report_dir(&mut self, reports: Option<ReportDir>) {
        let (path, prefix) = reports.map(|reports| (reports.path, reports.prefix)).unzip();
        self.report_dir = path;
        self.report_prefix = prefix.filter(|prefix| !prefix.is_empty());
    }

    /// Where the reports are copied, if anywhere.
    pub fn report_destination(&self) -> Option<ReportDir> {
        Some(ReportDir {
            path: self.report_dir.clone()?,
            prefix: self.report_prefix.clone().unwrap_or_default(),
        })
    }

    /// How cluster snapshots get node journals; `None` if no snapshot is requested.
    pub fn snapshot_journals(&self) -> Option<JournalAccess> {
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

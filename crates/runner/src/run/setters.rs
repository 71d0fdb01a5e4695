//! The methods of [`Run`] that set its options.

use std::path::PathBuf;
use std::time::Duration;

use multibeam_model::run::ProbeMode;
use multibeam_runfile::{HumanDuration, Mode};
use multibeam_runs::report_dir::ReportDir;
use multibeam_runs::request::options::{JournalAccess, PodOverrides};
use multibeam_support::error::Error;
use serde_json::{Map, Value};

use super::builder::{InCluster, Run};
use crate::addons::shards::Sharding;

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
        self.options.probe = probe;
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

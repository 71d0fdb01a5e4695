//! The resolved configuration of a run, with every default applied and every matrix expanded.

pub mod stored;

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_text::HintedText;
use serde::{Deserialize, Serialize};

use crate::idle_waits;
use crate::round::is_repeat_mode;

/// The longest time that a run may wait for anything. It also stands for "no limit".
pub const NO_TIME_LIMIT: Duration = Duration::from_secs(30 * 86_400);

/// The time limit for a whole suite, the same as in Kubernetes' conformance image. Ginkgo's own default is one hour,
/// after which it reports all remaining specs as skipped.
pub const DEFAULT_SUITE_TIMEOUT: Duration = Duration::from_hours(24);

/// How much output of a suite process is kept on disk. The default fits a whole conformance run (about 20 MiB), but
/// keeps a spec that prints endlessly from filling the disk.
pub const DEFAULT_SPOOL_LIMIT: u64 = 64 << 20;

/// The size of the [`SpecNames`] of all targets together. A run travels as one message.
pub const MAX_SPEC_NAME_BYTES: usize = 32 << 20;

/// A whole run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunSpec {
    /// The run's display name.
    pub name: String,
    /// Whether the results are meant for certification. Such a run refuses skip patterns and programmatic focus, and
    /// warns about flake attempts.
    pub certified: bool,
    /// The preset that selects the run's specs; `None` if the run file selects them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<RunMode>,
    /// For a rerun of failed specs, the original run. A rerun cannot be used for certification, and its results are
    /// never merged with the original ones.
    pub rerun_of: Option<String>,
    /// Whether the first failed spec of a target ends that target.
    pub fail_fast: bool,
    /// The seed of every target. If there is none, the coordinator chooses a random one.
    pub seed: Option<i64>,
    /// The targets, in the run file's order. [`crate::TargetId`] indexes this list.
    pub targets: Vec<TargetSpec>,
    /// The clusters of all targets. [`crate::ClusterId`] indexes this list.
    pub clusters: Vec<ClusterSpec>,
    /// Limits and waiting times.
    pub limits: Limits,
    /// Whether to write one JUnit file for the whole matrix.
    pub matrix_junit: bool,
    /// The pods that the run's workers run in; `None` for workers on hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<PodSpec>,
    /// Whether Kubernetes' disruptive specs outside of conformance may run.
    #[serde(default, skip_serializing_if = "DisruptiveSpecs::are_allowed")]
    pub disruptive_specs: DisruptiveSpecs,
    /// For each target, the names of specs that may fail without failing the job, as the user wrote them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known_failures: Vec<Vec<String>>,
    /// Whether the user has been warned of filters without effect before the run was submitted. That needs its suites.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_checked_filters: bool,
}

impl RunSpec {
    /// Whether the user wrote the filters. Presets and reruns bring their own.
    pub fn has_user_filters(&self) -> bool {
        let is_preset =
            |mode: &RunMode| mode.name != idle_waits::MODE && !is_repeat_mode(Some(mode));
        self.rerun_of.is_none() && !self.mode.as_ref().is_some_and(is_preset)
    }

    /// Checks that the names of specs are within [`MAX_SPEC_NAME_BYTES`].
    ///
    /// # Errors
    /// The message for the user.
    pub fn check_size_of_names(&self) -> Result<(), HintedText> {
        let names = self.targets.iter().flat_map(|target| target.suite.names.all());
        if names.map(String::len).sum::<usize>() <= MAX_SPEC_NAME_BYTES {
            return Ok(());
        }
        Err(HintedText::new(
            format!(
                "expected at most {} MiB of spec names in all targets and rounds together",
                MAX_SPEC_NAME_BYTES >> 20
            ),
            "shorten the lists, or give each target a run of its own with --target",
        ))
    }
}

/// When Kubernetes' disruptive specs outside of conformance may run. They reboot nodes and stop components.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DisruptiveSpecs {
    /// Whenever they are selected, as under `ginkgo`.
    #[default]
    Allowed,
    /// In a target whose filter selects them.
    IfFiltered,
    /// Never, because the user has not named the clusters.
    UnnamedCluster,
    /// Never, because the filter is made from results that others may have written.
    ForeignFilter,
}

impl DisruptiveSpecs {
    fn are_allowed(&self) -> bool {
        *self == Self::Allowed
    }

    /// Why the disruptive specs of `suite` must not run, and what to do about it. `None` if they may.
    pub fn objection(self, suite: &SuiteSpec) -> Option<HintedText> {
        let has_filter =
            suite.focus.iter().chain(&suite.label_filter).any(|text| !text.trim().is_empty())
                || suite.names.selects_specs()
                || suite
                    .args
                    .iter()
                    .any(|arg| arg.trim_start_matches('-').starts_with("ginkgo.focus-file"));
        match self {
            Self::Allowed => None,
            Self::IfFiltered if has_filter => None,
            Self::IfFiltered => Some(HintedText::new(
                "no filter asks for them",
                r"set suite.focus to ['\[Conformance\]']; to run them, set a suite.focus or suite.labelFilter that selects them",
            )),
            Self::ForeignFilter => Some(HintedText::new(
                "only the earlier results ask for them",
                "choose the specs with --spec or --focus",
            )),
            Self::UnnamedCluster => Some(HintedText::new(
                "no cluster was named",
                r"leave them out with --skip '\[Disruptive\]'; to run them, name the cluster with --kubeconfig or --context",
            )),
        }
    }
}

/// Workers that run as pods of the clusters under test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodSpec {
    /// The image that contains the suite. An untagged image is tagged with the cluster's Kubernetes release.
    pub image: String,
    /// The path of the suite's binary in the image.
    pub suite: String,
    /// An existing namespace for the pods, or `None` to create one for the run.
    pub namespace: Option<String>,
    /// Labels of the nodes that the pods may run on.
    pub node_selector: BTreeMap<String, String>,
    /// Secrets in the namespace with credentials for the image's registry.
    pub pull_secrets: Vec<String>,
    /// The CPU request of each pod, as a Kubernetes quantity.
    pub cpu: String,
    /// The memory request of each pod, as a Kubernetes quantity.
    pub memory: String,
    /// The `multibeam` binary that is copied into the pods; `None` for the running one.
    pub program: Option<String>,
    /// How long the pods wait for the run to be resumed.
    pub patience: Duration,
    /// A file on the user's host with registry credentials. The pods get it as a Secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docker_config: Option<String>,
    /// Explicit Kubernetes releases for the suite image, by cluster name. A cluster without an entry gets the suite
    /// that matches its own version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub releases: BTreeMap<String, String>,
}

impl Default for PodSpec {
    fn default() -> Self {
        Self {
            image: "registry.k8s.io/conformance".to_owned(),
            suite: "/usr/local/bin/e2e.test".to_owned(),
            namespace: None,
            node_selector: BTreeMap::new(),
            pull_secrets: Vec::new(),
            // Small requests, so that the pods fit on small nodes. They may use more.
            cpu: "100m".to_owned(),
            memory: "512Mi".to_owned(),
            program: None,
            patience: Duration::from_secs(10 * 60),
            docker_config: None,
            releases: BTreeMap::new(),
        }
    }
}

impl PodSpec {
    /// The image for a cluster of this release of Kubernetes.
    pub fn image_for(&self, release: &str) -> String {
        let name = self.image.rsplit('/').next().unwrap_or_default();
        if name.contains([':', '@']) {
            self.image.clone()
        } else {
            format!("{}:{release}", self.image)
        }
    }
}

/// A named selection of specs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunMode {
    /// The mode's name, such as `quick`.
    pub name: String,
    /// Why the mode's results cannot be used for a certificate; `None` when they can.
    pub cannot_certify: Option<String>,
}

/// A configuration under test, with its suite and clusters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetSpec {
    /// The target's name, unique in the run.
    pub name: String,
    /// The directory of the target's results, unique in the run and safe as a file name.
    pub dir_name: String,
    /// Free labels such as `cni` and `kube-proxy`.
    pub labels: BTreeMap<String, String>,
    /// The suite the target runs.
    pub suite: SuiteSpec,
    /// The SHA-256 of the suite's binary, in lower-case hex. Workers with a different binary are refused. If unset, the
    /// binary that the majority of workers have is required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite_digest: Option<String>,
    /// The target's interchangeable clusters, as indices into [`RunSpec::clusters`].
    pub clusters: Vec<u32>,
}

/// A suite binary and how to call it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
// The traits are implemented in `stored`.
#[serde(remote = "Self", rename_all = "camelCase")]
pub struct SuiteSpec {
    /// The binary's path on the worker's host. A worker can be configured to use another path for a target.
    pub binary: String,
    /// The user's arguments. They come after those of Multibeam.
    pub args: Vec<String>,
    /// Environment added for the suite.
    pub env: BTreeMap<String, String>,
    /// The working directory; `None` for the binary's directory.
    pub working_dir: Option<String>,
    /// Ginkgo's `--focus` patterns, which are joined with `|`. If empty, the suite's own default applies.
    pub focus: Vec<String>,
    /// Ginkgo's `--skip` patterns, which are joined with `|`. If empty, the suite's own default applies.
    pub skip: Vec<String>,
    /// Ginkgo's label filter.
    pub label_filter: Option<String>,
    /// Ginkgo's suite timeout, for each process.
    pub timeout: Duration,
    /// Ginkgo's `--flake-attempts`, at least 1.
    pub flake_attempts: u32,
    /// Where the images of its specs come from.
    #[serde(default, skip_serializing_if = "ImageSource::is_usual")]
    pub images: ImageSource,
    /// Names that narrow what the filters select.
    #[serde(default, skip_serializing_if = "SpecNames::is_empty")]
    pub names: SpecNames,
    /// How workers treat the suite and its cluster.
    #[serde(skip)]
    pub worker: WorkerOptions,
}

impl Default for SuiteSpec {
    fn default() -> Self {
        Self {
            binary: PodSpec::default().suite,
            args: Vec::new(),
            env: BTreeMap::new(),
            working_dir: None,
            focus: Vec::new(),
            skip: Vec::new(),
            label_filter: None,
            timeout: DEFAULT_SUITE_TIMEOUT,
            flake_attempts: 1,
            images: ImageSource::default(),
            names: SpecNames::default(),
            worker: WorkerOptions::default(),
        }
    }
}

/// Names of specs, which mean the same specs in every release of a suite.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SpecNames {
    /// Names, or parts of names, of specs to run.
    pub parts: Vec<String>,
    /// Whole names of specs to run.
    pub selected: Vec<String>,
    /// Whole names of specs to leave out.
    pub skipped: Vec<String>,
}

impl SpecNames {
    /// Whether there is no name.
    pub fn is_empty(&self) -> bool {
        self.all().next().is_none()
    }

    /// Whether only named specs run.
    pub fn selects_specs(&self) -> bool {
        !self.parts.is_empty() || !self.selected.is_empty()
    }

    fn all(&self) -> impl Iterator<Item = &String> {
        self.parts.iter().chain(&self.selected).chain(&self.skipped)
    }
}

/// How workers treat a suite and its cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerOptions {
    /// Whether the cluster is probed.
    pub probe: ProbeMode,
    /// Whether [idle waits](idle_waits) are skipped.
    pub skips_idle_waits: bool,
    /// Whether the suite runs as under `ginkgo`: no flags about the cluster's nodes are added, and only serial specs run
    /// alone.
    pub runs_as_ginkgo: bool,
}

/// Whether a run probes its clusters, that is, starts a few pods to check networking, DNS, admission, and controllers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProbeMode {
    /// The run does not probe its clusters.
    Off,
    /// The run warns about the faults that its probes find.
    #[default]
    Warn,
    /// The run warns, and ends if its first probe finds a fault.
    Require,
}

/// Where the images of a suite's specs come from. Discovery does not need it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImageSource {
    /// The content of the file for `KUBE_TEST_REPO_LIST`, which names a mirror; `None` for the usual registries.
    pub repo_list: Option<String>,
    /// The path on the worker's host of a file with registry credentials. The credentials never leave that host.
    pub docker_config: Option<String>,
}

impl ImageSource {
    /// Whether images come from the default registries, without credentials.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }
}

/// A cluster and the local workers to start for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSpec {
    /// The cluster's name, unique in the run.
    pub name: String,
    /// The kubeconfig on the worker's host; `None` for suites that need no cluster.
    pub kubeconfig: Option<String>,
    /// The kubeconfig's context; `None` for its current one.
    pub context: Option<String>,
    /// How many local workers are started for the cluster, unless the run is submitted to a service.
    pub workers: u32,
    /// How many suite processes each worker offers, or [`AUTO`](crate::load::AUTO).
    pub processes: u32,
}

/// Limits and waiting times, all settable in the run file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// How often a spec or Ordered container may be started if its earlier attempts are lost.
    pub attempts: u32,
    /// How long a worker may be silent before its attempts are lost. A margin is added to this.
    pub lease: Duration,
    /// How often a worker sends a heartbeat. The lease is several times as long.
    pub heartbeat: Duration,
    /// How long a target waits without any usable worker.
    pub no_worker: Duration,
    /// How long a cluster may be unready before it is given up.
    pub cluster_unready: Duration,
    /// Time between the interrupt and the kill of a process.
    pub grace: Duration,
    /// Time limits of specs; the first match applies.
    pub spec_timeouts: Vec<SpecTimeout>,
    /// Bytes of a process's own output kept on disk.
    pub spool: u64,
    /// Whether to delete the resources that a killed spec left in its cluster.
    pub cleanup: bool,
    /// Concurrency limits per cluster.
    #[serde(default)]
    pub concurrency: Concurrency,
}

/// The concurrency limits of a cluster under test. Serial specs always run alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Concurrency {
    /// The maximum number of suite processes on one cluster, even if its workers offer more; `None` for no limit.
    pub per_cluster: Option<u32>,
    /// Whether fewer processes get specs while a cluster is overloaded.
    pub adaptive: bool,
    /// Limits for specs with certain tags.
    pub by_tag: Vec<TagLimit>,
}

/// How many specs with a tag run on one cluster at once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TagLimit {
    /// A part of the full text, or a label, such as `[Feature:Volumes]`.
    pub tag: String,
    /// How many run at once, at least 1.
    pub at_once: u32,
}

/// A time limit for specs with a certain tag.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpecTimeout {
    /// A part of the full text, or a label, such as `[Slow]`; `None` matches every spec.
    pub tag: Option<String>,
    /// The limit.
    pub limit: Duration,
}

impl RunMode {
    /// A warning to show when the run starts; `None` if the mode can be used for certification.
    pub fn warning(&self) -> Option<String> {
        let reason = self.cannot_certify.as_ref()?;
        Some(format!("mode {} cannot be used for certification: {reason}", self.name))
    }
}

impl SpecTimeout {
    /// Whether the timeout applies to a spec. Its tag must occur in the full text or be one of the labels, with or
    /// without brackets. Labels have to match as a whole: `Slow` does not match `Slower`.
    pub fn applies(&self, full_text: &str, labels: &[String]) -> bool {
        self.tag.as_deref().is_none_or(|tag| has_tag(tag, full_text, labels))
    }
}

impl TagLimit {
    /// Whether the limit applies to a spec, as [`SpecTimeout::applies`].
    pub fn applies(&self, full_text: &str, labels: &[String]) -> bool {
        has_tag(&self.tag, full_text, labels)
    }
}

fn has_tag(tag: &str, full_text: &str, labels: &[String]) -> bool {
    let bare = tag.strip_prefix('[').and_then(|tag| tag.strip_suffix(']')).unwrap_or(tag);
    full_text.contains(tag) || labels.iter().any(|label| label == tag || label == bare)
}

impl Limits {
    /// How long suite processes may take to clean up when their worker shuts down. Specs get the first half. Ginkgo's
    /// process 1 gets the second half, because the suite's teardown waits for the specs.
    pub fn teardown_timeout(&self) -> Duration {
        self.grace.saturating_mul(4)
    }

    /// How long a worker can be unresponsive before its running specs count as lost. This is the lease plus a margin,
    /// so that the lease expires on the worker first. The margin is a tenth of the lease for clock drift, plus one
    /// heartbeat interval for messages in transit.
    pub fn worker_loss_timeout(&self) -> Duration {
        self.lease.saturating_add(self.lease / 10).saturating_add(self.heartbeat)
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            // After two losses, a group is suspected of causing them, so its third attempt runs alone on a worker.
            attempts: 3,
            // Outlasts the restart of a network switch, or a paused virtual machine, yet is short for an hour's run.
            lease: Duration::from_secs(60),
            // A dozen heartbeats can be lost before the lease ends.
            heartbeat: Duration::from_secs(5),
            // Long enough to reschedule a pod and pull its image.
            no_worker: Duration::from_secs(600),
            // Long enough for a control plane node to restart.
            cluster_unready: Duration::from_secs(300),
            // Ginkgo's default grace period.
            grace: Duration::from_secs(30),
            spec_timeouts: Vec::new(),
            spool: DEFAULT_SPOOL_LIMIT,
            cleanup: true,
            concurrency: Concurrency::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_untagged_image_is_tagged_with_the_release() {
        for (image, expected) in [
            ("registry.k8s.io/conformance", "registry.k8s.io/conformance:v1.36.2"),
            ("localhost:5000/conformance", "localhost:5000/conformance:v1.36.2"),
            ("localhost:5000/conformance:mine", "localhost:5000/conformance:mine"),
            ("conformance@sha256:0", "conformance@sha256:0"),
        ] {
            let pods = PodSpec { image: image.to_owned(), ..PodSpec::default() };
            assert_eq!(pods.image_for("v1.36.2"), expected);
        }
    }

    #[test]
    fn a_spec_timeout_matches_the_text_or_a_whole_label() {
        let applies = |tag: Option<&str>, text: &str, labels: &[&str]| {
            let labels: Vec<String> = labels.iter().map(|label| (*label).to_owned()).collect();
            let limit = Duration::from_secs(1);
            SpecTimeout { tag: tag.map(str::to_owned), limit }.applies(text, &labels)
        };
        assert!(applies(None, "a", &[]));
        assert!(applies(Some("[Slow]"), "a [Slow] b", &[]));
        assert!(applies(Some("[Slow]"), "a b", &["Fast", "Slow"]));
        assert!(applies(Some("Slow"), "a b", &["Slow"]));
        assert!(applies(Some("[Slow]"), "a b", &["[Slow]"]));
        assert!(!applies(Some("[Slow]"), "a Slow b", &["Slower"]));
        assert!(!applies(Some("Slow"), "a b", &["Slower"]));
    }
}

//! Read-only checks of whether a cluster is ready for a suite, as run by `multibeam doctor`.
//!
//! `collect` reads the cluster's state, and `checks` turns that state into findings without I/O. The checks use the
//! same conditions and timeouts as the waits that Kubernetes' e2e framework performs before the suite and after each
//! spec.

pub mod capacity;
mod checks;
mod collect;
mod kubelet;
pub mod load;
pub(crate) mod node;
mod pod;
mod quantity;
mod startup;
mod wait;
pub(crate) mod webhook;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;
use multibeam_model::judgement::Evidence;
use serde::Serialize;

pub(crate) use checks::abbreviated_list;
pub use {
    kubelet::cluster_domain, startup::UserWaitFlags, wait::StartupWaitResult,
    wait::wait_for_cluster_startup,
};

use crate::client::{Cluster, ClusterError};

/// The flag with which `e2e.test` starts without waiting for the pods in kube-system.
pub(crate) const NO_WAIT_FOR_PODS: &str = "--minStartupPods=-1";

/// The [`Finding::check`] for a cluster that may still be starting.
const CLUSTER_STARTING_CHECK: &str = "starting";

/// The [`Finding::check`] used when the probe, which tests a cluster by starting pods, could not reach a result.
pub(crate) const INCONCLUSIVE_PROBE_CHECK: &str = "unprobed";

/// The [`Finding::check`] used when other checks were skipped, because their resources could not be read.
pub(crate) const UNREADABLE_RESOURCES_CHECK: &str = "unseen";

/// The run that the cluster is checked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunRequirements {
    /// The release of the suite, such as `v1.36.2`, if it is known.
    pub release: Option<String>,
    /// Whether the run is for certification, so that every conformance spec has to pass.
    pub certified: bool,
}

/// The severity of a finding. The most severe sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// The run will fail, or cannot be certified.
    Error,
    /// Specs may fail, or time is lost.
    Warning,
    /// Good to know.
    Info,
}

/// A human-readable result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The stable id of the check, such as `nodes`.
    pub check: &'static str,
    /// How bad the finding is.
    pub severity: Severity,
    /// A summary of the problem.
    pub what: String,
    /// Why the problem matters for a run.
    pub why: String,
    /// The suggested fix.
    pub todo: String,
}

/// Basic properties of a cluster, such as its version and nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterFacts {
    /// The version reported by `/version`, such as `v1.36.2`.
    pub git_version: String,
    /// How many nodes there are; `None` if they cannot be listed.
    pub nodes: Option<usize>,
    /// The nodes on which specs run: ready, schedulable, and without taints.
    pub usable_nodes: Vec<String>,
    /// Operating systems and architectures of all nodes, such as `linux/amd64`.
    pub platforms: BTreeSet<String>,
    /// The IP families of Services (`IPv4`, `IPv6`), primary first.
    pub ip_families: Vec<String>,
    /// By how much this host's clock is ahead of the API server's. Zero if they agree within a second.
    pub clock_ahead: SignedDuration,
    /// The run that has reserved the cluster.
    pub in_use_by: Option<String>,
}

/// The result of checking a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnosis {
    /// The findings, most severe first.
    pub findings: Vec<Finding>,
    /// Basic properties of the cluster.
    pub facts: ClusterFacts,
    /// The flags that `e2e.test` needs on this cluster so that its startup wait does not time out. Empty if the
    /// defaults work.
    pub suite_flags: Vec<String>,
    /// Whether a check that the user may make has no answer.
    pub has_gap: bool,
}

impl Diagnosis {
    /// What the checks prove about the cluster.
    pub fn evidence(&self) -> Evidence {
        match (self.has_errors(), self.has_gap) {
            (true, _) => Evidence::Failure,
            (false, true) => Evidence::Gap,
            (false, false) => Evidence::Good,
        }
    }

    /// Adds findings of other checks, such as [`PullReport::findings`](crate::pull::PullReport::findings).
    pub fn add_findings(&mut self, findings: impl IntoIterator<Item = Finding>) {
        self.findings.extend(findings);
        self.findings.sort_by_key(|finding| finding.severity);
    }

    /// Whether nodes or system pods may still be starting, so that a run would wait.
    pub fn is_starting(&self) -> bool {
        self.findings.iter().any(|finding| finding.check == CLUSTER_STARTING_CHECK)
    }

    /// Whether a check has no result, even if the user only lacks a permission.
    pub fn is_inconclusive(&self) -> bool {
        self.has_gap
            || self.findings.iter().any(|finding| {
                [INCONCLUSIVE_PROBE_CHECK, UNREADABLE_RESOURCES_CHECK].contains(&finding.check)
            })
    }

    /// Whether a run would fail, or could not be certified.
    pub fn has_errors(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Error)
    }
}

/// Checks a cluster for problems that would affect a suite. Takes seconds, and changes nothing.
///
/// # Errors
/// If the API server cannot be reached or rejects the credentials. Missing read permissions are reported as a finding
/// instead.
pub async fn diagnose(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let observed = collect::read_cluster(cluster, true).await?;
    Ok(checks::run_all(&observed, requirements))
}

/// Like [`diagnose`], for use after [`wait_for_cluster_startup`]. Nodes and pods that are still not ready count as faults.
///
/// # Errors
/// As for [`diagnose`].
pub async fn diagnose_after_wait(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let observed = collect::ObservedCluster {
        time_waited: Duration::MAX,
        ..collect::read_cluster(cluster, true).await?
    };
    Ok(checks::run_all(&observed, requirements))
}

/// Like [`diagnose`], for a run that has reserved the cluster. Objects created by its specs are not reported.
pub(crate) async fn diagnose_during_run(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let mut observed = collect::read_cluster(cluster, false).await?;
    // The run has already waited for the cluster to start, so allow no more startup time.
    observed.time_waited = Duration::MAX;
    observed.unavailable_apis.retain(|(name, _)| !name.ends_with(".example.com"));
    Ok(checks::run_all(&observed, requirements))
}

/// Computes only [`Diagnosis::suite_flags`], with three requests and no retries.
///
/// # Errors
/// If the nodes or the pods in kube-system cannot be read.
pub async fn suite_flags(cluster: &Cluster) -> Result<Vec<String>, ClusterError> {
    let (nodes, pods, now) = collect::nodes_and_system_pods(cluster).await?;
    Ok(startup::StartupState {
        nodes: &nodes,
        pods: &pods,
        now,
        user_flags: &UserWaitFlags::default(),
        last_progress: None,
    }
    .suite_flags())
}

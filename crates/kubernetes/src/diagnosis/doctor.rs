//! Whether a cluster is ready for a suite, and what would go wrong.
//!
//! `look` reads what is needed, and changes nothing. `examine` turns that into findings; it is pure, and has
//! a file for each topic in `checks`. What the checks count, and for how long the suite would wait, is what
//! Kubernetes' e2e framework does before its first spec and after each one.

#[doc(hidden)]
pub mod capacity;
mod checks;
mod collect;
pub(crate) mod hook;
mod kubelet;
pub mod load;
pub(crate) mod node;
mod pod;
mod quantity;
mod start;
mod wait;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;
use serde::Serialize;

pub(crate) use checks::abbreviated_list;
#[doc(hidden)]
pub use {
    kubelet::cluster_domain, start::UserWaitFlags, wait::StartupWaitResult,
    wait::wait_for_cluster_startup,
};

use crate::client::{Cluster, ClusterError};
pub use crate::compat::diagnosis_doctor_names::*;

/// The flag with which `e2e.test` starts without waiting for the pods in kube-system.
pub const NO_WAIT_FOR_PODS: &str = "--minStartupPods=-1";

/// The [`Finding::check`] for a cluster that may still be starting.
const CLUSTER_STARTING_CHECK: &str = "starting";

/// The [`Finding::check`] for a check of the probe that has no answer.
pub(crate) const INCONCLUSIVE_PROBE_CHECK: &str = "unprobed";

/// What the cluster is to be used for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunRequirements {
    /// The release of the suite, such as `v1.36.2`, if it is known.
    pub release: Option<String>,
    /// Whether the run is for a certificate, so that every conformance spec has to pass.
    pub certified: bool,
}

/// How bad a finding is. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// The run is bound to fail, or to give no certificate.
    Error,
    /// Specs may fail, or time is lost.
    Warning,
    /// Good to know.
    Info,
}

/// Something that was found, for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The check that found it, such as `nodes`. Never changes its meaning.
    pub check: &'static str,
    /// How bad the finding is.
    pub severity: Severity,
    /// What was found.
    pub what: String,
    /// Why it matters.
    pub why: String,
    /// What to do about it.
    pub todo: String,
}

/// What the cluster is like.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// What `/version` says, such as `v1.36.2`.
    pub git_version: String,
    /// How many nodes there are; `None` if they cannot be listed.
    pub nodes: Option<usize>,
    /// The nodes on which specs run: ready, schedulable, and without taints.
    pub usable_nodes: Vec<String>,
    /// Operating systems and architectures of all nodes, such as `linux/amd64`.
    pub platforms: BTreeSet<String>,
    /// `IPv4` and `IPv6`, as Services have them, the main one first.
    pub ip_families: Vec<String>,
    /// By how much this host's clock is ahead of the API server's. Zero if they agree within a second.
    pub clock_ahead: SignedDuration,
    /// The run that has reserved the cluster.
    pub in_use_by: Option<String>,
}

/// The state of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnosis {
    /// What was found, the worst first.
    pub findings: Vec<Finding>,
    /// What the cluster is like.
    pub facts: Facts,
    /// Flags for `e2e.test`, without which its wait for nodes would time out. Empty if its defaults
    /// fit.
    pub suite_flags: Vec<String>,
}

impl Diagnosis {
    /// Adds findings of other checks, such as [`PullReport::findings`](crate::pull::Pulled::findings).
    pub fn add(&mut self, findings: impl IntoIterator<Item = Finding>) {
        self.findings.extend(findings);
        self.findings.sort_by_key(|finding| finding.severity);
    }

    /// Whether nodes or system pods may still be starting, so that a run would wait.
    #[must_use]
    pub fn is_starting(&self) -> bool {
        self.findings.iter().any(|finding| finding.check == CLUSTER_STARTING_CHECK)
    }

    /// Whether a check has no answer, because the cluster was too slow or the user lacks a permission.
    #[doc(hidden)]
    #[must_use]
    pub fn is_inconclusive(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| [INCONCLUSIVE_PROBE_CHECK, "unseen"].contains(&finding.check))
    }

    /// Whether a run is bound to fail, or to give no certificate.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Error)
    }
}

/// Looks at a cluster, and says what is wrong for a suite. Takes seconds, and changes nothing.
///
/// # Errors
/// If the API server cannot be reached or does not accept the credentials. What the user may not read becomes
/// a finding.
pub async fn diagnose(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let observed = collect::read_cluster(cluster, true).await?;
    Ok(checks::run_all(&observed, requirements))
}

/// Like [`diagnose`], after [`wait_for_cluster_startup`]. What has not started by now is a fault.
///
/// # Errors
/// As for [`diagnose`].
#[doc(hidden)]
pub async fn diagnose_after_wait(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let observed = collect::ObservedCluster {
        waited: Duration::MAX,
        ..collect::read_cluster(cluster, true).await?
    };
    Ok(checks::run_all(&observed, requirements))
}

/// Like [`diagnose`], for a run that has reserved the cluster. What its specs have made is no fault.
pub(crate) async fn diagnose_in_run(
    cluster: &Cluster,
    requirements: &RunRequirements,
) -> Result<Diagnosis, ClusterError> {
    let mut observed = collect::read_cluster(cluster, false).await?;
    // The run has waited for the cluster.
    observed.waited = Duration::MAX;
    observed.broken_apis.retain(|(name, _)| !name.ends_with(".example.com"));
    Ok(checks::run_all(&observed, requirements))
}

/// Only [`Diagnosis::suite_flags`], which takes three requests. They are not repeated.
///
/// # Errors
/// If the nodes or the pods in kube-system cannot be read.
pub async fn suite_flags(cluster: &Cluster) -> Result<Vec<String>, ClusterError> {
    let (nodes, pods, now) = collect::nodes_and_system_pods(cluster).await?;
    Ok(start::StartupState {
        nodes: &nodes,
        pods: &pods,
        now,
        user_flags: &UserWaitFlags::default(),
        last_progress: None,
    }
    .suite_flags())
}

//! Tests a cluster's network with two pods on each node. [`multibeam_probe`] defines the checks and interprets their
//! results.
//!
//! All checks run concurrently, and each is retried until it passes. So a node whose pods never start does not delay
//! the others, and a transient error does not count as a fault.

mod checks;
pub mod deadline;
mod manifests;
mod refusal;
mod setup;

use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use futures::future::join;
use multibeam_probe::suspicion::Certainty;
use multibeam_probe::{
    CheckTracker, Observations, describe_inconclusive, describe_skipped, diagnose,
};
use tokio::time::timeout;

use crate::client::Cluster;
use crate::diagnosis::doctor::capacity::{ClusterActivity, PodAllowance, ProbeCapacity};
use crate::diagnosis::doctor::{Finding, INCONCLUSIVE_PROBE_CHECK, Severity};
use crate::pods::namespace::{ScratchNamespace, ScratchPurpose};
use crate::pods::pull_secret::PullSecret;
use checks::ProbeRunner;
use deadline::{ChecksOutcome, DeadlineExtension};
use setup::ProbeError;

/// How long the API server may take to accept the deletion of the probe's objects.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);

/// Advice for a check that could not run.
pub(crate) const INCONCLUSIVE_PROBE_ADVICE: &str = "nothing, if the specs pass; else probe again as cluster-admin, with more capacity and less load";

/// The image, DNS domain, and timeouts of a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeSettings {
    /// The suite's agnhost image, as the nodes pull it.
    pub image: String,
    /// The registry credentials for pulling the image.
    pub secret: Option<PullSecret>,
    /// The domain that the suite expects: see [`multibeam_probe::dns_domain`].
    pub domain: String,
    /// How long a check has to fail before it counts as broken. If pods start slowly, a check that waits for kube-proxy
    /// or a controller gets up to three times as long.
    pub patience: Duration,
    /// The overall time limit of [`probe`].
    pub deadline: Duration,
    /// The interval for polling the pods.
    pub poll: Duration,
}

/// A finished probe. Its pods and Services are deleted, but its namespace may still be terminating.
#[derive(Debug)]
pub struct Probe {
    /// The results of the checks.
    pub seen: Observations,
    /// Whether the probe was stopped early.
    pub is_stopped: bool,
    scratch: ScratchNamespace,
    poll: Duration,
}

impl ProbeSettings {
    /// Uses the default timeouts, with which a probe finishes within a minute. `domain` is the suite's `--dns-domain`.
    pub fn new(image: String, secret: Option<PullSecret>, domain: Option<&str>) -> Self {
        Self {
            image,
            secret,
            domain: multibeam_probe::dns_domain(domain),
            patience: Duration::from_secs(25),
            deadline: Duration::from_secs(50),
            poll: Duration::from_millis(500),
        }
    }
}

/// Probes a cluster until every check has a result, the deadline passes, or `stop` completes. Errors that prevent a
/// check are recorded in the observations.
pub async fn probe(
    cluster: &Cluster,
    settings: &ProbeSettings,
    stop: impl Future<Output = ()>,
) -> Probe {
    let capacity = ProbeCapacity::read(cluster, ClusterActivity::Idle).await.network;
    probe_with_limits(cluster, settings, &capacity, &DeadlineExtension::default(), stop).await
}

/// Like [`probe`], but starts pods only where `capacity` allows them. `extension` may extend the deadline to confirm a
/// suspected fault.
pub async fn probe_with_limits(
    cluster: &Cluster,
    settings: &ProbeSettings,
    capacity: &PodAllowance,
    extension: &DeadlineExtension,
    stop: impl Future<Output = ()>,
) -> Probe {
    let base_deadline = settings.deadline;
    let settings =
        &ProbeSettings { deadline: extension.extended_deadline(base_deadline), ..settings.clone() };
    let scratch = ScratchNamespace::new(cluster, ScratchPurpose::Probe, settings.secret.clone());
    let tracker = OnceLock::new();
    // The request that creates the namespace is never canceled: a canceled request could still take effect after the
    // clean-up below.
    let created = scratch.create().await;
    let work = async {
        created?;
        let topology =
            setup::prepare_topology(cluster, &scratch, &settings.domain, capacity).await?;
        let tracker = tracker
            .get_or_init(|| Mutex::new(CheckTracker::new(topology.clone(), settings.patience)));
        ProbeRunner {
            cluster,
            scratch: &scratch,
            settings,
            capacity,
            topology: &topology,
            tracker,
        }
        .run()
        .await;
        Ok(())
    };
    let faults = |certainty| {
        tracker
            .get()
            .map(|tracker| checks::lock_tracker(tracker).faults(certainty))
            .unwrap_or_default()
    };
    let (result, is_stopped) =
        match extension.run_with_deadline(base_deadline, work, stop, faults).await {
            ChecksOutcome::Finished(result) => (result, false),
            ChecksOutcome::TimedOut => (Err(ProbeError::Timeout), false),
            ChecksOutcome::Stopped => (Err(ProbeError::Stopped), true),
        };
    extension.set_network_fault(!faults(Certainty::Proven).is_empty());
    let observations = match tracker.get() {
        Some(tracker) => checks::lock_tracker(tracker).observations(),
        None => Observations::not_started(
            result.err().map(|error| error.to_string()).unwrap_or_default(),
        ),
    };
    let delete_all = async {
        // Delete the namespace first, so that nothing more is created in it.
        scratch.delete().await;
        join(scratch.delete_all("pods"), scratch.delete_all("services")).await;
    };
    let _ = timeout(REMOVAL_TIMEOUT, delete_all).await;
    Probe { seen: observations, is_stopped, scratch, poll: settings.poll }
}

impl Probe {
    /// Waits for the namespace to be deleted. Returns its name if it still exists after `time`.
    pub async fn namespace_remaining_after(&self, time: Duration) -> Option<&str> {
        (!self.scratch.wait_until_deleted(time, self.poll).await).then_some(&self.scratch.name)
    }

    /// Whether no node was probed, or a check that was not skipped has no answer.
    pub fn is_undecided(&self) -> bool {
        self.seen.nodes.is_empty()
            || describe_inconclusive(&self.seen).len() > describe_skipped(&self.seen).len()
    }

    /// Converts the probe's faults and inconclusive checks into findings.
    pub fn findings(&self) -> Vec<Finding> {
        let faults = diagnose(&self.seen).into_iter().map(|fault| Finding {
            check: "probe",
            severity: if fault.is_minor { Severity::Warning } else { Severity::Error },
            what: fault.headline(),
            why: format!("{} ({})", fault.specs, fault.proof),
            todo: fault.advice,
        });
        let inconclusive = describe_inconclusive(&self.seen).into_iter().map(|what| Finding {
            check: INCONCLUSIVE_PROBE_CHECK,
            severity: Severity::Warning,
            what,
            why: "the probe may have missed a fault".to_owned(),
            todo: INCONCLUSIVE_PROBE_ADVICE.into(),
        });
        faults.chain(inconclusive).collect()
    }
}

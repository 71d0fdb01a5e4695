//! Checks that nodes can pull the images that specs need, by starting one small pod per node and image.
//!
//! Only the pull matters, so the pods have a nonexistent command. They run in a temporary namespace, which is always
//! deleted. If `multibeam` is killed, the pods terminate by themselves, and [`clean`](crate::clean) finds the
//! namespace.

mod state;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;
use multibeam_text::count;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped};
use crate::diagnosis::doctor::capacity::{ClusterActivity, PodAllowance};
use crate::diagnosis::doctor::{Finding, INCONCLUSIVE_PROBE_CHECK, Severity, abbreviated_list};
use crate::pods::namespace::{ScratchNamespace, ScratchPurpose};
use crate::pods::pull_secret::PullSecret;
use state::PullState;

/// Concurrency, timeouts, and credentials for [`check_image_pulls`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullSettings {
    /// The maximum number of concurrent pods. A kubelet usually pulls images serially.
    pub at_once: usize,
    /// The timeout for one pull.
    pub patience: Duration,
    /// How long a pull may keep failing before it is abandoned. A kubelet retries after 10 s.
    pub failing: Duration,
    /// The interval for polling the pods.
    pub poll: Duration,
    /// How long to wait for the namespace's deletion.
    pub removal: Duration,
    /// The registry credentials for pulling the images.
    pub secret: Option<PullSecret>,
}

impl Default for PullSettings {
    fn default() -> Self {
        Self {
            at_once: 16,
            patience: Duration::from_secs(300),
            failing: Duration::from_secs(20),
            poll: Duration::from_secs(1),
            removal: Duration::from_secs(60),
            secret: None,
        }
    }
}

/// An image that a node could not pull.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct PullFailure {
    /// The image.
    pub image: String,
    /// The node.
    pub node: String,
    /// The kubelet's message.
    pub why: String,
}

/// The outcome of [`check_image_pulls`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PullReport {
    /// The failed pulls.
    pub failed: Vec<PullFailure>,
    /// How many pulls have no result, because the user stopped the check.
    pub untried: usize,
    /// The name of the temporary namespace, if it was left behind because its deletion did not finish in time.
    pub left: Option<String>,
}

/// One image on one node.
struct PullAttempt<'a> {
    node: &'a str,
    image: &'a str,
    started_at: Instant,
    /// When the pull first failed, and the error message.
    failing: Option<(Instant, String)>,
}

/// Makes every node pull every image, and reports the failures. Ends early if `stop` completes.
///
/// # Errors
/// If the pods cannot be created or read. The temporary namespace is deleted even in that case.
pub async fn check_image_pulls(
    cluster: &Cluster,
    nodes: &[String],
    images: &[String],
    settings: &PullSettings,
    stop: impl Future<Output = ()>,
) -> Result<PullReport, ClusterError> {
    let scratch = ScratchNamespace::new(cluster, ScratchPurpose::Pull, settings.secret.clone());
    let mut report = PullReport::default();
    let pairs = images.iter().flat_map(|image| nodes.iter().map(move |node| (&**node, &**image)));
    let pairs: Vec<(&str, &str)> = pairs.collect();
    report.untried = pairs.len();
    if pairs.is_empty() {
        return Ok(report);
    }
    let outcome = tokio::select! {
        outcome = pull_all(cluster, &scratch, &pairs, settings, &mut report) => outcome,
        () = stop => Ok(()),
    };
    scratch.delete().await;
    let is_deleted = scratch.wait_until_deleted(settings.removal, settings.poll).await;
    report.left = (!is_deleted).then_some(scratch.name);
    outcome?;
    report.failed.sort();
    Ok(report)
}

/// Starts a pod for each `(node, image)` pair, a limited number at a time, and records the results in `report`.
async fn pull_all(
    cluster: &Cluster,
    scratch: &ScratchNamespace,
    pairs: &[(&str, &str)],
    settings: &PullSettings,
    report: &mut PullReport,
) -> Result<(), ClusterError> {
    scratch.create().await?;
    scratch.wait_for_service_account(Instant::now() + settings.patience, settings.poll).await?;
    let pods: Api<Pod> =
        Api::namespaced(cluster.connection.client(RetryBudget::Full), &scratch.name);
    // A kubelet rejects pods beyond its capacity.
    let capacity = PodAllowance::read(cluster, ClusterActivity::Idle).await.min_per_node().max(1);
    let concurrency = settings.at_once.min(capacity as usize);
    let mut waiting = pairs.iter().enumerate();
    let mut in_progress: BTreeMap<String, PullAttempt<'_>> = BTreeMap::new();
    loop {
        let free = concurrency.saturating_sub(in_progress.len());
        let next: Vec<_> = waiting.by_ref().take(free).collect();
        let created = next.into_iter().map(|(number, (node, image))| {
            start_pull(scratch, format!("image-{number}"), node, image, settings)
        });
        for created in join_all(created).await {
            in_progress.extend([created?]);
        }
        if in_progress.is_empty() {
            return Ok(());
        }
        sleep(settings.poll).await;
        let pull_state =
            |pod: Pod| (pod.metadata.name.clone().unwrap_or_default(), PullState::from_pod(&pod));
        let states = list_mapped(cluster, "pods", &pods, ListParams::default(), pull_state).await?;
        let mut states: BTreeMap<String, PullState> = states.into_iter().collect();
        in_progress.retain(|name, attempt| {
            let deleted = || PullState::Failed("the pod was deleted".to_owned());
            match attempt.apply_timeouts(states.remove(name).unwrap_or_else(deleted), settings) {
                PullState::Pulling | PullState::Failing(_) => return true,
                PullState::Present => {}
                PullState::Failed(why) => {
                    let image = attempt.image.to_owned();
                    let node = attempt.node.to_owned();
                    report.failed.push(PullFailure { image, node, why });
                }
            }
            report.untried -= 1;
            false
        });
    }
}

/// Creates a pod that only pulls an image. It bypasses the scheduler, so it cannot be unschedulable.
async fn start_pull<'a>(
    scratch: &ScratchNamespace,
    name: String,
    node: &'a str,
    image: &'a str,
    settings: &PullSettings,
) -> Result<(String, PullAttempt<'a>), ClusterError> {
    // No image has this command, so nothing runs.
    let command = ["/multibeam/only-pulls-the-image"];
    let container = json!({"name": "image", "image": image, "command": command});
    let pod = scratch.pod_manifest(&name, Some(node), container, settings.patience);
    scratch.create_object("v1", "pods", &pod).await?;
    Ok((name, PullAttempt { node, image, started_at: Instant::now(), failing: None }))
}

impl PullAttempt<'_> {
    /// Returns `Failed` if the pull has kept failing or has taken too long, and `Pulling` while it still has time. A
    /// final state is returned unchanged.
    fn apply_timeouts(&mut self, state: PullState, settings: &PullSettings) -> PullState {
        match state {
            PullState::Present | PullState::Failed(_) => return state,
            PullState::Failing(message) => {
                let (since, longest_message) =
                    self.failing.get_or_insert_with(|| (Instant::now(), message.clone()));
                // Keep the longest message: during back-off, some kubelet releases omit the cause.
                if message.len() > longest_message.len() {
                    *longest_message = message;
                }
                if since.elapsed() >= settings.failing {
                    return PullState::Failed(longest_message.clone());
                }
            }
            PullState::Pulling => {}
        }
        if self.started_at.elapsed() < settings.patience {
            return PullState::Pulling;
        }
        let timeout_message =
            || format!("the image was not pulled within {} s", settings.patience.as_secs());
        PullState::Failed(self.failing.take().map_or_else(timeout_message, |(_, message)| message))
    }
}

impl PullReport {
    /// Converts the report into findings. Images that failed on the same set of nodes share one finding.
    pub fn findings(&self) -> Vec<Finding> {
        let mut nodes_by_image: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for failure in &self.failed {
            nodes_by_image.entry(&failure.image).or_default().push(failure.node.clone());
        }
        let mut images_by_nodes: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
        for (image, nodes) in nodes_by_image {
            images_by_nodes.entry(nodes).or_default().push(image.to_owned());
        }
        let finding = |(nodes, images): (Vec<String>, Vec<String>)| {
            let first = self.failed.iter().find(|failure| failure.image == images[0]);
            let message = first.map(|failure| failure.why.as_str()).unwrap_or_default();
            Finding {
                check: "images",
                severity: Severity::Error,
                what: format!(
                    "{} cannot pull {}",
                    abbreviated_list(&nodes),
                    abbreviated_list(&images)
                ),
                why: "each spec that needs such an image waits for minutes, and then fails"
                    .to_owned(),
                todo: format!(
                    "make the registry reachable from the nodes, or copy the images to a mirror; the kubelet says: {message}"
                ),
            }
        };
        let stopped = (self.untried > 0).then(|| Finding {
            check: INCONCLUSIVE_PROBE_CHECK,
            severity: Severity::Warning,
            what: format!("{} stopped early", count(self.untried, "image pull")),
            why: "a node may lack an image".to_owned(),
            todo: "run the command again".to_owned(),
        });
        images_by_nodes.into_iter().map(finding).chain(stopped).collect()
    }
}

//! Runs one pod of a Sonobuoy plugin: starts the pod, waits for it, fetches its results through a sidecar container,
//! and deletes it.

use std::io::{self, Write};
use std::time::Duration;

use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject};
use tokio::time::{Instant, sleep, timeout};

use super::definition::array_items;
use super::deployment::PluginDeployment;
use super::sidecar::{self, PACK_SCRIPT, READ_SCRIPT, STATUS_SCRIPT};
use super::state::{PluginPodStage, plugin_pod_stage};
use crate::client::ClusterError;
use crate::diagnosis::doctor::node::NodeView;
use crate::observe::inspect::{LogOptions, pod_log};
use crate::pods::exec::{self, ExecOutcome};

/// The size limit for a pod's compressed results.
const MAX_PACKED_BYTES: u64 = 4 << 30;

/// The results are downloaded in parts of this many MiB, so that a broken connection repeats only one part.
const PART_MIB: u64 = 4;

/// Limits on how much of the end of a container's log is kept.
const LOG_LIMITS: LogOptions =
    LogOptions { previous: false, has_times: false, since: None, lines: 1 << 20, bytes: 8 << 20 };

/// A plugin signals completion by creating a file called `done`. The file must exist for this long, because Sonobuoy
/// allows the plugin's other containers to remove it again.
const DONE_DELAY: Duration = Duration::from_secs(5);

/// How long the API server or the pod may be out of reach.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// How long the other containers may keep running after one has failed.
const AFTER_FAILURE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Timeouts for the sidecar commands that poll the status, read a part of the results, and pack them.
const STATUS_TIMEOUT: Duration = Duration::from_secs(20);
const READ_TIMEOUT: Duration = Duration::from_secs(2 * 60);
const PACK_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// The delay between retries, and between polls of a terminating pod.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long to wait for a deleted pod beyond its grace period. After that, its node is assumed to be lost.
const DELETION_TIMEOUT: Duration = Duration::from_secs(15);

/// Why a pod has no results.
#[derive(Debug, thiserror::Error)]
pub enum PluginPodError {
    /// The pod or its node was lost. A new pod may succeed.
    #[error("{0}")]
    Lost(String),
    /// The plugin does not work.
    #[error("{0}")]
    Failed(String),
    /// The API server is unreachable, or rejects a request.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The results cannot be stored.
    #[error("cannot store its results: {0}")]
    Write(#[from] io::Error),
}

/// A status update from a plugin's pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PluginPodEvent {
    /// The pod is starting. The text says what it waits for.
    Starting(String),
    /// Something keeps the pod from starting.
    Stuck(String),
    /// The plugin is running. Holds its latest progress message, if any.
    Running(Option<String>),
}

/// Which files to get from a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PluginResultFiles {
    /// The files at the path that the plugin wrote to its `done` file, or all files if there is no `done` file.
    Named,
    /// All files in the results directory.
    All,
}

/// The pod of a Job, or that of a DaemonSet on one node.
#[derive(Debug)]
pub struct PluginPod<'a> {
    deployment: &'a PluginDeployment,
    node: Option<&'a str>,
    /// The name of the pod. It is the same for each attempt, so that a resumed run finds it.
    pub name: String,
}

impl<'a> PluginPod<'a> {
    /// Names the pod of a plugin, without contacting the cluster.
    pub fn new(deployment: &'a PluginDeployment, node: Option<&'a str>) -> Self {
        Self { deployment, node, name: deployment.manifests.object_name(node) }
    }

    /// Creates the pod unless it exists, and waits until its results are ready. The polling interval grows over time,
    /// and is at least `min_interval`.
    ///
    /// # Errors
    /// If the pod fails or is lost.
    pub async fn run(
        &self,
        min_interval: Duration,
        mut on_event: impl FnMut(PluginPodEvent),
    ) -> Result<(), PluginPodError> {
        let PluginDeployment { pods, manifests, .. } = self.deployment;
        // The typed `Pod` would drop fields that are newer than this binary.
        let kind = ApiResource::erase::<Pod>(&());
        let api = Api::<DynamicObject>::namespaced_with(
            pods.client(),
            &manifests.run_namespace.namespace,
            &kind,
        );
        self.check_node(self.node).await?;
        pods.create_or_get(api, manifests.pod(self.node), "pod").await?;
        let started_at = Instant::now();
        let mut stuck_since = None;
        let mut done_since = None;
        let mut failed_since = None;
        let track_duration = |since: &mut Option<Instant>, holds: bool| {
            *since = holds.then(|| since.unwrap_or_else(Instant::now));
            since.map(|since| since.elapsed())
        };
        loop {
            match self.read_stage().await? {
                (PluginPodStage::Lost(reason), _) => return Err(PluginPodError::Lost(reason)),
                (PluginPodStage::Failed(reason), _) => return Err(PluginPodError::Failed(reason)),
                (PluginPodStage::Waiting { why: reason, timeout, stuck }, node) => {
                    self.check_node(node.as_deref()).await?;
                    if track_duration(&mut stuck_since, stuck).unwrap_or(started_at.elapsed())
                        >= timeout
                    {
                        return Err(PluginPodError::Failed(reason));
                    }
                    on_event(if stuck {
                        PluginPodEvent::Stuck(reason)
                    } else {
                        PluginPodEvent::Starting(reason)
                    });
                }
                (PluginPodStage::Started { is_running, failure }, _) => {
                    let (is_done, progress) = sidecar::parse_status(
                        &self.exec_in_sidecar(&[STATUS_SCRIPT], STATUS_TIMEOUT).await?,
                    );
                    on_event(PluginPodEvent::Running(progress));
                    let stays_done = track_duration(&mut done_since, is_done) >= Some(DONE_DELAY);
                    let stays_failed = track_duration(&mut failed_since, failure.is_some())
                        >= Some(AFTER_FAILURE_TIMEOUT);
                    if let Some(reason) = failure
                        && !is_done
                        && (!is_running || stays_failed)
                    {
                        return Err(PluginPodError::Failed(reason));
                    }
                    if !is_running || stays_done {
                        return Ok(());
                    }
                }
            }
            sleep((started_at.elapsed() / 10).min(DONE_DELAY).max(min_interval)).await;
        }
    }

    /// Downloads the pod's result files into `out`, as a gzipped tar archive.
    ///
    /// # Errors
    /// If the results are too large, or arrive incomplete.
    pub async fn download_results(
        &self,
        files: PluginResultFiles,
        out: &mut (impl Write + Send),
    ) -> Result<(), PluginPodError> {
        let mode = if files == PluginResultFiles::Named { "named" } else { "all" };
        let output = self.exec_in_sidecar(&[PACK_SCRIPT, mode], PACK_TIMEOUT).await?;
        let output = String::from_utf8_lossy(&output);
        let parsed =
            output.trim().split_once(' ').and_then(|(size, path)| Some((size.parse().ok()?, path)));
        let (size, path): (u64, _) = parsed
            .ok_or_else(|| PluginPodError::Failed("its results cannot be packed".to_owned()))?;
        if size > MAX_PACKED_BYTES {
            let [limit, size] = [MAX_PACKED_BYTES, size].map(multibeam_text::format_byte_size);
            return Err(PluginPodError::Failed(format!(
                "expected at most {limit} of compressed results, got {size}"
            )));
        }
        for start in (0..size).step_by((PART_MIB << 20) as usize) {
            let offset_and_length_mib = [start >> 20, PART_MIB].map(|number| number.to_string());
            let length = (size - start).min(PART_MIB << 20);
            let deadline = Instant::now() + UNREACHABLE_TIMEOUT;
            // Some container runtimes drop the end of an output, and still report a success.
            loop {
                let part = self
                    .exec_in_sidecar(
                        &[READ_SCRIPT, path, &offset_and_length_mib[0], &offset_and_length_mib[1]],
                        READ_TIMEOUT,
                    )
                    .await?;
                if part.len() as u64 == length {
                    out.write_all(&part)?;
                    break;
                } else if Instant::now() >= deadline {
                    return Err(PluginPodError::Failed("its results are truncated".to_owned()));
                }
                sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    /// The names and the logs of the plugin's containers, as far as they can be read.
    pub async fn logs(&self) -> Vec<(String, String)> {
        let PluginDeployment { cluster, manifests, .. } = self.deployment;
        let spec = &manifests.pod(self.node)["spec"];
        let mut logs = Vec::new();
        for container in
            array_items(&spec["initContainers"]).chain(array_items(&spec["containers"]))
        {
            let Some(name) =
                container["name"].as_str().filter(|name| *name != sidecar::CONTAINER_NAME)
            else {
                continue;
            };
            let log =
                pod_log(cluster, &manifests.run_namespace.namespace, &self.name, name, LOG_LIMITS)
                    .await;
            logs.extend(log.ok().map(|log| (name.to_owned(), log)));
        }
        logs
    }

    /// Deletes the pod, and waits until it no longer exists. Its containers get `grace` to exit.
    ///
    /// # Errors
    /// If the pod cannot be deleted or read.
    pub async fn remove(&self, grace: Duration) -> Result<(), ClusterError> {
        let pods = &self.deployment.pods;
        let deadline = Instant::now() + grace + DELETION_TIMEOUT;
        let api = pods.api();
        for seconds in [grace.as_secs(), 0] {
            let params =
                DeleteParams::default().grace_period(u32::try_from(seconds).unwrap_or(u32::MAX));
            match pods
                .with_error_context("delete the pod of a plugin", api.delete(&self.name, &params))
                .await
            {
                Err(error) if error.is_not_found() => break,
                deleted => drop(deleted?),
            }
            while self.get().await?.is_some() && Instant::now() < deadline {
                sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    /// Whether the pod belongs to a DaemonSet, and its node is known to be lost.
    pub async fn has_lost_its_node(&self) -> bool {
        self.check_node(self.node).await.is_err()
    }

    async fn get(&self) -> Result<Option<Pod>, ClusterError> {
        let pods = &self.deployment.pods;
        pods.with_error_context("read the pod of a plugin", pods.api().get_opt(&self.name)).await
    }

    /// Reads the pod's stage and node. Retries while the API server is temporarily unavailable.
    async fn read_stage(&self) -> Result<(PluginPodStage, Option<String>), ClusterError> {
        let deadline = Instant::now() + UNREACHABLE_TIMEOUT;
        loop {
            match self.get().await {
                Ok(Some(pod)) => {
                    return Ok((plugin_pod_stage(&pod), pod.spec.and_then(|spec| spec.node_name)));
                }
                Ok(None) => {
                    return Ok((PluginPodStage::Lost("its pod was deleted".to_owned()), None));
                }
                Err(error) if error.is_transient() && Instant::now() < deadline => {
                    sleep(RETRY_DELAY).await
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Fails if the node is deleted or not ready. The pod's status cannot show this, because pods on a lost node still
    /// appear as running for minutes.
    async fn check_node(&self, node: Option<&str>) -> Result<(), PluginPodError> {
        let Some(node) = node else { return Ok(()) };
        let pods = &self.deployment.pods;
        let current = pods
            .with_error_context("read a node", Api::<Node>::all(pods.client()).get_opt(node))
            .await;
        match current.map(|current| current.map(NodeView::from_node)) {
            Ok(None) => Err(PluginPodError::Lost(format!("the node {node} was deleted"))),
            Ok(Some(current)) if !current.ready => {
                Err(PluginPodError::Lost(format!("the node {node} is not ready")))
            }
            Ok(Some(_)) | Err(_) => Ok(()),
        }
    }

    /// Runs the script `args[0]` in the sidecar with the remaining arguments, and returns its output. Retries for a
    /// limited time, unless the pod is lost.
    async fn exec_in_sidecar(
        &self,
        args: &[&str],
        limit: Duration,
    ) -> Result<Vec<u8>, PluginPodError> {
        let pods = &self.deployment.pods;
        let mut failing_since = None;
        let api = pods.api();
        let argv = [&["sh", "-c", args[0], sidecar::CONTAINER_NAME], &args[1..]].concat();
        loop {
            let output = exec::capture_output(
                &api,
                &self.name,
                sidecar::CONTAINER_NAME,
                &argv,
                PART_MIB << 20,
            );
            let output = pods.with_error_context("run a command in the pod of a plugin", output);
            let (reason, has_responded) = match timeout(limit, output).await {
                Ok(Ok((ExecOutcome::Succeeded, stdout))) => return Ok(stdout),
                // The script may not be at fault: an exec also fails this way if the container has just exited. So
                // check the pod below before giving up.
                Ok(Ok((ExecOutcome::Failed(stderr), _))) => {
                    (stderr.lines().next().unwrap_or_default().to_owned(), true)
                }
                Ok(Err(error @ ClusterError::Forbidden { .. })) => return Err(error.into()),
                Ok(Err(error)) => (error.to_string(), false),
                Ok(Ok((ExecOutcome::Unknown, _))) | Err(_) => {
                    ("its pod does not answer".to_owned(), false)
                }
            };
            sleep(RETRY_DELAY).await;
            let (stage, node) = self.read_stage().await?;
            if let PluginPodStage::Lost(reason) = stage {
                return Err(PluginPodError::Lost(reason));
            }
            self.check_node(node.as_deref()).await?;
            let retry_time = if has_responded { DONE_DELAY } else { UNREACHABLE_TIMEOUT };
            if failing_since.get_or_insert_with(Instant::now).elapsed() >= retry_time {
                return Err(PluginPodError::Failed(reason));
            }
        }
    }
}

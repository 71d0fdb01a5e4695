//! Runs one Sonobuoy plugin on one cluster: starts its pods, fetches their results and logs, and decides its verdict.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use futures::future::join_all;
use multibeam_html::short_duration;
use multibeam_kubernetes::plugins::{
    PluginDeployment, PluginPod, PluginPodError, PluginPodEvent, PluginResultFiles,
};
use multibeam_model::outcome::Verdict;
use multibeam_reader::{TargetRunStatus, plugins::read};
use multibeam_run_format::layout::is_single_path_component;
use multibeam_run_format::plugins::{
    JOB_NODE_NAME, LOGS, PARTIAL_RESULTS_DIR, PLUGIN_RESULTS_DIR, PLUGINS, PluginJson, PodJson,
};
use multibeam_support::files::write_file;
use multibeam_support::notice::Notices;
use multibeam_text::{count, format_error_chain};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use super::plan::{PlannedPlugin, PluginPlan};
use super::unpack::unpack_plugin_results;

/// The interval for polling a pod is this base plus an increment for each pod of the plugin.
const BASE_POLL_INTERVAL: Duration = Duration::from_millis(200);
const POLL_INTERVAL_PER_POD: Duration = Duration::from_millis(50);

/// The logs of a running pod are saved again after this many times as long as their last transfer took, within
/// [`LOG_PAUSE_RANGE`]. So long logs and slow connections put no constant load on the API server.
const LOG_PAUSE_FACTOR: u32 = 20;
const LOG_PAUSE_RANGE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));

/// How many pods send their files at once.
const MAX_CONCURRENT_TRANSFERS: usize = 8;

/// The time limit for fetching the partial results of a failed pod.
const SALVAGE_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// The minimum time between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// How long a plugin may report no progress before the user gets a reminder. The delay doubles after each reminder.
const FIRST_REMINDER_DELAY: Duration = Duration::from_secs(60);

/// The deletion grace period of a pod that has delivered its results. It is short, because many plugins then sleep and
/// ignore signals.
const FINISHED_POD_GRACE: Duration = Duration::from_secs(1);

/// One execution of a plugin on a cluster.
pub(super) struct PluginRun<'a> {
    pub(super) plan: &'a PluginPlan,
    pub(super) plugin: &'a PlannedPlugin,
    pub(super) deployment: PluginDeployment,
    pub(super) target_dir: PathBuf,
    /// The start of every notice about this plugin, with the names of the target and the plugin.
    pub(super) message_prefix: String,
    pub(super) notices: &'a Notices,
}

impl PluginRun<'_> {
    /// Lists the pods to run. A Job plugin has a single pod, listed under the placeholder node `JOB_NODE_NAME`. A
    /// DaemonSet plugin has a pod for each eligible node and for each node in `earlier_pods`, the pods of an earlier
    /// attempt.
    pub(super) async fn plan_pods(
        &self,
        earlier_pods: &[PodJson],
    ) -> Result<Vec<PodJson>, PluginPodError> {
        let mut nodes = BTreeSet::from([JOB_NODE_NAME.to_owned()]);
        if self.plugin.definition.is_daemon_set() {
            nodes = self
                .deployment
                .nodes()
                .await?
                .into_iter()
                .filter(|node| is_single_path_component(node))
                .collect();
            // A node that has left the cluster since the earlier attempt must still be reported.
            nodes.extend(earlier_pods.iter().map(|pod| pod.node.clone()));
        }
        let pod = |node: String| PodJson { pod: self.pod(&node).name, node, error: None };
        Ok(nodes.into_iter().map(pod).collect())
    }

    /// Runs the pods that have no results yet, and fills in the verdict.
    pub(super) async fn run(&self, record: &mut PluginJson) -> Result<(), PluginPodError> {
        self.deployment.create_config_and_secret().await?;
        let transfers = Semaphore::new(MAX_CONCURRENT_TRANSFERS);
        let poll_interval = BASE_POLL_INTERVAL
            + POLL_INTERVAL_PER_POD * u32::try_from(record.pods.len()).unwrap_or_default();
        let outcomes = join_all(
            record.pods.iter().map(|pod| self.run_pod(&pod.node, poll_interval, &transfers)),
        )
        .await;
        let is_environment_error = outcomes.iter().any(|outcome| {
            matches!(outcome, Err(PluginPodError::Cluster(_) | PluginPodError::Write(_)))
        });
        for (pod, outcome) in record.pods.iter_mut().zip(outcomes) {
            pod.error = outcome.err().map(|failure| self.redact(failure.to_string()));
        }
        let target_dir = self.target_dir.clone();
        let record_copy = record.clone();
        let results = tokio::task::spawn_blocking(move || read(&target_dir, &record_copy))
            .await
            .map_err(io::Error::other)?;
        let count_tests = |failed| {
            let counted = results.tests.iter().filter(|test| test.is_counted());
            u32::try_from(counted.filter(|test| test.outcome.failed() == failed).count())
                .unwrap_or(u32::MAX)
        };
        [record.passed, record.failed, record.skipped] =
            [Some(false), Some(true), None].map(count_tests);
        let errors: Vec<_> =
            record.pods.iter().filter_map(|pod| Some((&pod.node, pod.error.as_ref()?))).collect();
        record.cause = if record.pods.is_empty() {
            Some("no node has its labels and tolerated taints".to_owned())
        } else {
            match (errors.as_slice(), &results.error, &results.end) {
                ([(node, error)], ..) if *node == JOB_NODE_NAME => Some((*error).clone()),
                ([(node, error)], ..) => Some(format!("on {node}: {error}")),
                ([(node, error), other_errors @ ..], ..) => Some(format!(
                    "on {node}: {error}; {} without results",
                    count(other_errors.len(), "more node")
                )),
                ([], Some(error), _) => Some(format_error_chain(error)),
                ([], None, TargetRunStatus::Incomplete(reason)) => Some(reason.to_string()),
                ([], None, _) => None,
            }
        };
        record.verdict = Some(match record.cause {
            Some(_) if is_environment_error => Verdict::Environment,
            Some(_) => Verdict::Incomplete,
            None if record.failed > 0 => Verdict::Failed,
            None => Verdict::Passed,
        });
        Ok(())
    }

    /// Removes the plugin's pods and other objects. Pods that still run get time to clean up.
    pub(super) async fn delete_resources(&self, pods: &[PodJson]) -> Result<(), PluginPodError> {
        let removals =
            pods.iter().map(|pod| async { self.pod(&pod.node).remove(self.plan.grace).await });
        join_all(removals).await.into_iter().collect::<Result<(), _>>()?;
        Ok(self.deployment.delete_config_and_secret().await?)
    }

    fn pod<'a>(&'a self, node: &'a str) -> PluginPod<'a> {
        PluginPod::new(&self.deployment, self.plugin.definition.is_daemon_set().then_some(node))
    }

    fn node_dir(&self, subdirectory: &str, node: &str) -> PathBuf {
        let name = &self.plugin.definition.config.plugin_name;
        self.target_dir.join(PLUGINS).join(name).join(subdirectory).join(node)
    }

    /// Runs the plugin's pod for `node` and downloads its results and logs, unless the results are already on disk. A
    /// lost pod is replaced, up to the plan's maximum number of attempts.
    async fn run_pod(
        &self,
        node: &str,
        poll_interval: Duration,
        transfers: &Semaphore,
    ) -> Result<(), PluginPodError> {
        if self.node_dir(PLUGIN_RESULTS_DIR, node).is_dir() {
            return Ok(());
        }
        let title = if node == JOB_NODE_NAME {
            self.message_prefix.clone()
        } else {
            format!("{} on {node}", self.message_prefix)
        };
        let pod = self.pod(node);
        let time_limit = self.plugin.timeout;
        let mut reporter = ProgressReporter::new(&title, time_limit, self.notices);
        let mut remaining_attempts = 1..=self.plan.max_attempts;
        loop {
            remaining_attempts.next();
            let remaining = time_limit.saturating_sub(reporter.started.elapsed());
            let run = pod.run(poll_interval, |status| reporter.report(self.redact_status(status)));
            let timed_result = tokio::select! {
                result = timeout(remaining, run) => result,
                never = self.keep_saving_logs(&pod, node, poll_interval, transfers) => match never {},
            };
            let mut result = timed_result
                .unwrap_or_else(|_| Err(PluginPodError::Failed(reporter.timeout_message())));
            let permit = transfers.acquire().await;
            if matches!(result, Ok(()) | Err(PluginPodError::Failed(_))) {
                self.save_logs(pod.logs().await, node);
            }
            if result.is_ok() {
                result = self
                    .download_and_unpack(
                        &pod,
                        PluginResultFiles::Named,
                        self.node_dir(PLUGIN_RESULTS_DIR, node),
                    )
                    .await;
            }
            if matches!(result, Err(PluginPodError::Failed(_))) && reporter.was_last_seen_running()
            {
                let _ = timeout(
                    SALVAGE_TIMEOUT,
                    self.download_and_unpack(
                        &pod,
                        PluginResultFiles::All,
                        self.node_dir(PARTIAL_RESULTS_DIR, node),
                    ),
                )
                .await;
            }
            drop(permit);
            let Err(failure) = result else {
                let _ = fs::remove_dir_all(self.node_dir(PARTIAL_RESULTS_DIR, node));
                // A pod that cannot be deleted is reported when the plugin finishes.
                let _ = pod.remove(FINISHED_POD_GRACE).await;
                return Ok(());
            };
            let message = self.redact(failure.to_string());
            let is_lost = matches!(failure, PluginPodError::Lost(_));
            if is_lost {
                pod.remove(Duration::ZERO).await?;
            }
            // A lost pod is not retried if its node has left the cluster, because a DaemonSet pod is tied to its node.
            if !is_lost || remaining_attempts.is_empty() || pod.has_lost_its_node().await {
                self.notices.warn(format_args!("{title}: {message}"));
                return Err(failure);
            }
            self.notices.warn(format_args!("{title}: {message}; it starts again"));
        }
    }

    /// Downloads result files from a pod, and unpacks them into `destination` with secrets redacted. `selection`
    /// chooses between the files named in the plugin's `done` file and all files.
    async fn download_and_unpack(
        &self,
        pod: &PluginPod<'_>,
        selection: PluginResultFiles,
        destination: PathBuf,
    ) -> Result<(), PluginPodError> {
        let mut archive = tempfile::tempfile_in(&self.target_dir)?;
        pod.download_results(selection, &mut archive).await?;
        let redactor = self.plugin.redactor();
        let unpacked = tokio::task::spawn_blocking(move || {
            unpack_plugin_results(archive, &destination, &redactor)
        });
        for (name, reason) in unpacked.await.map_err(io::Error::other)?? {
            self.notices
                .warn(format_args!("{}: {name} is left out: {reason}", self.message_prefix));
        }
        Ok(())
    }

    /// Saves the logs of a running pod again and again, so that they can be read meanwhile.
    async fn keep_saving_logs(
        &self,
        pod: &PluginPod<'_>,
        node: &str,
        poll_interval: Duration,
        transfers: &Semaphore,
    ) -> Infallible {
        let mut pause = Duration::ZERO;
        let (shortest, longest) = LOG_PAUSE_RANGE;
        loop {
            sleep(pause.clamp(shortest, longest).max(poll_interval)).await;
            let _permit = transfers.acquire().await;
            let started = Instant::now();
            let mut logs = pod.logs().await;
            for (_, log) in &mut logs {
                // A line that is still being written may end in the first part of a secret.
                log.truncate(log.rfind('\n').map_or(0, |end| end + 1));
            }
            self.save_logs(logs, node);
            pause = started.elapsed() * LOG_PAUSE_FACTOR;
        }
    }

    /// Saves the logs of a pod's containers. A failure is ignored, because logs do not change the verdict.
    fn save_logs(&self, logs: Vec<(String, String)>, node: &str) {
        let directory = self.node_dir(LOGS, node);
        for (container, log) in logs.into_iter().filter(|(name, _)| is_single_path_component(name))
        {
            let _ = fs::create_dir_all(&directory);
            let _ = write_file(&directory.join(container + ".txt"), self.redact(log).as_bytes());
        }
    }

    fn redact_status(&self, status: PluginPodEvent) -> PluginPodEvent {
        match status {
            PluginPodEvent::Starting(reason) => PluginPodEvent::Starting(self.redact(reason)),
            PluginPodEvent::Stuck(reason) => PluginPodEvent::Stuck(self.redact(reason)),
            PluginPodEvent::Running(progress) => {
                PluginPodEvent::Running(progress.map(|update| self.redact(update)))
            }
        }
    }

    pub(super) fn redact(&self, text: String) -> String {
        self.plugin.redactor().redact(&text).into_owned()
    }
}

/// Reports a pod's progress to the user, with rate limiting.
struct ProgressReporter<'a> {
    title: &'a str,
    time_limit: Duration,
    notices: &'a Notices,
    started: Instant,
    last_status: Option<PluginPodEvent>,
    /// The last progress text that was shown, and the time from the start to the last progress message or reminder.
    last_message: (String, Duration),
    has_warned: bool,
}

impl<'a> ProgressReporter<'a> {
    fn new(title: &'a str, time_limit: Duration, notices: &'a Notices) -> Self {
        Self {
            title,
            time_limit,
            notices,
            started: Instant::now(),
            last_status: None,
            last_message: Default::default(),
            has_warned: false,
        }
    }

    fn report(&mut self, status: PluginPodEvent) {
        let title = self.title;
        let elapsed = self.started.elapsed();
        let is_due =
            self.last_message.0.is_empty() || elapsed >= self.last_message.1 + PROGRESS_INTERVAL;
        if let PluginPodEvent::Stuck(reason) = &status
            && !self.has_warned
        {
            self.has_warned = true;
            self.notices.warn(format_args!("{title}: {reason}"));
        } else if let PluginPodEvent::Running(Some(progress)) = &status
            && *progress != self.last_message.0
            && is_due
        {
            self.notices.info(format_args!("{title}: {progress}"));
            self.last_message = (progress.clone(), elapsed);
        } else if elapsed >= FIRST_REMINDER_DELAY.max(self.last_message.1 * 2) {
            let elapsed_text = short_duration(elapsed);
            let limit = short_duration(self.time_limit);
            self.notices.info(format_args!(
                "{title}: {}, after {elapsed_text} of at most {limit}",
                describe_status(&status)
            ));
            self.last_message.1 = elapsed;
        }
        self.last_status = Some(status);
    }

    fn was_last_seen_running(&self) -> bool {
        matches!(self.last_status, Some(PluginPodEvent::Running(_)))
    }

    fn timeout_message(&self) -> String {
        let last = self.last_status.as_ref().map_or("its pod does not answer", describe_status);
        format!("timeout after {}: {last}", short_duration(self.time_limit))
    }
}

fn describe_status(status: &PluginPodEvent) -> &str {
    match status {
        PluginPodEvent::Starting(reason) | PluginPodEvent::Stuck(reason) => reason,
        PluginPodEvent::Running(_) => "it is still running, and has not written its `done` file",
    }
}

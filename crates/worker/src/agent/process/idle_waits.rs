//! Implements `--skip-idle-waits` for the process that runs serial specs. Some Kubernetes specs start by waiting idly
//! for a minute. The worker starts placeholder pods, whose presence ends that wait early.
//!
//! The process is paused before such a spec, by withholding the answer to its request. It continues once the
//! placeholder pods are running and the pods of earlier specs are deleted. The second condition matters because the
//! skipped minute would have given those pods time to terminate. Their namespaces are already being deleted, so the
//! worker deletes them at once, unless it still needs their logs. The placeholders are removed after the spec.
//!
//! Its first serial spec also waits for the pods of the spec that may have run beside the parallel ones.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::Answer;
use multibeam_kubernetes::pods::placeholders::PlaceholderPods;
use multibeam_kubernetes::{ClusterError, SuiteMark};
use multibeam_model::idle_waits::{IDLE_WAIT_TIME, OVERLAPPING_SPEC, has_idle_wait};
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::{ProcessSupervisor, TaskOutcome};
use crate::agent::evidence::ClusterObserver;
use crate::agent::probe::ProbeJob;
use crate::driver::{Driver, Output, Ticket};

/// How long placeholders may take to start. A node may still be busy with a hundred pods of the last spec.
const START_TIMEOUT: Duration = IDLE_WAIT_TIME;

/// How long to wait for the placeholders' removal after a process exits.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The label of all namespaces of specs.
const TEST_NAMESPACES: &str = "e2e-framework";

/// The pause after a failed attempt to list pods.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The placeholders of one suite process.
#[derive(Debug, Default)]
pub(in crate::agent) struct IdleWaitSkipper {
    /// Gives access to the cluster and the suite. `None` if the option is off.
    job: Option<ProbeJob>,
    placeholders: Option<PlaceholderPods>,
    /// The request whose answer is withheld, and the task that starts the placeholders.
    held: Option<(Ticket, AbortHandle)>,
    removals: JoinSet<()>,
    has_started_serial_specs: bool,
}

/// Why waits cannot be skipped.
#[derive(Debug, thiserror::Error)]
enum PlaceholderError {
    #[error("the suite lists no pause image")]
    NoImage,
    #[error("the specs need all pod capacity")]
    NoCapacity,
    #[error("the placeholder pods did not start within {} s", START_TIMEOUT.as_secs())]
    StartTimeout,
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

impl IdleWaitSkipper {
    /// Creates nothing yet. `job` is `None` if there is no cluster.
    pub(in crate::agent) fn new(job: Option<ProbeJob>) -> Self {
        Self { job: job.filter(|job| job.target.suite.worker.skips_idle_waits), ..Self::default() }
    }

    /// Ends the pause, and returns the withheld answer, if there is one.
    pub(super) fn take_held_answer(&mut self) -> Option<Output> {
        let (ticket, task) = self.held.take()?;
        task.abort();
        Some(Output::Answer(ticket, Answer::Ok))
    }

    /// Removes the placeholders of a process that has ended.
    pub(super) async fn finish(&mut self) {
        self.take_held_answer();
        self.remove_placeholders();
        let _ = timeout(REMOVAL_TIMEOUT, std::mem::take(&mut self.removals).join_all()).await;
    }

    fn remove_placeholders(&mut self) {
        if let Some(placeholders) = self.placeholders.take() {
            self.removals.spawn_boxed(placeholders.remove());
        }
    }
}

impl ProcessSupervisor {
    /// Withholds the answer in `out` that would let the process start a spec with an idle wait.
    pub(super) fn hold_before_idle_wait(&mut self, driver: &Driver, out: &mut Vec<Output>) {
        let skipper = &mut self.context.idle_wait_skipper;
        let Some(job) = skipper.job.clone() else { return };
        let Some(ticket) = self.hang_detector.request_between_specs() else { return };
        let Some(index) =
            out.iter().position(|output| *output == Output::Answer(ticket, Answer::Ok))
        else {
            return;
        };
        skipper.remove_placeholders();
        if self.interrupted {
            return;
        }
        let Some(next) = driver.running_serial_spec() else { return };
        let is_first = !std::mem::replace(&mut skipper.has_started_serial_specs, true);
        if !has_idle_wait(&next.key.text) || job.target.placeholders_failed.load(Relaxed) {
            if is_first
                && !next.key.text.contains(OVERLAPPING_SPEC.text)
                && job.target.catalog.overlapping_group().is_some()
            {
                out.remove(index);
                let task = self.cancellable_tasks.spawn_boxed(wait_for_overlapping_spec(job));
                skipper.held = Some((ticket, task));
            }
            return;
        }
        out.remove(index);
        let placeholders = skipper.placeholders.insert(PlaceholderPods::new(&job.cluster)).clone();
        let needs_logs = self.context.observer.as_mut().is_some_and(ClusterObserver::is_collecting);
        let mark = SuiteMark::of_process(&self.context.run, self.context.process);
        let task = self.cancellable_tasks.spawn_boxed(async move {
            let deletion = async {
                if let Some(mark) = mark
                    && !needs_logs
                    && let Err(error) =
                        placeholders.delete_earlier_pods(TEST_NAMESPACES, &mark).await
                {
                    tracing::debug!(%error, "the pods of earlier specs are left to Kubernetes");
                }
            };
            let (started, _) = tokio::join!(
                start_placeholders(&job, &placeholders),
                timeout(IDLE_WAIT_TIME, deletion)
            );
            if let Err(error) = started {
                // Remove the pods. If they started late, they would end the spec's wait before the pods of earlier
                // specs are deleted.
                placeholders.remove().await;
                job.target.placeholders_failed.store(true, Relaxed);
                job.notices
                    .warn(format!("idle waits are not skipped on {}: {error}", job.cluster.name()))
                    .await;
            }
            TaskOutcome::PauseEnded
        });
        skipper.held = Some((ticket, task));
    }
}

/// Waits until the pods of [`OVERLAPPING_SPEC`] are gone, or warns.
async fn wait_for_overlapping_spec(job: ProbeJob) -> TaskOutcome {
    let pods = PlaceholderPods::new(&job.cluster);
    let wait = async {
        while pods
            .wait_for_earlier_pods_to_terminate(OVERLAPPING_SPEC.namespace_label)
            .await
            .is_err()
        {
            sleep(RETRY_PAUSE).await;
        }
    };
    if timeout(IDLE_WAIT_TIME, wait).await.is_err() {
        let cluster = job.cluster.name();
        job.notices.warn(format!("pods of the host port spec may be left on {cluster}")).await;
    }
    TaskOutcome::PauseEnded
}

/// Starts the placeholders, and waits for the pods of earlier specs, but no longer than the spec would have waited.
async fn start_placeholders(
    job: &ProbeJob,
    placeholders: &PlaceholderPods,
) -> Result<(), PlaceholderError> {
    let images = job.list_suite_images().await.unwrap_or_default();
    let image = images.lines().find(|line| line.contains("pause") && !line.contains(' '));
    let image = image.ok_or(PlaceholderError::NoImage)?;
    if !placeholders.has_capacity().await {
        // The previous spec's pods may be all that is using the capacity.
        timeout(IDLE_WAIT_TIME, placeholders.wait_for_earlier_pods_to_terminate(TEST_NAMESPACES))
            .await
            .unwrap_or(Ok(()))?;
        if !placeholders.has_capacity().await {
            return Err(PlaceholderError::NoCapacity);
        }
    }
    let earlier_pods =
        timeout(IDLE_WAIT_TIME, placeholders.wait_for_earlier_pods_to_terminate(TEST_NAMESPACES));
    timeout(START_TIMEOUT, placeholders.start(image))
        .await
        .map_err(|_| PlaceholderError::StartTimeout)??;
    Ok(earlier_pods.await.unwrap_or(Ok(()))?)
}

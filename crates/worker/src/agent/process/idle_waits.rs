//! Carries out `--skip-idle-waits` for the process that runs serial specs.
//!
//! Before a spec with an idle wait, the process gets no answer until placeholder pods run and the pods of earlier specs
//! are gone. The idle minute would have given those pods the time to go. The placeholders are removed after the spec.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use multibeam_ginkgo::protocol::Answer;
use multibeam_kubernetes::ClusterError;
use multibeam_kubernetes::pods::placeholders::Placeholders;
use multibeam_model::idle_waits::{WAIT, are_skipped, has_wait};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

use super::{Done, Shell};
use crate::agent::probe::Job;
use crate::driver::{Driver, Output, Ticket};

/// How long placeholders may take to start. A node may still be busy with a hundred pods of the last spec.
const START_TIMEOUT: Duration = WAIT;

/// How long the end of a process waits for their removal.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The placeholders of one suite process.
#[derive(Debug, Default)]
pub(in crate::agent) struct IdleWaits {
    /// Gives access to the cluster and the suite. `None` if the option is off.
    job: Option<Job>,
    placeholders: Option<Placeholders>,
    /// The request that is held, and the task that it waits for.
    held: Option<(Ticket, AbortHandle)>,
    removals: JoinSet<()>,
}

/// Why waits cannot be skipped.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("the suite lists no pause image")]
    NoImage,
    #[error("the specs need all pod capacity")]
    NoRoom,
    #[error("the placeholder pods did not start within {} s", START_TIMEOUT.as_secs())]
    Late,
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

impl IdleWaits {
    /// Creates nothing yet. There is no job without a cluster.
    pub(in crate::agent) fn new(job: Option<Job>) -> Self {
        Self { job: job.filter(|job| are_skipped(&job.target.suite)), ..Self::default() }
    }

    /// Gives the answer to the held request, if there is one.
    pub(super) fn release(&mut self) -> Option<Output> {
        let (ticket, task) = self.held.take()?;
        task.abort();
        Some(Output::Answer(ticket, Answer::Ok))
    }

    /// Removes the placeholders of a process that has ended.
    pub(super) async fn end(&mut self) {
        self.release();
        self.remove();
        let _ = timeout(REMOVAL_TIMEOUT, std::mem::take(&mut self.removals).join_all()).await;
    }

    fn remove(&mut self) {
        if let Some(placeholders) = self.placeholders.take() {
            self.removals.spawn(placeholders.remove());
        }
    }
}

impl Shell {
    /// Takes the answer out of `out` with which the process would begin a spec that has an idle wait.
    pub(super) fn hold_before_idle_wait(&mut self, driver: &Driver, out: &mut Vec<Output>) {
        let waits = &mut self.context.idle_waits;
        let Some(job) = waits.job.clone() else { return };
        let Some(ticket) = self.hung.request_between_specs() else { return };
        let Some(at) = out.iter().position(|output| *output == Output::Answer(ticket, Answer::Ok))
        else {
            return;
        };
        waits.remove();
        let is_next = driver.running_serial_spec().is_some_and(|spec| has_wait(&spec.key.text));
        if !is_next || self.interrupted || job.target.lacks_placeholders.load(Relaxed) {
            return;
        }
        out.remove(at);
        let placeholders = waits.placeholders.insert(Placeholders::new(&job.cluster)).clone();
        let task = self.waits.spawn(async move {
            if let Err(obstacle) = prepare(&job, &placeholders).await {
                // Pods that start late would end the wait although the spec was not held.
                placeholders.remove().await;
                job.target.lacks_placeholders.store(true, Relaxed);
                job.remarks
                    .warn(format!(
                        "idle waits are not skipped on {}: {obstacle}",
                        job.cluster.name()
                    ))
                    .await;
            }
            Done::HoldOver
        });
        waits.held = Some((ticket, task));
    }
}

/// Starts the placeholders, and waits for the pods of earlier specs, but no longer than the spec would have waited.
async fn prepare(job: &Job, placeholders: &Placeholders) -> Result<(), Obstacle> {
    let images = job.images().await.unwrap_or_default();
    let image = images.lines().find(|line| line.contains("pause") && !line.contains(' '));
    let image = image.ok_or(Obstacle::NoImage)?;
    if !placeholders.have_room().await {
        // The pods of the last spec may be all that is in the way.
        timeout(WAIT, placeholders.await_earlier_pods()).await.unwrap_or(Ok(()))?;
        if !placeholders.have_room().await {
            return Err(Obstacle::NoRoom);
        }
    }
    let earlier_pods = timeout(WAIT, placeholders.await_earlier_pods());
    timeout(START_TIMEOUT, placeholders.start(image)).await.map_err(|_| Obstacle::Late)??;
    Ok(earlier_pods.await.unwrap_or(Ok(()))?)
}

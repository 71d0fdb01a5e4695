//! Waits for a cluster that may still be starting.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::collect::nodes_and_system_pods;
use super::startup::{StartupState, UserWaitFlags};
use crate::client::Cluster;

const POLL_TIMEOUT: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How many consecutive polls may fail during a wait. The API server of a new cluster may restart.
const MAX_FAILED_POLLS: u32 = 30;

/// How often the first poll is retried.
const MAX_FIRST_POLL_RETRIES: u32 = 3;

/// The flag that makes the suite fail at once instead of waiting for nodes again, after this module's wait has timed
/// out.
const NO_SECOND_WAIT: &str = "--node-schedulable-timeout=1s";

/// The result of [`wait_for_cluster_startup`].
#[derive(Clone, Debug, Default)]
pub struct StartupWaitResult {
    /// The flags that make the suite ignore unusable nodes.
    pub flags: Vec<String>,
    /// How many nodes can run test pods.
    pub usable_nodes: usize,
}

/// Waits until the suite can start, or until waiting no longer helps. `notify` receives progress messages. If the nodes
/// cannot be listed, returns no flags, and the suite does its own waiting.
pub async fn wait_for_cluster_startup<Notification: Future<Output = ()>>(
    cluster: &Cluster,
    user_flags: &UserWaitFlags,
    notify: impl Fn(String) -> Notification,
) -> StartupWaitResult {
    let started_at = Instant::now();
    let name = cluster.name();
    // The deadline that was last announced to the user.
    let mut announced_deadline: Option<Instant> = None;
    let mut failed_polls = 0;
    let mut last_usable_count = None;
    let mut last_progress = None;
    loop {
        let (nodes, pods, now) = match timeout(POLL_TIMEOUT, nodes_and_system_pods(cluster)).await {
            Ok(Ok(snapshot)) => snapshot,
            Ok(Err(error)) if !error.is_transient() => return StartupWaitResult::default(),
            _ => {
                let max_failed_polls = if announced_deadline.is_some() {
                    MAX_FAILED_POLLS
                } else {
                    MAX_FIRST_POLL_RETRIES
                };
                if failed_polls >= max_failed_polls {
                    return StartupWaitResult::default();
                }
                failed_polls += 1;
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        failed_polls = 0;
        let mut startup =
            StartupState { nodes: &nodes, pods: &pods, now, user_flags, last_progress };
        if last_usable_count
            .replace(startup.usable_node_count())
            .is_some_and(|before| before < startup.usable_node_count())
        {
            last_progress = Some(now);
            startup.last_progress = last_progress;
        }
        if let Some(starting) = startup.still_starting(started_at.elapsed()) {
            let deadline = Instant::now() + starting.remaining;
            if announced_deadline
                .is_none_or(|announced_deadline| deadline > announced_deadline + POLL_TIMEOUT)
            {
                announced_deadline = Some(deadline);
                notify(format!("cluster {name} may still be starting: {starting}")).await;
            }
            sleep(POLL_INTERVAL).await;
            continue;
        }
        let mut flags = startup.suite_flags();
        let timed_out = announced_deadline.is_some() && startup.usable_node_count() == 0;
        if timed_out && user_flags.timeout.is_none() {
            flags.push(NO_SECOND_WAIT.to_owned());
        }
        if let Some(reason) = startup.permanent_blocker() {
            notify(format!("cluster {name} is not ready: {reason}")).await;
        } else if timed_out {
            notify(format!("cluster {name} is not ready: no node has become usable")).await;
        } else if announced_deadline.is_some() && !flags.is_empty() {
            notify(format!(
                "cluster {name}: the suite continues without some nodes, with {}",
                flags.join(" ")
            ))
            .await;
        }
        return StartupWaitResult { flags, usable_nodes: startup.usable_node_count() };
    }
}

//! Waits for a cluster that may still be starting.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::look::nodes_and_system_pods;
use super::start::{OwnFlags, Start};
use crate::client::Cluster;

/// How long one look may take.
const LOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause between two looks.
const INTERVAL: Duration = Duration::from_secs(2);

/// How many looks in a row may fail during a wait. The API server of a new cluster may restart.
const MAX_FAILED_LOOKS: u32 = 30;

/// How often the first look is repeated.
const MAX_FAILED_FIRST_LOOKS: u32 = 3;

/// Keeps the suite from waiting for its nodes a second time.
const NO_SECOND_WAIT: &str = "--node-schedulable-timeout=1s";

/// How the suite has to start after the wait.
#[derive(Clone, Debug, Default)]
pub struct Awaited {
    /// The flags with which it continues without some nodes.
    pub flags: Vec<String>,
    /// How many nodes can run test pods.
    pub usable_nodes: usize,
}

/// Waits until the suite can start, or until waiting no longer helps. `say` gets lines for people.
/// A cluster that does not show its nodes is left to the suite.
pub async fn await_start<Said: Future<Output = ()>>(
    cluster: &Cluster,
    own: &OwnFlags,
    say: impl Fn(String) -> Said,
) -> Awaited {
    let (began, name) = (Instant::now(), cluster.name());
    // The end of the wait that was announced last.
    let mut announced: Option<Instant> = None;
    let (mut failed_looks, mut usable, mut progress) = (0, None, None);
    loop {
        let (nodes, pods, now) = match timeout(LOOK_TIMEOUT, nodes_and_system_pods(cluster)).await {
            Ok(Ok(seen)) => seen,
            Ok(Err(error)) if !error.is_transient() => return Awaited::default(),
            _ if failed_looks
                >= if announced.is_some() { MAX_FAILED_LOOKS } else { MAX_FAILED_FIRST_LOOKS } =>
            {
                return Awaited::default();
            }
            _ => {
                failed_looks += 1;
                sleep(INTERVAL).await;
                continue;
            }
        };
        failed_looks = 0;
        let mut start = Start { nodes: &nodes, pods: &pods, now, own, progress };
        if usable.replace(start.usable()).is_some_and(|before| before < start.usable()) {
            progress = Some(now);
            start.progress = progress;
        }
        if let Some(starting) = start.starting(began.elapsed()) {
            let end = Instant::now() + starting.left;
            if announced.is_none_or(|announced| end > announced + LOOK_TIMEOUT) {
                announced = Some(end);
                say(format!("cluster {name} may still be starting: {starting}")).await;
            }
            sleep(INTERVAL).await;
            continue;
        }
        let mut flags = start.flags();
        let is_in_vain = announced.is_some() && start.usable() == 0;
        flags.extend((is_in_vain && own.timeout.is_none()).then(|| NO_SECOND_WAIT.to_owned()));
        if let Some(why) = start.hopeless() {
            say(format!("cluster {name} is not ready: {why}")).await;
        } else if is_in_vain {
            say(format!("cluster {name} is not ready: no node has become usable")).await;
        } else if announced.is_some() && !flags.is_empty() {
            say(format!(
                "cluster {name}: the suite continues without some nodes, with {}",
                flags.join(" ")
            ))
            .await;
        }
        return Awaited { flags, usable_nodes: start.usable() };
    }
}

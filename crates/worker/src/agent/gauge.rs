//! The readings of a worker with `processes: auto`. The link sends the last one to the coordinator, which decides.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use multibeam_kubernetes::doctor::load::{Nodes, Requested, pod_wait};
use multibeam_kubernetes::{Cluster, Readiness};
use multibeam_model::load::{Capacity, HostId, Load};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

use crate::host_load::Host;

/// The pause between two readings.
pub(super) const INTERVAL: Duration = Duration::from_secs(3);

/// How often the nodes are read.
const NODES: Duration = Duration::from_secs(30);

/// How long a request may take. Beyond that it makes no difference.
const DEADLINE: Duration = Duration::from_secs(5);

/// Measures the load of the host and the cluster, for a worker with `processes: auto`.
#[derive(Debug)]
pub(super) struct Gauge {
    host: Arc<Host>,
    pub(super) last: watch::Sender<Load>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// What other pods had requested before the run.
    requested: Requested,
    nodes: Nodes,
    /// What the nodes have free. `None` until one is usable.
    room: Option<Capacity>,
    /// The host that [`Gauge::new_host`] has returned last.
    host: Option<HostId>,
    /// When the nodes were read last.
    nodes_read: Option<Instant>,
    /// The quickest answers so far. A cluster that is far away is not overloaded.
    quickest: Option<Duration>,
    api_delay: Recent<Duration>,
    pod_wait: Recent<Duration>,
    slowdown: Recent<u32>,
}

/// The last three values.
#[derive(Debug, Default)]
struct Recent<T>(Option<[T; 3]>);

impl<T: Copy + Ord> Recent<T> {
    /// Adds one, and returns the median, so that a single slow answer changes nothing.
    fn with(&mut self, value: T) -> T {
        let mut values = *self.0.insert(self.0.map_or([value; 3], |[_, b, c]| [b, c, value]));
        values.sort_unstable();
        values[1]
    }
}

impl Gauge {
    pub(super) fn new(host: Arc<Host>) -> Self {
        host.workers.fetch_add(1, Ordering::Relaxed);
        let last = watch::Sender::new(Load { processes: host.processes(), ..Load::default() });
        Self { host, last, state: Mutex::default() }
    }

    /// Takes the first reading for a run.
    pub(super) async fn begin(&self, cluster: Option<&Cluster>) {
        let requested = async { timeout(DEADLINE, Requested::read(cluster?)).await.ok()?.ok() };
        let requested = requested.await.unwrap_or_default();
        *self.state.lock().await = State { requested, ..State::default() };
        self.read(cluster, 0).await;
    }

    /// The host of the cluster, if that is news. Its nodes may have come late.
    pub(super) async fn new_host(&self) -> Option<HostId> {
        let mut state = self.state.lock().await;
        let host = state.nodes.host().filter(|host| state.host.as_ref() != Some(host))?;
        Some(state.host.insert(host).clone())
    }

    /// Takes a reading, while probes take so many places for pods.
    pub(super) async fn read(&self, cluster: Option<&Cluster>, own_pods: u32) {
        let mut state = self.state.lock().await;
        let mut load = *self.last.borrow();
        let host = Arc::clone(&self.host);
        let measured = tokio::task::spawn_blocking(move || (host.processes(), host.slowdown()));
        if let Ok((processes, slowdown)) = measured.await {
            (load.processes, load.host_slowdown) = (processes, state.slowdown.with(slowdown));
        }
        if let Some(cluster) = cluster {
            state.read(cluster, &mut load).await;
            load.room = state
                .room
                .map(|room| Capacity { pods: room.pods.saturating_sub(own_pods), ..room });
        }
        tracing::debug!(?load, "a reading");
        self.last.send_replace(load);
    }
}

/// The machine that has all nodes of a cluster, if there is one.
pub(super) async fn host_of(cluster: &Cluster) -> Option<HostId> {
    timeout(DEADLINE, Nodes::read(cluster)).await.ok()?.ok()?.host()
}

impl Drop for Gauge {
    fn drop(&mut self) {
        self.host.workers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl State {
    async fn read(&mut self, cluster: &Cluster, load: &mut Load) {
        // The nodes of a cluster that is starting may get usable at any moment.
        let is_starting = self.room.is_none() && !self.nodes.is_empty();
        if is_starting || self.nodes_read.is_none_or(|at| at.elapsed() >= NODES) {
            self.nodes_read = Some(Instant::now());
            if let Ok(Ok(nodes)) = timeout(DEADLINE, Nodes::read(cluster)).await {
                self.nodes = nodes;
            }
        }
        // If the last node fails, that is no reason to run more.
        self.room = self.requested.room_on(&self.nodes).or(self.room);
        // The first request reaches etcd, and the second has to queue like those of specs.
        let asked = Instant::now();
        let (ready, wait) = tokio::join!(cluster.ready(DEADLINE), pod_wait(cluster, DEADLINE));
        let took = asked.elapsed();
        if ready == Readiness::Ready {
            self.quickest = Some(self.quickest.map_or(took, |quickest| quickest.min(took)));
        }
        load.api_delay =
            self.api_delay.with(took.saturating_sub(self.quickest.unwrap_or_default()));
        load.pod_wait = self.pod_wait.with(wait.unwrap_or_default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_takes_two_readings_to_change_the_result() {
        let mut recent = Recent::default();
        assert_eq!([1, 9, 1, 1, 9, 9, 1].map(|value| recent.with(value)), [1, 1, 1, 1, 1, 9, 9]);
    }
}

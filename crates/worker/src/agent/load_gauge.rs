//! Measures host and cluster load for `processes: auto`. The latest reading goes to the coordinator, which chooses the
//! concurrency.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use multibeam_kubernetes::doctor::load::{NodeRequests, NodeSnapshot, median_pending_pod_age};
use multibeam_kubernetes::{Cluster, Readiness};
use multibeam_model::load::{Capacity, HostId, Load};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

use crate::host_load::HostLoad;

/// The pause between two readings.
pub(super) const LOAD_READING_INTERVAL: Duration = Duration::from_secs(3);

const NODE_REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// The timeout of an API request, and so the largest delay that can be measured.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for listing all pods, which a large or throttling cluster needs longer for.
const PODS_TIMEOUT: Duration = Duration::from_secs(20);

/// Measures the load of the host and the cluster, for a worker with `processes: auto`.
#[derive(Debug)]
pub(super) struct LoadGauge {
    host: Arc<HostLoad>,
    pub(super) last_reading: watch::Sender<Load>,
    state: Mutex<GaugeState>,
}

#[derive(Debug, Default)]
struct GaugeState {
    /// The resource requests of the pods that existed before the run, or when they could first be read.
    requested: Option<NodeRequests>,
    nodes: NodeSnapshot,
    /// The free capacity of the nodes. `None` until a node is usable.
    free_capacity: Option<Capacity>,
    /// The host that [`LoadGauge::host_if_changed`] last returned.
    host: Option<HostId>,
    nodes_read_at: Option<Instant>,
    /// The lowest latency so far. It is subtracted, so that a distant cluster does not look overloaded.
    min_latency: Option<Duration>,
    api_delay: MedianFilter<Duration>,
    pod_wait: MedianFilter<Duration>,
    slowdown: MedianFilter<u32>,
}

/// The last three values.
#[derive(Debug, Default)]
struct MedianFilter<T>(Option<[T; 3]>);

impl<T: Copy + Ord> MedianFilter<T> {
    /// Adds a value, and returns the median, so that a single slow response changes nothing.
    fn push(&mut self, value: T) -> T {
        let mut values = *self.0.insert(self.0.map_or([value; 3], |[_, b, c]| [b, c, value]));
        values.sort_unstable();
        values[1]
    }
}

impl LoadGauge {
    pub(super) fn new(host: Arc<HostLoad>) -> Self {
        host.worker_count.fetch_add(1, Ordering::Relaxed);
        let last_reading =
            watch::Sender::new(Load { processes: host.max_processes(), ..Load::default() });
        Self { host, last_reading, state: Mutex::default() }
    }

    /// Takes the first reading for a run.
    pub(super) async fn start_run(&self, cluster: Option<&Cluster>) {
        *self.state.lock().await = GaugeState::default();
        self.take_reading(cluster, 0).await;
    }

    /// The machine that hosts all of the cluster's nodes, if it has changed since the last call. It can change because
    /// nodes may join after the run has started.
    pub(super) async fn host_if_changed(&self) -> Option<HostId> {
        let mut state = self.state.lock().await;
        let host = state.nodes.shared_host().filter(|host| state.host.as_ref() != Some(host))?;
        Some(state.host.insert(host).clone())
    }

    /// Measures the load, and publishes it in `last_reading`. The reading's `room` is the nodes' free capacity, minus
    /// `probe_pods`, the number of Multibeam's own diagnostic pods.
    pub(super) async fn take_reading(&self, cluster: Option<&Cluster>, probe_pods: u32) {
        let mut state = self.state.lock().await;
        let mut load = *self.last_reading.borrow();
        let host = Arc::clone(&self.host);
        let measured =
            tokio::task::spawn_blocking(move || (host.max_processes(), host.slowdown_percent()));
        if let Ok((processes, slowdown)) = measured.await {
            load.processes = processes;
            load.host_slowdown = state.slowdown.push(slowdown);
        }
        if let Some(cluster) = cluster {
            state.measure_cluster(cluster, &mut load).await;
            load.room = state
                .free_capacity
                .map(|free| Capacity { pods: free.pods.saturating_sub(probe_pods), ..free });
        }
        tracing::debug!(?load, "a reading");
        self.last_reading.send_replace(load);
    }
}

/// The machine that hosts all nodes of a cluster, if there is one.
pub(super) async fn host_of_all_nodes(cluster: &Cluster) -> Option<HostId> {
    timeout(REQUEST_TIMEOUT, NodeSnapshot::read(cluster)).await.ok()?.ok()?.shared_host()
}

impl Drop for LoadGauge {
    fn drop(&mut self) {
        self.host.worker_count.fetch_sub(1, Ordering::Relaxed);
    }
}

impl GaugeState {
    async fn measure_cluster(&mut self, cluster: &Cluster, load: &mut Load) {
        // While the cluster has nodes but none is usable yet, reread them at every reading.
        let is_starting = self.free_capacity.is_none() && !self.nodes.is_empty();
        if is_starting || self.nodes_read_at.is_none_or(|at| at.elapsed() >= NODE_REFRESH_INTERVAL)
        {
            self.nodes_read_at = Some(Instant::now());
            if self.requested.is_none() {
                self.requested = timeout(PODS_TIMEOUT, NodeRequests::read(cluster))
                    .await
                    .ok()
                    .and_then(Result::ok);
            }
            if let Ok(Ok(nodes)) = timeout(REQUEST_TIMEOUT, NodeSnapshot::read(cluster)).await {
                self.nodes = nodes;
            }
        }
        // If no node is usable any more, keep the previous capacity. `None` would lift the limit, and let concurrency
        // rise.
        self.free_capacity =
            self.nodes.free_capacity(self.requested.as_ref()).or(self.free_capacity);
        // Time two requests that show different kinds of overload: the readiness check reaches etcd, and the pod query
        // waits in the API server's queues as the specs' requests do.
        let sent_at = Instant::now();
        let (ready, wait) = tokio::join!(
            cluster.check_readiness(REQUEST_TIMEOUT),
            median_pending_pod_age(cluster, REQUEST_TIMEOUT)
        );
        let latency = sent_at.elapsed();
        if ready == Readiness::Ready {
            self.min_latency = Some(self.min_latency.map_or(latency, |lowest| lowest.min(latency)));
        }
        load.api_delay =
            self.api_delay.push(latency.saturating_sub(self.min_latency.unwrap_or_default()));
        // Without a new reading, the last one fades.
        load.pod_wait = self.pod_wait.push(wait.unwrap_or(load.pod_wait / 2));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_takes_two_readings_to_change_the_result() {
        let mut recent = MedianFilter::default();
        assert_eq!([1, 9, 1, 1, 9, 9, 1].map(|value| recent.push(value)), [1, 1, 1, 1, 1, 9, 9]);
    }
}

//! Measures a cluster's free capacity and pod startup latency, with read-only requests.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::List;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;
use multibeam_model::load::{Capacity, HostId};

use super::node::NodeView;
use super::pod::PodView;
use super::quantity::parse_quantity;
use crate::client::{Cluster, ClusterError, RetryBudget, json, list_mapped, read, server_now};
use crate::pods::namespace::ScratchPurpose;

/// The API path that lists pending pods from the API server's cache.
const PENDING_PODS_PATH: &str =
    "/api/v1/pods?fieldSelector=status.phase%3DPending&resourceVersion=0";

/// With fewer pending pods than this, the startup latency is reported as zero, because some specs keep a pod pending on
/// purpose.
const MIN_PENDING_PODS: usize = 3;
/// Older pending pods are assumed to be pending on purpose, and are ignored.
const MAX_PENDING_AGE: Duration = Duration::from_secs(120);

/// How much CPU counts as free if the requests of pods are unknown.
const MILLICORES_UNDER_UNKNOWN_LOAD: u32 = 2_000;

/// The CPUs that minikube gives a node by default.
const MINIKUBE_CPUS: f64 = 2.0;

/// The total resource requests of pods, by node.
#[derive(Clone, Debug, Default)]
pub struct NodeRequests(BTreeMap<String, ResourceAmounts>);

#[derive(Clone, Copy, Debug, Default)]
struct ResourceAmounts {
    cpu: f64,
    memory: f64,
    pods: f64,
}

/// The nodes of a cluster at one time.
#[derive(Clone, Debug, Default)]
pub struct NodeSnapshot(Vec<NodeView>);

impl NodeSnapshot {
    /// Reads the nodes of a cluster.
    ///
    /// # Errors
    /// If the nodes cannot be read.
    pub async fn read(cluster: &Cluster) -> Result<Self, ClusterError> {
        read::list_all(cluster, "nodes", RetryBudget::None, NodeView::from_node).await.map(Self)
    }

    /// The machine that hosts all nodes, if they share one.
    pub fn shared_host(&self) -> Option<HostId> {
        let first = machine_of(self.0.first()?)?;
        self.0.iter().all(|node| machine_of(node) == Some(first)).then(|| HostId(first.to_owned()))
    }

    /// The free capacity of the usable nodes without resource pressure, or `None` if there are none. If the pods could
    /// not be read, few CPUs are assumed to be free.
    pub fn free_capacity(&self, requested: Option<&NodeRequests>) -> Option<Capacity> {
        if let Some(requested) = requested {
            return requested.sum_free_capacity(&self.0);
        }
        let total = NodeRequests::default().sum_free_capacity(&self.0)?;
        Some(Capacity { millicores: total.millicores.min(MILLICORES_UNDER_UNKNOWN_LOAD), ..total })
    }

    /// Whether the cluster has no node.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Identifies a node's machine by its boot id. Returns `None` for Windows nodes, whose boot id is a counter and is not
/// unique.
fn machine_of(node: &NodeView) -> Option<&str> {
    (!node.boot_id.is_empty() && node.os != "windows").then_some(&node.boot_id)
}

/// Returns this process's CPU quota if the process runs on `machine`, or else infinity. When a CI job starts nodes
/// inside its own container, the nodes share the job's quota, although they report all CPUs of the machine.
fn local_cpu_quota(machine: &str) -> f64 {
    static BOOT_ID: LazyLock<String> = LazyLock::new(|| {
        std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
    });
    let cpus =
        (BOOT_ID.trim() == machine).then(std::thread::available_parallelism).and_then(Result::ok);
    cpus.map_or(f64::INFINITY, |cpus| cpus.get() as f64)
}

impl NodeRequests {
    /// Reads the resource requests of all current pods. Call this before a run, to learn how much capacity other
    /// workloads occupy.
    ///
    /// # Errors
    /// If the pods cannot be read.
    pub async fn read(cluster: &Cluster) -> Result<Self, ClusterError> {
        let api = Api::<Pod>::all(cluster.connection.client(RetryBudget::None));
        Ok(Self::from_pods(
            list_mapped(cluster, "pods", &api, ListParams::default(), PodView::new).await?,
        ))
    }

    pub(super) fn from_pods(pods: Vec<PodView>) -> Self {
        let mut nodes: BTreeMap<String, ResourceAmounts> = BTreeMap::new();
        for pod in pods.into_iter().filter(|pod| !pod.is_terminated()) {
            let Some(node) = pod.node else { continue };
            let sum = nodes.entry(node).or_default();
            sum.cpu += pod.requested_cpus;
            sum.memory += pod.requested_memory;
            sum.pods += 1.0;
        }
        Self(nodes)
    }

    /// Whether a node has these quantities of CPU and memory left.
    pub(crate) fn has_capacity(&self, node: &NodeView, cpu: &str, memory: &str) -> bool {
        let taken = self.0.get(&node.name).copied().unwrap_or_default();
        let fits =
            |quantity, free: f64| parse_quantity(quantity).is_none_or(|quantity| quantity <= free);
        fits(cpu, node.allocatable_cpus - taken.cpu)
            && fits(memory, node.allocatable_memory - taken.memory)
            && self.free_pod_capacity(node) != Some(0)
    }

    /// How many more pods fit on a node; `None` if it reports no limit.
    pub(super) fn free_pod_capacity(&self, node: &NodeView) -> Option<u32> {
        let taken = self.0.get(&node.name).map_or(0.0, |requested| requested.pods);
        // The cast saturates.
        (node.allocatable_pods > 0.0).then_some((node.allocatable_pods - taken) as u32)
    }

    /// Sums the free capacity of the healthy nodes. Each machine's CPUs and memory are counted once, because
    /// containerized nodes, such as kind's, each report their whole host.
    fn sum_free_capacity(&self, nodes: &[NodeView]) -> Option<Capacity> {
        let is_healthy = |node: &&NodeView| node.is_usable() && node.pressure_conditions.is_empty();
        let mut usable: Vec<_> = nodes.iter().filter(is_healthy).collect();
        // Count Windows nodes only if no Linux node is usable, since specs otherwise run on Linux.
        if usable.iter().any(|node| node.os != "windows") {
            usable.retain(|node| node.os != "windows");
        }
        let mut free = ResourceAmounts::default();
        let mut count = 0;
        let mut machines: BTreeMap<&str, (ResourceAmounts, ResourceAmounts, f64)> = BTreeMap::new();
        for node in usable {
            let requested = self.0.get(&node.name).copied().unwrap_or_default();
            let machine = machine_of(node).unwrap_or(&node.name);
            let (allocatable, taken, cpu_quota) = machines.entry(machine).or_default();
            *cpu_quota += if node.is_minikube_container { MINIKUBE_CPUS } else { f64::INFINITY };
            allocatable.cpu = allocatable.cpu.max(node.allocatable_cpus);
            allocatable.memory = allocatable.memory.max(node.allocatable_memory);
            taken.cpu += requested.cpu;
            taken.memory += requested.memory;
            free.pods += (node.allocatable_pods - requested.pods).max(0.0);
            count += 1;
        }
        for (machine, (allocatable, taken, cpu_quota)) in machines {
            free.cpu +=
                (allocatable.cpu - taken.cpu).min(cpu_quota).min(local_cpu_quota(machine)).max(0.0);
            free.memory += (allocatable.memory - taken.memory).max(0.0);
        }
        // The casts saturate.
        (count > 0).then(|| Capacity {
            nodes: count,
            millicores: (free.cpu * 1000.0).round() as u32,
            memory: free.memory as u64,
            pods: free.pods as u32,
        })
    }
}

/// The median age of the pods that wait for the scheduler or for their node. `None` if they cannot be read in time.
pub async fn median_pending_pod_age(cluster: &Cluster, deadline: Duration) -> Option<Duration> {
    let response = cluster
        .connection
        .get_with_timeout(PENDING_PODS_PATH, RetryBudget::None, deadline)
        .await
        .ok()?;
    let pods: List<Pod> = json::from_bytes(&response.body).ok()?;
    Some(median_wait(&pods.items, server_now(&response.headers)))
}

fn median_wait(pods: &[Pod], now: Timestamp) -> Duration {
    let age =
        |pod: &Pod| now.duration_since(pod.metadata.creation_timestamp.as_ref()?.0).try_into().ok();
    // Ignore Multibeam's own probe pods: many start at once, and some are slow on purpose.
    let is_probe_pod =
        |pod: &Pod| pod.metadata.namespace.as_deref().is_some_and(ScratchPurpose::is_scratch_name);
    let ages = pods.iter().filter(|pod| is_starting(pod) && !is_probe_pod(pod)).filter_map(age);
    let mut ages: Vec<Duration> = ages.filter(|age| *age < MAX_PENDING_AGE).collect();
    ages.sort_unstable();
    if ages.len() < MIN_PENDING_PODS { Duration::ZERO } else { ages[(ages.len() - 1) / 2] }
}

/// Whether a pod is pending only because the scheduler or the kubelet has not finished with it yet. False if it is
/// unschedulable, or waits for an init container or a missing image.
fn is_starting(pod: &Pod) -> bool {
    let Some(status) = pod.status.as_ref() else { return true };
    let mut conditions = status.conditions.iter().flatten();
    let containers = status.container_statuses.iter().flatten();
    let mut reasons = containers
        .filter_map(|container| container.state.as_ref()?.waiting.as_ref()?.reason.as_ref());
    status.phase.as_deref() == Some("Pending")
        && pod.metadata.deletion_timestamp.is_none()
        && !conditions
            .any(|condition| condition.type_ == "PodScheduled" && condition.status == "False")
        && reasons.all(|reason| reason == "ContainerCreating")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_free_capacity_on_healthy_nodes_counts() {
        let node = |name: &str| NodeView {
            name: name.to_owned(),
            ready: true,
            allocatable_pods: 110.0,
            allocatable_cpus: 4.0,
            allocatable_memory: 8e9,
            ..NodeView::default()
        };
        let pod = |phase: &str| PodView {
            node: Some("a".to_owned()),
            phase: phase.to_owned(),
            requested_cpus: 0.5,
            requested_memory: 1e9,
            ..PodView::default()
        };
        let requested = NodeRequests::from_pods(vec![pod("Running"), pod("Succeeded")]);
        let under_pressure =
            NodeView { pressure_conditions: vec!["MemoryPressure".to_owned()], ..node("c") };
        let nodes =
            [node("a"), node("b"), under_pressure, NodeView { cordoned: true, ..node("d") }];
        let capacity = Capacity { nodes: 2, millicores: 7500, memory: 15_000_000_000, pods: 219 };
        assert_eq!(requested.sum_free_capacity(&nodes), Some(capacity));
        assert_eq!(requested.sum_free_capacity(&nodes[2..]), None);

        let node_on = |os: &str, machine: &str, name| NodeView {
            os: os.to_owned(),
            boot_id: machine.to_owned(),
            ..node(name)
        };
        let free_capacity = |nodes: &[NodeView]| {
            requested
                .sum_free_capacity(nodes)
                .map(|left| (left.millicores, left.memory / 1_000_000_000, left.pods))
        };
        let kind = ["a", "b", "c"].map(|name| node_on("linux", "one", name));
        assert_eq!(free_capacity(&kind), Some((3500, 7, 329)), "one machine counts once");
        let mixed = [
            node_on("linux", "one", "a"),
            node_on("windows", "3", "b"),
            node_on("windows", "3", "c"),
        ];
        assert_eq!(free_capacity(&mixed), Some((3500, 7, 109)));
        assert_eq!(free_capacity(&mixed[1..]), Some((8000, 16, 220)));
        let host = |nodes: &[NodeView]| NodeSnapshot(nodes.to_vec()).shared_host();
        assert_eq!(host(&kind), Some(HostId("one".to_owned())));
        assert_eq!([&mixed[..], &mixed[1..], &nodes, &[]].map(host), [None, None, None, None]);
    }

    #[test]
    fn pods_that_a_spec_keeps_from_starting_are_no_sign_of_overload() {
        let now = Timestamp::from_second(1_700_000_000).unwrap();
        let pod = |age: u64, mut status: Value| -> Pod {
            status["phase"] = "Pending".into();
            let created = (now - Duration::from_secs(age)).to_string();
            let pod = json!({"metadata": {"creationTimestamp": created}, "status": status});
            serde_json::from_value(pod).unwrap()
        };
        let waiting = |age, reason: &str| {
            let state = json!({"waiting": {"reason": reason}});
            pod(age, json!({"containerStatuses": [{"name": "c", "state": state}]}))
        };
        let mut pods = vec![
            waiting(50, "ErrImagePull"),
            waiting(50, "PodInitializing"),
            waiting(900, "ContainerCreating"),
            pod(50, json!({"conditions": [{"type": "PodScheduled", "status": "False"}]})),
            waiting(50, "ContainerCreating"),
            waiting(9, "ContainerCreating"),
        ];
        assert_eq!(median_wait(&pods, now), Duration::ZERO, "two waiting pods are too few");
        pods.push(pod(1, json!({})));
        assert_eq!(median_wait(&pods, now), Duration::from_secs(9));
    }
}

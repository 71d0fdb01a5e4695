//! Limits the number of probe pods on each node, so that running specs keep the pod capacity that they need.
//!
//! The probe tests a cluster's health in two parts: network checks, and the checkup, which tests other features that
//! specs require.

use std::collections::BTreeMap;

use futures::future::{join, join3};

use super::load::NodeRequests;
use super::node::NodeView;
use super::pod::PodView;
use crate::client::{Cluster, RetryBudget, read};

/// The pod capacity of a node that is reserved for specs. It is enough for three typical specs.
const PODS_RESERVED_FOR_SPECS: u32 = 12;

/// While specs run, the probe may use at most a node's free pod capacity divided by this number.
const FREE_CAPACITY_DIVISOR: u32 = 4;

/// The network probe's pods per node: a client, a server, and possibly the pod that tests the scheduler.
const NETWORK_PODS: u32 = 3;

/// The pods per node for checking spec requirements.
const CHECKUP_PODS: u32 = 4;

/// Replaces [`CHECKUP_PODS`] on the first node, which runs more checks.
pub(crate) const FIRST_NODE_CHECKUP_PODS: u32 = 9;

/// Quotas that OpenShift applies to many namespaces together.
const SHARED_QUOTAS_PATH: &str = "/apis/quota.openshift.io/v1/clusterresourcequotas";

/// Whether specs are running on the cluster during the probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterActivity {
    /// Specs run.
    SpecsRunning,
    /// No spec runs.
    Idle,
}

/// How many pods each node may get.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodAllowance {
    /// A node that is not listed has no limit, unless `is_withheld`.
    nodes: BTreeMap<String, u32>,
    /// Whether no node may get a pod, because specs run and the free capacity is unknown.
    is_withheld: bool,
}

/// The pod allowances of a probe's two parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbeCapacity {
    /// The allowance for the network checks.
    pub network: PodAllowance,
    /// The allowance for the checks of spec requirements.
    pub checkup: PodAllowance,
    /// Whether capacity is too low to run both parts fully and concurrently.
    pub is_scarce: bool,
}

impl PodAllowance {
    /// Computes the allowance of each usable node. While specs run, it is zero if the cluster cannot be read or a shared
    /// quota exists.
    pub async fn read(cluster: &Cluster, activity: ClusterActivity) -> Self {
        let are_specs_running = activity == ClusterActivity::SpecsRunning;
        let may_have_shared_quota = async {
            let mut has_quota = false;
            are_specs_running
                && match read::list_untyped(cluster, SHARED_QUOTAS_PATH, 1, |_| has_quota = true)
                    .await
                {
                    Ok(_) => has_quota,
                    Err(error) => !error.is_not_found() && !error.is_denied_by_policy(),
                }
        };
        let nodes = read::list_all(cluster, "nodes", RetryBudget::Short, NodeView::from_node);
        let pods = read::list_all(cluster, "pods", RetryBudget::Short, PodView::new);
        let (Ok(nodes), Ok(pods), false) = join3(nodes, pods, may_have_shared_quota).await else {
            return Self { nodes: BTreeMap::new(), is_withheld: are_specs_running };
        };
        let requested = NodeRequests::from_pods(pods);
        let usable = nodes.iter().filter(|node| node.is_usable() && node.os != "windows");
        let limits = usable.filter_map(|node| {
            Some((node.name.clone(), allowance(requested.free_pod_capacity(node)?, activity)))
        });
        Self { nodes: limits.collect(), is_withheld: false }
    }

    fn of_unlisted_nodes(&self) -> u32 {
        if self.is_withheld { 0 } else { u32::MAX }
    }

    /// How many pods a node may get.
    pub(crate) fn for_node(&self, node: &str) -> u32 {
        self.nodes.get(node).copied().unwrap_or(self.of_unlisted_nodes())
    }

    /// The smallest allowance of any node.
    pub(crate) fn min_per_node(&self) -> u32 {
        self.nodes.values().copied().min().unwrap_or(self.of_unlisted_nodes())
    }

    /// Whether no node may get a pod.
    pub fn is_zero(&self) -> bool {
        self.is_withheld || self.nodes.values().max() == Some(&0)
    }

    fn map(&self, change: impl Fn(u32) -> u32) -> Self {
        Self {
            nodes: self.nodes.iter().map(|(node, limit)| (node.clone(), change(*limit))).collect(),
            ..*self
        }
    }
}

/// How much of a node's `free` pod capacity the probe may use.
fn allowance(free: u32, activity: ClusterActivity) -> u32 {
    match activity {
        ClusterActivity::SpecsRunning => {
            (free / FREE_CAPACITY_DIVISOR).min(free.saturating_sub(PODS_RESERVED_FOR_SPECS))
        }
        ClusterActivity::Idle => free,
    }
}

impl ProbeCapacity {
    /// Reads the cluster's free pod capacity, and divides it between the two parts.
    pub async fn read(cluster: &Cluster, activity: ClusterActivity) -> Self {
        Self::divide(&PodAllowance::read(cluster, activity).await)
    }

    fn divide(limits: &PodAllowance) -> Self {
        let count_nodes_with_room =
            |checkup| limits.nodes.values().filter(|free| **free >= NETWORK_PODS + checkup).count();
        let is_scarce = limits.is_withheld
            || count_nodes_with_room(CHECKUP_PODS) < limits.nodes.len().min(2)
            || count_nodes_with_room(FIRST_NODE_CHECKUP_PODS) < limits.nodes.len().min(1);
        let network = limits.map(|free| if free < NETWORK_PODS { 0 } else { NETWORK_PODS });
        // If capacity is scarce, the checkup starts only after the network probe's pods are deleted.
        let checkup =
            limits.map(|free| if is_scarce { free } else { free.saturating_sub(NETWORK_PODS) });
        Self { network, checkup, is_scarce }
    }

    /// Estimates the peak number of pods that the probe runs at once. Counts at most three nodes.
    pub fn peak_pod_count(&self) -> u32 {
        let sum = |limits: &PodAllowance, max_per_node: u32| -> u32 {
            limits.nodes.values().take(3).map(|free| max_per_node.min(*free)).sum()
        };
        let network = sum(&self.network, NETWORK_PODS);
        let checkup = sum(&self.checkup, FIRST_NODE_CHECKUP_PODS);
        if self.is_scarce { network.max(checkup) } else { network + checkup }
    }

    /// Runs the two parts of a probe concurrently, or sequentially if capacity is scarce.
    pub async fn run_network_and_checkup<N: Future, T: Future>(
        &self,
        network: N,
        checkup: T,
    ) -> (N::Output, T::Output) {
        if self.is_scarce { (network.await, checkup.await) } else { join(network, checkup).await }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first node's network and checkup allowances, and whether capacity is scarce.
    fn first_node_limits(free: &[u32], activity: ClusterActivity) -> (u32, u32, bool) {
        let nodes = free.iter().enumerate();
        let nodes =
            nodes.map(|(node, free)| (node.to_string(), allowance(*free, activity))).collect();
        let limits = PodAllowance { nodes, is_withheld: false };
        let capacity = ProbeCapacity::divide(&limits);
        (capacity.network.for_node("0"), capacity.checkup.for_node("0"), capacity.is_scarce)
    }

    #[test]
    fn while_specs_run_small_nodes_get_few_pods_or_none() {
        assert_eq!(first_node_limits(&[110, 110], ClusterActivity::SpecsRunning), (3, 24, false));
        assert_eq!(first_node_limits(&[17, 17], ClusterActivity::SpecsRunning), (3, 4, true));
        assert_eq!(first_node_limits(&[14], ClusterActivity::SpecsRunning), (0, 2, true));
        assert_eq!(first_node_limits(&[10], ClusterActivity::SpecsRunning), (0, 0, true));
        assert_eq!(
            first_node_limits(&[5, 110, 110], ClusterActivity::SpecsRunning),
            (0, 0, false),
            "the others will do"
        );
        assert_eq!(
            first_node_limits(&[], ClusterActivity::SpecsRunning),
            (u32::MAX, u32::MAX, false)
        );
    }

    #[test]
    fn on_an_idle_cluster_the_parts_run_sequentially_if_capacity_is_scarce() {
        assert_eq!(first_node_limits(&[17, 17], ClusterActivity::Idle), (3, 14, false));
        assert_eq!(first_node_limits(&[10], ClusterActivity::Idle), (3, 10, true));
    }
}

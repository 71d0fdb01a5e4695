//! The node checks of `multibeam doctor`: whether enough nodes can run test pods, and whether the suite would time out
//! waiting for nodes to become ready.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::super::Severity;
use super::super::node::{CONTROL_PLANE_TAINT, NodeView};
use super::{ClusterChecker, abbreviated_list, count};
use crate::leftovers::cleanup::has_e2e_key_prefix;

/// How many usable nodes conformance needs.
pub(super) const MIN_NODES: usize = 2;

/// The minimum free capacity that a node should have for test pods.
const MIN_FREE_PODS: f64 = 10.0;
const MIN_FREE_CPUS: f64 = 0.2;
const MIN_FREE_BYTES: f64 = 268_435_456.0;

impl ClusterChecker<'_> {
    pub(super) fn check_nodes(&mut self) {
        let Some(nodes) = self.observed.nodes.as_deref() else { return };
        self.check_node_count(nodes);
        // Nodes that are still starting get a separate finding.
        let starting = self.startup.starting_nodes(self.observed.time_waited);
        let is_past_startup =
            |node: &&NodeView| starting.iter().all(|(other, _)| other.name != node.name);
        let started_nodes: Vec<NodeView> = nodes.iter().filter(is_past_startup).cloned().collect();
        self.check_node_readiness(&started_nodes);
        self.check_taints(&started_nodes);
        self.check_pressure(nodes);
        self.check_platforms(nodes);
        self.check_addresses(nodes);
        self.check_capacity(nodes);
    }

    fn check_node_count(&mut self, nodes: &[NodeView]) {
        let usable = nodes.iter().filter(|node| node.is_usable()).count();
        if usable >= MIN_NODES {
            return;
        }
        let unusable = nodes.iter().filter(|node| !node.is_usable());
        let unusable: Vec<String> =
            unusable.map(|node| format!("{} ({})", node.name, node.unusable_reasons())).collect();
        let fix = match unusable.as_slice() {
            [] => "add a node".to_owned(),
            unusable => {
                format!("add a node, or make one of these usable: {}", abbreviated_list(unusable))
            }
        };
        let (severity, impact) = match usable {
            0 => (Severity::Error, "the suite does not start"),
            _ => (
                self.spec_failure_severity(),
                "conformance needs two, so a full run cannot pass: `should have at least two untainted nodes` and `Daemon set should rollback without unnecessary restarts` will fail",
            ),
        };
        let summary = match nodes.len() {
            0 => "the cluster has no node".to_owned(),
            total => format!("{usable} of {} can run test pods", count(total, "node")),
        };
        self.add_finding("nodes", severity, (summary, impact, fix));
    }

    fn check_node_readiness(&mut self, nodes: &[NodeView]) {
        let not_ready = nodes.iter().filter(|node| !node.ready);
        let not_ready: Vec<String> = not_ready.map(|node| node.name.clone()).collect();
        if !not_ready.is_empty() {
            let summary = format!(
                "{} not ready: {}",
                count_is_or_are(not_ready.len(), "node"),
                abbreviated_list(&not_ready)
            );
            let impact = "without a flag the suite waits 30 minutes for such nodes and then fails, and it looks for them after every spec";
            let fix = self.with_flags_workaround("repair or remove them");
            self.add_finding("not-ready-nodes", Severity::Warning, (summary, impact, fix));
        }
    }

    /// Extends `advice` with the suite flags that work around the problem.
    fn with_flags_workaround(&self, advice: &str) -> String {
        match self.startup.suite_flags().join(" ") {
            flags if flags.is_empty() => advice.to_owned(),
            flags => format!("{advice}, or give the suite `{flags}`"),
        }
    }

    fn check_pressure(&mut self, nodes: &[NodeView]) {
        let under_pressure =
            nodes.iter().filter(|node| node.ready && !node.pressure_conditions.is_empty());
        let under_pressure: Vec<String> = under_pressure
            .map(|node| format!("{} ({})", node.name, node.pressure_conditions.join(", ")))
            .collect();
        if !under_pressure.is_empty() {
            let summary = format!(
                "{} short of resources: {}",
                count_is_or_are(under_pressure.len(), "node"),
                abbreviated_list(&under_pressure)
            );
            let impact = "the kubelet evicts pods there, including test pods";
            let fix = "free disk space, memory, or PIDs on the node".to_owned();
            self.add_finding("pressure", Severity::Warning, (summary, impact, fix));
        }
    }

    fn check_taints(&mut self, nodes: &[NodeView]) {
        let list_taints = |matches: fn(&str) -> bool| -> Vec<String> {
            let tainted = nodes.iter().filter(|node| node.ready && !node.cordoned);
            let pairs = tainted.flat_map(|node| {
                node.taints
                    .iter()
                    .filter(|key| matches(key))
                    .map(|key| format!("{} ({key})", node.name))
            });
            pairs.collect()
        };
        let leftover = list_taints(has_e2e_key_prefix);
        if !leftover.is_empty() {
            let summary = format!(
                "an earlier suite has left taints on nodes: {}",
                abbreviated_list(&leftover)
            );
            let impact = "every suite waits 30 minutes for nodes with such a taint, and then fails";
            let fix = "remove them with `multibeam clean`".to_owned();
            self.add_finding("taints", Severity::Error, (summary, impact, fix));
        }
        let permanent = list_taints(|key| !has_e2e_key_prefix(key) && key != CONTROL_PLANE_TAINT);
        if !permanent.is_empty() {
            let summary = format!("taints keep test pods off {}", abbreviated_list(&permanent));
            let impact = "without a flag the suite waits 30 minutes for nodes with an unknown taint, and then fails";
            let fix = self.with_flags_workaround("remove the taints");
            self.add_finding("taints", Severity::Warning, (summary, impact, fix));
        }
    }

    fn check_platforms(&mut self, nodes: &[NodeView]) {
        let usable = || nodes.iter().filter(|node| node.is_usable());
        let non_linux = usable().filter(|node| !node.os.is_empty() && node.os != "linux");
        let non_linux: Vec<String> =
            non_linux.map(|node| format!("{} ({})", node.name, node.os)).collect();
        if !non_linux.is_empty() {
            let summary = format!(
                "{} for Linux pods as well: {}",
                count_is_or_are(non_linux.len(), "node"),
                abbreviated_list(&non_linux)
            );
            let impact = "Linux specs set no node selector, and their pods cannot run there";
            let fix =
                "taint them, for example with `kubectl taint node NAME os=windows:NoSchedule`"
                    .to_owned();
            self.add_finding("windows", self.spec_failure_severity(), (summary, impact, fix));
        }
        let architectures: BTreeSet<String> =
            usable().map(|node| node.arch.clone()).filter(|arch| !arch.is_empty()).collect();
        if architectures.len() > 1 {
            let names: Vec<String> = architectures.into_iter().collect();
            let summary =
                format!("nodes have different architectures: {}", abbreviated_list(&names));
            let impact = "every image must exist for all of them";
            let fix = "if you use a mirror, copy the images for all architectures".to_owned();
            self.add_finding("architectures", Severity::Info, (summary, impact, fix));
        }
    }

    fn check_addresses(&mut self, nodes: &[NodeView]) {
        let Some(primary_family) = self.observed.ip_families.first() else { return };
        let is_primary_family = |ip: &IpAddr| ip.is_ipv6() == (primary_family == "IPv6");
        let has_address =
            |node: &NodeView| node.ips.iter().chain(&node.external_ips).any(is_primary_family);
        let without_address = nodes.iter().filter(|node| node.is_usable() && !has_address(node));
        let without_address: Vec<String> = without_address.map(|node| node.name.clone()).collect();
        if !without_address.is_empty() {
            let summary = format!(
                "Services use {primary_family}, but these nodes have no such address: {}",
                abbreviated_list(&without_address)
            );
            let impact = "specs reach host ports and node ports by these addresses";
            let fix =
                format!("give the nodes an {primary_family} address (`--node-ip` of the kubelet)");
            self.add_finding("ip-families", self.spec_failure_severity(), (summary, impact, fix));
        }
    }

    /// Warns about nodes with almost no free pod capacity, CPU, or memory.
    fn check_capacity(&mut self, nodes: &[NodeView]) {
        let Some(pods) = self.observed.pods.as_deref() else { return };
        let mut used: BTreeMap<&str, (f64, f64, f64)> = BTreeMap::new();
        for pod in pods.iter().filter(|pod| !pod.is_terminated()) {
            let Some(node) = &pod.node else { continue };
            let used = used.entry(node).or_default();
            *used = (used.0 + 1.0, used.1 + pod.requested_cpus, used.2 + pod.requested_memory);
        }
        let mut full = Vec::new();
        for node in nodes.iter().filter(|node| node.is_usable() && node.allocatable_pods > 0.0) {
            let (pods, cpu, memory) = used.get(node.name.as_str()).copied().unwrap_or_default();
            let scarce = [
                ("pods", node.allocatable_pods - pods < MIN_FREE_PODS),
                ("CPU", node.allocatable_cpus - cpu < MIN_FREE_CPUS),
                ("memory", node.allocatable_memory - memory < MIN_FREE_BYTES),
            ];
            let scarce: Vec<&str> = scarce
                .into_iter()
                .filter(|(_, scarce)| *scarce)
                .map(|(description, _)| description)
                .collect();
            if !scarce.is_empty() {
                full.push(format!("{} ({})", node.name, scarce.join(", ")));
            }
        }
        if !full.is_empty() {
            let description = format!("almost no capacity is left on {}", abbreviated_list(&full));
            let impact = "test pods stay pending until their specs time out";
            let fix = "remove other workloads, or add a node".to_owned();
            self.add_finding("room", Severity::Warning, (description, impact, fix));
        }
    }
}

/// Formats a count with its noun and verb, such as `1 node is` or `2 nodes are`.
fn count_is_or_are(number: usize, noun: &str) -> String {
    format!("{} {}", count(number, noun), multibeam_text::plural(number, "is", "are"))
}

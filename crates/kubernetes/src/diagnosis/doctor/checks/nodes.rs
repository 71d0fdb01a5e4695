//! The doctor's checks of nodes: whether there are enough, and whether the suite's wait would time
//! out.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::super::Severity;
use super::super::node::{CONTROL_PLANE, NodeView};
use super::{Report, count, some};
use crate::leftovers::cleanup::is_test_key;

/// How many usable nodes conformance needs.
pub(super) const MIN_NODES: usize = 2;

/// What a node should have free for the pods of specs.
const MIN_FREE_PODS: f64 = 10.0;
const MIN_FREE_CPUS: f64 = 0.2;
const MIN_FREE_BYTES: f64 = 268_435_456.0;

impl Report<'_> {
    pub(super) fn nodes(&mut self) {
        let Some(nodes) = self.seen.nodes.as_deref() else { return };
        self.number_of_nodes(nodes);
        // Nodes that are waited for have a finding of their own.
        let starting = self.start.starting_nodes(self.seen.waited);
        let is_settled =
            |node: &&NodeView| starting.iter().all(|(other, _)| other.name != node.name);
        let settled: Vec<NodeView> = nodes.iter().filter(is_settled).cloned().collect();
        self.lost_nodes(&settled);
        self.taints(&settled);
        self.pressure(nodes);
        self.platforms(nodes);
        self.addresses(nodes);
        self.capacity(nodes);
    }

    fn number_of_nodes(&mut self, nodes: &[NodeView]) {
        let usable = nodes.iter().filter(|node| node.is_usable()).count();
        if usable >= MIN_NODES {
            return;
        }
        let others = nodes.iter().filter(|node| !node.is_usable());
        let others: Vec<String> =
            others.map(|node| format!("{} ({})", node.name, node.obstacles())).collect();
        let todo = match others.as_slice() {
            [] => "add a node".to_owned(),
            others => format!("add a node, or make one of these usable: {}", some(others)),
        };
        let (severity, why) = match usable {
            0 => (Severity::Error, "the suite does not start"),
            _ => (
                self.fatal(),
                "conformance needs two, so a full run cannot pass: `should have at least two untainted nodes` and `Daemon set should rollback without unnecessary restarts` will fail",
            ),
        };
        let what = match nodes.len() {
            0 => "the cluster has no node".to_owned(),
            all => format!("{usable} of {} can run test pods", count(all, "node")),
        };
        self.add("nodes", severity, (what, why, todo));
    }

    fn lost_nodes(&mut self, nodes: &[NodeView]) {
        let lost = nodes.iter().filter(|node| !node.ready);
        let lost: Vec<String> = lost.map(|node| node.name.clone()).collect();
        if !lost.is_empty() {
            let what = format!("{} not ready: {}", are(lost.len(), "node"), some(&lost));
            let why = "without a flag the suite waits 30 minutes for such nodes and then fails, and it looks for them after every spec";
            let todo = self.or_flags("repair or remove them");
            self.add("not-ready-nodes", Severity::Warning, (what, why, todo));
        }
    }

    /// Advice, with the flags that let the suite go on without it.
    fn or_flags(&self, advice: &str) -> String {
        match self.start.flags().join(" ") {
            flags if flags.is_empty() => advice.to_owned(),
            flags => format!("{advice}, or give the suite `{flags}`"),
        }
    }

    fn pressure(&mut self, nodes: &[NodeView]) {
        let short = nodes.iter().filter(|node| node.ready && !node.pressure.is_empty());
        let short: Vec<String> =
            short.map(|node| format!("{} ({})", node.name, node.pressure.join(", "))).collect();
        if !short.is_empty() {
            let what = format!("{} short of resources: {}", are(short.len(), "node"), some(&short));
            let why = "the kubelet evicts pods there, including test pods";
            let todo = "free disk space, memory, or PIDs on the node".to_owned();
            self.add("pressure", Severity::Warning, (what, why, todo));
        }
    }

    fn taints(&mut self, nodes: &[NodeView]) {
        let named = |wanted: fn(&str) -> bool| -> Vec<String> {
            let tainted = nodes.iter().filter(|node| node.ready && !node.cordoned);
            let pairs = tainted.flat_map(|node| {
                node.taints
                    .iter()
                    .filter(|key| wanted(key))
                    .map(|key| format!("{} ({key})", node.name))
            });
            pairs.collect()
        };
        let left = named(is_test_key);
        if !left.is_empty() {
            let what = format!("an earlier suite has left taints on nodes: {}", some(&left));
            let why = "every suite waits 30 minutes for nodes with such a taint, and then fails";
            let todo = "remove them with `multibeam clean`".to_owned();
            self.add("taints", Severity::Error, (what, why, todo));
        }
        let lasting = named(|key| !is_test_key(key) && key != CONTROL_PLANE);
        if !lasting.is_empty() {
            let what = format!("taints keep test pods off {}", some(&lasting));
            let why = "without a flag the suite waits 30 minutes for nodes with an unknown taint, and then fails";
            let todo = self.or_flags("remove the taints");
            self.add("taints", Severity::Warning, (what, why, todo));
        }
    }

    fn platforms(&mut self, nodes: &[NodeView]) {
        let usable = || nodes.iter().filter(|node| node.is_usable());
        let foreign = usable().filter(|node| !node.os.is_empty() && node.os != "linux");
        let foreign: Vec<String> =
            foreign.map(|node| format!("{} ({})", node.name, node.os)).collect();
        if !foreign.is_empty() {
            let what = format!(
                "{} for Linux pods as well: {}",
                are(foreign.len(), "node"),
                some(&foreign)
            );
            let why = "Linux specs set no node selector, and their pods cannot run there";
            let todo =
                "taint them, for example with `kubectl taint node NAME os=windows:NoSchedule`"
                    .to_owned();
            self.add("windows", self.fatal(), (what, why, todo));
        }
        let architectures: BTreeSet<String> =
            usable().map(|node| node.arch.clone()).filter(|arch| !arch.is_empty()).collect();
        if architectures.len() > 1 {
            let all: Vec<String> = architectures.into_iter().collect();
            let what = format!("nodes have different architectures: {}", some(&all));
            let why = "every image must exist for all of them";
            let todo = "if you use a mirror, copy the images for all architectures".to_owned();
            self.add("architectures", Severity::Info, (what, why, todo));
        }
    }

    fn addresses(&mut self, nodes: &[NodeView]) {
        let Some(main) = self.seen.ip_families.first() else { return };
        let fits = |ip: &IpAddr| ip.is_ipv6() == (main == "IPv6");
        let has_address = |node: &NodeView| node.ips.iter().chain(&node.external_ips).any(fits);
        let without = nodes.iter().filter(|node| node.is_usable() && !has_address(node));
        let without: Vec<String> = without.map(|node| node.name.clone()).collect();
        if !without.is_empty() {
            let what = format!(
                "Services use {main}, but these nodes have no such address: {}",
                some(&without)
            );
            let why = "specs reach host ports and node ports by these addresses";
            let todo = format!("give the nodes an {main} address (`--node-ip` of the kubelet)");
            self.add("ip-families", self.fatal(), (what, why, todo));
        }
    }

    fn capacity(&mut self, nodes: &[NodeView]) {
        let Some(pods) = self.seen.pods.as_deref() else { return };
        let mut used: BTreeMap<&str, (f64, f64, f64)> = BTreeMap::new();
        for pod in pods.iter().filter(|pod| !pod.is_over()) {
            let Some(node) = &pod.node else { continue };
            let used = used.entry(node).or_default();
            *used = (used.0 + 1.0, used.1 + pod.cpu, used.2 + pod.memory);
        }
        let mut full = Vec::new();
        for node in nodes.iter().filter(|node| node.is_usable() && node.pods > 0.0) {
            let (pods, cpu, memory) = used.get(node.name.as_str()).copied().unwrap_or_default();
            let scarce = [
                ("pods", node.pods - pods < MIN_FREE_PODS),
                ("CPU", node.cpu - cpu < MIN_FREE_CPUS),
                ("memory", node.memory - memory < MIN_FREE_BYTES),
            ];
            let scarce: Vec<&str> =
                scarce.into_iter().filter(|(_, scarce)| *scarce).map(|(what, _)| what).collect();
            if !scarce.is_empty() {
                full.push(format!("{} ({})", node.name, scarce.join(", ")));
            }
        }
        if !full.is_empty() {
            let what = format!("almost no capacity is left on {}", some(&full));
            let why = "test pods stay pending until their specs time out";
            let todo = "remove other workloads, or add a node".to_owned();
            self.add("room", Severity::Warning, (what, why, todo));
        }
    }
}

/// `1 node is`, `2 nodes are`.
fn are(number: usize, what: &str) -> String {
    format!("{} {}", count(number, what), multibeam_text::plural(number, "is", "are"))
}

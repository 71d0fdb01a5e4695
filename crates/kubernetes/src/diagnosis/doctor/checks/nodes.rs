//! The doctor's checks of nodes: whether there are enough, and whether the suite would wait for some in vain.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::super::node::{CONTROL_PLANE, NodeView};
use super::super::pod::PodView;
use super::super::{NO_WAIT_FOR_PODS, Severity};
use super::{Report, count, some};
use crate::cleanup::{is_of_controllers, is_test_key};

/// How many usable nodes conformance needs.
const MIN_NODES: usize = 2;

/// What a node should have free for the pods of specs.
const MIN_FREE_PODS: f64 = 10.0;
const MIN_FREE_CPUS: f64 = 0.2;
const MIN_FREE_BYTES: f64 = 268_435_456.0;

impl Report<'_> {
    pub(super) fn nodes(&mut self) {
        let Some(nodes) = self.seen.nodes.as_deref() else { return };
        self.number_of_nodes(nodes);
        self.lost_nodes(nodes);
        self.taints(nodes);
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
                "conformance needs two: the spec `should have at least two untainted nodes` fails, and so do others that spread pods",
            ),
        };
        let what = match nodes.len() {
            0 => "the cluster has no node".to_owned(),
            all => format!("{usable} of {} can run the pods of specs", count(all, "node")),
        };
        self.add("nodes", severity, (what, why, todo));
    }

    fn lost_nodes(&mut self, nodes: &[NodeView]) {
        let lost = nodes.iter().filter(|node| !node.ready);
        let lost: Vec<String> = lost.map(|node| node.name.clone()).collect();
        if !lost.is_empty() {
            let pods = self.seen.pods.as_deref().unwrap_or_default();
            let mut flags = format!("--allowed-not-ready-nodes={}", allowed_not_ready(nodes, pods));
            if has_stranded_pods(nodes, pods) {
                flags = format!("{flags} {NO_WAIT_FOR_PODS}");
            }
            let what = format!("{} not ready: {}", are(lost.len(), "node"), some(&lost));
            let why = "without a flag the suite waits 30 minutes for such nodes and then fails, and it looks for them after every spec";
            let todo = format!("repair or remove them, or give the suite `{flags}`");
            self.add("not-ready-nodes", Severity::Warning, (what, why, todo));
        }
        let short = nodes.iter().filter(|node| node.ready && !node.pressure.is_empty());
        let short: Vec<String> =
            short.map(|node| format!("{} ({})", node.name, node.pressure.join(", "))).collect();
        if !short.is_empty() {
            let what = format!("{} short of resources: {}", are(short.len(), "node"), some(&short));
            let why = "the kubelet evicts pods there, also those of specs";
            let todo = "free disk space, memory, or processes on the node".to_owned();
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
        let lasting = named(|key| is_lasting(key) && key != CONTROL_PLANE);
        if !lasting.is_empty() {
            let what = format!("taints keep specs away from {}", some(&lasting));
            let why = "without a flag the suite waits 30 minutes for nodes with an unknown taint, and then fails";
            let flag = non_blocking(nodes).unwrap_or_default();
            let todo = format!("give the suite `{flag}`, or remove the taints");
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
            let why = "specs for Linux do not choose a node, and their pods cannot run there";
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
        let without = nodes.iter().filter(|node| node.is_usable() && !node.ips.iter().any(fits));
        let without: Vec<String> = without.map(|node| node.name.clone()).collect();
        if !without.is_empty() {
            let what = format!(
                "Services use {main}, but these nodes have no such internal address: {}",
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
            let what = format!("almost everything is taken on {}", some(&full));
            let why = "the pods of specs wait for room, until their specs run out of time";
            let todo = "remove other workloads, or add a node".to_owned();
            self.add("room", Severity::Warning, (what, why, todo));
        }
    }
}

/// `1 node is`, `2 nodes are`.
fn are(number: usize, what: &str) -> String {
    format!("{} {}", count(number, what), multibeam_text::plural(number, "is", "are"))
}

/// Whether a taint stays. Controllers remove theirs when the node has recovered, and those of suites have to be
/// removed.
fn is_lasting(key: &str) -> bool {
    !is_of_controllers(key) && !is_test_key(key)
}

/// Flags for the suite, if its defaults would make it wait in vain.
pub(in crate::diagnosis::doctor) fn suite_flags(
    nodes: &[NodeView],
    pods: &[PodView],
) -> Vec<String> {
    let allowed = match allowed_not_ready(nodes, pods) {
        0 => None,
        number => Some(format!("--allowed-not-ready-nodes={number}")),
    };
    let no_wait = has_stranded_pods(nodes, pods).then(|| NO_WAIT_FOR_PODS.to_owned());
    non_blocking(nodes).into_iter().chain(allowed).chain(no_wait).collect()
}

/// Whether a lost node keeps pods in kube-system from becoming ready: its own, or their replacements that fit nowhere
/// else. The suite allows for them only after it has waited ten minutes.
fn has_stranded_pods(nodes: &[NodeView], pods: &[PodView]) -> bool {
    let lost = || nodes.iter().filter(|node| !node.ready);
    let waited_for =
        pods.iter().filter(|pod| pod.namespace == "kube-system" && pod.phase != "Succeeded");
    let mut places = waited_for.map(|pod| pod.node.as_ref());
    places.any(|place| lost().any(|node| place.is_none_or(|name| *name == node.name)))
}

/// The flag that keeps the suite from waiting for nodes with lasting taints. It replaces the default, so it repeats that.
fn non_blocking(nodes: &[NodeView]) -> Option<String> {
    let waited_for = nodes.iter().filter(|node| node.ready && !node.cordoned);
    let keys = waited_for.flat_map(|node| &node.taints).map(String::as_str);
    let mut keys: BTreeSet<&str> = keys.filter(|key| is_lasting(key)).collect();
    keys.remove(CONTROL_PLANE);
    let others: Vec<&str> = keys.into_iter().collect();
    (!others.is_empty())
        .then(|| format!("--non-blocking-taints={CONTROL_PLANE},{}", others.join(",")))
}

/// The names of the nodes that are not ready.
pub(super) fn lost_nodes(nodes: &[NodeView]) -> BTreeSet<&str> {
    nodes.iter().filter(|node| !node.ready).map(|node| node.name.as_str()).collect()
}

/// The value for `--allowed-not-ready-nodes`. The suite compares it with its nodes that are not ready, also cordoned ones,
/// and with the pods in kube-system that are not ready. A lost node has some such pods.
fn allowed_not_ready(nodes: &[NodeView], pods: &[PodView]) -> usize {
    let lost = lost_nodes(nodes);
    let stranded = pods.iter().filter(|pod| {
        let node = pod.node.as_deref().unwrap_or_default();
        pod.namespace == "kube-system" && !pod.is_over() && lost.contains(node)
    });
    lost.len().max(stranded.count())
}

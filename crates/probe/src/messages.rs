//! User-facing descriptions and advice for the faults that a probe finds.

use std::collections::BTreeSet;
use std::fmt::Display;

use multibeam_text::list;

use crate::fault::Kind;
use crate::observation::{Check, Observation, Observations, Path};
use crate::script::WRONG_ANSWER;

/// How many nodes or pairs of them are named.
const MAX_LISTED_NAMES: usize = 4;

/// Where some checks fail.
pub(crate) struct FaultLocation {
    /// The nodes; empty if the checks fail on all nodes, or on none in particular.
    pub(crate) nodes: Vec<String>,
    /// The nodes, formatted for a message.
    node_list: String,
    /// From where to where, such as `a → b, b → a`.
    pairs: String,
}

pub(crate) fn abbreviated_list(names: &[impl Display]) -> String {
    let listed =
        Vec::from_iter(names.iter().take(MAX_LISTED_NAMES).map(ToString::to_string)).join(", ");
    match names.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => listed,
        more => format!("{listed}, and {more} more"),
    }
}

/// The node to look at if a check fails; empty if there is none.
pub(crate) fn blamed_node(path: &Path) -> &str {
    match path.check {
        Check::Controller => "",
        Check::NodePort => &path.to,
        _ if path.from.is_empty() => &path.to,
        _ => &path.from,
    }
}

impl FaultLocation {
    pub(crate) fn new(observations: &Observations, failures: &[&Observation]) -> Self {
        let paths = || failures.iter().map(|failure| &failure.path);
        let is_pair = |path: &&Path| matches!(path.check, Check::Tcp | Check::Large | Check::Udp);
        let mut nodes: BTreeSet<&str> =
            paths().map(blamed_node).filter(|node| !node.is_empty()).collect();
        nodes.extend(paths().filter(is_pair).map(|path| path.to.as_str()));
        // If every failed pair includes the same node, blame only that node.
        let is_in_all = |node: &&str| {
            paths().all(|path| is_pair(&path) && (path.from == *node || path.to == *node))
        };
        if let [isolated] = Vec::from_iter(nodes.iter().copied().filter(is_in_all))[..] {
            nodes = BTreeSet::from([isolated]);
        }
        let mut nodes = Vec::from_iter(nodes.into_iter().map(str::to_owned));
        let is_everywhere = nodes.len() == observations.nodes.len() && nodes.len() > 1;
        let node_list = if is_everywhere {
            format!("any node ({})", abbreviated_list(&nodes))
        } else {
            abbreviated_list(&nodes)
        };
        if is_everywhere || paths().any(|path| path.check == Check::Endpoints) {
            nodes.clear();
        }
        let pair = |path: &Path| match path.check {
            Check::ServiceUdp => format!("{} → a Service", path.from),
            _ => format!("{} → {}", path.from, path.to),
        };
        Self { nodes, node_list, pairs: abbreviated_list(&Vec::from_iter(paths().map(pair))) }
    }
}

/// Describes the fault that is at the root of some failures.
pub(crate) fn describe_fault(
    kind: Kind,
    location: &FaultLocation,
    failures: &[&Observation],
) -> String {
    let FaultLocation { node_list: nodes, pairs, .. } = location;
    let all_failures =
        |predicate: fn(&Observation) -> bool| failures.iter().all(|failure| predicate(failure));
    match kind {
        Kind::Admission => "the API server accepts no pods".to_owned(),
        Kind::Scheduler => "the scheduler does not schedule pods".to_owned(),
        Kind::Controllers => {
            let names = failures.iter().map(|failure| match failure.path.check {
                Check::Endpoints => "EndpointSlices",
                _ => &failure.path.to,
            });
            let names = Vec::from_iter(names.collect::<BTreeSet<_>>());
            format!("controllers do not act on {}", list(&names))
        }
        Kind::Kubelet => format!("the kubelet starts no pods on {nodes}"),
        Kind::Image => format!("an image cannot be pulled on {nodes}"),
        Kind::PodSandbox if all_failures(|failure| failure.said.contains("network")) => {
            format!("pods get no network on {nodes}")
        }
        Kind::PodSandbox => format!("pods get no sandbox on {nodes}"),
        Kind::PodStart => format!("containers do not start on {nodes}"),
        Kind::Readiness => format!("the kubelet's probes do not reach pods on {nodes}"),
        Kind::KubeletAccess => format!("the API server cannot reach the kubelet on {nodes}"),
        Kind::Exec => format!("exec does not work on {nodes}"),
        Kind::Logs => format!("logs of pods cannot be read on {nodes}"),
        Kind::SameNode => format!("pods on the same node cannot reach each other on {nodes}"),
        Kind::AcrossNodes => format!("pods on different nodes cannot reach each other ({pairs})"),
        Kind::ApiServerToPod => format!("the API server cannot reach pods on {nodes}"),
        Kind::LargePackets => format!("large packets between pods are lost ({pairs})"),
        Kind::Udp => format!("UDP between pods is lost ({pairs})"),
        Kind::Services if all_failures(|failure| failure.path.from != failure.path.to) => {
            format!("new Services do not route to pods on other nodes ({pairs})")
        }
        Kind::Services => format!("new Services cannot be reached from {nodes}"),
        Kind::NodePorts => format!("node ports cannot be reached on {nodes}"),
        Kind::ApiService => format!("pods cannot reach the API server from {nodes}"),
        Kind::Dns if all_failures(|failure| failure.path.check == Check::DnsNew) => {
            format!("DNS does not resolve new Services from {nodes}")
        }
        Kind::Dns if all_failures(|failure| failure.said.starts_with(WRONG_ANSWER)) => {
            format!("DNS does not resolve existing Services from {nodes}")
        }
        Kind::Dns => format!("DNS does not answer pods on {nodes}"),
        Kind::DnsResolver => {
            format!("the cluster's DNS works, but not with the settings of pods on {nodes}")
        }
        Kind::DnsTcp => format!("DNS does not answer pods on {nodes} over TCP"),
        Kind::DnsDomain => "the cluster's domain is not the one that the suite expects".to_owned(),
        Kind::Hairpin => format!("a pod cannot reach itself through a Service on {nodes}"),
    }
}

/// Describes a fault that follows from another one, for use after "therefore also".
pub(crate) fn describe_consequence(kind: Kind, location: &FaultLocation) -> String {
    let nodes = if location.nodes.is_empty() { "all nodes" } else { &location.node_list };
    match kind {
        Kind::AcrossNodes => "pods on different nodes".to_owned(),
        Kind::Readiness => format!("readiness probes on {nodes}"),
        Kind::ApiServerToPod => format!("the API server to pods on {nodes}"),
        Kind::Services => format!("Services from {nodes}"),
        Kind::NodePorts => format!("node ports on {nodes}"),
        Kind::ApiService => format!("the API server from pods on {nodes}"),
        _ => format!("DNS from {nodes}"),
    }
}

/// Describes the specs that a fault breaks, for faults that are not specific to one part of the network.
pub(crate) fn describe_affected_specs(kind: Kind, location: &FaultLocation) -> String {
    let suffix = if location.nodes.is_empty() { "" } else { " there" };
    match kind {
        Kind::Controllers => {
            "the specs of these kinds fail, and all specs if namespaces get no ServiceAccount"
                .into()
        }
        Kind::Readiness => format!("the specs of probes, webhooks, and StatefulSets fail{suffix}"),
        Kind::KubeletAccess => format!("all specs that read a log or run a command fail{suffix}"),
        Kind::Exec => format!("all specs that run a command in a pod fail{suffix}"),
        Kind::Logs => format!("all specs that read a pod's log fail{suffix}"),
        _ => format!("all specs that start a pod fail{suffix}"),
    }
}

/// Where the user should look for a kind of fault.
pub(crate) fn advice_for_fault(kind: Kind) -> &'static str {
    match kind {
        Kind::Admission => "repair or remove the webhook or policy that the API server names",
        Kind::Scheduler => "check that kube-scheduler runs and holds its lease, and read its log",
        Kind::Controllers => {
            "check that kube-controller-manager runs and holds its lease, its --controllers, and its log"
        }
        Kind::Kubelet => {
            "check the kubelet and the container runtime of the node, and read their logs"
        }
        Kind::Image => {
            "make the registry reachable from the node, or name a mirror with --registry"
        }
        Kind::PodSandbox => {
            "check the network plugin on the node: its pod, /etc/cni/net.d, its binaries, and its free IP addresses"
        }
        Kind::PodStart => "read the logs of the kubelet and the container runtime of the node",
        Kind::Readiness => "check the node's firewall and its routes to its own pods",
        Kind::KubeletAccess => {
            "check port 10250 of the node, the kubelet's certificate, --kubelet-preferred-address-types, and konnectivity"
        }
        Kind::Exec => {
            "check the runtime's streaming server, and that proxies in front of the API server pass WebSockets"
        }
        Kind::Logs => {
            "check the kubelet's directory of pod logs, and the runtime's settings for logs"
        }
        Kind::SameNode => {
            "check net.ipv4.ip_forward, the FORWARD chain of the node's firewall, and default network policies"
        }
        Kind::AcrossNodes => {
            "check the routes between the nodes' pod networks, and that firewalls pass the network plugin's tunnel (VXLAN, Geneve, IPIP, WireGuard)"
        }
        Kind::ApiServerToPod => {
            "check the routes and firewalls from the control plane to pods, konnectivity, and the API server's NO_PROXY"
        }
        Kind::LargePackets => {
            "lower the MTU of the network plugin: the node network's MTU minus the tunnel overhead"
        }
        Kind::Udp => {
            "check that firewalls pass UDP, and try without checksum offloading on the tunnel"
        }
        Kind::Services => {
            "check kube-proxy or its replacement on the node and read its log; check br_netfilter, and with IPVS the kernel's modules"
        }
        Kind::NodePorts => {
            "open the range of node ports (30000-32767) between the nodes, and check kube-proxy's --nodeport-addresses"
        }
        Kind::ApiService => {
            "check the endpoints of the Service `kubernetes`, --advertise-address, and firewalls between pods and the control plane"
        }
        Kind::Dns => {
            "check the DNS pods in kube-system, their logs, the endpoints of their Service, and that firewalls pass port 53"
        }
        Kind::DnsResolver => {
            "check clusterDNS and clusterDomain of the kubelet, and a DNS cache on the node"
        }
        Kind::DnsTcp => "check that the DNS Service and firewalls pass port 53 over TCP",
        Kind::DnsDomain => "name the cluster's domain with --dns-domain in the suite's arguments",
        Kind::Hairpin => {
            "check hairpinMode of the kubelet and the network plugin, and kube-proxy's masquerading"
        }
    }
}

/// The component or path that a check covers, for messages.
pub(crate) fn checked_component(check: Check) -> &'static str {
    match check {
        Check::Setup => "the cluster",
        Check::Create | Check::Start | Check::Ready | Check::Kubelet => "the start of pods",
        Check::Schedule => "the scheduler",
        Check::Controller | Check::Endpoints => "the controller manager",
        Check::Exec => "exec, and so the network",
        Check::Logs => "reading logs",
        Check::Proxy => "the path from the API server to pods",
        Check::Tcp | Check::Large | Check::Udp => "the network between pods",
        Check::Service | Check::ServiceUdp | Check::Hairpin | Check::NodePort => {
            "the path to Services"
        }
        Check::ApiService => "the path from pods to the API server",
        _ => "DNS",
    }
}

//! User-facing descriptions and advice for the faults that a probe finds.

use std::collections::BTreeSet;
use std::fmt::Display;

use multibeam_text::join_with_and;

use crate::fault::FaultKind;
use crate::observation::{Check, CheckPath, Hop, Observation, Observations};
use crate::script::WRONG_ANSWER;

/// How many nodes, or pairs of nodes, a message lists before it says "and N more".
const MAX_LISTED_NAMES: usize = 4;

/// The nodes on which the checks of one fault fail.
pub(crate) struct FaultLocation {
    /// The nodes; empty if the checks fail on all nodes, or on none in particular.
    pub(crate) nodes: Vec<String>,
    /// The nodes, formatted for a message.
    node_list: String,
    /// The failing source and destination nodes, formatted as in `a → b, b → a`.
    pairs: String,
}

pub(crate) fn abbreviated_list(names: &[impl Display]) -> String {
    let listed =
        names.iter().take(MAX_LISTED_NAMES).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => listed,
        more => format!("{listed}, and {more} more"),
    }
}

/// The node to look at if a check fails; empty if there is none.
pub(crate) fn blamed_node(path: &CheckPath) -> &str {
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
        let is_pod_to_pod =
            |path: &&CheckPath| matches!(path.check, Check::Tcp | Check::Large | Check::Udp);
        let mut nodes: BTreeSet<&str> =
            paths().map(blamed_node).filter(|node| !node.is_empty()).collect();
        nodes.extend(paths().filter(is_pod_to_pod).map(|path| path.to.as_str()));
        // If every failed pair includes the same node, blame only that node.
        let is_in_every_failure = |node: &&str| {
            paths().all(|path| is_pod_to_pod(&path) && (path.from == *node || path.to == *node))
        };
        if let [isolated] =
            nodes.iter().copied().filter(is_in_every_failure).collect::<Vec<_>>()[..]
        {
            nodes = BTreeSet::from([isolated]);
        }
        let mut nodes: Vec<_> = nodes.into_iter().map(str::to_owned).collect();
        let is_everywhere = nodes.len() == observations.nodes.len() && nodes.len() > 1;
        let node_list = if is_everywhere {
            format!("any node ({})", abbreviated_list(&nodes))
        } else {
            abbreviated_list(&nodes)
        };
        if is_everywhere || paths().any(|path| path.check == Check::Endpoints) {
            nodes.clear();
        }
        let format_pair = |path: &CheckPath| match path.check {
            Check::ServiceUdp => format!("{} → a Service", path.from),
            _ => format!("{} → {}", path.from, path.to),
        };
        Self {
            nodes,
            node_list,
            pairs: abbreviated_list(&paths().map(format_pair).collect::<Vec<_>>()),
        }
    }
}

/// The last hop that answers all of these requests, as far as that is known.
pub(crate) fn last_hop(failures: &[&Observation]) -> Option<Hop> {
    let hop = |failure: &&Observation| {
        failure.last_hop.or(failure.is_dial_error().then_some(Hop::ApiServer))
    };
    failures.iter().filter_map(hop).min()
}

/// Describes the fault that is at the root of some failures.
pub(crate) fn describe_fault(
    kind: FaultKind,
    location: &FaultLocation,
    failures: &[&Observation],
) -> String {
    let FaultLocation { node_list: nodes, pairs, .. } = location;
    let all_failures =
        |predicate: fn(&Observation) -> bool| failures.iter().all(|failure| predicate(failure));
    match kind {
        FaultKind::Admission => "the API server accepts no pods".to_owned(),
        FaultKind::Scheduler => "the scheduler does not schedule pods".to_owned(),
        FaultKind::Controllers => {
            let names = failures.iter().map(|failure| match failure.path.check {
                Check::Endpoints => "EndpointSlices",
                _ => &failure.path.to,
            });
            let names: Vec<_> = names.collect::<BTreeSet<_>>().into_iter().collect();
            format!("controllers do not act on {}", join_with_and(&names))
        }
        FaultKind::Kubelet => format!("the kubelet starts no pods on {nodes}"),
        FaultKind::Image => format!("an image cannot be pulled on {nodes}"),
        FaultKind::PodSandbox if all_failures(|failure| failure.said.contains("network")) => {
            format!("pods get no network on {nodes}")
        }
        FaultKind::PodSandbox => format!("pods get no sandbox on {nodes}"),
        FaultKind::PodStart => format!("containers do not start on {nodes}"),
        FaultKind::Readiness => format!("the kubelet's probes do not reach pods on {nodes}"),
        FaultKind::KubeletAccess => match last_hop(failures) {
            Some(Hop::ApiServer) => format!("the API server cannot reach the kubelet on {nodes}"),
            None if all_failures(Observation::is_unanswered) => {
                format!("the API server cannot reach the kubelet on {nodes}")
            }
            Some(_) => format!("the kubelet answers, but logs and exec fail on {nodes}"),
            None => format!("logs and exec fail on {nodes}"),
        },
        FaultKind::WebSockets => {
            format!("WebSockets to pods are refused on {nodes}")
        }
        FaultKind::Exec => format!("exec does not work on {nodes}"),
        FaultKind::Logs => format!("logs of pods cannot be read on {nodes}"),
        FaultKind::SameNode => format!("pods on the same node cannot reach each other on {nodes}"),
        FaultKind::AcrossNodes => {
            format!("pods on different nodes cannot reach each other ({pairs})")
        }
        FaultKind::ApiServerToPod if all_failures(Observation::is_unanswered) => {
            format!("the API server cannot reach pods on {nodes}")
        }
        FaultKind::ApiServerToPod => {
            format!("requests through the API server to pods fail on {nodes}")
        }
        FaultKind::LargePackets => format!("large packets between pods are lost ({pairs})"),
        FaultKind::Udp => format!("UDP between pods is lost ({pairs})"),
        FaultKind::Services if all_failures(|failure| failure.path.from != failure.path.to) => {
            format!("new Services do not route to pods on other nodes ({pairs})")
        }
        FaultKind::Services => format!("new Services cannot be reached from {nodes}"),
        FaultKind::NodePorts => format!("node ports cannot be reached on {nodes}"),
        FaultKind::ApiService => format!("pods cannot reach the API server from {nodes}"),
        FaultKind::Dns if all_failures(|failure| failure.path.check == Check::DnsNew) => {
            format!("DNS does not resolve new Services from {nodes}")
        }
        FaultKind::Dns if all_failures(|failure| failure.said.starts_with(WRONG_ANSWER)) => {
            format!("DNS does not resolve existing Services from {nodes}")
        }
        FaultKind::Dns => format!("DNS does not answer pods on {nodes}"),
        FaultKind::DnsResolver => {
            format!("the cluster's DNS works, but not with the settings of pods on {nodes}")
        }
        FaultKind::DnsTcp => format!("DNS does not answer pods on {nodes} over TCP"),
        FaultKind::DnsDomain => {
            "the cluster's domain is not the one that the suite expects".to_owned()
        }
        FaultKind::Hairpin => format!("a pod cannot reach itself through a Service on {nodes}"),
    }
}

/// Describes a fault that follows from another one, for use after "therefore also".
pub(crate) fn describe_consequence(kind: FaultKind, location: &FaultLocation) -> String {
    let nodes = if location.nodes.is_empty() { "all nodes" } else { &location.node_list };
    match kind {
        FaultKind::AcrossNodes => "pods on different nodes".to_owned(),
        FaultKind::Readiness => format!("readiness probes on {nodes}"),
        FaultKind::ApiServerToPod => format!("the API server to pods on {nodes}"),
        FaultKind::Services => format!("Services from {nodes}"),
        FaultKind::NodePorts => format!("node ports on {nodes}"),
        FaultKind::ApiService => format!("the API server from pods on {nodes}"),
        _ => format!("DNS from {nodes}"),
    }
}

/// Describes the specs that a fault breaks, for faults that are not specific to one part of the network.
pub(crate) fn describe_affected_specs(kind: FaultKind, location: &FaultLocation) -> String {
    let suffix = if location.nodes.is_empty() { "" } else { " there" };
    match kind {
        FaultKind::Controllers => {
            "the specs of these kinds fail, and all specs if namespaces get no ServiceAccount"
                .into()
        }
        FaultKind::Readiness => {
            format!("the specs of probes, webhooks, and StatefulSets fail{suffix}")
        }
        FaultKind::KubeletAccess => {
            format!("all specs that read a log or run a command fail{suffix}")
        }
        FaultKind::Exec => format!("all specs that run a command in a pod fail{suffix}"),
        FaultKind::Logs => format!("all specs that read a pod's log fail{suffix}"),
        _ => format!("all specs that start a pod fail{suffix}"),
    }
}

/// Where the user should look for a kind of fault.
pub(crate) fn advice_for_fault(kind: FaultKind, last_hop: Option<Hop>) -> &'static str {
    match kind {
        FaultKind::Admission => "repair or remove the webhook or policy that the API server names",
        FaultKind::Scheduler => {
            "check that kube-scheduler runs and holds its lease, and read its log"
        }
        FaultKind::Controllers => {
            "check that kube-controller-manager runs and holds its lease, its --controllers, and its log"
        }
        FaultKind::Kubelet => {
            "check the kubelet and the container runtime of the node, and read their logs"
        }
        FaultKind::Image => {
            "make the registry reachable from the node, or name a mirror with --registry"
        }
        FaultKind::PodSandbox => {
            "check the network plugin on the node: its pod, /etc/cni/net.d, its binaries, and its free IP addresses"
        }
        FaultKind::PodStart => "read the logs of the kubelet and the container runtime of the node",
        FaultKind::Readiness => "check the node's firewall and its routes to its own pods",
        FaultKind::KubeletAccess if last_hop >= Some(Hop::Kubelet) => {
            "start from the quoted answer, which is that of the kubelet, or of a proxy or webhook before it"
        }
        FaultKind::WebSockets => "check that proxies in front of the API server pass WebSockets",
        FaultKind::KubeletAccess => {
            "check port 10250 of the node, the kubelet's certificate, --kubelet-preferred-address-types, and konnectivity"
        }
        FaultKind::Exec => {
            "check the runtime's streaming server, and that proxies in front of the API server pass WebSockets"
        }
        FaultKind::Logs => {
            "check the kubelet's directory of pod logs, and the runtime's settings for logs"
        }
        FaultKind::SameNode => {
            "check net.ipv4.ip_forward, the FORWARD chain of the node's firewall, and default network policies"
        }
        FaultKind::AcrossNodes => {
            "check the routes between the nodes' pod networks, and that firewalls pass the network plugin's tunnel (VXLAN, Geneve, IPIP, WireGuard)"
        }
        FaultKind::ApiServerToPod => {
            "check the routes and firewalls from the control plane to pods, konnectivity, and the API server's NO_PROXY"
        }
        FaultKind::LargePackets => {
            "lower the MTU of the network plugin: the node network's MTU minus the tunnel overhead"
        }
        FaultKind::Udp => {
            "check that firewalls pass UDP, and try without checksum offloading on the tunnel"
        }
        FaultKind::Services => {
            "check kube-proxy or its replacement on the node and read its log; check br_netfilter, and with IPVS the kernel's modules"
        }
        FaultKind::NodePorts => {
            "open the range of node ports (30000-32767) between the nodes, and check kube-proxy's --nodeport-addresses"
        }
        FaultKind::ApiService => {
            "check the endpoints of the Service `kubernetes`, --advertise-address, and firewalls between pods and the control plane"
        }
        FaultKind::Dns => {
            "check the DNS pods in kube-system, their logs, the endpoints of their Service, and that firewalls pass port 53"
        }
        FaultKind::DnsResolver => {
            "check clusterDNS and clusterDomain of the kubelet, and a DNS cache on the node"
        }
        FaultKind::DnsTcp => "check that the DNS Service and firewalls pass port 53 over TCP",
        FaultKind::DnsDomain => {
            "name the cluster's domain with --dns-domain in the suite's arguments"
        }
        FaultKind::Hairpin => {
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

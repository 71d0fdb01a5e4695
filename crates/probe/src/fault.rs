//! The faults that a probe can find in a cluster, and the conformance specs that each one breaks.

use serde::{Deserialize, Serialize};

/// A kind of fault, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A webhook or policy keeps pods from being created.
    Admission,
    /// Pods get no node.
    Scheduler,
    /// Controllers do not act.
    Controllers,
    /// A kubelet or its runtime does not work.
    Kubelet,
    /// A node cannot pull an image.
    Image,
    /// Pods get no sandbox, usually because they get no network.
    PodSandbox,
    /// Containers do not start.
    PodStart,
    /// The kubelet's probes do not reach pods.
    Readiness,
    /// The API server does not reach a kubelet.
    KubeletAccess,
    /// Commands cannot be run in pods.
    Exec,
    /// Commands can be run in pods, but not over WebSockets.
    WebSockets,
    /// Logs cannot be read.
    Logs,
    /// Pods on one node do not reach each other.
    SameNode,
    /// Pods on different nodes do not reach each other.
    AcrossNodes,
    /// The API server does not reach pods.
    ApiServerToPod,
    /// Only small packets arrive.
    LargePackets,
    /// Only TCP arrives.
    Udp,
    /// New Services do not work.
    Services,
    /// Node ports do not work.
    NodePorts,
    /// Pods do not reach the API server.
    ApiService,
    /// The cluster's DNS does not work.
    Dns,
    /// DNS works, but pods do not use it in the right way.
    DnsResolver,
    /// DNS works only over UDP.
    DnsTcp,
    /// The cluster's DNS domain is not the one that the suite expects.
    DnsDomain,
    /// A pod does not reach itself through a Service.
    Hairpin,
}

/// A proven problem of a cluster that is not caused by another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fault {
    /// The kind of the fault.
    pub kind: FaultKind,
    /// The affected nodes; empty if all probed nodes are affected, or if the fault is not specific to nodes.
    pub nodes: Vec<String>,
    /// A description of the fault, including the nodes.
    pub what: String,
    /// The error output of the failed check.
    pub proof: String,
    /// The consequences of the fault, such as `DNS from b`.
    pub follows: Vec<String>,
    /// The kinds of the consequences.
    pub follow_kinds: Vec<FaultKind>,
    /// A description of the conformance specs that the fault breaks.
    pub specs: String,
    /// Troubleshooting advice.
    pub advice: String,
    /// Whether the fault breaks no conformance spec.
    pub is_minor: bool,
}

/// Specs with a common requirement: a display name, and substrings of their texts.
pub(crate) type SpecCategory = (&'static str, &'static [&'static str]);

const DNS: SpecCategory = ("DNS", &["DNS should provide DNS", "DNS should resolve DNS"]);
const EXTERNAL_NAMES: SpecCategory =
    ("ExternalName Services", &["Services should be able to change the"]);
const SERVICES: SpecCategory = (
    "Services",
    &[
        "Services should serve",
        "change the type from ExternalName",
        "functioning NodePort service",
        "session affinity",
        "EndpointSlice should support a Service with multiple",
    ],
);
/// Most Service specs also resolve the Service's name.
const SERVICE_NAMES: SpecCategory = (
    "Services",
    &[
        "Services should serve a basic",
        "Services should serve multiport",
        "Services should be able to change the",
        "functioning NodePort service",
        "session affinity",
    ],
);
const NODE_PORTS: SpecCategory =
    ("node ports", &["functioning NodePort service", "to NodePort", "for NodePort service"]);
const GUESTBOOK: SpecCategory = ("the guestbook", &["Guestbook application"]);
const WEBHOOKS: SpecCategory =
    ("webhooks", &["AdmissionWebhook", "CustomResourceConversionWebhook"]);
const AGGREGATOR: SpecCategory = ("the aggregator", &["Aggregator Should be able"]);
const ISSUER: SpecCategory = ("OIDC discovery", &["ServiceAccountIssuerDiscovery"]);
const PROXY: SpecCategory = (
    "proxies",
    &[
        "Proxy version v1",
        "serve a basic image",
        "Update Demo",
        "PreStop should",
        "/etc/hosts entries",
    ],
);
const POD_NETWORK: SpecCategory = (
    "pod networking",
    &["Granular Checks: Pods", "PreStop should", "Container Lifecycle Hook", "pod DNS nameservers"],
);
const UDP: SpecCategory =
    ("UDP", &["communication: udp", "different protocols", "pod DNS nameservers"]);

impl FaultKind {
    /// The conformance specs that this kind of fault breaks; `None` if they cannot be identified by name.
    pub(crate) fn affected_specs(self) -> Option<&'static [SpecCategory]> {
        Some(match self {
            Self::SameNode | Self::AcrossNodes => &[POD_NETWORK, SERVICES, GUESTBOOK],
            Self::ApiServerToPod => &[WEBHOOKS, AGGREGATOR, PROXY, DNS, GUESTBOOK],
            // A TLS handshake uses full-size packets.
            Self::LargePackets => &[WEBHOOKS, AGGREGATOR],
            Self::Udp => &[UDP],
            Self::WebSockets => &[("WebSockets", &["over websockets"])],
            // Most API servers call webhooks at the addresses of their Services.
            Self::Services => &[SERVICES, GUESTBOOK, WEBHOOKS, AGGREGATOR],
            Self::NodePorts => &[NODE_PORTS],
            Self::ApiService => &[ISSUER, AGGREGATOR],
            Self::Dns | Self::DnsResolver => &[DNS, SERVICE_NAMES, GUESTBOOK, ISSUER],
            Self::DnsTcp => &[DNS],
            Self::DnsDomain => &[DNS, EXTERNAL_NAMES],
            Self::Hairpin => &[],
            _ => return None,
        })
    }
}

/// Whether the spec with this name needs a part of the network that a probe checks.
pub fn spec_needs_network(spec: &str) -> bool {
    let kinds = [
        FaultKind::AcrossNodes,
        FaultKind::ApiServerToPod,
        FaultKind::Udp,
        FaultKind::NodePorts,
        FaultKind::Dns,
    ];
    let specs = kinds.into_iter().filter_map(FaultKind::affected_specs).flatten();
    specs.flat_map(|(_, parts)| *parts).any(|part| spec.contains(part))
}

impl Fault {
    /// Whether the fault or its consequences break the spec with this text. `None` if that depends on whether and where
    /// the spec runs pods.
    pub fn breaks_spec(&self, spec: &str) -> Option<bool> {
        if self.is_minor {
            return Some(false);
        }
        let affected_by_consequences =
            self.follow_kinds.iter().filter_map(|kind| kind.affected_specs()).flatten();
        let mut parts = self
            .kind
            .affected_specs()?
            .iter()
            .chain(affected_by_consequences)
            .flat_map(|(_, parts)| *parts);
        Some(parts.any(|part| spec.contains(part)))
    }

    /// A one-line description of the fault and its consequences.
    pub fn headline(&self) -> String {
        if self.follows.is_empty() {
            self.what.clone()
        } else {
            format!("{}; therefore also {}", self.what, self.follows.join("; "))
        }
    }
}

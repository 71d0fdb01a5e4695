//! The checks of a cluster probe and their results, as plain data.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::needs::UnmetNeed;

/// The message for a request without a response.
pub(crate) const NO_ANSWER: &str = "no answer";

/// A kind of check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// The probe's namespace and other prerequisites can be created.
    Setup,
    /// The API server accepts pods.
    Create,
    /// A pod gets a node.
    Schedule,
    /// A controller does its work. [`CheckPath::to`] names the kind of object that it manages.
    Controller,
    /// The Service of a node's pods gets its endpoints.
    Endpoints,
    /// The pods of a node start.
    Start,
    /// The kubelet of a node and its runtime answer the API server. Only used to explain other failed checks.
    Kubelet,
    /// The pods of a node pass their readiness probes.
    Ready,
    /// A command runs in a pod.
    Exec,
    /// The log of a pod can be read.
    Logs,
    /// The API server reaches a pod.
    Proxy,
    /// A pod reaches another one.
    Tcp,
    /// A pod reaches another one with full-size packets, which reveals MTU problems.
    Large,
    /// A pod reaches another one over UDP.
    Udp,
    /// A pod reaches another one through a new Service.
    Service,
    /// A pod reaches another one through a new Service, over UDP.
    ServiceUdp,
    /// A pod reaches itself through a Service.
    Hairpin,
    /// A pod reaches a node port on the destination node.
    NodePort,
    /// A pod reaches the API server through the Service `kubernetes`.
    ApiService,
    /// A pod looks up the Service `kubernetes`.
    Dns,
    /// A pod looks up the Service `kubernetes` over TCP.
    DnsTcp,
    /// A pod looks up a new Service.
    DnsNew,
    /// A pod looks up a name in the domain that the suite expects.
    DnsDomain,
    /// A pod queries the cluster's DNS Service directly, bypassing its resolver settings. Only used to explain other
    /// failed checks.
    DnsService,
    /// A pod queries one DNS server, whose node or address is in [`CheckPath::to`]. Only used to explain other failed
    /// checks.
    DnsServer,
    /// A pod prints its resolver settings. Only used to explain other failed checks.
    Resolver,
}

/// An IP family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum IpFamily {
    /// Version 4.
    IPv4,
    /// Version 6.
    IPv6,
}

/// Identifies a check by its kind, source, destination, and IP family.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CheckPath {
    /// The kind of check.
    pub check: Check,
    /// The node of the pod that runs the check; empty if no pod does.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub from: String,
    /// The node that is checked; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub to: String,
    /// The IP family, if it is the cluster's secondary one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<IpFamily>,
}

/// How a check went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The check worked at least once.
    Passed,
    /// The check never worked, and slowness does not explain that.
    Failed,
    /// The time was up before the check had passed or failed.
    Open,
    /// The check cannot run, for example for lack of permissions.
    Skipped,
}

/// A check, and how it went.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// The check and its location.
    #[serde(flatten)]
    pub path: CheckPath,
    /// How the check went.
    pub outcome: Outcome,
    /// The check's latest output or error message, on one line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub said: String,
    /// How far a failed request through the API server gets, if that is known.
    #[serde(default, rename = "lastHop", skip_serializing_if = "Option::is_none")]
    pub last_hop: Option<Hop>,
}

impl Observation {
    /// Whether the API server says that it cannot connect to the pod or the kubelet for which it is a proxy.
    pub(crate) fn is_dial_error(&self) -> bool {
        self.said.contains("error trying to reach service")
    }

    /// Whether nothing behind the API server has answered a request.
    pub(crate) fn is_unanswered(&self) -> bool {
        self.said == NO_ANSWER || self.is_dial_error()
    }
}

/// A station of a request through the API server, the nearest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hop {
    /// The API server answers, and gets no answer from the kubelet or the pod.
    ApiServer,
    /// The kubelet answers.
    Kubelet,
    /// The container's runtime accepts exec with SPDY, to which the suite falls back if a WebSocket is refused.
    Runtime,
}

/// All results of a probe.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Observations {
    /// The nodes that got pods.
    pub nodes: Vec<String>,
    /// The results. Checks whose prerequisites do not work are omitted.
    pub checks: Vec<Observation>,
    /// How admission changes pods. This is only tried if the probe's pods do not start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mutations: Vec<UnmetNeed>,
}

impl Check {
    /// Whether the check only helps to explain others, so that its failure alone is no fault.
    pub(crate) fn is_diagnostic_only(self) -> bool {
        matches!(self, Self::Kubelet | Self::DnsService | Self::DnsServer | Self::Resolver)
    }

    /// Whether the check can only pass after a cluster component, such as kube-proxy, has reacted to a new object. Load
    /// can delay such a check. Other checks either work from the start, or fail with an explicit reason.
    pub(crate) fn waits_for_cluster(self) -> bool {
        let is_dns = matches!(
            self,
            Self::Dns | Self::DnsTcp | Self::DnsDomain | Self::DnsService | Self::DnsServer
        );
        let is_direct = matches!(self, Self::Tcp | Self::Large | Self::Udp | Self::ApiService);
        !(is_dns || is_direct || matches!(self, Self::Create | Self::Start))
    }
}

impl IpFamily {
    pub(crate) fn from_ip(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::IPv4 } else { Self::IPv6 }
    }
}

impl CheckPath {
    /// A check that is not run from a pod. `to` may be empty.
    pub fn at(check: Check, to: &str) -> Self {
        Self { check, from: String::new(), to: to.to_owned(), second: None }
    }
}

impl Observations {
    /// The observations of a probe that could not start.
    pub fn not_started(reason: String) -> Self {
        let path = CheckPath::at(Check::Setup, "");
        let checks =
            vec![Observation { path, outcome: Outcome::Skipped, said: reason, last_hop: None }];
        Self { checks, ..Self::default() }
    }

    /// The first observation of a check with this outcome whose path matches.
    pub(crate) fn find(
        &self,
        check: Check,
        outcome: Outcome,
        matches: impl Fn(&CheckPath) -> bool,
    ) -> Option<&Observation> {
        let mut results = self.checks.iter();
        results.find(|result| {
            result.path.check == check && result.outcome == outcome && matches(&result.path)
        })
    }
}

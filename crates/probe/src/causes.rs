//! Traces the failed checks of a cluster probe to their root causes. An [`Observation`] holds a check's outcome (`Open`
//! while undecided) and its output (`said`). Its [`CheckPath`] names the check, the source and destination nodes, and the
//! secondary IP family (`second`), if any.

use crate::fault::FaultKind;
use crate::observation::{Check, CheckPath, Hop, NO_ANSWER, Observation, Observations, Outcome};
use crate::script::WRONG_ANSWER;
use crate::state::{ContainerWaitReason, lacks_sandbox_image};

/// The reason of the kubelet's event if a pod gets no sandbox.
pub(crate) const NO_SANDBOX: &str = "FailedCreatePodSandBox";

/// The kind of fault that an observation shows by itself; `None` if it shows none.
pub(crate) fn fault_kind(observations: &Observations, observed: &Observation) -> Option<FaultKind> {
    let CheckPath { check, from, to, .. } = &observed.path;
    let has_outcome =
        |check, outcome| observations.find(check, outcome, |other| other.to == *to).is_some();
    if *check == Check::Start && observed.outcome == Outcome::Open {
        return has_outcome(Check::Kubelet, Outcome::Failed).then_some(FaultKind::Kubelet);
    } else if observed.outcome != Outcome::Failed {
        return None;
    }
    Some(match check {
        Check::Create => FaultKind::Admission,
        Check::Schedule => FaultKind::Scheduler,
        Check::Controller | Check::Endpoints => FaultKind::Controllers,
        Check::Start => start_fault(&observed.said),
        Check::Ready => FaultKind::Readiness,
        Check::Exec if observed.last_hop == Some(Hop::Runtime) => FaultKind::WebSockets,
        Check::Exec if has_outcome(Check::Logs, Outcome::Failed) => FaultKind::KubeletAccess,
        // Logs work, so the kubelet is reachable. An exec that times out may then only mean that the node is busy.
        Check::Exec if observed.said == NO_ANSWER => return None,
        Check::Exec => FaultKind::Exec,
        Check::Logs if has_outcome(Check::Exec, Outcome::Failed) => FaultKind::KubeletAccess,
        Check::Logs => FaultKind::Logs,
        Check::Proxy => FaultKind::ApiServerToPod,
        Check::Tcp if from == to => FaultKind::SameNode,
        Check::Tcp => FaultKind::AcrossNodes,
        Check::Large => FaultKind::LargePackets,
        Check::Udp | Check::ServiceUdp => FaultKind::Udp,
        Check::Service => FaultKind::Services,
        Check::Hairpin => FaultKind::Hairpin,
        Check::NodePort => FaultKind::NodePorts,
        Check::ApiService => FaultKind::ApiService,
        Check::Dns if has_passed_from(observations, Check::DnsService, from) => {
            FaultKind::DnsResolver
        }
        Check::Dns | Check::DnsNew => FaultKind::Dns,
        Check::DnsTcp => FaultKind::DnsTcp,
        Check::DnsDomain => FaultKind::DnsDomain,
        Check::Setup | Check::Kubelet | Check::DnsService | Check::DnsServer | Check::Resolver => {
            return None;
        }
    })
}

fn start_fault(text: &str) -> FaultKind {
    let (reason, message) = text.split_once(':').unwrap_or((text, ""));
    if reason == "NodeNotReady" {
        return FaultKind::Kubelet;
    }
    if ContainerWaitReason::from_reason(reason).lacks_image() || message.contains("pull image") {
        return FaultKind::Image;
    }
    match reason {
        NO_SANDBOX if lacks_sandbox_image(message) => FaultKind::Image,
        NO_SANDBOX => FaultKind::PodSandbox,
        _ => FaultKind::PodStart,
    }
}

pub(crate) fn has_passed_from(observations: &Observations, check: Check, from: &str) -> bool {
    observations.find(check, Outcome::Passed, |path| path.from == from).is_some()
}

/// The root cause of a failure, which may be the failure itself.
pub(crate) fn root_cause<'a>(
    observations: &'a Observations,
    observed: &'a Observation,
) -> &'a Observation {
    // The recursion ends, because each step leads to a lower layer or to the primary IP family.
    direct_cause(observations, observed).map_or(observed, |cause| root_cause(observations, cause))
}

/// A failed check that the `observed` check depends on. A dependency that is still undecided is returned too, because
/// it may yet fail, and until then the root cause is unknown.
fn direct_cause<'a>(
    observations: &'a Observations,
    observed: &Observation,
) -> Option<&'a Observation> {
    let CheckPath { check, from, to, second: secondary_family } = &observed.path;
    let find_failure = |check, matches: &dyn Fn(&CheckPath) -> bool| {
        let matches = |path: &CheckPath| path.second == *secondary_family && matches(path);
        observations
            .find(check, Outcome::Failed, matches)
            .or_else(|| observations.find(check, Outcome::Open, matches))
    };
    let failure_between = |check, a: &str, b: &str| {
        find_failure(check, &|path| {
            (path.from == a && path.to == b) || (path.from == b && path.to == a)
        })
    };
    let failure_within = |check, node: &str| failure_between(check, node, node);
    let failure_involving =
        |check, node: &str| find_failure(check, &|path| path.from == node || path.to == node);
    let primary = CheckPath { second: None, ..observed.path.clone() };
    let primary_failure = secondary_family
        .and_then(|_| observations.find(*check, Outcome::Failed, |path| *path == primary));
    primary_failure.or_else(|| match check {
        Check::Ready => failure_within(Check::Tcp, to),
        Check::Proxy => find_failure(Check::Ready, &|path| path.to == *to)
            .or_else(|| failure_involving(Check::Tcp, to)),
        Check::Tcp if from != to => {
            failure_within(Check::Tcp, from).or_else(|| failure_within(Check::Tcp, to))
        }
        Check::Large | Check::Udp | Check::Service => failure_between(Check::Tcp, from, to),
        Check::ServiceUdp => {
            failure_within(Check::Service, from).or_else(|| failure_within(Check::Udp, from))
        }
        Check::Hairpin => failure_within(Check::Service, from),
        Check::NodePort => failure_between(Check::Tcp, from, to)
            .or_else(|| failure_within(Check::Service, to))
            .or_else(|| failure_within(Check::Service, from)),
        Check::ApiService => failure_within(Check::Service, from)
            .or_else(|| failure_involving(Check::Tcp, from))
            .or_else(|| failure_involving(Check::Large, from)),
        Check::Dns if observed.said.starts_with(WRONG_ANSWER) => None,
        Check::Dns if has_passed_from(observations, Check::DnsService, from) => None,
        Check::Dns => {
            let route_failure = |node: &str| {
                if observations.nodes.iter().any(|probed| probed == node) {
                    failure_between(Check::Tcp, from, node)
                        .or_else(|| failure_between(Check::Udp, from, node))
                } else {
                    failure_involving(Check::Tcp, from)
                        .or_else(|| failure_involving(Check::Udp, from))
                }
            };
            let service = || {
                failure_within(Check::Service, from)
                    .or_else(|| failure_within(Check::ServiceUdp, from))
            };
            let is_queried_server = |server: &&Observation| {
                server.path.check == Check::DnsServer && server.path.from == *from
            };
            let route_failures: Vec<_> = observations
                .checks
                .iter()
                .filter(is_queried_server)
                .map(|server| route_failure(&server.path.to))
                .collect();
            if has_passed_from(observations, Check::DnsServer, from) {
                service().or_else(|| route_failures.into_iter().flatten().next())
            } else if route_failures.is_empty() {
                route_failure("").or_else(service)
            } else {
                // A DNS server that does not answer although the network path to it works is itself at fault.
                route_failures.into_iter().collect::<Option<Vec<_>>>()?.pop()
            }
        }
        Check::DnsTcp | Check::DnsNew | Check::DnsDomain => {
            let is_from_client = |path: &CheckPath| path.from == *from;
            let dns = |outcome| observations.find(Check::Dns, outcome, is_from_client);
            let got_no_answer = !observed.said.starts_with(WRONG_ANSWER);
            let network = || if got_no_answer { failure_involving(Check::Tcp, from) } else { None };
            dns(Outcome::Failed).or_else(|| dns(Outcome::Open)).or_else(network)
        }
        _ => None,
    })
}

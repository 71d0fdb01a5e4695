//! Traces the failed checks of a cluster probe to their root causes. An [`Observation`] holds a check's outcome (`Open`
//! while undecided) and its output (`said`). Its [`Path`] names the check, the source and destination nodes, and the
//! secondary IP family (`second`), if any.

use crate::fault::Kind;
use crate::observation::{Check, NO_ANSWER, Observation, Observations, Outcome, Path};
use crate::script::WRONG_ANSWER;
use crate::state::{ContainerWaitReason, lacks_sandbox_image};

/// The kind of fault that an observation shows by itself; `None` if it shows none.
pub(crate) fn fault_kind(observations: &Observations, observed: &Observation) -> Option<Kind> {
    let Path { check, from, to, .. } = &observed.path;
    let has_outcome =
        |check, outcome| observations.find(check, outcome, |other| other.to == *to).is_some();
    if *check == Check::Start && observed.outcome == Outcome::Open {
        return has_outcome(Check::Kubelet, Outcome::Failed).then_some(Kind::Kubelet);
    } else if observed.outcome != Outcome::Failed {
        return None;
    }
    Some(match check {
        Check::Create => Kind::Admission,
        Check::Schedule => Kind::Scheduler,
        Check::Controller | Check::Endpoints => Kind::Controllers,
        Check::Start => start_fault(&observed.said),
        Check::Ready => Kind::Readiness,
        Check::Exec if has_outcome(Check::Logs, Outcome::Failed) => Kind::KubeletAccess,
        // The kubelet answers, and a busy node takes long to start a process.
        Check::Exec if observed.said == NO_ANSWER => return None,
        Check::Exec => Kind::Exec,
        Check::Logs if has_outcome(Check::Exec, Outcome::Failed) => Kind::KubeletAccess,
        Check::Logs => Kind::Logs,
        Check::Proxy => Kind::ApiServerToPod,
        Check::Tcp if from == to => Kind::SameNode,
        Check::Tcp => Kind::AcrossNodes,
        Check::Large => Kind::LargePackets,
        Check::Udp | Check::ServiceUdp => Kind::Udp,
        Check::Service => Kind::Services,
        Check::Hairpin => Kind::Hairpin,
        Check::NodePort => Kind::NodePorts,
        Check::ApiService => Kind::ApiService,
        Check::Dns if has_passed_from(observations, Check::DnsService, from) => Kind::DnsResolver,
        Check::Dns | Check::DnsNew => Kind::Dns,
        Check::DnsTcp => Kind::DnsTcp,
        Check::DnsDomain => Kind::DnsDomain,
        Check::Setup | Check::Kubelet | Check::DnsService | Check::DnsServer | Check::Resolver => {
            return None;
        }
    })
}

fn start_fault(text: &str) -> Kind {
    let (reason, message) = text.split_once(':').unwrap_or((text, ""));
    match reason {
        "NodeNotReady" => Kind::Kubelet,
        _ if ContainerWaitReason::from_reason(reason).lacks_image()
            || message.contains("pull image") =>
        {
            Kind::Image
        }
        "FailedCreatePodSandBox" if lacks_sandbox_image(message) => Kind::Image,
        "FailedCreatePodSandBox" => Kind::PodSandbox,
        _ => Kind::PodStart,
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

/// A failed check that this check depends on. An undecided one also counts: it may have started later, and then the
/// root cause is not known yet.
fn direct_cause<'a>(
    observations: &'a Observations,
    observed: &Observation,
) -> Option<&'a Observation> {
    let Path { check, from, to, second } = &observed.path;
    let failed = |check, matches: &dyn Fn(&Path) -> bool| {
        let matches = |path: &Path| path.second == *second && matches(path);
        observations
            .find(check, Outcome::Failed, matches)
            .or_else(|| observations.find(check, Outcome::Open, matches))
    };
    let between = |check, a: &str, b: &str| {
        failed(check, &|path| (path.from == a && path.to == b) || (path.from == b && path.to == a))
    };
    let within = |check, node: &str| between(check, node, node);
    let involving = |check, node: &str| failed(check, &|path| path.from == node || path.to == node);
    let primary = Path { second: None, ..observed.path.clone() };
    let primary_failure =
        second.and_then(|_| observations.find(*check, Outcome::Failed, |path| *path == primary));
    primary_failure.or_else(|| match check {
        Check::Ready => within(Check::Tcp, to),
        Check::Proxy => {
            failed(Check::Ready, &|path| path.to == *to).or_else(|| involving(Check::Tcp, to))
        }
        Check::Tcp if from != to => within(Check::Tcp, from).or_else(|| within(Check::Tcp, to)),
        Check::Large | Check::Udp | Check::Service => between(Check::Tcp, from, to),
        Check::ServiceUdp => within(Check::Service, from).or_else(|| within(Check::Udp, from)),
        Check::Hairpin => within(Check::Service, from),
        Check::NodePort => between(Check::Tcp, from, to)
            .or_else(|| within(Check::Service, to))
            .or_else(|| within(Check::Service, from)),
        Check::ApiService => within(Check::Service, from)
            .or_else(|| involving(Check::Tcp, from))
            .or_else(|| involving(Check::Large, from)),
        Check::Dns if observed.said.starts_with(WRONG_ANSWER) => None,
        Check::Dns if has_passed_from(observations, Check::DnsService, from) => None,
        Check::Dns => {
            let route_failure = |node: &str| {
                if observations.nodes.iter().any(|probed| probed == node) {
                    between(Check::Tcp, from, node).or_else(|| between(Check::Udp, from, node))
                } else {
                    involving(Check::Tcp, from).or_else(|| involving(Check::Udp, from))
                }
            };
            let service =
                || within(Check::Service, from).or_else(|| within(Check::ServiceUdp, from));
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
            let is_from_client = |path: &Path| path.from == *from;
            let dns = |outcome| observations.find(Check::Dns, outcome, is_from_client);
            let is_silent = !observed.said.starts_with(WRONG_ANSWER);
            let network = || involving(Check::Tcp, from).filter(|_| is_silent);
            dns(Outcome::Failed).or_else(|| dns(Outcome::Open)).or_else(network)
        }
        _ => None,
    })
}

//! Which failure follows from which.

use crate::fault::Kind;
use crate::observation::{Check, NO_ANSWER, Observation, Observations, Outcome, Path};
use crate::script::WRONG_ANSWER;
use crate::state::{Wait, lacks_sandbox_image};

/// The kind of fault that an observation shows by itself; `None` if it shows none.
pub(crate) fn kind(seen: &Observations, observed: &Observation) -> Option<Kind> {
    let Path { check, from, to, .. } = &observed.path;
    let is = |check, outcome| seen.find(check, outcome, |other| other.to == *to).is_some();
    if *check == Check::Start && observed.outcome == Outcome::Open {
        return is(Check::Kubelet, Outcome::Failed).then_some(Kind::Kubelet);
    } else if observed.outcome != Outcome::Failed {
        return None;
    }
    Some(match check {
        Check::Create => Kind::Admission,
        Check::Schedule => Kind::Scheduler,
        Check::Controller | Check::Endpoints => Kind::Controllers,
        Check::Start => start_fault(&observed.said),
        Check::Ready => Kind::Readiness,
        Check::Exec if is(Check::Logs, Outcome::Failed) => Kind::KubeletAccess,
        // The kubelet answers, and a busy node takes long to start a process.
        Check::Exec if observed.said == NO_ANSWER => return None,
        Check::Exec => Kind::Exec,
        Check::Logs if is(Check::Exec, Outcome::Failed) => Kind::KubeletAccess,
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
        Check::Dns if passed(seen, Check::DnsService, from) => Kind::DnsResolver,
        Check::Dns | Check::DnsNew => Kind::Dns,
        Check::DnsTcp => Kind::DnsTcp,
        Check::DnsDomain => Kind::DnsDomain,
        Check::Setup | Check::Kubelet | Check::DnsService | Check::DnsServer | Check::Resolver => {
            return None;
        }
    })
}

fn start_fault(said: &str) -> Kind {
    let (reason, message) = said.split_once(':').unwrap_or((said, ""));
    match reason {
        "NodeNotReady" => Kind::Kubelet,
        _ if Wait::from_reason(reason).lacks_image() || message.contains("pull image") => {
            Kind::Image
        }
        "FailedCreatePodSandBox" if lacks_sandbox_image(message) => Kind::Image,
        "FailedCreatePodSandBox" => Kind::PodSandbox,
        _ => Kind::PodStart,
    }
}

pub(crate) fn passed(seen: &Observations, check: Check, from: &str) -> bool {
    seen.find(check, Outcome::Passed, |path| path.from == from).is_some()
}

/// The failure at the beginning of the chain that leads to this one, which may be itself.
pub(crate) fn first<'a>(seen: &'a Observations, observed: &'a Observation) -> &'a Observation {
    // Each step leads to a lower layer, or to the main version of IP.
    cause(seen, observed).map_or(observed, |cause| first(seen, cause))
}

/// The failure of something that this check needs. That may still be open: its checks may have begun later, and
/// then nothing is known yet about what fails first.
fn cause<'a>(seen: &'a Observations, observed: &Observation) -> Option<&'a Observation> {
    let Path { check, from, to, second } = &observed.path;
    let failed = |check, fits: &dyn Fn(&Path) -> bool| {
        let fits = |path: &Path| path.second == *second && fits(path);
        seen.find(check, Outcome::Failed, fits).or_else(|| seen.find(check, Outcome::Open, fits))
    };
    let between = |check, a: &str, b: &str| {
        failed(check, &|path| (path.from == a && path.to == b) || (path.from == b && path.to == a))
    };
    let on = |check, node: &str| between(check, node, node);
    let around = |check, node: &str| failed(check, &|path| path.from == node || path.to == node);
    let main = Path { second: None, ..observed.path.clone() };
    let in_main = second.and_then(|_| seen.find(*check, Outcome::Failed, |path| *path == main));
    in_main.or_else(|| match check {
        Check::Ready => on(Check::Tcp, to),
        Check::Proxy => {
            failed(Check::Ready, &|path| path.to == *to).or_else(|| around(Check::Tcp, to))
        }
        Check::Tcp if from != to => on(Check::Tcp, from).or_else(|| on(Check::Tcp, to)),
        Check::Large | Check::Udp | Check::Service => between(Check::Tcp, from, to),
        Check::ServiceUdp => on(Check::Service, from).or_else(|| on(Check::Udp, from)),
        Check::Hairpin => on(Check::Service, from),
        Check::NodePort => between(Check::Tcp, from, to)
            .or_else(|| on(Check::Service, to))
            .or_else(|| on(Check::Service, from)),
        Check::ApiService => on(Check::Service, from)
            .or_else(|| around(Check::Tcp, from))
            .or_else(|| around(Check::Large, from)),
        Check::Dns if observed.said.starts_with(WRONG_ANSWER) => None,
        Check::Dns if passed(seen, Check::DnsService, from) => None,
        Check::Dns => {
            let way = |node: &str| {
                if seen.nodes.iter().any(|known| known == node) {
                    between(Check::Tcp, from, node).or_else(|| between(Check::Udp, from, node))
                } else {
                    around(Check::Tcp, from).or_else(|| around(Check::Udp, from))
                }
            };
            let service = || on(Check::Service, from).or_else(|| on(Check::ServiceUdp, from));
            let is_asked = |server: &&Observation| {
                server.path.check == Check::DnsServer && server.path.from == *from
            };
            let ways: Vec<_> =
                seen.checks.iter().filter(is_asked).map(|server| way(&server.path.to)).collect();
            if passed(seen, Check::DnsServer, from) {
                service().or_else(|| ways.into_iter().flatten().next())
            } else if ways.is_empty() {
                way("").or_else(service)
            } else {
                // A server that is silent though the way to it is free has a fault of its own.
                ways.into_iter().collect::<Option<Vec<_>>>()?.pop()
            }
        }
        Check::DnsTcp | Check::DnsNew | Check::DnsDomain => {
            let is_own = |path: &Path| path.from == *from;
            let dns = |outcome| seen.find(Check::Dns, outcome, is_own);
            let is_silent = !observed.said.starts_with(WRONG_ANSWER);
            let network = || around(Check::Tcp, from).filter(|_| is_silent);
            dns(Outcome::Failed).or_else(|| dns(Outcome::Open)).or_else(network)
        }
        _ => None,
    })
}

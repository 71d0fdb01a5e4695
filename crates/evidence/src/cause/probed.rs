//! Which fault of a probe a failure comes from.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use multibeam_model::Timestamp;
use multibeam_probe::{Fault, Kind, Probed};
use regex::Regex;

use super::{Failed, Fit, Proven, clock};
use crate::record::{Evidence, ObstacleKind, Spec};
use crate::{SECOND, pattern};

/// A probe that ends later than this after a failure says nothing about it.
pub(super) const SOON: i64 = 240 * SECOND;

/// How many bytes of a log before a failure show what the spec was trying.
const LAST: usize = 3 << 10;

/// What specs say when they run into a fault, and the faults that they say it of. The most specific comes first.
static SYMPTOMS: LazyLock<[(Regex, &[Kind]); 4]> = LazyLock::new(|| {
    use Kind::*;
    let kubelet = r"error dialing backend|:10250|unable to upgrade connection|Failed to open websocket|(?i:(?:failed|unable) to get logs)|error sending request|streaming protocol|resource=nodes, subresource";
    let proxy = r"unable to handle the request|error trying to reach service|failed calling webhook|conversion webhook for|webhook configuration to be ready|waiting for apiservice";
    let lookup = r"getaddrinfo|bad address|[Cc]ould not resolve host|no servers could be reached|name resolution|lookup \S+(?: on \S+)?: |Lookups using \S+ failed";
    let connect = r"service is not reachable|nc: connect|[Cc]onnection (?:timed out|refused)|Failed to connect|[Nn]o route to host|[Nn]etwork is unreachable|exit code (?:7|28)\b|connections failed|id not get expected responses|dial tcp";
    [
        (pattern(kubelet), &[KubeletAccess, Exec, Logs, Kubelet]),
        (pattern(proxy), &[ApiServerToPod]),
        (pattern(lookup), &[Dns, DnsResolver, DnsTcp, DnsDomain]),
        (pattern(connect), &[SameNode, AcrossNodes, Udp, Services, NodePorts]),
    ]
});

/// Finds in a message, or in a name, that a spec judges a pod by its log.
static READS_LOGS: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"in container output| logs|log output|Kubelet when scheduling"));

/// Who has refused an object.
static REFUSER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"webhook "[^"]+"|PodSecurity|quota: [\w.-]+|AdmissionPolicy '[^']+'"#)
});

/// Whether a message says that something could not be reached.
pub(super) fn is_about_network(message: &str) -> bool {
    SYMPTOMS.iter().any(|(pattern, _)| pattern.is_match(message))
}

/// What a spec has printed just before it failed.
pub(super) fn end_of_log(failed: Failed<'_>) -> &str {
    &failed.log[failed.log.ceil_char_boundary(failed.log.len().saturating_sub(LAST))..]
}

pub(super) fn from_millis(millis: u64) -> Timestamp {
    Timestamp(i64::try_from(millis).unwrap_or(0).saturating_mul(1_000_000))
}

/// The fault of a probe that a failure fits best.
pub(super) fn cause(
    failed: Failed<'_>,
    has_waited: bool,
    spec: &Spec,
    cluster: &Evidence,
) -> Option<Proven> {
    // The log only counts if the message says no more than that something did not happen.
    let last = end_of_log(failed);
    let has_given_up = has_waited || is_about_network(failed.message);
    let shows = |pattern: &Regex| {
        pattern.is_match(failed.message) || has_given_up && pattern.is_match(last)
    };
    let symptom =
        SYMPTOMS.iter().find(|(pattern, _)| shows(pattern)).map_or(&[][..], |symptom| symptom.1);
    let fits = |fault: &Fault| {
        let is_seen = |kind: &Kind| symptom.contains(kind) && is_needed(*kind, spec);
        let is_there = fault.nodes.is_empty()
            || fault.kind == Kind::NodePorts
            || spec.pods.iter().any(|pod| fault.nodes.contains(&pod.node));
        if fault.is_minor || !is_there {
            None
        } else if is_seen(&fault.kind) || is_felt(fault, failed.message, has_waited, spec) {
            Some(Fit::Shown)
        } else if fault.follow_kinds.iter().any(is_seen) {
            Some(Fit::Consequence)
        } else {
            (has_given_up && fault.breaks(&spec.name) == Some(true) && have_started(spec))
                .then_some(Fit::Needed)
        }
    };
    let faults = around(&cluster.probes, spec.from, failed.at);
    let rated = faults.filter_map(|(at, fault)| Some((fits(fault)?, at, fault)));
    let (_, at, fault) = rated.min_by_key(|(fit, _, fault)| (Reverse(*fit), fault.kind))?;
    let follows = if fault.follows.is_empty() {
        String::new()
    } else {
        format!(". Therefore also broken: {}", fault.follows.join("; "))
    };
    Some(Proven {
        key: format!("{} {:?}", cluster.cluster, fault.kind),
        title: capital(&fault.what),
        advice: capital(&fault.advice) + ".",
        proof: format!(
            "probe of {} at {} UTC: {}{follows}",
            cluster.cluster,
            clock(at),
            fault.proof
        ),
        nodes: fault.nodes.clone(),
    })
}

/// The faults that a cluster had when a spec failed, each with the time of its probe.
fn around(
    probes: &[Probed],
    from: Timestamp,
    failed: Timestamp,
) -> impl Iterator<Item = (Timestamp, &Fault)> {
    let at = |probe: &Probed| from_millis(probe.at);
    let before = probes.iter().rfind(|probe| at(probe) <= failed);
    let after = probes.iter().find(|probe| at(probe) > failed);
    // What was found before the spec began, and never again, may have been mended by then.
    let has_lasted = move |probe: &Probed, fault: &Fault| {
        at(probe) >= from
            || after.is_none_or(|next| next.faults.iter().any(|later| later.kind == fault.kind))
    };
    let soon = after.filter(|probe| at(probe).0.saturating_sub(failed.0) <= SOON);
    let all = before
        .into_iter()
        .chain(soon)
        .flat_map(|probe| probe.faults.iter().map(move |fault| (probe, fault)));
    all.filter(move |(probe, fault)| has_lasted(probe, fault))
        .map(move |(probe, fault)| (at(probe), fault))
}

/// Whether a spec has what it takes to run into this kind of fault.
fn is_needed(kind: Kind, spec: &Spec) -> bool {
    let nodes: BTreeSet<&str> = spec.pods.iter().map(|pod| pod.node.as_str()).collect();
    let mut served = spec.services.iter().filter(|service| service.endpoints > 0);
    match kind {
        Kind::SameNode => spec.pods.len() > nodes.len(),
        Kind::AcrossNodes => nodes.len() > 1,
        Kind::Udp => spec.name.to_lowercase().contains("udp"),
        Kind::Services => served.next().is_some(),
        Kind::NodePorts => {
            served.any(|service| service.kind == "NodePort" || service.kind == "LoadBalancer")
        }
        _ => true,
    }
}

/// A spec whose pods never ran has not come as far as the network.
fn have_started(spec: &Spec) -> bool {
    spec.namespaces.is_empty() || spec.pods.iter().any(|pod| !pod.state.starts_with("Pending"))
}

/// Whether a spec shows the effect of a fault that is not in the network.
fn is_felt(fault: &Fault, message: &str, has_waited: bool, spec: &Spec) -> bool {
    let is_on_node = |node: &String| fault.nodes.is_empty() || fault.nodes.contains(node);
    let is_unready = || {
        spec.obstacles
            .iter()
            .any(|obstacle| obstacle.kind == ObstacleKind::NotReady && is_on_node(&obstacle.node))
    };
    match fault.kind {
        Kind::Admission => REFUSER.find(&fault.proof).is_some_and(|who| {
            let held_up = spec.obstacles.iter().filter(|_| has_waited);
            let mut said = held_up.map(|obstacle| obstacle.detail.as_str()).chain([message]);
            said.any(|text| text.contains(who.as_str()))
        }),
        // Some specs say no more than this of a `kubectl exec` that has failed.
        Kind::KubeletAccess | Kind::Exec if message.starts_with("exit status") => {
            have_started(spec)
        }
        Kind::KubeletAccess | Kind::Logs
            if READS_LOGS.is_match(message) || READS_LOGS.is_match(&spec.name) && has_waited =>
        {
            have_started(spec)
        }
        // A liveness probe that does not reach its pod restarts it.
        Kind::Readiness if message.contains("found restarts") => !spec.name.contains(" exec "),
        _ if !has_waited => false,
        Kind::Kubelet => {
            spec.pods.iter().any(|pod| pod.state.starts_with("Pending") && is_on_node(&pod.node))
        }
        // Every spec waits for this ConfigMap before it makes a pod.
        Kind::Controllers if fault.what.contains("kube-root-ca.crt") && spec.pods.is_empty() => {
            true
        }
        Kind::Controllers => {
            // The probe names the kinds of objects on which nothing acts.
            let mut kinds =
                fault.what.split([' ', ',']).filter(|word| word.starts_with(char::is_uppercase));
            kinds.any(|kind| match kind.trim_end_matches('s') {
                "ServiceAccount" => {
                    message.contains("service account") || spec.name.contains("[sig-apps]")
                }
                "EndpointSlice" => spec.services.iter().any(|service| service.endpoints == 0),
                "DaemonSet" => ["Daemon set", "DaemonSet", "ControllerRevision"]
                    .iter()
                    .any(|part| spec.name.contains(part)),
                kind => spec.name.contains(kind),
            })
        }
        Kind::Readiness => is_unready(),
        _ => fault.follow_kinds.contains(&Kind::Readiness) && is_unready(),
    }
}

pub(super) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

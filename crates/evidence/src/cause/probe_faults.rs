//! Attributes a spec's failure to a fault found by a probe: a set of test pods that check the cluster's networking,
//! DNS, admission, and controllers.

use multibeam_text::capitalize_first;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use multibeam_model::Timestamp;
use multibeam_probe::{Fault, FaultKind, ProbeDiagnosis};
use regex::Regex;

use super::{MatchStrength, ProvenCause, ReportedFailure, format_time_of_day};
use crate::record::{Evidence, FailedSpecEvidence, ObstacleKind};
use crate::{NANOS_PER_SECOND, compile_regex};

/// A probe that ends more than this many nanoseconds after a failure cannot explain the failure.
pub(super) const MAX_PROBE_DELAY: i64 = 240 * NANOS_PER_SECOND;

/// How many bytes at the end of a spec's log are searched for symptoms.
const LOG_TAIL_BYTES: usize = 3 << 10;

/// Patterns of failure messages, each with the faults that can cause it. The most specific comes first.
static SYMPTOMS: LazyLock<[(Regex, &[FaultKind]); 4]> = LazyLock::new(|| {
    use FaultKind::*;
    let kubelet = r"error dialing backend|:10250|unable to upgrade connection|Failed to open websocket|(?i:(?:failed|unable) to get logs)|error sending request|streaming protocol|resource=nodes, subresource";
    let proxy = r"unable to handle the request|error trying to reach service|failed calling webhook|conversion webhook for|webhook configuration to be ready|waiting for apiservice";
    let lookup = r"getaddrinfo|bad address|[Cc]ould not resolve host|no servers could be reached|name resolution|lookup \S+(?: on \S+)?: |Lookups using \S+ failed";
    let connect = r"service is not reachable|nc: connect|[Cc]onnection (?:timed out|refused)|Failed to connect|[Nn]o route to host|[Nn]etwork is unreachable|exit code (?:7|28)\b|connections failed|id not get expected responses|dial tcp";
    [
        (compile_regex(kubelet), &[KubeletAccess, Exec, Logs, Kubelet]),
        (compile_regex(proxy), &[ApiServerToPod]),
        (compile_regex(lookup), &[Dns, DnsResolver, DnsTcp, DnsDomain]),
        (compile_regex(connect), &[SameNode, AcrossNodes, Udp, Services, NodePorts]),
    ]
});

/// Matches the message or name of a spec that checks a pod's log.
static READS_LOGS: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(r"in container output| logs|log output|Kubelet when scheduling")
});

/// Matches the webhook, policy, or quota that rejected an object.
static REJECTING_POLICY: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(r#"webhook "[^"]+"|PodSecurity|quota: [\w.-]+|AdmissionPolicy '[^']+'"#)
});

/// Whether a message says that something could not be reached.
pub(super) fn is_about_network(message: &str) -> bool {
    SYMPTOMS.iter().any(|(pattern, _)| pattern.is_match(message))
}

/// The output of a spec just before it failed.
pub(super) fn end_of_log(failure: ReportedFailure<'_>) -> &str {
    &failure.log[failure.log.ceil_char_boundary(failure.log.len().saturating_sub(LOG_TAIL_BYTES))..]
}

pub(super) fn timestamp_from_millis(millis: u64) -> Timestamp {
    Timestamp(i64::try_from(millis).unwrap_or(0).saturating_mul(1_000_000))
}

/// The probe fault that best matches a failure. A fault also matches, more weakly, through the secondary faults that it
/// causes (`follows` and `follow_kinds`).
pub(super) fn find_cause(
    failure: ReportedFailure<'_>,
    timed_out: bool,
    spec: &FailedSpecEvidence,
    cluster: &Evidence,
) -> Option<ProvenCause> {
    // Search the log only if the message is a generic timeout or connection error.
    let log_tail = end_of_log(failure);
    let is_generic_failure = timed_out || is_about_network(failure.message);
    let shows = |pattern: &Regex| {
        pattern.is_match(failure.message) || is_generic_failure && pattern.is_match(log_tail)
    };
    let kinds_with_symptom = SYMPTOMS
        .iter()
        .find(|(pattern, _)| shows(pattern))
        .map_or(&[][..], |kinds_with_symptom| kinds_with_symptom.1);
    let match_strength = |fault: &Fault| {
        let has_symptom =
            |kind: &FaultKind| kinds_with_symptom.contains(kind) && can_affect(*kind, spec);
        let affects_spec_nodes = fault.kind == FaultKind::NodePorts || spec.is_within(&fault.nodes);
        if fault.is_minor || !affects_spec_nodes {
            None
        } else if has_symptom(&fault.kind)
            || shows_non_network_effect(fault, failure.message, timed_out, spec)
        {
            Some(MatchStrength::Symptom)
        } else if fault.follow_kinds.iter().any(has_symptom) {
            Some(MatchStrength::Consequence)
        } else {
            (is_generic_failure
                && fault.breaks_spec(&spec.name) == Some(true)
                && pods_have_started(spec))
            .then_some(MatchStrength::Dependency)
        }
    };
    let faults = faults_at_failure(&cluster.probes, spec.from, failure.at);
    let rated = faults.filter_map(|(at, fault)| Some((match_strength(fault)?, at, fault)));
    let (_, at, fault) =
        rated.min_by_key(|(strength, _, fault)| (Reverse(*strength), fault.kind))?;
    let consequences = if fault.follows.is_empty() {
        String::new()
    } else {
        format!(". Therefore also broken: {}", fault.follows.join("; "))
    };
    Some(ProvenCause {
        key: format!("{} {:?}", cluster.cluster, fault.kind),
        title: capitalize_first(&fault.what),
        advice: capitalize_first(&fault.advice) + ".",
        proof: format!(
            "probe of {} at {} UTC: {}{consequences}",
            cluster.cluster,
            format_time_of_day(at),
            fault.proof
        ),
        nodes: fault.nodes.clone(),
        is_probed: true,
    })
}

/// The faults that a cluster had when a spec failed, each with the time of its probe.
pub(super) fn faults_at_failure(
    probes: &[ProbeDiagnosis],
    spec_start: Timestamp,
    failed_at: Timestamp,
) -> impl Iterator<Item = (Timestamp, &Fault)> {
    let probe_time = |probe: &ProbeDiagnosis| timestamp_from_millis(probe.at);
    let before = probes.iter().rfind(|probe| probe_time(probe) <= failed_at);
    let after = probes.iter().find(|probe| probe_time(probe) > failed_at);
    // Ignore a fault that was found before the spec started, unless the next probe found it too, or there is no next
    // probe. It may have been fixed before the spec ran.
    let has_lasted = move |probe: &ProbeDiagnosis, fault: &Fault| {
        probe_time(probe) >= spec_start
            || after.is_none_or(|next| next.faults.iter().any(|later| later.kind == fault.kind))
    };
    let soon_after =
        after.filter(|probe| probe_time(probe).0.saturating_sub(failed_at.0) <= MAX_PROBE_DELAY);
    let candidates = before
        .into_iter()
        .chain(soon_after)
        .flat_map(|probe| probe.faults.iter().map(move |fault| (probe, fault)));
    candidates
        .filter(move |(probe, fault)| has_lasted(probe, fault))
        .map(move |(probe, fault)| (probe_time(probe), fault))
}

/// Whether a spec's pods and Services could be affected by this kind of fault.
fn can_affect(kind: FaultKind, spec: &FailedSpecEvidence) -> bool {
    let nodes: BTreeSet<&str> = spec.pods.iter().map(|pod| pod.node.as_str()).collect();
    let mut with_endpoints = spec.services.iter().filter(|service| service.endpoints > 0);
    match kind {
        FaultKind::SameNode => spec.pods.len() > nodes.len(),
        FaultKind::AcrossNodes => nodes.len() > 1,
        FaultKind::Udp => spec.name.to_lowercase().contains("udp"),
        FaultKind::Services => with_endpoints.next().is_some(),
        FaultKind::NodePorts => with_endpoints
            .any(|service| service.kind == "NodePort" || service.kind == "LoadBalancer"),
        _ => true,
    }
}

/// A spec whose pods never ran cannot have hit a network fault.
fn pods_have_started(spec: &FailedSpecEvidence) -> bool {
    spec.namespaces.is_empty() || spec.pods.iter().any(|pod| !pod.state.starts_with("Pending"))
}

/// Whether a spec shows the effect of a fault that is not in the network.
fn shows_non_network_effect(
    fault: &Fault,
    message: &str,
    timed_out: bool,
    spec: &FailedSpecEvidence,
) -> bool {
    let is_on_node = |node: &String| fault.nodes.is_empty() || fault.nodes.contains(node);
    let is_unready = || {
        spec.obstacles
            .iter()
            .any(|obstacle| obstacle.kind == ObstacleKind::NotReady && is_on_node(&obstacle.node))
    };
    match fault.kind {
        FaultKind::WebSockets => message.contains("websocket"),
        FaultKind::Admission => REJECTING_POLICY.find(&fault.proof).is_some_and(|policy| {
            let names_policy = |text: &str| text.contains(policy.as_str());
            names_policy(message)
                || timed_out && spec.obstacles.iter().any(|obstacle| names_policy(&obstacle.detail))
        }),
        // For a failed `kubectl exec`, some specs report only the exit status.
        FaultKind::KubeletAccess | FaultKind::Exec if message.starts_with("exit status") => {
            pods_have_started(spec)
        }
        FaultKind::KubeletAccess | FaultKind::Logs
            if READS_LOGS.is_match(message) || READS_LOGS.is_match(&spec.name) && timed_out =>
        {
            pods_have_started(spec)
        }
        // If the kubelet cannot reach a pod, its liveness probes fail too, and its containers restart. Exec probes do
        // not use the network.
        FaultKind::Readiness if message.contains("found restarts") => !spec.name.contains(" exec "),
        _ if !timed_out => false,
        FaultKind::Kubelet => {
            spec.pods.iter().any(|pod| pod.state.starts_with("Pending") && is_on_node(&pod.node))
        }
        // Every spec waits for this ConfigMap before it creates a pod.
        FaultKind::Controllers
            if fault.what.contains("kube-root-ca.crt") && spec.pods.is_empty() =>
        {
            true
        }
        FaultKind::Controllers => {
            // The fault's text names the object kinds that no controller reconciles.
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
        FaultKind::Readiness => is_unready(),
        _ => fault.follow_kinds.contains(&FaultKind::Readiness) && is_unready(),
    }
}

//! Finds the cause of a spec's failure in the evidence from its cluster.
//!
//! A fault that merely coincides with a failure is not its cause. The failure must match the fault: for example, the
//! spec timed out waiting for the blocked pod, or it used a node on which the probe (test pods that check the cluster)
//! found a network fault.

mod abnormal;
mod probe_faults;
mod requirements;
mod suspected;

use std::sync::LazyLock;

use multibeam_model::Timestamp;
use multibeam_model::spec_text::is_disruptive;
use multibeam_probe::needs::{Checkup, NEEDS, Need, OWN_PODS_NEED_ID, UnmetNeed};
use multibeam_probe::suspicion::Suspicions;
use regex::Regex;

pub use abnormal::{errors_in_output, held_object, list_abnormalities};

pub(crate) use crate::failure_patterns::{
    ADMISSION_REJECTION_PATTERN, ADMISSION_SPEC_PATTERN, TIMEOUT_MESSAGE,
};
use crate::record::{Evidence, FailedSpecEvidence, IncidentKind, Obstacle, ObstacleKind as Kind};
use crate::signs::{self, FailureSignature, PrintedEvent};
use crate::titles::{self, TitleAndAdvice};
use crate::{NANOS_PER_SECOND, compile_regex};

/// How many rejections a spec's log must show if its failure message shows none.
const MIN_REJECTIONS: usize = 5;

static ADMISSION_REJECTION: LazyLock<Regex> =
    LazyLock::new(|| compile_regex(ADMISSION_REJECTION_PATTERN));
static ADMISSION_SPEC: LazyLock<Regex> = LazyLock::new(|| compile_regex(ADMISSION_SPEC_PATTERN));

/// Matches the names of specs that fill, taint, or stop nodes on purpose.
static STRAINS_NODES: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(r"\[sig-scheduling\]|\[Disruptive\]|ResourceQuota|Eviction|Taint|evicted")
});

/// How well a failure fits a fault, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MatchStrength {
    /// The spec depends on the broken feature, or timed out while the fault lasted.
    Dependency,
    /// The failure shows the symptom of a secondary problem that the fault causes.
    Consequence,
    /// The failure shows the symptom of the fault.
    Symptom,
    /// The failure shows the symptom of a root cause, which would otherwise be mistaken for another fault.
    RootCause,
}

/// The failure as the spec's report describes it.
#[derive(Clone, Copy, Debug)]
pub struct ReportedFailure<'a> {
    /// The message of the failure.
    pub message: &'a str,
    /// What the spec printed before it failed.
    pub log: &'a str,
    /// When the spec failed.
    pub at: Timestamp,
}

/// A cause with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProvenCause {
    /// A key that all failures with this cause share.
    pub key: String,
    /// A headline for the fault.
    pub title: String,
    /// How to fix the fault.
    pub advice: String,
    /// The observation that shows the fault.
    pub proof: String,
    /// The affected nodes; empty if the fault is not specific to any.
    pub nodes: Vec<String>,
    /// Whether the probe has proved the fault.
    pub is_probed: bool,
}

/// Everything that workers observed about a failed spec and its cluster, including after the failure.
#[derive(Clone, Copy, Debug)]
pub struct FailureObservations<'a> {
    /// The spec's own objects.
    pub spec: &'a FailedSpecEvidence,
    /// Its cluster, over the whole run.
    pub cluster: &'a Evidence,
    /// The unmet requirements that the spec's own objects show.
    pub unmet: &'a [UnmetNeed],
    /// The results of the cluster's requirement checks, oldest first.
    pub requirement_checks: &'a [Checkup],
    /// The faults that the last probe still suspected. Earlier suspicions are left out, because a check that has since
    /// passed may only have been slow.
    pub suspected_faults: Option<&'a Suspicions>,
}

/// The cause of the named spec's failure. Only this function ranks the sources of evidence: known patterns in messages
/// and events, obstacles (reasons why objects are stuck), unmet cluster requirements, and probe results.
pub fn explain_failure(
    spec_name: &str,
    failure: ReportedFailure<'_>,
    events: &[PrintedEvent<'_>],
    observed: Option<FailureObservations<'_>>,
    is_kubernetes: bool,
) -> Option<ProvenCause> {
    if observed.is_some_and(|observed| may_be_crowded_out_by_probe(failure, observed)) {
        return None;
    }
    // Watched objects are more informative than the events that the spec printed.
    let is_watched = observed.is_some_and(|observed| !observed.spec.namespaces.is_empty());
    let signature =
        signs::find_signature(spec_name, failure.message, if is_watched { &[] } else { events });
    if is_kubernetes
        && is_disruptive(spec_name)
        && signature.is_some_and(FailureSignature::is_control_plane_outage)
    {
        return None;
    }
    let cause_from_message = signature
        .map(|signature| cause_with_title((signature.title, signature.advice), String::new(), ""));
    if signature.is_some_and(FailureSignature::is_control_plane_outage) {
        return cause_from_message;
    }
    let Some(observed) = observed else { return cause_from_message };
    let applies = |unmet: &UnmetNeed| {
        is_kubernetes || unmet.need().is_some_and(|requirement| !requirement.kubernetes_only)
    };
    let unmet = observed.unmet.iter().cloned().chain(unmet_in_log(failure.log, observed.spec));
    let unmet: Vec<UnmetNeed> = unmet.filter(applies).collect();
    let observed = FailureObservations { unmet: &unmet, ..observed };
    // A cause that the failure message states takes precedence over an unmet requirement, unless the failure shows that
    // requirement's symptom.
    let min_strength =
        if signature.is_some() { MatchStrength::Symptom } else { MatchStrength::Dependency };
    requirements::find_cause(failure, observed, MatchStrength::RootCause)
        .or_else(|| find_infrastructure_cause(failure, observed.spec, observed.cluster))
        .or_else(|| requirements::find_cause(failure, observed, min_strength))
        .or(cause_from_message)
        .or_else(|| repeated_rejection(spec_name, failure))
        .or_else(|| vanished_pod(failure, observed.spec))
        .or_else(|| suspected::find_likely_cause(failure, observed))
}

/// Which checks of a probe could explain a failure. The second includes the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProbeScope {
    /// Those of the network, the kubelets, and admission.
    Network,
    /// Also those of the other requirements of specs.
    All,
}

/// The checks whose findings [`explain_failure`] could match with this failure. `None` if there are none.
pub fn probe_scope(spec_name: &str, message: &str, has_pods: bool) -> Option<ProbeScope> {
    let could_explain = |need: &Need| {
        !need.check_steps.is_empty()
            && (need.specs.is_match(spec_name) || need.symptom.is_match(message))
            && !need.exempt_specs.is_match(spec_name)
    };
    // With these messages, the symptoms are also looked for in the spec's log.
    let is_generic = TIMEOUT_MESSAGE.is_match(message) || message.contains("failed with status");
    if is_generic || NEEDS.iter().any(could_explain) {
        Some(ProbeScope::All)
    } else if has_pods
        || probe_faults::is_about_network(message)
        || ADMISSION_REJECTION.is_match(message)
    {
        Some(ProbeScope::Network)
    } else {
        None
    }
}

/// Whether the spec lacked pod capacity while a probe's pods used some.
fn may_be_crowded_out_by_probe(
    failure: ReportedFailure<'_>,
    observed: FailureObservations<'_>,
) -> bool {
    let obstacles = observed.spec.obstacles.iter().map(|obstacle| obstacle.detail.as_str());
    let proofs = observed.unmet.iter().map(|unmet| unmet.proof.as_str());
    let mut messages = obstacles.chain(proofs).chain([failure.message]);
    observed.unmet.iter().any(|unmet| unmet.need_id == OWN_PODS_NEED_ID)
        && messages.any(|text| text.contains("OutOfpods") || text.contains("Too many pods"))
}

/// Finds an unmet requirement in a failed container's output, which Kubernetes' suite copies into its log before it
/// deletes the pod.
fn unmet_in_log(log: &str, spec: &FailedSpecEvidence) -> Option<UnmetNeed> {
    static CONTAINER_OUTPUT: LazyLock<Regex> = LazyLock::new(|| {
        compile_regex(r#"Output of node \S+ pod "([^"]+)" container \S+ ((?:.+\n)*)"#)
    });
    CONTAINER_OUTPUT.captures_iter(log).find_map(|captures| {
        let pod = spec.pods.iter().find(|pod| pod.name == captures[1])?;
        crate::objects::unmet_requirement_in_output(pod, &captures[2])
    })
}

/// Finds a pod that existed, and that the spec then reported as not found. Something else must have deleted it: a
/// conformance spec would not fail because of a pod that it deleted itself.
fn vanished_pod(failure: ReportedFailure<'_>, spec: &FailedSpecEvidence) -> Option<ProvenCause> {
    let is_not_found = |name| failure.message.contains(&format!("pods \"{name}\" not found"));
    let pod = spec.pods.iter().find(|pod| is_not_found(&pod.name))?;
    let proof = format!("pod {} was there ({}), and then gone", pod.name, pod.state);
    // The same "not found" message also comes from a kubelet that does not know the pod, and from a kubectl that talks
    // to another cluster.
    let was_deleted =
        !probe_faults::is_about_network(failure.message) && !failure.message.contains("kubectl");
    (was_deleted && spec.name.contains("[Conformance]") && !STRAINS_NODES.is_match(&spec.name))
        .then(|| cause_with_title(titles::PODS_DELETED, proof, ""))
}

/// Finds repeated admission rejections in the spec's log. If a spec retries until it times out, only its log shows the
/// reason, not its failure message.
fn repeated_rejection(name: &str, failure: ReportedFailure<'_>) -> Option<ProvenCause> {
    let mut rejections = failure.log.lines().filter(|line| ADMISSION_REJECTION.is_match(line));
    let is_repeated = rejections.nth(MIN_REJECTIONS - 1).is_some();
    (is_repeated && !is_admission_spec(name))
        .then(|| cause_with_title(titles::ADMISSION_REJECTED, String::new(), ""))
}

/// Finds a cause in pods, nodes, or the network. `cluster` has all evidence from the cluster, including after the
/// failure.
pub fn find_infrastructure_cause(
    failure: ReportedFailure<'_>,
    spec: &FailedSpecEvidence,
    cluster: &Evidence,
) -> Option<ProvenCause> {
    let timed_out = TIMEOUT_MESSAGE.is_match(failure.message);
    let may_be_unreachable = timed_out || probe_faults::is_about_network(failure.message);
    let lost_node = if may_be_unreachable { lost_node(failure, spec, cluster) } else { None };
    for obstacle in &spec.obstacles {
        let pod = obstacle.object.strip_prefix("pod ");
        let is_named = pod.is_some_and(|pod| failure.message.contains(&format!("\"{pod}\"")));
        let matches_failure =
            timed_out || is_named || may_be_unreachable && obstacle.kind == Kind::NodeNotReady;
        // A spec may delete its pods just before it says that it has failed.
        let lasted_until_failure =
            obstacle.until.0 >= failure.at.0.saturating_sub(10 * NANOS_PER_SECOND);
        if matches_failure
            && lasted_until_failure
            && let Some(title) = obstacle_title(obstacle, &spec.name)
        {
            // A node outage is a more useful cause than its effect on one pod.
            if lost_node.is_some() && matches!(obstacle.kind, Kind::NodeNotReady | Kind::NoKubelet)
            {
                return lost_node;
            }
            return Some(cause_with_title(title, obstacle.text(), &obstacle.node));
        }
    }
    lost_node.or_else(|| probe_faults::find_cause(failure, timed_out, spec, cluster))
}

/// A node that had a pod of the spec, and was not ready when the spec failed.
fn lost_node(
    failure: ReportedFailure<'_>,
    spec: &FailedSpecEvidence,
    cluster: &Evidence,
) -> Option<ProvenCause> {
    let window_start = Timestamp(failure.at.0.saturating_sub(30 * NANOS_PER_SECOND)).max(spec.from);
    // Look past the failure too, because a node is marked NotReady only some time after it has stopped.
    let window_end = Timestamp(failure.at.0.saturating_add(30 * NANOS_PER_SECOND));
    let outage = cluster.incidents.iter().find(|incident| {
        incident.kind == IncidentKind::NodeNotReady
            && incident.is_during(window_start, window_end)
            && spec.pods.iter().any(|pod| pod.node == incident.node)
    })?;
    let proof = format!("{} UTC: {}", format_time_of_day(outage.from), outage.text());
    (!STRAINS_NODES.is_match(&spec.name))
        .then(|| cause_with_title(titles::NODES_NOT_READY, proof, &outage.node))
}

/// The title of the cluster fault that an obstacle (the reason why an object is stuck) indicates. `None` if it
/// indicates no fault, or if the named spec may provoke it on purpose, as specs named "should fail" or "Should fail"
/// do.
pub fn obstacle_title(obstacle: &Obstacle, spec: &str) -> Option<TitleAndAdvice> {
    let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| obstacle.detail.contains(phrase));
    Some(match obstacle.kind {
        Kind::NotReady | Kind::Other => return None,
        Kind::NodeNotReady | Kind::NoNode | Kind::Evicted if STRAINS_NODES.is_match(spec) => {
            return None;
        }
        Kind::Refused if is_admission_spec(spec) => return None,
        Kind::Refused if mentions(&["\" cannot create resource"]) => titles::CONTROLLER_RIGHTS,
        Kind::Refused if !ADMISSION_REJECTION.is_match(&obstacle.detail) => return None,
        Kind::Volume if spec.contains("hould fail") => return None,
        _ if mentions(&["no space left on device", "DiskPressure", "ephemeral-storage. "]) => {
            titles::NO_SPACE
        }
        Kind::Image if mentions(&["toomanyrequests", "429 Too Many Requests"]) => titles::THROTTLED,
        Kind::Image | Kind::Pulling => titles::IMAGE_PULL_FAILED,
        Kind::NodeNotReady => titles::NODES_NOT_READY,
        Kind::NoKubelet => titles::NO_KUBELET,
        Kind::NoScheduler => titles::NO_SCHEDULER,
        Kind::NoNode => titles::NO_NODE,
        Kind::Evicted => titles::EVICTED,
        Kind::Network => titles::NETWORK,
        Kind::Runtime => titles::RUNTIME,
        Kind::Volume => titles::VOLUMES,
        Kind::Refused => titles::ADMISSION_REJECTED,
    })
}

/// Whether the spec with this name sets up admission itself.
pub fn is_admission_spec(spec: &str) -> bool {
    ADMISSION_SPEC.is_match(spec)
}

fn cause_with_title((title, advice): TitleAndAdvice, proof: String, node: &str) -> ProvenCause {
    let nodes = if node.is_empty() { Vec::new() } else { vec![node.to_owned()] };
    ProvenCause {
        key: title.to_owned(),
        title: title.to_owned(),
        advice: advice.to_owned(),
        proof,
        nodes,
        is_probed: false,
    }
}

/// The time of day in UTC, such as `21:03:12`.
fn format_time_of_day(at: Timestamp) -> String {
    let seconds = (at.0 / NANOS_PER_SECOND).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

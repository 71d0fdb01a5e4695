//! Finds the cause of a failure in its evidence.
//!
//! Something that was wrong at the same time is not yet a cause. The failure has to fit it: the spec has waited in
//! vain for the pod that was held up, or has run into what the probe found broken, on a node that it used.

mod needed;
mod probed;
mod suspected;

use std::sync::LazyLock;

use multibeam_model::Timestamp;
use multibeam_model::spec_text::is_disruptive;
use multibeam_probe::needs::{Checkup, OWN_PODS, Unmet};
use multibeam_probe::suspicion::Suspicions;
use regex::Regex;

use crate::record::{Evidence, IncidentKind, Obstacle, ObstacleKind as Kind, Spec};
use crate::signs::{self, PrintedEvent, Sign};
use crate::titles::{self, Title};
use crate::{SECOND, pattern};

/// Finds in a message that a spec has timed out.
pub static WAITED: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)timed out|timeout|deadline|wait|gave up|pending|not (?:running|ready|available|started)|never became|failed to (?:start|run|become)",
    )
});

/// Finds that admission has refused an object, and who did.
pub const REFUSED: &str = r#"violates PodSecurity|admission webhook "[^"]+" denied the request|(?:exceeded|failed) quota|unable to validate against any|ValidatingAdmissionPolicy '[^']+' with binding"#;

/// Finds the names of specs that have objects refused on purpose, but not the message of a refusal.
pub const TESTS_ADMISSION: &str = r"(?:^|\] )(?:AdmissionWebhook|\w+AdmissionPolicy|ResourceQuota) [^']|should surface a failure condition";

/// How often the log of a spec has to show a refusal that its message does not.
const MIN_REFUSALS: usize = 5;

static REFUSAL: LazyLock<Regex> = LazyLock::new(|| pattern(REFUSED));
static ADMISSION_SPEC: LazyLock<Regex> = LazyLock::new(|| pattern(TESTS_ADMISSION));

/// Finds the names of specs that fill, taint, or stop nodes on purpose.
static STRAINS_NODES: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"\[sig-scheduling\]|\[Disruptive\]|ResourceQuota|Eviction|Taint|evicted")
});

/// How well a failure fits a fault, the weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The spec needs what is broken, or has timed out meanwhile.
    Needed,
    /// The failure shows the symptom of something that follows from the fault.
    Consequence,
    /// The failure shows the symptom of the fault.
    Shown,
    /// The failure shows a symptom that would be taken for another fault.
    Root,
}

/// What the report of a failed spec says.
#[derive(Clone, Copy, Debug)]
pub struct Failed<'a> {
    /// The message of the failure.
    pub message: &'a str,
    /// What the spec printed before it failed.
    pub log: &'a str,
    /// When the spec failed.
    pub at: Timestamp,
}

/// A cause with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proven {
    /// A key that all failures with this cause share.
    pub key: String,
    /// What is wrong.
    pub title: String,
    /// What to do.
    pub advice: String,
    /// The observation that shows the fault.
    pub proof: String,
    /// The nodes that have the fault; empty if it is not a matter of certain nodes.
    pub nodes: Vec<String>,
}

/// All that workers have seen of a failed spec and of its cluster, also after the failure.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Seen<'a> {
    pub spec: &'a Spec,
    pub cluster: &'a Evidence,
    /// What the spec's own objects show.
    pub unmet: &'a [Unmet],
    /// The checkups of the cluster, the oldest first.
    pub checkups: &'a [Checkup],
    /// What was still suspected of the cluster at the end. A check that has passed meanwhile may only have been slow.
    pub suspicions: Option<&'a Suspicions>,
}

/// The cause of the failure of the spec with this name, from all sources. This is the one place that ranks them.
#[doc(hidden)]
#[must_use]
pub fn explain(
    name: &str,
    failed: Failed<'_>,
    events: &[PrintedEvent<'_>],
    seen: Option<Seen<'_>>,
    is_kubernetes: bool,
) -> Option<Proven> {
    if seen.is_some_and(|seen| may_be_crowded_out_by_us(failed, seen)) {
        return None;
    }
    // The watch of a cluster says more than the events that the spec has printed.
    let is_watched = seen.is_some_and(|seen| !seen.spec.namespaces.is_empty());
    let sign = signs::find(name, failed.message, if is_watched { &[] } else { events });
    if is_kubernetes && is_disruptive(name) && sign.is_some_and(Sign::is_of_control_plane) {
        return None;
    }
    let stated = sign.map(|sign| proven((sign.title, sign.advice), String::new(), ""));
    let Some(seen) = seen.filter(|_| !sign.is_some_and(Sign::is_of_control_plane)) else {
        return stated;
    };
    let holds =
        |unmet: &Unmet| is_kubernetes || unmet.need().is_some_and(|need| !need.kubernetes_only);
    let unmet = seen.unmet.iter().cloned().chain(unmet_in_log(failed.log, seen.spec));
    let unmet: Vec<Unmet> = unmet.filter(holds).collect();
    let seen = Seen { unmet: &unmet, ..seen };
    // What the message states gives way only to a need whose symptom the failure shows.
    let least_fit = if sign.is_some() { Fit::Shown } else { Fit::Needed };
    needed::cause(failed, seen, Fit::Root)
        .or_else(|| cause(failed, seen.spec, seen.cluster))
        .or_else(|| needed::cause(failed, seen, least_fit))
        .or(stated)
        .or_else(|| repeated_refusal(name, failed))
        .or_else(|| vanished_pod(failed, seen.spec))
        .or_else(|| suspected::cause(failed, seen))
}

/// Whether a spec has lacked places for its pods while a probe had some.
fn may_be_crowded_out_by_us(failed: Failed<'_>, seen: Seen<'_>) -> bool {
    let obstacles = seen.spec.obstacles.iter().map(|obstacle| obstacle.detail.as_str());
    let proofs = seen.unmet.iter().map(|unmet| unmet.proof.as_str());
    let mut said = obstacles.chain(proofs).chain([failed.message]);
    seen.unmet.iter().any(|unmet| unmet.kind == OWN_PODS)
        && said.any(|text| text.contains("OutOfpods") || text.contains("Too many pods"))
}

/// What the output of a failed container shows. Kubernetes' suite copies it into its log before it deletes the pod.
fn unmet_in_log(log: &str, spec: &Spec) -> Option<Unmet> {
    static COPIED: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"Output of node \S+ pod "([^"]+)" container \S+ ((?:.+\n)*)"#));
    COPIED.captures_iter(log).find_map(|copied| {
        let pod = spec.pods.iter().find(|pod| pod.name == copied[1])?;
        crate::objects::unmet_in_output(pod, &copied[2])
    })
}

/// Finds a pod that the watch has seen, and that its spec then missed. Conformance specs do not miss the pods that they
/// have deleted themselves.
fn vanished_pod(failed: Failed<'_>, spec: &Spec) -> Option<Proven> {
    let is_missed = |name| failed.message.contains(&format!("pods \"{name}\" not found"));
    let pod = spec.pods.iter().find(|pod| is_missed(&pod.name))?;
    let proof = format!("pod {} was there ({}), and then gone", pod.name, pod.state);
    // A kubelet that does not know the pod, or a kubectl that asks another cluster, uses the same words.
    let is_gone = !probed::is_about_network(failed.message) && !failed.message.contains("kubectl");
    (is_gone && spec.name.contains("[Conformance]") && !STRAINS_NODES.is_match(&spec.name))
        .then(|| proven(titles::PODS_DELETED, proof, ""))
}

/// Finds refusals by admission in the log: a spec that tries again until it gives up has the reason only there.
fn repeated_refusal(name: &str, failed: Failed<'_>) -> Option<Proven> {
    let mut refusals = failed.log.lines().filter(|line| REFUSAL.is_match(line));
    let is_repeated = refusals.nth(MIN_REFUSALS - 1).is_some();
    (is_repeated && !tests_admission(name)).then(|| proven(titles::POLICIES, String::new(), ""))
}

/// The cause of a failure in pods, nodes, or the network. `cluster` has all that was seen of its cluster, also after
/// the failure.
#[must_use]
pub fn cause(failed: Failed<'_>, spec: &Spec, cluster: &Evidence) -> Option<Proven> {
    let has_waited = WAITED.is_match(failed.message);
    let is_cut_off = has_waited || probed::is_about_network(failed.message);
    let lost_node = lost_node(failed, spec, cluster).filter(|_| is_cut_off);
    for obstacle in &spec.obstacles {
        let pod = obstacle.object.strip_prefix("pod ");
        let is_named = pod.is_some_and(|pod| failed.message.contains(&format!("\"{pod}\"")));
        let fits = has_waited || is_named || is_cut_off && obstacle.kind == Kind::NodeNotReady;
        // A spec may delete its pods just before it says that it has failed.
        let has_lasted = obstacle.until.0 >= failed.at.0.saturating_sub(10 * SECOND);
        if fits
            && has_lasted
            && let Some(title) = title(obstacle, &spec.name)
        {
            // The loss of a node says more than what it did to one pod.
            if lost_node.is_some() && matches!(obstacle.kind, Kind::NodeNotReady | Kind::NoKubelet)
            {
                return lost_node;
            }
            return Some(proven(title, obstacle.text(), &obstacle.node));
        }
    }
    lost_node.or_else(|| probed::cause(failed, has_waited, spec, cluster))
}

/// A node that had a pod of the spec, and was not ready when the spec failed.
fn lost_node(failed: Failed<'_>, spec: &Spec, cluster: &Evidence) -> Option<Proven> {
    let lately = Timestamp(failed.at.0.saturating_sub(30 * SECOND)).max(spec.from);
    // A node is only marked some time after it has stopped.
    let soon = Timestamp(failed.at.0.saturating_add(30 * SECOND));
    let found = cluster.incidents.iter().find(|incident| {
        incident.kind == IncidentKind::NodeNotReady
            && incident.is_during(lately, soon)
            && spec.pods.iter().any(|pod| pod.node == incident.node)
    })?;
    let proof = format!("{} UTC: {}", clock(found.from), found.text());
    (!STRAINS_NODES.is_match(&spec.name)).then(|| proven(titles::NODES, proof, &found.node))
}

/// The cause that an obstacle is for a spec with this name, if it is one.
#[must_use]
pub fn title(obstacle: &Obstacle, spec: &str) -> Option<Title> {
    let says = |words: &[&str]| words.iter().any(|word| obstacle.detail.contains(word));
    Some(match obstacle.kind {
        Kind::NotReady | Kind::Other => return None,
        Kind::NodeNotReady | Kind::NoNode | Kind::Evicted if STRAINS_NODES.is_match(spec) => {
            return None;
        }
        Kind::Refused if tests_admission(spec) => return None,
        Kind::Refused if says(&["\" cannot create resource"]) => titles::CONTROLLER_RIGHTS,
        Kind::Refused if !REFUSAL.is_match(&obstacle.detail) => return None,
        Kind::Volume if spec.contains("hould fail") => return None,
        _ if says(&["no space left on device", "DiskPressure", "ephemeral-storage. "]) => {
            titles::NO_SPACE
        }
        Kind::Image if says(&["toomanyrequests", "429 Too Many Requests"]) => titles::THROTTLED,
        Kind::Image | Kind::Pulling => titles::IMAGES,
        Kind::NodeNotReady => titles::NODES,
        Kind::NoKubelet => titles::NO_KUBELET,
        Kind::NoScheduler => titles::NO_SCHEDULER,
        Kind::NoNode => titles::NO_NODE,
        Kind::Evicted => titles::EVICTED,
        Kind::Network => titles::NETWORK,
        Kind::Runtime => titles::RUNTIME,
        Kind::Volume => titles::VOLUMES,
        Kind::Refused => titles::POLICIES,
    })
}

/// Whether the spec with this name sets up admission itself.
#[doc(hidden)]
#[must_use]
pub fn tests_admission(spec: &str) -> bool {
    ADMISSION_SPEC.is_match(spec)
}

fn proven((title, advice): Title, proof: String, node: &str) -> Proven {
    let nodes = Vec::from_iter((!node.is_empty()).then(|| node.to_owned()));
    Proven {
        key: title.to_owned(),
        title: title.to_owned(),
        advice: advice.to_owned(),
        proof,
        nodes,
    }
}

/// The time of day in UTC, such as `21:03:12`.
fn clock(at: Timestamp) -> String {
    let seconds = (at.0 / SECOND).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

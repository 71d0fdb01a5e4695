//! Finds the cause of a failure in its evidence.
//!
//! Something that was wrong at the same time is not yet a cause. The failure has to fit it: the spec has waited in
//! vain for the pod that was held up, or has run into what the probe found broken, on a node that it used.

mod probed;

use std::sync::LazyLock;

use multibeam_model::Timestamp;
use regex::Regex;

use crate::record::{Evidence, IncidentKind, Obstacle, ObstacleKind as Kind, Spec};
use crate::titles::{self, Title};
use crate::{SECOND, pattern};

/// Finds in a message that a spec has waited in vain.
pub static WAITED: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)timed out|timeout|deadline|wait|gave up|pending|not (?:running|ready|available|started)|never became|failed to (?:start|run|become)",
    )
});

/// Finds that admission has refused an object, and who did.
pub const REFUSED: &str = r#"violates PodSecurity|admission webhook "[^"]+" denied the request|exceeded quota|ValidatingAdmissionPolicy '[^']+' with binding"#;

/// Finds the names of specs that have objects refused on purpose.
pub const TESTS_ADMISSION: &str =
    r"AdmissionWebhook|AdmissionPolicy|ResourceQuota|should surface a failure condition";

static ADMISSION: LazyLock<[Regex; 2]> = LazyLock::new(|| [REFUSED, TESTS_ADMISSION].map(pattern));

/// Finds the names of specs that fill, taint, or stop nodes on purpose.
static STRAINS_NODES: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"\[sig-scheduling\]|\[Disruptive\]|ResourceQuota|Eviction|Taint|evicted")
});

/// What the report of a failed spec says.
#[derive(Clone, Copy, Debug)]
pub struct Failed<'a> {
    /// Its message.
    pub message: &'a str,
    /// What it printed before it failed.
    pub log: &'a str,
    /// When it failed.
    pub at: Timestamp,
}

/// A cause with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proven {
    /// The same for all failures with this cause.
    pub key: String,
    /// What is wrong.
    pub title: String,
    /// What to do.
    pub advice: String,
    /// What shows it.
    pub proof: String,
    /// Where it is; empty if it is not a matter of certain nodes.
    pub nodes: Vec<String>,
}

/// The cause of a failure. `cluster` has all that was seen of its cluster, also after the failure.
#[must_use]
pub fn cause(failed: Failed<'_>, spec: &Spec, cluster: &Evidence) -> Option<Proven> {
    let has_waited = WAITED.is_match(failed.message);
    let is_cut_off = has_waited || probed::is_about_network(failed.message);
    let fits = |it: &&Obstacle| {
        let is_named = it
            .object
            .strip_prefix("pod ")
            .is_some_and(|pod| failed.message.contains(&format!("\"{pod}\"")));
        // A spec may delete its pods just before it says that it has failed.
        it.until.0 >= failed.at.0.saturating_sub(10 * SECOND)
            && (has_waited || is_named || is_cut_off && it.kind == Kind::NodeNotReady)
    };
    let held = spec.obstacles.iter().filter(fits).find_map(|it| Some((it, title(it, &spec.name)?)));
    let node = || {
        let mut all = cluster.incidents.iter().filter(|it| it.kind == IncidentKind::NodeNotReady);
        let lately = Timestamp(failed.at.0.saturating_sub(30 * SECOND)).max(spec.from);
        // A node is only marked some time after it has stopped.
        let soon = Timestamp(failed.at.0.saturating_add(30 * SECOND));
        let found = all.find(|it| {
            it.is_during(lately, soon) && spec.pods.iter().any(|pod| pod.node == it.node)
        });
        let found = found.filter(|_| is_cut_off && !STRAINS_NODES.is_match(&spec.name))?;
        Some(proven(
            titles::NODES,
            format!("{} UTC: {}", clock(found.from), found.text()),
            &found.node,
        ))
    };
    let held_up =
        |(obstacle, title): (&Obstacle, Title)| proven(title, obstacle.text(), &obstacle.node);
    match held {
        Some(held) if held.0.kind <= Kind::NoKubelet => node().or_else(|| Some(held_up(held))),
        Some(held) => Some(held_up(held)),
        None => node().or_else(|| probed::cause(failed, has_waited, spec, cluster)),
    }
}

/// The cause that an obstacle is for a spec with this name, if it is one.
#[must_use]
pub fn title(obstacle: &Obstacle, spec: &str) -> Option<Title> {
    let says = |words: &[&str]| words.iter().any(|word| obstacle.detail.contains(word));
    let [refused, tests_admission] = &*ADMISSION;
    Some(match obstacle.kind {
        Kind::NotReady | Kind::Other => return None,
        Kind::NodeNotReady | Kind::NoNode | Kind::Evicted if STRAINS_NODES.is_match(spec) => {
            return None;
        }
        Kind::Refused if !refused.is_match(&obstacle.detail) || tests_admission.is_match(spec) => {
            return None;
        }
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

/// `21:03:12`, in UTC.
fn clock(at: Timestamp) -> String {
    let seconds = (at.0 / SECOND).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

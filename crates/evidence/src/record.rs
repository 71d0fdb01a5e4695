//! `evidence.json`: what a worker has seen of a cluster, and of one failed spec.

use multibeam_model::Timestamp;
use multibeam_probe::ProbeDiagnosis;
use multibeam_probe::needs::{Checkup, UnmetNeed};
use multibeam_probe::suspicion::Suspicions;
use serde::{Deserialize, Serialize};

pub use crate::compat::record_names::*;

/// The version of the format.
pub const FORMAT: u32 = 1;

/// The folder below a target's results that has a folder for each failure.
pub const EVIDENCE_DIR: &str = "evidence";

/// The name of the summary in the folder of a failure.
pub const EVIDENCE_FILE: &str = "evidence.json";

/// What was seen of a cluster and of a failed spec: the content of [`EVIDENCE_FILE`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Evidence {
    /// The version of the file's format: see [`FORMAT`].
    pub format: u32,
    /// The name of the cluster.
    pub cluster: String,
    /// The failed spec, unless this is only about the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub spec: Option<Spec>,
    /// What went wrong with nodes and system pods.
    pub incidents: Vec<Incident>,
    /// The probes so far.
    pub probes: Vec<ProbeDiagnosis>,
}

/// The keys of the file that say which needs of specs were unmet.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequirementEvidence {
    /// What the failed spec's own objects and namespace show.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unmet: Vec<UnmetNeed>,
    /// The checkups of the cluster so far.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checkups: Vec<Checkup>,
    /// What a probe has suspected last, if one ever has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspicions: Option<Suspicions>,
}

/// All keys of the file.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct EvidenceFile {
    #[serde(flatten)]
    pub evidence: Evidence,
    #[serde(flatten)]
    pub needs: RequirementEvidence,
}

/// What a failed spec had in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Spec {
    /// The full text of the spec.
    pub name: String,
    /// When the spec began.
    pub from: Timestamp,
    /// When the spec ended.
    pub to: Timestamp,
    /// The spec's namespaces; none if the cluster could not be watched.
    pub namespaces: Vec<String>,
    /// The spec's pods, also those that it has deleted.
    pub pods: Vec<Pod>,
    /// The spec's Services.
    pub services: Vec<Service>,
    /// What held its pods up at the end.
    pub obstacles: Vec<Obstacle>,
    /// The other files in the folder of the failure.
    pub files: Vec<String>,
    /// What could not be collected, and why.
    pub gaps: Vec<String>,
}

/// A pod before its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pod {
    /// The name of the pod.
    pub name: String,
    /// The pod's node; empty if it has none.
    pub node: String,
    /// The pod's state in words, such as `Running, not ready, 2 restarts`.
    pub state: String,
}

/// A Service before its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The name of the Service.
    pub name: String,
    /// The type of the Service, such as `NodePort`.
    #[serde(rename = "type")]
    pub kind: String,
    /// How many of its endpoints were ready.
    pub endpoints: usize,
}

/// Something that has held up an object for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// What holds the object up.
    pub kind: ObstacleKind,
    /// The object, such as `pod web-0`.
    pub object: String,
    /// The object's node; empty if it has none.
    pub node: String,
    /// What the cluster says about the obstacle.
    pub detail: String,
    /// When the obstacle was last seen.
    pub until: Timestamp,
}

/// What holds up an object. Those that say most come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObstacleKind {
    /// The pod's node is not ready.
    NodeNotReady,
    /// The kubelet has not noticed the pod.
    NoKubelet,
    /// No scheduler has looked at the pod.
    NoScheduler,
    /// No node has room for the pod, or takes pods at all.
    NoNode,
    /// The kubelet has evicted or refused the pod.
    Evicted,
    /// The pod gets no network.
    Network,
    /// The runtime cannot make the pod's sandbox or containers.
    Runtime,
    /// An image cannot be pulled.
    Image,
    /// A volume cannot be mounted.
    Volume,
    /// An image is still being pulled.
    Pulling,
    /// The API server refuses the pods of a controller.
    Refused,
    /// The pod runs, and its readiness probe fails.
    NotReady,
    /// Anything else, and what specs bring about on purpose.
    #[serde(other)]
    Other,
}

/// Something that went wrong with a node or a system pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// What went wrong.
    pub kind: IncidentKind,
    /// The node.
    pub node: String,
    /// The pod in kube-system; empty for a node.
    pub pod: String,
    /// When the incident was noticed.
    pub from: Timestamp,
    /// When the incident was over, if it was. A restart takes no time.
    pub to: Option<Timestamp>,
    /// What the cluster said.
    pub detail: String,
}

/// What went wrong with a node or a system pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IncidentKind {
    /// A node was not ready.
    NodeNotReady,
    /// A system pod was not ready.
    PodNotReady,
    /// A container of a system pod was restarted.
    Restart,
}

/// Why a file is not evidence that can be used.
#[derive(Debug, thiserror::Error)]
pub enum EvidenceReadError {
    /// The file is damaged.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// A newer version has written the file.
    #[error("it has format {0}, expected {FORMAT}")]
    Format(u32),
}

// === impl EvidenceFile ===

impl EvidenceFile {
    /// Reads the file.
    ///
    /// # Errors
    /// If it is damaged, or has another format.
    pub fn read(json: &[u8]) -> Result<Self, EvidenceReadError> {
        Ok(Self { evidence: Evidence::read(json)?, needs: serde_json::from_slice(json)? })
    }
}

// === impl Evidence ===

impl Evidence {
    /// Reads the file.
    ///
    /// # Errors
    /// If it is damaged, or has another format.
    pub fn read(json: &[u8]) -> Result<Self, EvidenceReadError> {
        let evidence: Self = serde_json::from_slice(json)?;
        if evidence.format == FORMAT {
            Ok(evidence)
        } else {
            Err(EvidenceReadError::Format(evidence.format))
        }
    }

    /// Adds what was seen of the same cluster at another time, or by another worker.
    pub fn add(&mut self, other: &Self) {
        for incident in &other.incidents {
            // Two workers notice the same thing at slightly different times.
            let is_same = |existing: &&mut Incident| {
                (existing.kind, &existing.node, &existing.pod)
                    == (incident.kind, &incident.node, &incident.pod)
                    && existing.from.0.abs_diff(incident.from.0) < 2_000_000_000
            };
            match self.incidents.iter_mut().find(is_same) {
                Some(existing) => existing.to = existing.to.or(incident.to),
                None => self.incidents.push(incident.clone()),
            }
        }
        self.incidents.sort_by_key(|incident| incident.from);
        self.probes.extend(other.probes.iter().cloned());
        self.probes.sort_by_key(|probe| probe.at);
        self.probes.dedup_by_key(|probe| probe.at);
    }
}

// === impl Obstacle ===

impl Obstacle {
    /// The obstacle in words, such as `pod web-0 on west-1: cannot pull kitten:1.8`.
    #[must_use]
    pub fn text(&self) -> String {
        let on = if self.node.is_empty() { "" } else { " on " };
        format!("{}{on}{}: {}", self.object, self.node, self.detail)
    }
}

// === impl Incident ===

impl Incident {
    /// Whether a part of the incident falls between two times.
    #[must_use]
    pub fn is_during(&self, from: Timestamp, to: Timestamp) -> bool {
        self.from <= to && self.to.is_none_or(|end| end >= from)
    }

    /// The incident in words, such as `node west-1 was not ready (Kubelet stopped posting node status.)`.
    #[must_use]
    pub fn text(&self) -> String {
        let Self { node, pod, detail, .. } = self;
        let on = if node.is_empty() { "" } else { " on " };
        let summary = match self.kind {
            IncidentKind::NodeNotReady => format!("node {node} was not ready"),
            IncidentKind::PodNotReady => format!("system pod {pod}{on}{node} was not ready"),
            IncidentKind::Restart => format!("system pod {pod}{on}{node} restarted"),
        };
        if detail.is_empty() { summary } else { format!("{summary} ({detail})") }
    }
}

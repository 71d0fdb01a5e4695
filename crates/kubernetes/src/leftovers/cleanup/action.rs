//! The actions that remove a suite's leftovers from a cluster, and their reasons.

use std::fmt;

use kube::api::{ApiResource, DynamicObject};
use kube::{Api, Client};
use serde::{Deserialize, Serialize};

use super::state::Taint;
use crate::leftovers::mark::SuiteMark;

/// The kind of object or node property that an action changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeftoverKind {
    /// A namespace.
    Namespace,
    /// A ValidatingWebhookConfiguration.
    ValidatingWebhook,
    /// A MutatingWebhookConfiguration.
    MutatingWebhook,
    /// An APIService.
    ApiService,
    /// A CustomResourceDefinition.
    CustomResource,
    /// A label of a node.
    NodeLabel,
    /// A taint of a node.
    NodeTaint,
    /// The cordon of a node.
    NodeCordon,
    /// An extended resource that a spec gave to a node.
    NodeResource,
    /// Any other object outside of the suite's namespaces. Its display name includes its kind.
    Other,
}

impl fmt::Display for LeftoverKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Namespace => "namespace",
            Self::ValidatingWebhook => "validating webhook configuration",
            Self::MutatingWebhook => "mutating webhook configuration",
            Self::ApiService => "API service",
            Self::CustomResource => "custom resource definition",
            Self::NodeLabel => "node label",
            Self::NodeTaint => "node taint",
            Self::NodeCordon => "node cordon",
            Self::NodeResource => "extended resource",
            Self::Other => "object",
        })
    }
}

/// The proof that an object or a change of a node is a leftover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeftoverEvidence {
    /// The killed suite process with this id created the leftover.
    MadeBy(SuiteMark),
    /// The leftover has an `e2e-run` label with this value, which is the id of a killed suite process.
    E2eRun(String),
    /// The leftover did not exist when the run started, and no suite process is running that could still need it.
    NewAndAlone,
    /// `multibeam clean` attributed the leftover to an earlier run. The text describes the evidence.
    Leftover(String),
}

impl fmt::Display for LeftoverEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MadeBy(mark) => write!(f, "made by the killed process {mark}"),
            Self::E2eRun(id) => write!(f, "labelled e2e-run={id}, the id of a killed process"),
            Self::NewAndAlone => {
                f.write_str("new since the run began, and no suite process is running")
            }
            Self::Leftover(proof) => f.write_str(proof),
        }
    }
}

/// One change that a clean-up makes in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Delete an object, if it still has this UID.
    Delete {
        /// A namespace, webhook configuration, APIService, or CustomResourceDefinition.
        kind: LeftoverKind,
        /// The object's name.
        name: String,
        /// The object's UID.
        uid: String,
    },
    /// Give a node's label its old value, or remove it.
    RestoreLabel {
        /// The node.
        node: String,
        /// The label.
        key: String,
        /// The label's value when the run started; `None` if the node did not have it.
        value: Option<String>,
    },
    /// Remove a taint from a node.
    RemoveTaint {
        /// The node.
        node: String,
        /// The taint.
        taint: Taint,
    },
    /// Delete an object of any other kind, if it still has this UID.
    DeleteOther {
        /// The object's kind and namespace.
        place: Collection,
        /// The object's name.
        name: String,
        /// The object's UID.
        uid: String,
    },
    /// Remove an extended resource from a node.
    RemoveResource {
        /// The node.
        node: String,
        /// The resource, such as `example.com/fakecpu`.
        key: String,
    },
    /// Make a node schedulable again.
    Uncordon {
        /// The node.
        node: String,
    },
}

impl Action {
    /// The kind of object or node property that the action changes.
    pub fn kind(&self) -> LeftoverKind {
        match self {
            Self::Delete { kind, .. } => *kind,
            Self::RestoreLabel { .. } => LeftoverKind::NodeLabel,
            Self::RemoveTaint { .. } => LeftoverKind::NodeTaint,
            Self::Uncordon { .. } => LeftoverKind::NodeCordon,
            Self::DeleteOther { .. } => LeftoverKind::Other,
            Self::RemoveResource { .. } => LeftoverKind::NodeResource,
        }
    }

    /// The display name of the action's target: an object's name, or a node and key.
    pub fn name(&self) -> String {
        match self {
            Self::Delete { name, .. } => name.clone(),
            Self::RestoreLabel { node, key, .. } | Self::RemoveResource { node, key } => {
                format!("{node} {key}")
            }
            Self::DeleteOther { place: collection, name, .. } => {
                collection.object_display_name(name)
            }
            Self::RemoveTaint { node, taint } => {
                format!("{node} {}={}:{}", taint.key, taint.value, taint.effect)
            }
            Self::Uncordon { node } => node.clone(),
        }
    }
}

/// An action and its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CleanupStep {
    /// The change to make.
    pub action: Action,
    /// The reason for the action.
    pub why: LeftoverEvidence,
}

/// A collection of API objects: their kind and, for a namespaced kind, their namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collection {
    /// The kind.
    pub kind: ApiResource,
    /// The namespace.
    pub namespace: Option<&'static str>,
}

impl Collection {
    pub(super) fn api(&self, client: Client) -> Api<DynamicObject> {
        match self.namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &self.kind),
            None => Api::all_with(client, &self.kind),
        }
    }

    /// The display name of an object in this collection.
    pub(crate) fn object_display_name(&self, name: &str) -> String {
        match self.namespace {
            Some(namespace) => format!("{} {namespace}/{name}", self.kind.kind),
            None => format!("{} {name}", self.kind.kind),
        }
    }
}

//! The run file's `clusters` key: the clusters that a target runs on. Each cluster has workers, and each worker starts
//! several suite processes.

use multibeam_document::diagnostic::DiagnosticSink;
use multibeam_document::table::{AUTO, Object, Ty, optional, required};
use multibeam_document::yaml::Node;
use serde::{Deserialize, Serialize};

use super::{read_template, read_u32};
use crate::bounds::MAX_CLUSTERS;
use crate::template::{ReferenceScope, Template};

/// The default number of suite processes per worker. Kubernetes' own parallel jobs use at least as many. Four
/// `e2e.test` processes need 1.4 GB of memory, about 340 MB each.
pub const DEFAULT_PROCESSES: u32 = 4;

/// Stands for `processes: auto`.
pub const AUTO_PROCESSES: u32 = 0;

/// Maximum number of processes per worker. That many copies of `e2e.test` need more than 64 GB of memory.
pub const MAX_PROCESSES: u32 = 256;

/// The default number of workers that `multibeam run` starts for each cluster. They all run on one host, where several
/// workers would be no faster than one.
pub(crate) const DEFAULT_WORKERS: u32 = 1;

/// Maximum number of workers that `multibeam run` itself can start for one cluster.
pub(crate) const MAX_WORKERS: u32 = 64;

pub(crate) const PROCESSES_TY: Ty = Ty::IntOrAuto { min: 1, max: MAX_PROCESSES as i64 };
pub(crate) const WORKERS_TY: Ty = Ty::Int { min: 1, max: MAX_WORKERS as i64 };

pub(crate) static CLUSTER: Object = Object {
    name: "a cluster",
    doc: "A cluster to run the target's specs on. All clusters of a target are interchangeable.",
    fields: &[
        required(
            "name",
            Ty::Text,
            "Name of the cluster. Workers on other hosts are started with this name.",
        ),
        optional(
            "kubeconfig",
            Ty::Text,
            "Path of the kubeconfig. Relative to the run file. Not needed if the suite uses no cluster, or if workers on other hosts bring their own.",
        ),
        optional("context", Ty::Text, "Context in the kubeconfig. Default: its current context."),
        optional(
            "count",
            Ty::Int { min: 1, max: MAX_CLUSTERS as i64 },
            "Number of clusters that this entry expands to. Their names must contain ${cluster.index}, which \
             starts at 1. Default 1.",
        ),
        optional(
            "processes",
            PROCESSES_TY,
            "Suite processes per worker, or auto. Default: the target's.",
        ),
        optional("workers", WORKERS_TY, "Workers that this machine starts. Default: the target's."),
    ],
    extra: None,
};

/// A cluster of a target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// The cluster's name, unique within its target. Targets that use the same name share the cluster.
    pub name: String,
    /// The kubeconfig's path as written; the caller resolves it relative to the run file. `None` if the suite uses no
    /// cluster, or if the workers have their own kubeconfig.
    pub kubeconfig: Option<String>,
    /// The kubeconfig context, or `None` for the current context.
    pub context: Option<String>,
    /// Workers that `multibeam run` itself starts.
    pub workers: u32,
    /// Suite processes per worker, or [`AUTO_PROCESSES`].
    pub processes: u32,
}

/// An entry of `clusters` as written.
#[derive(Debug, Clone)]
pub(crate) struct RawCluster {
    pub(crate) name: Option<Template>,
    pub(crate) kubeconfig: Option<Template>,
    pub(crate) context: Option<Template>,
    pub(crate) count: u32,
    pub(crate) processes: Option<u32>,
    pub(crate) workers: Option<u32>,
    /// Whether there is a `kubeconfig` key, even if its value is invalid.
    pub(crate) has_kubeconfig_key: bool,
}

impl RawCluster {
    /// All string values of the entry.
    pub(crate) fn templates(&self) -> impl Iterator<Item = &Template> {
        [&self.name, &self.kubeconfig, &self.context].into_iter().flatten()
    }
}

/// Reads the `processes` of a mapping.
pub(crate) fn read_processes(node: &Node) -> Option<u32> {
    let is_auto = node.get("processes")?.string() == Some(AUTO);
    if is_auto { Some(AUTO_PROCESSES) } else { read_u32(node, "processes") }
}

/// Reads one entry of `clusters`.
pub(crate) fn read(node: &Node, sink: &mut DiagnosticSink<'_>) -> RawCluster {
    RawCluster {
        name: read_template(node, "name", ReferenceScope::Cluster, sink),
        kubeconfig: read_template(node, "kubeconfig", ReferenceScope::Cluster, sink),
        context: read_template(node, "context", ReferenceScope::Cluster, sink),
        count: read_u32(node, "count").unwrap_or(1).clamp(1, MAX_CLUSTERS as u32),
        processes: read_processes(node),
        workers: read_u32(node, "workers"),
        has_kubeconfig_key: node.get("kubeconfig").is_some(),
    }
}

//! The run file's `targets` key: the systems under test, each with its clusters.

use std::collections::BTreeMap;

use multibeam_document::diagnostic::DiagnosticSink;
use multibeam_document::table::{Object, Ty, optional, required};
use multibeam_document::yaml::{Node, Span, Spanned};
use serde::{Deserialize, Serialize};

use super::also_skip::{self, RawSkip, SKIP_TY};
use super::cluster::{self, CLUSTER, Cluster, PROCESSES_TY, RawCluster, WORKERS_TY};
use super::matrix::{self, MATRIX, RawMatrix};
use super::suite::{self, RawSuite, SUITE, Suite};
use super::{LABEL_ENTRIES, read_template, read_template_map, read_u32};
use crate::template::{ReferenceScope, Template};

static CLUSTER_TY: Ty = Ty::Object(&CLUSTER);

static LABEL_MAP: Object = Object {
    name: "labels",
    doc: "Labels that distinguish a target, such as kubernetes, cni, or kube-proxy. Comparisons use labels to explain differences.",
    fields: &[],
    extra: Some(&LABEL_ENTRIES),
};

pub(crate) const LABELS_TY: Ty = Ty::Object(&LABEL_MAP);

pub(crate) static TARGET: Object = Object {
    name: "a target",
    doc: "One system under test, or many with a matrix. Each target produces one e2e.log and one junit_01.xml.",
    fields: &[
        required(
            "name",
            Ty::Text,
            "Name of the target, unique in the run. It also names the directory with its results. With a matrix, write for example \"v${matrix.kubernetes}-${matrix.cni}\".",
        ),
        optional(
            "labels",
            LABELS_TY,
            "Labels that distinguish the target, such as kubernetes: \"1.36\", cni: cilium, or kube-proxy: \
             ipvs. Comparisons use labels to explain differences. Every axis of the matrix is also a label.",
        ),
        optional(
            "matrix",
            Ty::Object(&MATRIX),
            "Axes with their values. Each combination becomes a target.",
        ),
        optional(
            "suite",
            Ty::Object(&SUITE),
            "Overrides the run's suite key by key, and env variable by variable.",
        ),
        optional(
            "alsoSkip",
            Ty::List { item: &SKIP_TY, min: 0 },
            "Skips that this target adds to those of its suite, each with a reason. Not allowed in a certified run.",
        ),
        optional(
            "processes",
            PROCESSES_TY,
            "Suite processes per worker, or auto. Default: the value in defaults.",
        ),
        optional(
            "workers",
            WORKERS_TY,
            "Workers that this machine starts for each cluster. Default: the value in defaults.",
        ),
        required(
            "clusters",
            Ty::List { item: &CLUSTER_TY, min: 1 },
            "The clusters that share the target's specs.",
        ),
    ],
    extra: None,
};

/// One system under test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Target {
    /// The target's name, unique in the run.
    pub name: String,
    /// The name of the target's directory. Unique in the run, even on file systems that ignore case.
    pub dir_name: String,
    /// The target's labels, including the run's default labels and the matrix row.
    pub labels: BTreeMap<String, String>,
    /// The target's suite.
    pub suite: Suite,
    /// The target's clusters, at least one.
    pub clusters: Vec<Cluster>,
    /// The target's matrix row; empty without a matrix.
    pub matrix: BTreeMap<String, String>,
}

/// An entry of `targets` as written.
#[derive(Debug, Clone)]
pub(crate) struct RawTarget {
    pub(crate) span: Span,
    pub(crate) name: Option<Template>,
    pub(crate) labels: Vec<(Spanned<String>, Template)>,
    pub(crate) matrix: Option<RawMatrix>,
    pub(crate) suite: RawSuite,
    pub(crate) also_skip: Vec<RawSkip>,
    pub(crate) processes: Option<u32>,
    pub(crate) workers: Option<u32>,
    pub(crate) clusters: Vec<RawCluster>,
    /// All of the entry's strings that contain a `$`, concatenated, including strings under unknown keys. This keeps a
    /// matrix axis from being reported as unused if it is referenced under a misspelled key.
    pub(crate) reference_text: String,
}

/// Reads one entry of `targets`.
pub(crate) fn read(node: &Node, sink: &mut DiagnosticSink<'_>) -> RawTarget {
    let clusters = node.get("clusters").map(Node::items).unwrap_or_default();
    RawTarget {
        span: node.entries().first().map_or(node.span, |e| e.key.span),
        name: read_template(node, "name", ReferenceScope::Target, sink),
        labels: read_template_map(node, "labels", sink),
        matrix: matrix::read(node, sink),
        suite: suite::read(node, sink),
        also_skip: also_skip::read(node, sink),
        processes: cluster::read_processes(node),
        workers: read_u32(node, "workers"),
        clusters: clusters.iter().map(|node| cluster::read(node, sink)).collect(),
        reference_text: collect_reference_text(node),
    }
}

fn collect_reference_text(node: &Node) -> String {
    let text = node.scalar().filter(|text| text.contains('$')).unwrap_or_default();
    let children = node.items().iter().chain(node.entries().iter().map(|entry| &entry.value));
    children
        .map(collect_reference_text)
        .fold(text.to_owned(), |joined, child_text| joined + &child_text)
}

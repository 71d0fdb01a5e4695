//! The run file's `concurrency` key: how many specs can run on a cluster at once.

use multibeam_document::diagnostic::DiagnosticSink;
use multibeam_document::table::{Object, Ty, optional, required};
use multibeam_document::yaml::Node;
use serde::{Deserialize, Serialize};

use super::cluster::{MAX_PROCESSES, MAX_WORKERS};
use super::{read_rule_match, read_u32};

const CONCURRENCY_LIMIT: Ty = Ty::Int { min: 1, max: (MAX_PROCESSES * MAX_WORKERS) as i64 };

static RULE: Object = Object {
    name: "a rule of concurrency",
    doc: "A concurrency limit for specs that match a tag.",
    fields: &[
        required(
            "match",
            Ty::Text,
            "Text in the full name of a spec, or one of its labels, such as \"[Feature:Volumes]\". It is not a regular expression.",
        ),
        required(
            "atOnce",
            CONCURRENCY_LIMIT,
            "Maximum number of matching specs that run concurrently on one cluster.",
        ),
    ],
    extra: None,
};

static RULE_TY: Ty = Ty::Object(&RULE);

pub(crate) static CONCURRENCY: Object = Object {
    name: "concurrency",
    doc: "Concurrency limits per cluster. Serial specs always run alone.",
    fields: &[
        optional(
            "perCluster",
            CONCURRENCY_LIMIT,
            "Maximum number of suite processes per cluster, even if its workers offer more. Default: as many \
             as they offer.",
        ),
        optional(
            "adaptive",
            Ty::Bool,
            "Whether to reduce the load on a cluster while its specs take far longer than expected or time out. Default false.",
        ),
        optional(
            "byTag",
            Ty::List { item: &RULE_TY, min: 0 },
            "Concurrency limits for specs that match a tag. All rules that match apply.",
        ),
    ],
    extra: None,
};

/// Concurrency limits per cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Concurrency {
    /// Maximum number of suite processes per cluster; `None` means as many as its workers offer.
    pub per_cluster: Option<u32>,
    /// Whether to give specs to fewer processes while a cluster is overloaded.
    pub adaptive: bool,
    /// Limits for specs with certain tags. A spec is subject to every rule that matches it.
    pub by_tag: Vec<ConcurrencyRule>,
}

/// A limit on how many matching specs run on one cluster at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConcurrencyRule {
    /// A part of the spec's full text, or one of its labels.
    #[serde(rename = "match")]
    pub matches: String,
    /// The limit, which is at least 1.
    pub at_once: u32,
}

/// Reads the `concurrency` of the run, if there is one.
pub(crate) fn read(run: &Node, sink: &mut DiagnosticSink<'_>) -> Concurrency {
    let Some(node) = run.get("concurrency") else {
        return Concurrency::default();
    };
    let mut by_tag = Vec::new();
    for rule in node.get("byTag").map(Node::items).unwrap_or_default() {
        let Some(at_once) = read_u32(rule, "atOnce") else { continue };
        let Some((_, pattern)) = read_rule_match(rule, "concurrency.perCluster", sink) else {
            continue;
        };
        by_tag.push(ConcurrencyRule { matches: pattern.to_owned(), at_once });
    }
    Concurrency {
        per_cluster: read_u32(node, "perCluster"),
        adaptive: node.get("adaptive").and_then(Node::boolean).unwrap_or(false),
        by_tag,
    }
}

//! The run file's `pods` key: runs the workers, which start the suite processes, as pods in the clusters under test.

use std::collections::BTreeMap;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::human::HumanDuration;
use multibeam_document::render::quote;
use multibeam_document::table::{Object, Ty, optional};
use multibeam_document::yaml::{Node, Span};
use multibeam_model::run::PodSpec;
use serde::{Deserialize, Serialize};

use super::{LABEL_ENTRIES, TEXT_TY, read_duration_or_size};

static NODE_SELECTOR: Object = Object {
    name: "nodeSelector",
    doc: "Node selector for the pods.",
    fields: &[],
    extra: Some(&LABEL_ENTRIES),
};

pub(crate) static PODS: Object = Object {
    name: "pods",
    doc: "Runs the workers as pods of the clusters, instead of on this machine. `{}` uses all defaults.",
    fields: &[
        optional(
            "image",
            Ty::Text,
            "Image with the suite. The default tag is the cluster's release.",
        )
        .with_default(|| format!("{:?}", PodSpec::default().image)),
        optional("suite", Ty::Text, "Path of the suite's binary in the image.")
            .with_default(|| format!("{:?}", PodSpec::default().suite)),
        optional(
            "namespace",
            Ty::Text,
            "An existing namespace, prepared with `multibeam init --example pods`. Default: a temporary \
             namespace for the run.",
        ),
        optional("nodeSelector", Ty::Object(&NODE_SELECTOR), "Node selector for the pods."),
        optional(
            "pullSecrets",
            Ty::List { item: &TEXT_TY, min: 0 },
            "Image pull secrets in the existing namespace.",
        ),
        optional("cpu", Ty::Scalar, "CPU request of each pod.")
            .with_default(|| PodSpec::default().cpu),
        optional("memory", Ty::Text, "Memory request of each pod.")
            .with_default(|| PodSpec::default().memory),
        optional(
            "program",
            Ty::Text,
            "Path of a multibeam binary for nodes with a different architecture. Default: the running binary.",
        ),
        optional(
            "patience",
            Ty::Duration {
                min: HumanDuration::from_secs(30),
                max: HumanDuration::from_secs(86_400),
            },
            "How long the pods wait for `multibeam run --resume` before they delete themselves.",
        )
        .with_default(|| HumanDuration(PodSpec::default().patience).to_string()),
    ],
    extra: None,
};

/// Settings for worker pods. The caller supplies defaults for unset values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pods {
    /// The image with the suite.
    pub image: Option<String>,
    /// The path of the suite's binary in the image.
    pub suite: Option<String>,
    /// An existing namespace to run in.
    pub namespace: Option<String>,
    /// The pods' node selector.
    pub node_selector: BTreeMap<String, String>,
    /// The image pull secrets.
    pub pull_secrets: Vec<String>,
    /// Each pod's CPU request.
    pub cpu: Option<String>,
    /// Each pod's memory request.
    pub memory: Option<String>,
    /// The path of the `multibeam` binary to run in the pods.
    pub program: Option<String>,
    /// How long the pods wait for the run to be resumed before they delete themselves.
    pub patience: Option<HumanDuration>,
}

/// Reads the `pods` key, if present.
pub(crate) fn read(run: &Node, sink: &mut DiagnosticSink<'_>) -> Option<Pods> {
    let node = run.get("pods")?;
    let mut text = |key: &str| {
        let value = node.get(key)?;
        let text = value.scalar()?.trim().to_owned();
        if text.is_empty() {
            let hint = "remove the key, or give it a value".to_owned();
            sink.error(Code::BadValue, value.span, format!("{key} is empty"), Some(hint));
        }
        Some(text)
    };
    let pods = Pods {
        image: text("image"),
        suite: text("suite"),
        namespace: text("namespace"),
        cpu: text("cpu"),
        memory: text("memory"),
        program: text("program"),
        patience: read_duration_or_size(node, "patience"),
        node_selector: read_node_selector(node),
        pull_secrets: node
            .get("pullSecrets")
            .map(Node::items)
            .unwrap_or_default()
            .iter()
            .filter_map(|item| item.string().map(str::to_owned))
            .collect(),
    };
    if let (Some(name), Some(setting)) = (&pods.namespace, node.get("namespace")) {
        check_namespace(name, setting.span, sink);
    }
    if pods.namespace.is_none()
        && let Some(setting) = node.get("pullSecrets")
    {
        let hint = "create a namespace with these secrets, and name it with pods.namespace";
        let message = "pullSecrets without namespace";
        sink.error(Code::BadValue, setting.span, message, Some(hint.to_owned()));
    }
    Some(pods)
}

fn read_node_selector(node: &Node) -> BTreeMap<String, String> {
    let entries = node.get("nodeSelector").map(Node::entries).unwrap_or_default();
    let label = |value: &Node| value.scalar().map(str::to_owned);
    entries
        .iter()
        .filter_map(|entry| Some((entry.key.value.clone(), label(&entry.value)?)))
        .collect()
}

fn check_namespace(name: &str, span: Span, sink: &mut DiagnosticSink<'_>) {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let valid = name.len() <= 63
        && name.starts_with(is_alphanumeric)
        && name.ends_with(is_alphanumeric)
        && name.chars().all(|c| is_alphanumeric(c) || c == '-');
    if !valid && !name.is_empty() {
        let message = format!("a namespace cannot be named {}", quote(name));
        let hint = "up to 63 lower-case letters, digits, and dashes, with no dash at either end";
        sink.error(Code::BadName, span, message, Some(hint.to_owned()));
    }
}

//! The run file's `plugins` key: plugins in Sonobuoy's format.

use std::collections::BTreeMap;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::human::HumanDuration;
use multibeam_document::table::{Object, Ty, optional, required};
use multibeam_document::yaml::{Node, Spanned};

use super::suite::ENV_ENTRIES;
use super::{read_duration_or_size, read_template_map};
use crate::template::Template;

/// How long a plugin may take.
pub const DEFAULT_PLUGIN_TIMEOUT: HumanDuration = HumanDuration::from_secs(6 * 3_600);

static ENV_MAP: Object = Object {
    name: "the env of a plugin",
    doc: "Environment variables for the plugin's containers. An empty value removes one.",
    fields: &[],
    extra: Some(&ENV_ENTRIES),
};

static PLUGIN: Object = Object {
    name: "a plugin",
    doc: "A plugin in Sonobuoy's format, or a directory of them.",
    fields: &[
        required(
            "path",
            Ty::Text,
            "The plugin's definition, or a directory with definitions that end in .yaml. Relative to the run file.",
        ),
        optional(
            "env",
            Ty::Object(&ENV_MAP),
            "Environment variables for the plugin's containers. An empty value removes one.",
        ),
        optional(
            "timeout",
            Ty::Duration {
                min: HumanDuration::from_secs(1),
                max: HumanDuration::from_secs(30 * 86_400),
            },
            "How long the plugin may take.",
        )
        .with_default(|| DEFAULT_PLUGIN_TIMEOUT.to_string()),
        optional(
            "namespace",
            Ty::Text,
            "An existing namespace, with the service account and the Secrets that the plugin needs. Default: \
             a temporary namespace for the run.",
        ),
        optional(
            "sidecarImage",
            Ty::Text,
            "An image with busybox, for the sidecar that collects the results. Default: Kubernetes' e2e \
             busybox image, from images.mirror if there is one.",
        ),
    ],
    extra: None,
};

pub(crate) static PLUGIN_TY: Ty = Ty::Object(&PLUGIN);

/// The plugins that a run file configures.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PluginList {
    /// The entries under `plugins`.
    pub entries: Vec<PluginEntry>,
    /// Whether only plugins run, because the file configures no suite.
    pub is_alone: bool,
}

/// An entry under `plugins`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PluginEntry {
    /// The path as written; the caller resolves it relative to the run file.
    pub path: String,
    /// The variables for each target, in the order of the targets.
    pub env: Vec<BTreeMap<String, String>>,
    /// The plugin's time limit.
    pub timeout: Option<HumanDuration>,
    /// An existing namespace to run in.
    pub namespace: Option<String>,
    /// An image with busybox, for the sidecar that collects the results.
    pub sidecar_image: Option<String>,
}

/// The variables of an entry as they are written.
pub(crate) type RawEnv = Vec<(Spanned<String>, Template)>;

/// Whether a run has plugins, and nothing that needs a suite.
pub(crate) fn are_alone(run: &Node, has_mode: bool) -> bool {
    let items = |key| run.get(key).map(Node::items).unwrap_or_default();
    let needs_suite = has_mode
        || run.get("certified").and_then(Node::boolean) == Some(true)
        || run.get("pods").is_some()
        || items("targets").iter().chain([run]).any(|node| node.get("suite").is_some());
    !items("plugins").is_empty() && !needs_suite
}

/// Reads the `plugins` of a run. Each entry's variables are returned separately, because they still contain `${...}`
/// references.
pub(crate) fn read(
    run: &Node,
    has_mode: bool,
    sink: &mut DiagnosticSink<'_>,
) -> (PluginList, Vec<RawEnv>) {
    let entry = |node: &Node| {
        let mut text = |key: &str| {
            let value = node.get(key)?;
            let text = value.string()?.to_owned();
            if text.trim().is_empty() {
                let hint = "give it a value".to_owned();
                sink.error(Code::BadValue, value.span, format!("{key} is empty"), Some(hint));
            }
            Some(text)
        };
        let entry = PluginEntry {
            path: text("path").unwrap_or_default(),
            env: Vec::new(),
            timeout: read_duration_or_size(node, "timeout"),
            namespace: text("namespace"),
            sidecar_image: text("sidecarImage"),
        };
        (entry, read_template_map(node, "env", sink))
    };
    let items = run.get("plugins").map(Node::items).unwrap_or_default();
    let (entries, env) = items.iter().map(entry).unzip();
    (PluginList { entries, is_alone: are_alone(run, has_mode) }, env)
}

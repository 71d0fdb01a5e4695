//! The run file's `alsoSkip` key: skip patterns, each with a reason, that one target adds to `suite.skip`.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::table::{Object, Ty, required};
use multibeam_document::yaml::{Node, Spanned};

use super::read_template;
use super::suite::RawSuite;
use crate::template::{ReferenceScope, Template};

static SKIP: Object = Object {
    name: "a skip",
    doc: "Specs that this target leaves out, and why.",
    fields: &[
        required("pattern", Ty::Text, "A Go regular expression, as in suite.skip."),
        required("reason", Ty::Text, "Why these specs do not run here. `multibeam grid` shows it."),
    ],
    extra: None,
};

pub(super) static SKIP_TY: Ty = Ty::Object(&SKIP);

/// An entry of `alsoSkip` as written.
#[derive(Debug, Clone)]
pub(crate) struct RawSkip {
    pub(crate) pattern: Template,
    pub(crate) reason: Template,
}

/// Reads the `alsoSkip` of a target.
pub(super) fn read(target: &Node, sink: &mut DiagnosticSink<'_>) -> Vec<RawSkip> {
    let entries = target.get("alsoSkip").map(Node::items).unwrap_or_default();
    let read = |node: &Node| {
        let [pattern, reason] =
            ["pattern", "reason"].map(|key| read_template(node, key, ReferenceScope::Target, sink));
        let is_blank = |value: &&Node| value.string().is_some_and(|text| text.trim().is_empty());
        if let Some(value) = node.get("reason").filter(is_blank) {
            let hint = "say why these specs do not run here".to_owned();
            sink.error(Code::BadValue, value.span, "reason is empty", Some(hint));
        }
        Some(RawSkip { pattern: pattern?, reason: reason? })
    };
    entries.iter().filter_map(read).collect()
}

impl RawSuite {
    /// Appends `skips` to `suite.skip`, so that they get the same validation.
    pub(crate) fn with_skips(mut self, skips: &[RawSkip]) -> Self {
        for RawSkip { pattern, .. } in skips {
            let list =
                self.skip.get_or_insert_with(|| Spanned { value: Vec::new(), span: pattern.span });
            // Those of flags stay last.
            let position = list.value.partition_point(|skip| skip.span.is_in_file());
            list.value.insert(position, pattern.clone());
        }
        self
    }
}

//! Checks the `${...}` references in a run file's target, and expands them within the size limits.

use std::collections::BTreeSet;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::render::quote;
use multibeam_document::suggest;
use multibeam_document::yaml::{Pos, Span};

use crate::bounds::{MAX_EXPANDED_BYTES, MAX_RESOLVED_BYTES};
use crate::settings::run::RawRun;
use crate::settings::suite::RawSuite;
use crate::settings::target::RawTarget;
use crate::template::{MatrixRow, Template};

/// Expands references, and counts the bytes of the result. Reports each error once, even if many matrix rows have it.
pub(crate) struct TemplateExpander<'s, 'l> {
    pub(super) sink: &'s mut DiagnosticSink<'l>,
    expanded_bytes: usize,
    is_over_limit: bool,
    reported: BTreeSet<(Pos, Code)>,
}

impl<'s, 'l> TemplateExpander<'s, 'l> {
    pub(super) fn new(sink: &'s mut DiagnosticSink<'l>) -> Self {
        TemplateExpander {
            sink,
            expanded_bytes: 0,
            is_over_limit: false,
            reported: BTreeSet::new(),
        }
    }

    /// Expands a template for one matrix row and one cluster index.
    pub(super) fn expand(
        &mut self,
        template: &Template,
        row: &MatrixRow,
        cluster_index: u32,
    ) -> String {
        if self.is_over_limit {
            return String::new();
        }
        // Checked before the string is built: a few hundred references to a long value are megabytes.
        let length = template.expanded_len(row);
        if length > MAX_EXPANDED_BYTES {
            self.is_over_limit = true;
            let message =
                format!("longer than {MAX_EXPANDED_BYTES} bytes with its references replaced");
            self.error_once(Code::TooLarge, template.span, message, None);
            return String::new();
        }
        self.expanded_bytes += length;
        if self.expanded_bytes > MAX_RESOLVED_BYTES {
            self.is_over_limit = true;
            let message =
                format!("all targets together have more than {MAX_RESOLVED_BYTES} bytes of text");
            self.error_once(Code::TooLarge, template.span, message, None);
        }
        template.expand(row, cluster_index)
    }

    /// Whether a limit on size was exceeded, so that there is no point in continuing.
    pub(super) fn is_over_limit(&self) -> bool {
        self.is_over_limit
    }

    /// Reports a warning that several rows of a matrix may have, but only for the first of them.
    pub(super) fn warn_once(
        &mut self,
        code: Code,
        span: Span,
        message: String,
        hint: Option<String>,
    ) {
        if !self.is_over_limit && self.reported.insert((span.start, code)) {
            self.sink.warning(code, span, message, hint);
        }
    }

    /// Reports an error that several rows of a matrix may have, but only for the first of them.
    pub(crate) fn error_once(
        &mut self,
        code: Code,
        span: Span,
        message: String,
        hint: Option<String>,
    ) {
        // After the size limit is exceeded, `expand` returns empty strings, so further errors would be spurious.
        let is_meaningful = !self.is_over_limit || code == Code::TooLarge;
        if is_meaningful && self.reported.insert((span.start, code)) {
            self.sink.error(code, span, message, hint);
        }
    }
}

/// Checks that every matrix axis that a target refers to exists, and that every axis is used. Returns whether all
/// references are valid.
pub(super) fn check_axis_references(
    raw: &RawRun,
    target: &RawTarget,
    suite: &RawSuite,
    expander: &mut TemplateExpander<'_, '_>,
) -> bool {
    let labels = raw.labels.iter().chain(&target.labels).map(|(_, value)| value);
    let clusters = target.clusters.iter().flat_map(|cluster| cluster.templates());
    let plugins = raw.plugin_env.iter().flatten().map(|(_, value)| value);
    let templates: Vec<&Template> = target
        .name
        .iter()
        .chain(labels)
        .chain(clusters)
        .chain(suite.templates())
        .chain(target.also_skip.iter().map(|skip| &skip.reason))
        .chain(plugins)
        .collect();
    let axes = target.matrix.as_ref().map(|matrix| matrix.axis_names()).unwrap_or_default();
    let mut is_valid = true;
    let mut used = BTreeSet::new();
    for axis in templates.iter().flat_map(|template| template.referenced_axes()) {
        used.insert(axis.value.as_str());
        if axes.contains(&axis.value.as_str()) {
            continue;
        }
        is_valid = false;
        // A reference that precedes the target is in a top-level section shared by all targets, so the message must say
        // which target lacks the axis.
        let is_in_shared_section = axis.span.start < target.span.start;
        let message_prefix = match (is_in_shared_section, target.matrix.is_some()) {
            (true, _) => format!("the target on line {} has no axis", target.span.start.line),
            (false, true) => "the matrix has no axis".to_owned(),
            (false, false) => "the target has no matrix, and so no axis".to_owned(),
        };
        let hint = match target.matrix {
            Some(_) => suggest::hint(&axis.value, &axes),
            None => Some("give the target a matrix, or write the value instead".to_owned()),
        };
        expander.sink.error(
            Code::BadReference,
            axis.span,
            format!("{message_prefix} {}", quote(&axis.value)),
            hint,
        );
    }
    // Report unused axes only if all references are valid and the target has a name. Otherwise the axis may be meant
    // for the misspelled reference or the missing name. A flag may have replaced the value that used it.
    if is_valid
        && target.name.is_some()
        && !raw.is_patched
        && !expander.sink.has_error(Code::BadReference)
    {
        for axis in target.matrix.iter().flat_map(|matrix| &matrix.axes) {
            let name = axis.name.value.as_str();
            // Also search the target's raw text, because a reference under a misspelled key is not in `templates`.
            let counts_as_used = used.contains(name) || !crate::name::is_axis_name(name);
            if !counts_as_used && !target.reference_text.contains(&format!("matrix.{name}}}")) {
                let message = format!("the axis {} is never used", quote(&axis.name.value));
                let hint = format!(
                    "use ${{matrix.{}}} in the name and in what it changes, or make it a label",
                    axis.name.value
                );
                expander.sink.error(Code::BadMatrix, axis.name.span, message, Some(hint));
            }
        }
    }
    is_valid
}

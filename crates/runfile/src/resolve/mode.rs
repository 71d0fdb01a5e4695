//! Applies the focus and skip of a `--mode` preset, such as `certified-conformance`, to a run file's `suite` settings.

use multibeam_document::diagnostic::Code;
use multibeam_document::yaml::Span;

use super::expand::TemplateExpander;
use crate::mode::Mode;
use crate::settings::suite::{RawSuite, Suite};

impl Mode {
    /// Sets the suite's filters to the mode's. Filters in the run file that differ from them are an error.
    pub(super) fn apply_filters(
        self,
        raw: &RawSuite,
        suite: &mut Suite,
        expander: &mut TemplateExpander<'_, '_>,
    ) {
        let check_patterns =
            |key,
             from_file: &[String],
             span,
             from_mode: &[String],
             expander: &mut TemplateExpander<'_, '_>| {
                if !from_file.is_empty() && from_file != from_mode {
                    self.report_conflict(key, span, expander);
                }
            };
        let focus = self.focus();
        let skip = self.skip();
        if let Some(from_file) = &raw.focus {
            check_patterns("suite.focus", &suite.focus, from_file.span, &focus, expander);
        }
        // For a certifying mode, the checks for certified runs already reject skips and names.
        if !self.certifies() {
            if let Some(from_file) = &raw.skip {
                check_patterns("suite.skip", &suite.skip, from_file.span, &skip, expander);
            }
            for (key, value) in raw.name_filters() {
                self.report_conflict(key, value.span, expander);
            }
        }
        if suite.label_filter.is_some()
            && let Some(from_file) = &raw.label_filter
        {
            self.report_conflict("suite.labelFilter", from_file.span, expander);
        }
        suite.focus = focus;
        suite.skip = skip;
    }

    fn report_conflict(self, key: &str, span: Span, expander: &mut TemplateExpander<'_, '_>) {
        let message = format!("{key} selects different specs than --mode {self}");
        let hint = format!("remove either {key} or --mode");
        expander.error_once(Code::ModeConflict, span, message, Some(hint));
    }
}

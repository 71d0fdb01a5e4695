//! Applies a mode to the suite of a target.

use multibeam_document::diagnostic::Code;
use multibeam_document::yaml::Span;

use super::scope::Writer;
use crate::mode::Mode;
use crate::settings::suite::{RawSuite, Suite};

impl Mode {
    /// Makes a target's suite select the specs of the mode. The file may select only the same ones itself.
    pub(super) fn apply(self, raw: &RawSuite, suite: &mut Suite, out: &mut Writer<'_, '_>) {
        let list = |key, written: &[String], span, own: &[String], out: &mut Writer<'_, '_>| {
            if !written.is_empty() && written != own {
                self.refuse(key, span, out);
            }
        };
        let (focus, skip) = (self.focus(), self.skip());
        if let Some(written) = &raw.focus {
            list("suite.focus", &suite.focus, written.span, &focus, out);
        }
        // In a certified run every skip is refused anyway.
        if let Some(written) = raw.skip.as_ref().filter(|_| !self.certifies()) {
            list("suite.skip", &suite.skip, written.span, &skip, out);
        }
        if let Some(written) = raw.label_filter.as_ref().filter(|_| suite.label_filter.is_some()) {
            self.refuse("suite.labelFilter", written.span, out);
        }
        (suite.focus, suite.skip) = (focus, skip);
    }

    fn refuse(self, key: &str, span: Span, out: &mut Writer<'_, '_>) {
        let message = format!("{key} selects different specs than --mode {self}");
        let hint = format!("remove either {key} or --mode");
        out.once(Code::ModeConflict, span, message, Some(hint));
    }
}

//! Keeps the released names of renamed methods working.

use std::borrow::Cow;

use crate::{RedactionError, SecretCleaner};

impl<'a> SecretCleaner<'a> {
    /// Whether there is no secret to look for.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.has_no_secrets()
    }
}

impl SecretCleaner<'_> {
    /// Redacts valid JSON of any shape.
    pub fn json<'j>(&self, json: &'j [u8]) -> Result<Cow<'j, [u8]>, RedactionError> {
        self.redact_json(json)
    }

    /// Redacts one of Multibeam's own JSON files, whose free text is already redacted. The values of `name` and `kind`
    /// stay unchanged, so that the file can still be matched to specs.
    #[must_use]
    pub fn record<'j>(&self, json: &'j [u8]) -> Cow<'j, [u8]> {
        self.redact_multibeam_json(json)
    }

    /// Redacts the report of a spec, or that of a suite with its specs.
    #[must_use]
    pub fn report<'j>(&self, json: &'j [u8]) -> Cow<'j, [u8]> {
        self.redact_ginkgo_report(json)
    }

    /// Redacts a file's name or path. A secret that is also an ordinary word is kept, because the match may be a
    /// coincidence.
    #[must_use]
    pub fn name(&self, name: &str) -> String {
        self.redact_file_name(name)
    }
}

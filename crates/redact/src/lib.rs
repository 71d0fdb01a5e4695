//! Redacts known secrets from reports and files, and preserves their structure. [`multibeam_model::secrets`] defines
//! secrets and finds them in text.
//!
//! JSON, YAML, and XML still parse afterwards. Archives and other binary files are never modified: they are copied
//! whole, or [omitted](RedactionError). This crate opens no file.

mod archive;
mod document;
mod file;
mod json;
mod masks;
mod report;
mod text;
mod xml;
mod yaml;

use std::io;

use multibeam_model::secrets::Redactor;

pub use self::masks::MaskedValues;

/// Redacts a [`Redactor`]'s secrets from reports and files.
#[derive(Clone, Copy, Debug)]
pub struct SecretCleaner<'a> {
    redactor: &'a Redactor,
    /// Whether a secret is overwritten with `x`, or `9` if it is a number, instead of being replaced by a marker.
    overwrites: bool,
    /// How deeply the current document is nested in strings of other documents.
    nesting: u8,
}

/// Why a file cannot be redacted, and must be omitted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RedactionError {
    /// An archive or other binary file contains a secret.
    #[error("it has a secret, and a binary file cannot be changed")]
    Binary,
    /// The file would not parse after redaction.
    #[error("it has a secret, and would not parse without it")]
    Structure,
    /// An archive cannot be read.
    #[error("it cannot be searched for secrets: {0}")]
    Unsearchable(io::Error),
}

impl<'a> SecretCleaner<'a> {
    /// Creates a cleaner that replaces each secret with `[redacted]`.
    pub fn new(redactor: &'a Redactor) -> Self {
        Self { redactor, overwrites: false, nesting: 0 }
    }

    /// Makes the cleaner overwrite each byte of a secret with `x`, or with `9` if the secret is a number.
    #[must_use]
    pub fn overwriting(self) -> Self {
        Self { overwrites: true, ..self }
    }

    /// Whether there is no secret to look for.
    pub fn has_no_secrets(&self) -> bool {
        self.redactor.secrets().is_empty()
    }
}

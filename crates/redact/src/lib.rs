//! Takes known secrets out of reports and files, and leaves their structure alone. What a secret is, and how it is
//! found in a text, is in [`multibeam_model::secrets`].
//!
//! JSON, YAML, and XML still parse afterwards. Archives and other binary files are never changed: they are passed on
//! whole, or [left out](LeftOut). This crate opens no file.
//!
//! It is only for the other crates of Multibeam, and may change in any release.

#![doc(hidden)]

mod archive;
mod compat;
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

pub use self::masks::Masks;
pub use crate::compat::root_names::*;

/// Cleans reports and files of the secrets of a [`Redactor`].
#[derive(Clone, Copy, Debug)]
pub struct Cleaner<'a> {
    redactor: &'a Redactor,
    /// Whether a secret is overwritten with `x`, or `9` if it is a number, instead of being replaced by a marker.
    overwrites: bool,
    /// In how many strings of other documents the text is.
    nesting: u8,
}

/// Why a file cannot be passed on.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RedactionError {
    /// It is an archive or another binary file, and has a secret.
    #[error("it has a secret, and a binary file cannot be changed")]
    Binary,
    /// It would not parse without its secret.
    #[error("it has a secret, and would not parse without it")]
    Structure,
    /// It is an archive that cannot be read.
    #[error("it cannot be searched for secrets: {0}")]
    Unsearchable(io::Error),
}

impl<'a> Cleaner<'a> {
    /// A cleaner that puts `[redacted]` in the place of each secret.
    #[must_use]
    pub fn new(redactor: &'a Redactor) -> Self {
        Self { redactor, overwrites: false, nesting: 0 }
    }

    /// Makes the cleaner overwrite each byte of a secret with `x`, or with `9` if the secret is a number.
    #[must_use]
    pub fn overwriting(self) -> Self {
        Self { overwrites: true, ..self }
    }

    /// Whether there is no secret to look for.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.redactor.secrets().is_empty()
    }
}

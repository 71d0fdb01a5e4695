//! Functions of earlier releases.

use multibeam_conformance::{Request, verify};

use crate::readme::{Reproduction, text};

/// The text of README.md, for a suite of unknown origin and the built-in lists of required tests.
#[must_use]
pub fn readme(of: &Reproduction<'_>) -> String {
    let request = Request { version: Some(of.submission.release.into()), ..Request::default() };
    text(of, &verify(of.evidence, &request), false)
}

//! Backward-compatible wrappers for the API of earlier releases.

use multibeam_conformance::{Request, verify};

use crate::readme::{ReadmeInputs, render_readme};

/// The text of README.md, for a suite of unknown origin and the built-in lists of required tests.
#[must_use]
pub fn readme(inputs: &ReadmeInputs<'_>) -> String {
    let request = Request { version: Some(inputs.submission.release.into()), ..Request::default() };
    render_readme(inputs, &verify(inputs.evidence, &request), false)
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::SUBMISSION_FILES as FILES;
    pub use crate::plan::{placeholder_keys as of_the_example, unused_targets as unused};
    pub use crate::product_file::ParsedProductFile as Parsed;
    pub use crate::readme::ReadmeInputs as Reproduction;
}

pub(crate) mod ask_names {
    pub use crate::ask::prompt_for_product as ask;
}

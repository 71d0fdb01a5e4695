//! Generates CNCF conformance submissions from run results: the directory `vX.Y/PRODUCT` with its four files, and the
//! title and body of the pull request.
//!
//! A [`ProductFile`] describes the product for all releases; if there is none, [`ask`] prompts for its content.
//! [`plan()`] maps each target (a configuration under test) in a run's `run.json` to a submission. [`product_yaml`],
//! [`readme()`], and [`pull_request`] generate the texts that accompany the run's `e2e.log` and `junit_01.xml`.
//!
//! The crate opens no files and reads no clock: the same run and product file give the same bytes. It does not verify
//! submissions; the crate `multibeam-conformance` does that once the files are written.

pub mod archive;
pub mod ask;
mod paths;
mod plan;
mod product_file;
pub mod product_yaml;
pub mod pull_request;
mod readme;
mod run_file;

#[cfg(test)]
mod tests;

pub use plan::{PlanError, Submission, example_keys, placeholder_keys, plan, unused_targets};
pub use product_file::{
    EXAMPLE, FIELDS, FieldInfo, ParsedProductFile, Product, ProductFile, is_product_file, parse,
    schema, schema_text,
};
pub use readme::ReadmeInputs;
pub use readme::render_readme;

/// The files of a submission, in the order in which they are listed.
pub const SUBMISSION_FILES: [&str; 4] = ["PRODUCT.yaml", "README.md", "e2e.log", "junit_01.xml"];

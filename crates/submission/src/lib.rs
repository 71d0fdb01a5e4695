//! Generates CNCF conformance submissions from run results: the directory `vX.Y/PRODUCT` with its four files, and the
//! title and body of the pull request.
//!
//! A [`ProductFile`] describes the product for all releases; if there is none, [`ask`] prompts for its content.
//! [`plan()`] maps each target in a run's `run.json` to a submission. [`product_yaml`], [`render_readme`], and
//! [`pull_request`] generate the texts that accompany the run's `e2e.log` and `junit_01.xml`.
//!
//! Those modules open no files and read no clock: the same run and product file give the same bytes. The others do the
//! I/O of `verify` and [`bundle`]: they run suites to list their tests, make web requests, and write submissions. The
//! rules are in the crate `multibeam-conformance`.

#![warn(clippy::print_stderr, clippy::print_stdout)]

pub mod archive;
pub mod ask;
pub mod bundle;
mod choice;
mod commands;
pub mod evidence;
pub mod lists;
mod lock;
mod online;
mod paths;
mod plan;
mod product_file;
pub mod product_yaml;
pub mod pull_request;
mod readme;
pub mod releases;
mod run_file;
mod submission;

#[cfg(test)]
mod tests;

pub use plan::{PlanError, Submission, example_keys, placeholder_keys, plan, unused_targets};
pub use product_file::{
    EXAMPLE, ParsedProductFile, Product, ProductFile, is_product_file, parse, schema, schema_text,
};
pub use readme::{ReadmeInputs, render_readme};

/// The files of a submission, in the order in which they are listed.
pub const SUBMISSION_FILES: [&str; 4] = ["PRODUCT.yaml", "README.md", "e2e.log", "junit_01.xml"];

//! Test cases that each put one mistake into a submission, with a module for each group of rules.

mod files;
mod junit;
mod log;
mod product;
mod pull_request;

use multibeam_conformance::rules::Rule;
use multibeam_fixtures::submission::Submission;

/// The rule that is broken, a name for the mistake, the code that makes it, and how the finding begins.
pub(crate) type Case = (Rule, &'static str, fn(&mut Submission), &'static str);

/// All of them.
pub(crate) fn all() -> impl Iterator<Item = &'static Case> {
    let families = [pull_request::CASES, files::CASES, product::CASES, junit::CASES, log::CASES];
    families.into_iter().flatten()
}

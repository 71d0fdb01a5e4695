//! Test cases that each put one mistake into a submission, with a module for each group of rules.

mod files;
mod junit;
mod log;
mod product;
mod pull_request;

use multibeam_conformance::rules::Rule;
use multibeam_fixtures::submission::Submission;

/// The violated rule, a name for the mistake, a function that introduces it, and the expected start of the finding.
pub(crate) type Case = (Rule, &'static str, fn(&mut Submission), &'static str);

/// The cases of all rule groups.
pub(crate) fn all() -> impl Iterator<Item = &'static Case> {
    let families = [pull_request::CASES, files::CASES, product::CASES, junit::CASES, log::CASES];
    families.into_iter().flatten()
}

//! Mistakes in a pull request.

use multibeam_conformance::rules::Rule;

use super::Case;
use crate::rules::mistakes::{set_changed_files, set_title};

pub(super) const CASES: &[Case] = &[
    (Rule::PrTitle, "no title", |s| set_title(s, ""), "the title is empty"),
    (
        Rule::PrTitleFormat,
        "no release",
        |s| set_title(s, "Conformance results for turbo"),
        "the title \"Conformance results for turbo\" does not name a release",
    ),
    (
        Rule::PrTitleFormat,
        "nothing that the bot looks at",
        |s| set_title(s, "Results for v1.36/turbo"),
        "the title \"Results for v1.36/turbo\" does not say",
    ),
    (
        Rule::PrTitleVersion,
        "another release",
        |s| set_title(s, "conformance results for v1.35/turbo"),
        "the title says v1.35",
    ),
    (
        Rule::PrOneProduct,
        "two products",
        |s| set_changed_files(s, &["v1.36/turbo/e2e.log", "v1.36/other/e2e.log"]),
        "2 directories",
    ),
    (Rule::PrOneCommit, "two commits", |s| s.request.pull_request.commits = Some(2), "2 commits"),
    (Rule::PrOneCommit, "no commit", |s| s.request.pull_request.commits = Some(0), "0 commits"),
];

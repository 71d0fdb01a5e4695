//! The options of a conformance verification: the claimed release, the pull request, and the results of link checks.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use serde::Serialize;

use crate::catalog::Catalog;
use crate::{MinorRelease, Release};

/// The requirements and context that conformance results are checked against.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The release that the results are claimed for. Defaults to the release in the directory name, or else to the
    /// suite version in the log.
    pub version: Option<Release>,
    /// The newest release, if it is known. By default, the newest one that [`crate::catalog::KnownCatalogs`] knows of.
    pub latest: Option<MinorRelease>,
    /// The releases that can be certified. By default, the newest one and the two before it.
    pub qualifying: BTreeSet<MinorRelease>,
    /// The current date, which shows whether the built-in lists are outdated.
    pub today: Option<Date>,
    /// The list of required tests. Defaults to the release's built-in or cached list, or else to the conformance.yaml
    /// in the results directory. If the list given here was printed by a suite binary, the built-in or cached list
    /// takes precedence.
    pub catalog: Option<Catalog>,
    /// The pull request of the submission.
    pub pull_request: PullRequest,
    /// The results of link checks; `None` if links were not checked.
    pub online: Option<LinkResponses>,
    /// Whether warnings also fail the verification.
    pub strict: bool,
}

/// The details of a submission's pull request. Fields that are `None` are not checked.
#[derive(Debug, Clone, Default)]
pub struct PullRequest {
    /// Its title.
    pub title: Option<String>,
    /// The paths in the repository that it adds or changes.
    pub files: Option<Vec<String>>,
    /// How many commits it has.
    pub commits: Option<u32>,
}

/// The responses to HEAD requests for a submission's links.
#[derive(Debug, Clone, Default)]
pub struct LinkResponses {
    /// The responses, by URL.
    pub answers: BTreeMap<String, UrlAnswer>,
}

/// The result of a HEAD request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UrlAnswer {
    /// The content type of the page, after all redirects. It may be empty.
    ContentType(String),
    /// The server answered with an error.
    Refused {
        /// The content type of the error page. It may be empty.
        kind: String,
        /// A description of the error response.
        why: String,
    },
    /// There was no answer, for this reason.
    Failed(String),
}

/// The release that results are claimed for, and where that comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ClaimedRelease {
    /// The release.
    pub minor: MinorRelease,
    /// How the release was determined.
    pub by: ClaimSource,
}

/// How the claimed release was determined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClaimSource {
    /// It was given in [`Request::version`].
    Request,
    /// From the `vX.Y` directory in the submission's path. The pull request's file paths are used if they are known.
    Directory,
    /// The version of the suite in the log.
    Log,
}

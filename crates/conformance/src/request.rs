//! What a caller says about the results that it wants verified: their release, pull request, and links.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use serde::Serialize;

use crate::catalog::Catalog;
use crate::{Minor, Release};

/// What to check the evidence against.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The release that is claimed. By default, that of the directory, or else that of the suite in the log.
    pub version: Option<Release>,
    /// The newest release, if it is known. By default, the newest one that [`crate::catalog::Lists`] knows of.
    pub latest: Option<Minor>,
    /// The releases that can be certified. By default, the newest one and the two before it.
    pub qualifying: BTreeSet<Minor>,
    /// The current date, which shows whether the built-in lists are outdated.
    pub today: Option<Date>,
    /// The list of required tests. By default, the known list of the release, or else the one beside the results. A list
    /// from a suite binary counts only if that of the release is not known.
    pub catalog: Option<Catalog>,
    /// What is known about the pull request.
    pub pull_request: PullRequest,
    /// The answers of web servers; `None` if they were not asked.
    pub online: Option<LinkResponses>,
    /// Whether warnings count as well.
    pub strict: bool,
}

/// What is known about a pull request. What is unknown is not checked.
#[derive(Debug, Clone, Default)]
pub struct PullRequest {
    /// Its title.
    pub title: Option<String>,
    /// The paths in the repository that it adds or changes.
    pub files: Option<Vec<String>>,
    /// How many commits it has.
    pub commits: Option<u32>,
}

/// The answers of web servers to HEAD requests.
#[derive(Debug, Clone, Default)]
pub struct LinkResponses {
    /// The answers, by URL.
    pub answers: BTreeMap<String, UrlAnswer>,
}

/// The answer of a web server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UrlAnswer {
    /// The content type of the page, after all redirects. It may be empty.
    ContentType(String),
    /// The server answered with an error.
    Refused {
        /// The content type of the error page. It may be empty.
        kind: String,
        /// What the server says.
        why: String,
    },
    /// There was no answer, for this reason.
    Failed(String),
}

/// The release that results are claimed for, and where that comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Claim {
    /// The release.
    pub minor: Minor,
    /// Where it comes from.
    pub by: ClaimSource,
}

/// Where a claim comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClaimSource {
    /// The request.
    Request,
    /// The names of the directories: those in the pull request, if its files are known.
    Directory,
    /// The version of the suite in the log.
    Log,
}

//! Loads the list of required conformance tests (a [`Catalog`]): built in or cached, from a file, or from a suite
//! binary.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use multibeam_conformance::catalog::{Catalog, CatalogError, CatalogOrigin, KnownCatalogs};
use multibeam_conformance::limits::MAX_SMALL_FILE_BYTES;
use multibeam_conformance::{Evidence, MinorRelease, Release, Request, release_needing_list};
use multibeam_files::read_head;
use multibeam_images::ImageError;
use multibeam_runner::suites::images;
use multibeam_runner::suites::images::{fetch_suite, suite_source};
use multibeam_runs::certification::required_test_lists;
use multibeam_support::blocking::block_on;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;
use multibeam_text::{Hinted, format_error_chain, sanitize_line, with_hint};
use tokio::io::AsyncReadExt as _;

/// How long a suite may take to print its list. Usually that takes a second.
const LIST_TIMEOUT: Duration = Duration::from_secs(60);

/// The flag that makes a suite print its list.
const LIST_FLAG: &str = "--list-conformance-tests";

/// Why a list cannot be used.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum SourceError {
    /// The file cannot be read.
    #[message("cannot read {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// The suite cannot be started.
    #[message("cannot start {}", path.display())]
    Start {
        /// The suite binary.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// The suite has not printed a list in time.
    #[message(
        "`{path} {LIST_FLAG}` did not print a list within {} s",
        LIST_TIMEOUT.as_secs(),
        path = path.display()
    )]
    TooSlow {
        /// The suite binary.
        path: PathBuf,
    },
    /// The content or output is not a list.
    #[message("{}", path.display())]
    Content {
        /// The file or binary.
        path: PathBuf,
        /// The parse error.
        #[source]
        source: CatalogError,
    },
    /// The list of this release is not built in.
    #[message("the list of {minor} is not built in, expected a release from {oldest} to {newest}")]
    #[hint("give its conformance.yaml or suite binary instead")]
    Unknown {
        /// The requested release.
        minor: MinorRelease,
        /// The oldest built-in release.
        oldest: MinorRelease,
        /// The newest built-in release.
        newest: MinorRelease,
    },
    /// A directory or an archive has the suite of another release.
    #[message("expected the suite of {wanted}, but {} is that of {found}", path.display())]
    OtherSuite {
        /// The suite.
        path: PathBuf,
        /// The release that is needed.
        wanted: String,
        /// The suite's actual release.
        found: String,
    },
    /// The list of this release is not built in, and its suite cannot be downloaded.
    #[message(
        "the list of {release} is not built in, and its suite cannot be downloaded: {why}; {known}"
    )]
    #[hint(
        "give its conformance.yaml or suite binary instead, or name a mirror or an image archive in MULTIBEAM_REGISTRY"
    )]
    NoSuite {
        /// The requested release.
        release: Release,
        /// The download error.
        why: Box<ImageError>,
        /// A note that names the newest known release, and the source or date of that information.
        known: String,
    },
}

/// The list that the user gives with --suite or --required, if any.
///
/// # Errors
/// When the file or binary has no usable list.
pub fn load_user_supplied_list(
    suite: Option<&Path>,
    required: Option<&Path>,
) -> Result<Option<Catalog>, Error> {
    let catalog = match (suite, required) {
        (Some(suite), _) => Some(self::from_binary(suite)),
        (None, Some(file)) => Some(self::from_yaml_file(file)),
        (None, None) => None,
    };
    catalog.transpose().or_fail(ErrorKind::Input)
}

/// Fails if `releases` has more than one release. A test list that the user supplies applies to only one.
///
/// # Errors
/// When there are several releases.
pub fn require_single_release(releases: &BTreeSet<MinorRelease>, hint: &str) -> Result<(), Error> {
    if releases.len() <= 1 {
        return Ok(());
    }
    let releases: Vec<String> = releases.iter().map(ToString::to_string).collect();
    Err(Error::input(format!(
        "expected only one release with --suite or --required, got {}",
        releases.join(", ")
    ))
    .hint(hint))
}

/// Loads the list that `name` refers to: a release, a conformance.yaml, or a suite binary. If `name` is both a release
/// and a file, the file is used. A directory of that name is ignored, because a checkout of submissions has directories
/// named after releases.
///
/// # Errors
/// If no list can be loaded.
pub fn load_list_by_name(name: &str, notices: &Notices) -> Result<Catalog, SourceError> {
    match Release::parse(name) {
        Some(release) if !Path::new(name).is_file() => from_release(name, release, notices),
        _ => load_list_from_file(Path::new(name)),
    }
}

/// The test lists for these results. With `online`, missing and unofficial lists are first fetched from their releases' suites.
pub fn test_lists_for_results(
    evidence: &[Evidence],
    request: &Request,
    online: bool,
    notices: &Notices,
) -> KnownCatalogs {
    let releases_needing_list: BTreeSet<_> =
        evidence.iter().filter_map(|evidence| release_needing_list(evidence, request)).collect();
    if online {
        for &release in &releases_needing_list {
            let tag = required_test_lists().official_suite_version_to_query(release);
            if let Some(Err(error)) = tag.map(|tag| from_suite(release, &tag, notices)) {
                notices.note(sanitize_line(&format_error_chain(&error)));
            }
        }
    }
    let lists = required_test_lists();
    let release_with_known_list =
        releases_needing_list.iter().find(|release| lists.get(release.minor).is_some());
    if request.catalog.is_some()
        && let Some(Release { minor, .. }) = release_with_known_list
    {
        notices.note(with_hint(
            format!("--suite is ignored, because the required tests of {minor} are known"),
            "--required takes any list",
        ));
    }
    lists
}

/// Loads the list of a release. Uses a built-in or cached list if possible, and otherwise fetches the release's suite.
/// `name` is the release as the user wrote it.
///
/// # Errors
/// If no list can be loaded.
fn from_release(name: &str, release: Release, notices: &Notices) -> Result<Catalog, SourceError> {
    let lists = required_test_lists();
    let Some(tag) = lists.suite_version_to_query(release) else {
        return lists.get(release).ok_or_else(|| not_built_in(release));
    };
    // If the user named a release candidate, fetch that candidate's suite and not the final release's.
    let tag = upstream_release(name).unwrap_or(tag);
    from_suite(release, &tag, notices).or_else(|error| {
        let Some(fallback_list) = lists.get(release) else { return Err(error) };
        notices.note(format_args!(
            "using {}: {}",
            fallback_list.origin,
            sanitize_line(&format_error_chain(&error))
        ));
        Ok(fallback_list)
    })
}

/// Fetches the suite with this tag as `multibeam run` does, which also caches its list.
fn from_suite(release: Release, tag: &str, notices: &Notices) -> Result<Catalog, SourceError> {
    let fetched = block_on(async {
        let files = fetch_suite(&suite_source(None)?, tag, notices).await?;
        Ok((images::query_suite_release(&files.e2e_test).await.ok().flatten(), files))
    });
    let fetched = fetched.map_err(|source| SourceError::Start { path: tag.into(), source })?;
    let (actual, files) = fetched.map_err(|why| SourceError::NoSuite {
        release,
        why: Box::new(why),
        known: required_test_lists().source_of_newest(),
    })?;
    if let Some(actual) = actual.filter(|actual| actual != tag) {
        return Err(SourceError::OtherSuite {
            path: files.e2e_test,
            wanted: tag.to_owned(),
            found: actual,
        });
    }
    let lists = required_test_lists();
    if let Some(cached) = lists.get(release)
        && lists.suite_version_to_query(release).is_none()
    {
        return Ok(cached);
    }
    from_binary(&files.e2e_test)
}

fn not_built_in(release: Release) -> SourceError {
    let minor = release.minor;
    let built_in = Catalog::built_in_minors();
    let oldest = built_in.first().copied().unwrap_or(minor);
    let newest = built_in.last().copied().unwrap_or(minor);
    SourceError::Unknown { minor, oldest, newest }
}

/// The list of a conformance.yaml or a suite binary. The first bytes tell which of the two it is.
///
/// # Errors
/// When it is neither.
pub fn load_list_from_file(path: &Path) -> Result<Catalog, SourceError> {
    let read_error = |source| SourceError::Read { path: path.to_owned(), source };
    let head = File::open(path).and_then(|file| read_head(file, 4)).map_err(read_error)?;
    if head.starts_with(b"\x7fELF") || head.starts_with(b"#!") {
        from_binary(path)
    } else {
        from_yaml_file(path)
    }
}

/// The list of a conformance.yaml.
///
/// # Errors
/// If the file is unreadable or invalid.
fn from_yaml_file(path: &Path) -> Result<Catalog, SourceError> {
    let read_error = |source| SourceError::Read { path: path.to_owned(), source };
    // One byte over the limit, so that the parser can report a file that is too large.
    let bytes = File::open(path)
        .and_then(|file| read_head(file, MAX_SMALL_FILE_BYTES + 1))
        .map_err(read_error)?;
    parse_catalog(path, CatalogOrigin::File(path.display().to_string()), &bytes)
}

/// The list that a suite binary prints. This needs no cluster.
///
/// # Errors
/// If the binary does not print a valid list.
fn from_binary(path: &Path) -> Result<Catalog, SourceError> {
    let start_error = |source| SourceError::Start { path: path.to_owned(), source };
    // Use the absolute path, so that a bare name means a file in the current directory and is not looked up in `PATH`.
    let binary = std::fs::canonicalize(path).map_err(start_error)?;
    let bytes = block_on(async {
        match tokio::time::timeout(LIST_TIMEOUT, list_output(&binary)).await {
            Ok(output) => output.map_err(start_error),
            Err(_) => Err(SourceError::TooSlow { path: path.to_owned() }),
        }
    });
    let bytes = bytes.map_err(start_error)??;
    parse_catalog(path, CatalogOrigin::Binary(path.display().to_string()), &bytes)
}

/// Runs the suite with [`LIST_FLAG`], and returns its standard output. Dropping the future kills it.
async fn list_output(binary: &Path) -> io::Result<Vec<u8>> {
    let mut command = tokio::process::Command::new(binary);
    command.arg(LIST_FLAG).env_remove("KUBECONFIG").kill_on_drop(true);
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let mut bytes = Vec::new();
    if let Some(output) = child.stdout.take() {
        output.take(MAX_SMALL_FILE_BYTES + 1).read_to_end(&mut bytes).await?;
    }
    // Beyond the limit, the child may be blocked on its pipe, so do not wait for it.
    if bytes.len() as u64 <= MAX_SMALL_FILE_BYTES {
        child.wait().await?;
    }
    Ok(bytes)
}

fn parse_catalog(path: &Path, origin: CatalogOrigin, bytes: &[u8]) -> Result<Catalog, SourceError> {
    let text = multibeam_text::decode_lossy(bytes);
    let failed = |source| SourceError::Content { path: path.to_owned(), source };
    Catalog::parse(origin, &text).map_err(failed)
}

//! Inspects a suite binary without running it.

use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use aws_lc_rs::digest::{Context, SHA256};
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::protocol::rpc::NewerFieldsPolicy;
use multibeam_model::worker_options::ASK_VERSION_VARIABLE;

use super::DiscoverError;
use super::cache::DiscoveryCache;
use super::discoverer::DISCOVERY_VARIABLE;
use super::file_memo::{FileMemo, stamp_if_old_enough};
use crate::suite::server::Protocol;

/// A suite binary on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binary {
    /// The absolute path, without symbolic links.
    pub path: PathBuf,
    /// The SHA-256 in lower-case hex.
    pub digest: String,
}

/// Inspects a suite binary. Workers of one target compare the digests.
///
/// # Errors
/// [`DiscoverError`] if it is missing, unreadable, or not executable.
pub async fn inspect(path: &Path) -> Result<Binary, DiscoverError> {
    let path = path.to_owned();
    let inspected = tokio::task::spawn_blocking(move || inspect_blocking(&path)).await;
    inspected.expect("reading a file does not panic and is not cancelled")
}

/// Like [`inspect`], but an unchanged file is not hashed again by the next command.
pub(super) async fn inspect_with_cache(
    path: &Path,
    cache: &DiscoveryCache,
) -> Result<Binary, DiscoverError> {
    let (file, absolute) = open(path)?;
    let metadata = file.metadata().map_err(|error| read_error(path, error))?;
    let Some(stamp) = stamp_if_old_enough(&metadata, SystemTime::now()) else {
        return inspect(path).await;
    };
    if let Some(digest) = cache.load_digest(&absolute, stamp) {
        return Ok(Binary { path: absolute, digest });
    }
    let binary = inspect(path).await?;
    cache.store_digest(&binary, stamp);
    Ok(binary)
}

/// Checks that a suite binary exists and is executable, without reading it.
///
/// # Errors
/// [`DiscoverError`] if it is missing, unreadable, or not executable.
pub(crate) fn check_executable(path: &Path) -> Result<(), DiscoverError> {
    open(path).map(drop)
}

fn read_error(path: &Path, source: io::Error) -> DiscoverError {
    match source.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => {
            DiscoverError::NotFound { suite: path.to_owned() }
        }
        _ => DiscoverError::Unreadable { suite: path.to_owned(), source },
    }
}

/// The file, and its absolute path.
fn open(path: &Path) -> Result<(File, PathBuf), DiscoverError> {
    let to_error = |source| read_error(path, source);
    let absolute = std::fs::canonicalize(path).map_err(to_error)?;
    let file = File::open(&absolute).map_err(to_error)?;
    let metadata = file.metadata().map_err(to_error)?;
    if !metadata.is_file() {
        return Err(DiscoverError::NotAFile { suite: absolute });
    }
    if metadata.permissions().mode() & 0o111 == 0 {
        return Err(DiscoverError::NotExecutable { suite: absolute });
    }
    Ok((file, absolute))
}

/// [`inspect`] for callers that may block.
///
/// # Errors
/// See [`inspect`].
pub fn inspect_blocking(path: &Path) -> Result<Binary, DiscoverError> {
    static DIGEST: FileMemo<String> = FileMemo::new();
    let (file, absolute) = open(path)?;
    let digest = DIGEST
        .get_or_compute(file, SystemTime::now(), sha256)
        .map_err(|error| read_error(path, error))?;
    Ok(Binary { path: absolute, digest })
}

/// Hashes with aws-lc, because suites are large, and it is faster than the `sha2` crate on CPUs without SHA
/// instructions.
fn sha256(mut file: File) -> io::Result<String> {
    let mut digest = Context::new(&SHA256);
    let mut buffer = vec![0; 1 << 20];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => break,
            Ok(length) => digest.update(&buffer[..length]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(hex::encode(digest.finish()))
}

/// Properties of a suite binary, inferred from the strings in it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BinaryTraits {
    /// See [`tolerates_unknown_flags`].
    pub(crate) tolerates_unknown_flags: bool,
    /// Whether it is Kubernetes' suite, which sets nothing up before it parses its flags.
    pub(super) is_kubernetes: bool,
    /// Whether it is a Go test, and not a script.
    is_go_test: bool,
    /// Whether it was built with Go's race detector.
    pub(crate) detects_races: bool,
    /// Whether it has the flag `--num-nodes`.
    pub(crate) takes_node_count: bool,
    /// See [`may_fail_in_test_main`].
    may_fail_in_test_main: bool,
    /// Whether a dry run, which runs reporting nodes such as `ReportAfterSuite`, does no harm. That holds for a suite
    /// that has none, for one that knows how to detect a discovery, and for Kubernetes', whose nodes need `--report-dir`.
    pub(super) tolerates_dry_runs: bool,
    /// The parallel protocol to use: HTTP for Kubernetes' suite, or if Ginkgo's environment variable selects HTTP.
    /// Otherwise Go RPC.
    pub(crate) protocol: Protocol,
}

impl BinaryTraits {
    /// Whether it is Kubernetes' suite itself, and not a script that mentions it.
    pub(super) fn is_kubernetes_binary(&self) -> bool {
        self.is_kubernetes && self.is_go_test
    }

    pub(crate) async fn read(path: &Path) -> Self {
        static MATCHES: FileMemo<[bool; 9]> = FileMemo::new();
        let needles = [
            ".TestMain\0",
            KUBERNETES_SUITE,
            "Displays version information",
            // Part of the Go type from which Ginkgo before 2.33.1 serializes a spec report.
            "LeafNodeText string; State types.SpecState",
            "\nbuild\t-race=true\n",
            "testing.(*M).Run\0",
            // The start of the names of all four reporting nodes. Go's linker leaves out unused functions.
            "ginkgo/v2.Report",
            DISCOVERY_VARIABLE.0,
            "num-nodes",
        ];
        let search = move |file| {
            MATCHES.get_or_compute(file, SystemTime::now(), |file| find_strings(file, needles))
        };
        let [
            has_test_main,
            is_kubernetes,
            has_version_flag,
            has_old_json,
            detects_races,
            is_go_test,
            has_reporting_nodes,
            detects_discovery,
            takes_node_count,
        ] = search_file(path, search).await;
        let wants_http =
            std::env::var_os(Protocol::ENV_VARIABLE).is_some_and(|name| name == "HTTP");
        let wants_version =
            std::env::var_os(ASK_VERSION_VARIABLE).is_some_and(|value| value == "1");
        let fields =
            if has_old_json { NewerFieldsPolicy::Never } else { NewerFieldsPolicy::IfRecent };
        Self {
            tolerates_unknown_flags: !has_test_main
                || is_kubernetes
                || has_version_flag
                || wants_version,
            is_kubernetes,
            is_go_test,
            detects_races,
            takes_node_count,
            // A file that is not a Go test may be a wrapper script for any suite.
            may_fail_in_test_main: (has_test_main || !is_go_test) && !is_kubernetes,
            tolerates_dry_runs: is_go_test && !has_reporting_nodes
                || detects_discovery
                || is_kubernetes,
            protocol: if is_kubernetes || wants_http {
                Protocol::Http
            } else {
                Protocol::Rpc(fields)
            },
        }
    }
}

/// Whether it is safe to start a suite with a flag that it may not know, such as `--version`. Go exits at once on an
/// unknown flag, which would leak whatever a `TestMain` has already set up. Kubernetes' suite and suites derived from
/// it are safe, because they parse their flags before any set-up. For any other suite that supports `--version`, the
/// user can opt in with `MULTIBEAM_ASK_VERSION=1`.
pub async fn tolerates_unknown_flags(path: &Path) -> bool {
    BinaryTraits::read(path).await.tolerates_unknown_flags
}

/// Whether a suite has a `TestMain` that may fail after the tests have run. Kubernetes' `TestMain` cannot: it just
/// exits with the tests' status.
pub async fn may_fail_in_test_main(path: &Path) -> bool {
    BinaryTraits::read(path).await.may_fail_in_test_main
}

/// Whether the file contains each of the strings. All false if it cannot be read.
pub async fn file_contains_strings<const N: usize>(path: &Path, needles: [&str; N]) -> [bool; N] {
    let needles = needles.map(str::to_owned);
    search_file(path, move |file| find_strings(file, needles.each_ref().map(String::as_str))).await
}

/// Searches a file on a thread that may block. Nothing is found in a file that cannot be read.
async fn search_file<const N: usize>(
    path: &Path,
    search: impl FnOnce(File) -> io::Result<[bool; N]> + Send + 'static,
) -> [bool; N] {
    let path = path.to_owned();
    let result = tokio::task::spawn_blocking(move || search(File::open(path)?)).await;
    result.ok().and_then(Result::ok).unwrap_or([false; N])
}

fn find_strings<const N: usize>(mut file: File, needles: [&str; N]) -> io::Result<[bool; N]> {
    let overlap = needles.iter().map(|needle| needle.len()).max().unwrap_or(0);
    let mut window = Vec::new();
    let mut is_present = [false; N];
    while (&mut file).take(1 << 20).read_to_end(&mut window)? > 0 {
        for (is_present, needle) in is_present.iter_mut().zip(needles) {
            *is_present = *is_present || memchr::memmem::find(&window, needle.as_bytes()).is_some();
        }
        window.drain(..window.len().saturating_sub(overlap));
    }
    Ok(is_present)
}

//! Arguments of `multibeam verify` and `multibeam conformance`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use multibeam_conformance::{MinorRelease, Release};

use super::location::RunLocation;

/// `multibeam verify`
#[derive(Args, Debug)]
#[command(after_help = "\
Exit status:
  0  verified
  1  not verified: there is at least one error (with --strict: or warning)
  2  could not tell: the release or its required tests are unknown
  3  invalid input: nothing to verify, a refused archive, or one list for several releases
  4  environment error")]
pub struct VerifyArgs {
    /// Submissions (vX.Y/PRODUCT), results of runs, Sonobuoy tarballs (.tar, .tar.gz, .tar.zst), or the files
    /// e2e.log and junit_01.xml.
    #[arg(value_name = "PATH", required_unless_present = "rules")]
    pub paths: Vec<PathBuf>,

    /// The release to verify for. Default: the release in the directory's name, or else in the log. A patch
    /// release (vX.Y.Z) is used if the log does not name the suite's version.
    #[arg(long, value_name = "vX.Y")]
    pub release: Option<Release>,

    /// The newest release of Kubernetes, which decides what still qualifies. Default: what --online finds, or
    /// else the newest known release.
    #[arg(long, value_name = "vX.Y")]
    pub latest: Option<MinorRelease>,

    /// Take the required tests from this suite binary, if those of its release are not known.
    #[arg(long, value_name = "FILE", conflicts_with = "required")]
    pub suite: Option<PathBuf>,

    /// Take the required tests from this conformance.yaml.
    #[arg(long, value_name = "FILE")]
    pub required: Option<PathBuf>,

    /// Title of the pull request.
    #[arg(long, value_name = "TITLE")]
    pub pr_title: Option<String>,

    /// File with the paths that the pull request changes, one per line (git diff --name-only).
    #[arg(long, value_name = "FILE")]
    pub changed_files: Option<PathBuf>,

    /// Number of commits in the pull request.
    #[arg(long, value_name = "N")]
    pub commits: Option<u32>,

    /// Do not use the network. This is the default.
    #[arg(long, conflicts_with = "online")]
    pub offline: bool,

    /// Check the URLs in PRODUCT.yaml, ask Kubernetes which release is the newest, and download the suite of a
    /// release whose required tests are not known.
    #[arg(long)]
    pub online: bool,

    /// Treat warnings as errors.
    #[arg(long)]
    pub strict: bool,

    /// Output format.
    #[arg(long, value_enum, default_value_t = ReportFormat::Text)]
    pub format: ReportFormat,

    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    pub json: bool,

    /// List all rules, and verify nothing.
    #[arg(long, conflicts_with = "paths")]
    pub rules: bool,
}

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    /// Human-readable text.
    Text,
    /// One JSON object.
    Json,
    /// JUnit, with one test case for each rule.
    Junit,
    /// SARIF 2.1.0.
    Sarif,
    /// Annotations for GitHub workflows.
    Github,
}

/// `multibeam conformance`
#[derive(Args, Debug)]
pub struct ConformanceArgs {
    /// The subcommand.
    #[command(subcommand)]
    pub command: ConformanceCommand,
}

/// The subcommands of `multibeam conformance`.
#[derive(Debug, Subcommand)]
pub enum ConformanceCommand {
    /// List the releases that can be certified now, the oldest first.
    Releases(ReleasesArgs),
    /// List the tests that a release requires, each with the release that promoted it.
    ///
    /// Without a list, this uses the newest known release.
    List(ListsArgs),
    /// Compare two lists, the older one first: added, removed, and renamed tests, by SIG.
    Diff(ListsArgs),
    /// Count the tests of a list by SIG, Serial, Slow, Disruptive, and LinuxOnly, with their expected time.
    ///
    /// Without a list, this uses the newest known release.
    Stats(StatsArgs),
}

/// `multibeam conformance releases`
#[derive(Args, Debug)]
pub struct ReleasesArgs {
    /// The newest release of Kubernetes. Default: the newest known release.
    #[arg(long, value_name = "vX.Y")]
    pub latest: Option<MinorRelease>,

    /// Ask Kubernetes which release is the newest.
    #[arg(long, conflicts_with = "latest")]
    pub online: bool,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// Selects lists of required conformance tests.
#[derive(Args, Debug)]
pub struct ListsArgs {
    /// Releases such as v1.36 or v1.36.5, conformance.yaml files, or suite binaries. For a release that is newer than
    /// the built-in lists, its suite is downloaded once: from MULTIBEAM_REGISTRY, or else registry.k8s.io.
    #[arg(value_name = "LIST")]
    pub lists: Vec<String>,

    /// A conformance.yaml or a suite binary. It is used as the last list, which is the newer one for `diff`.
    #[arg(long, value_name = "FILE|BINARY")]
    pub from: Option<PathBuf>,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `multibeam conformance stats`
#[derive(Args, Debug)]
pub struct StatsArgs {
    /// The list of tests to count.
    #[command(flatten)]
    pub lists: ListsArgs,

    /// Where the durations of earlier runs are stored.
    #[command(flatten)]
    pub location: RunLocation,
}

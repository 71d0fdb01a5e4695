//! Arguments of `multibeam grid`, which shows the test history.

use std::path::PathBuf;

use clap::Args;

use super::history::parse_label;
use super::location::RunLocation;

/// `multibeam grid`
#[derive(Args, Debug)]
#[command(after_help = "\
PATH is a directory with the results of many runs: of Multibeam, Sonobuoy, Hydrophone, or Ginkgo, or
of Prow (started.json, finished.json, and JUnit files), whose layout `multibeam export` also writes.

Exit status with --gate:
  0  every target has a whole and recent run, and only flakes and known failures have failed
  1  a test fails consistently or for a proved cause, or a spec has stopped running
  2  results are missing, unreadable, or stale

Examples:
  multibeam grid                                  # all targets in ./results
  multibeam grid --by cni --spec Services         # a line for each CNI, and only some tests
  multibeam grid --endpoint https://host:7400     # all runs of a coordinator
  multibeam grid --gate --notes notes.txt --github")]
pub struct GridArgs {
    /// Directories with the results of runs. Default: the runs at --endpoint, or else in --results.
    #[arg(value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    /// The location of the runs, if no PATH is given.
    #[command(flatten)]
    pub location: RunLocation,
    /// Show only this target. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub target: Vec<String>,
    /// Show only targets with this label. Can be repeated: targets must have all of the labels.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label)]
    pub label: Vec<(String, String)>,
    /// Show only tests whose name contains this text.
    #[arg(long, value_name = "TEXT")]
    pub spec: Option<String>,
    /// Group targets by the value of this label.
    #[arg(long, value_name = "KEY", conflicts_with_all = ["gate", "junit"])]
    pub by: Option<String>,
    /// Number of consecutive failures after which a test is failing consistently.
    #[arg(long, value_name = "NUMBER", default_value = "3", value_parser = at_least_one)]
    pub failures: usize,
    /// Number of consecutive passes after which a test counts as fixed.
    #[arg(long, value_name = "NUMBER", default_value = "1", value_parser = at_least_one)]
    pub passes: usize,
    /// Number of recent runs that decide the status of a target.
    #[arg(long, value_name = "NUMBER", default_value = "10", value_parser = at_least_one)]
    pub recent: usize,
    /// Hours without a run after which a target is stale.
    #[arg(long, value_name = "HOURS", default_value = "192")]
    pub stale_after: u32,
    /// A file with known failures and fixed tests, one per line. Default: those recorded by the newest run of each
    /// target.
    #[arg(long, value_name = "FILE")]
    pub notes: Option<PathBuf>,
    /// Exit with 1 if tests fail or have stopped running, and with 2 if results are missing or inconclusive.
    #[arg(long)]
    pub gate: bool,
    /// Print JSON: the whole grid, or with --gate the verdict and the changes.
    #[arg(long, conflicts_with_all = ["markdown", "github"])]
    pub json: bool,
    /// Print the verdict and the changes as Markdown.
    #[arg(long, conflicts_with = "github")]
    pub markdown: bool,
    /// Print GitHub annotations, and add the verdict and the changes to the job summary.
    #[arg(long)]
    pub github: bool,
    /// Also write a self-contained HTML report.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Also write a JUnit file for GitLab or Jenkins. Only tests that fail the gate are failures in it.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Also write an SVG badge with the status, or with --gate the verdict.
    #[arg(long, value_name = "FILE")]
    pub badge: Option<PathBuf>,
    /// Use only the runs with this name, such as the `name` in the nightly run file.
    #[arg(long = "name", value_name = "NAME", display_order = 4)]
    pub run_name: Option<String>,
    /// Has no effect: the gate is always strict.
    #[arg(long, requires = "gate", display_order = 50)]
    pub strict: bool,
}

fn at_least_one(text: &str) -> Result<usize, &'static str> {
    text.parse().ok().filter(|number| *number > 0).ok_or("expected 1 or more")
}

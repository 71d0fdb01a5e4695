//! Arguments of `multibeam report`, which generates the HTML report.

use std::path::PathBuf;

use clap::Args;
use multibeam_runfile::DEFAULT_RESULTS_DIR;

/// `multibeam report`
#[derive(Args, Debug)]
#[command(after_help = "\
RUN is the id of a run in --results, a directory with a run.json, or the results of another tool: a
Sonobuoy tarball, a directory with e2e.log and junit_01.xml, such as Hydrophone's, or Ginkgo's JSON
report. A run's report is index.html in its directory. For other results, it is written next to
them as NAME.html.

Examples:
  multibeam report                                     # the newest run
  multibeam report 202601010000_sonobuoy_*.tar.gz      # results of Sonobuoy
  multibeam report report.json -o /tmp/report.html     # what `ginkgo --json-report` has written")]
pub struct ReportArgs {
    /// Runs or results to generate reports for. Default: the newest run.
    #[arg(value_name = "RUN")]
    pub runs: Vec<String>,
    /// Directory with the results of runs.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_RESULTS_DIR, env = "MULTIBEAM_RESULTS")]
    pub results: PathBuf,
    /// Write the HTML report to this file. Works for one run at a time.
    #[arg(short, long, visible_alias = "html", value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Instead of HTML, print annotations for GitHub Actions, and add a summary to $GITHUB_STEP_SUMMARY. Works for
    /// Multibeam runs.
    #[arg(long, conflicts_with = "output")]
    pub github: bool,
}

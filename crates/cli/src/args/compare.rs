//! Arguments of `multibeam compare` and `multibeam export`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use multibeam_runfile::DEFAULT_RESULTS_DIR;

/// `multibeam compare`
#[derive(Args, Debug)]
#[command(after_help = "\
RUN is the id of a run in --results, a directory with a run.json, or the results of another tool: a
Sonobuoy tarball, or a directory with e2e.log and junit_01.xml, such as Hydrophone's. The exit
status is 0 when the comparison was made, even if specs failed.

Examples:
  multibeam compare                                    # the targets of the newest run
  multibeam compare --earlier results/RUN1 --earlier results/RUN2 --html night.html
  multibeam compare OLD NEW --markdown >> CHANGES.md   # two runs, with `run` as another label")]
pub struct CompareArgs {
    /// Runs whose targets are compared. Default: the newest run.
    #[arg(value_name = "RUN")]
    pub runs: Vec<String>,
    /// Directory with the results of runs.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_RESULTS_DIR, env = "MULTIBEAM_RESULTS")]
    pub results: PathBuf,
    /// An earlier run, to classify failures as new, flaky, or consistent. Can be repeated.
    #[arg(long, value_name = "RUN")]
    pub earlier: Vec<String>,
    /// Consider only these target labels when explaining why results differ.
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    pub by: Vec<String>,
    /// Print JSON.
    #[arg(long, conflicts_with = "markdown")]
    pub json: bool,
    /// Print Markdown, for example for release notes.
    #[arg(long)]
    pub markdown: bool,
    /// Also write a self-contained HTML report.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
}

/// `multibeam export`
#[derive(Args, Debug)]
#[command(after_help = "\
sonobuoy writes DIR/TARGET.tar.gz, which `sonobuoy results` can read.
testgrid writes DIR/TARGET/BUILD/{started.json,finished.json,build-log.txt,artifacts/junit_01.xml}.
BUILD is the Unix time at which the target started.")]
pub struct ExportArgs {
    /// Id of a run in --results, or a directory with a run.json. Default: the newest run.
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Directory with the results of runs.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_RESULTS_DIR, env = "MULTIBEAM_RESULTS")]
    pub results: PathBuf,
    /// Format to write.
    #[arg(long, value_enum)]
    pub format: ExportFormat,
    /// Export only this target.
    #[arg(long, value_name = "NAME")]
    pub target: Option<String>,
    /// Directory to write to. Default: a directory with the name of the format, in the run's directory.
    #[arg(short = 'o', long, visible_alias = "output", value_name = "DIR")]
    pub to: Option<PathBuf>,
}

/// The format of another tool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ExportFormat {
    /// A tarball like those of `sonobuoy retrieve`, one for each target.
    Sonobuoy,
    /// The directory of a build, as TestGrid and Prow's Spyglass expect it, one for each target. Also called
    /// `prow`.
    #[value(alias = "prow")]
    Testgrid,
}

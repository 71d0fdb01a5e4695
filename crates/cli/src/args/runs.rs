//! Arguments of the commands for existing runs: `status`, `logs`, `results`, `attach`, `stop`, `cancel`, and `runs`.

use std::path::PathBuf;

use clap::Args;

use super::location::RunLocation;

/// `multibeam status`
#[derive(Args, Debug)]
pub struct StatusArgs {
    /// Id of the run. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Follow the run until it ends.
    #[arg(long)]
    pub watch: bool,
}

/// `multibeam logs`
#[derive(Args, Debug)]
pub struct LogsArgs {
    /// Id of the run, or the path of any results. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
    /// Follow the log until the run ends.
    #[arg(short, long)]
    pub follow: bool,
    /// Print only the log of this target.
    #[arg(long, value_name = "NAME")]
    pub target: Option<String>,
    /// Print only specs whose name contains this text. For a running spec, print its current step and output so far.
    #[arg(long, value_name = "TEXT")]
    pub spec: Option<String>,
    /// Print only specs that failed.
    #[arg(long)]
    pub failed: bool,
}

/// `multibeam results`
#[derive(Args, Debug)]
pub struct ResultsArgs {
    /// Id of the run. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
    /// Print run.json instead of the summary.
    #[arg(long)]
    pub json: bool,
    /// Print the summary as Markdown, to paste into a ticket.
    #[arg(long, conflicts_with = "json")]
    pub markdown: bool,
    /// Write the files to this directory instead of the run's own. They replace the copy of another run only if
    /// that is unchanged, and all of it can be copied again.
    #[arg(short = 'o', long, visible_alias = "output", value_name = "DIR")]
    pub to: Option<PathBuf>,
}

/// `multibeam attach`
#[derive(Args, Debug)]
pub struct AttachArgs {
    /// Id of the run. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
    /// Print events as JSON, one per line.
    #[arg(long, conflicts_with = "plain")]
    pub json: bool,
    /// Print lines instead of the live view.
    #[arg(long)]
    pub plain: bool,
}

/// `multibeam stop`
#[derive(Args, Debug)]
pub struct StopArgs {
    /// Id of the run. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
}

/// `multibeam cancel`
#[derive(Args, Debug)]
pub struct CancelArgs {
    /// Id of the run. Default: the newest run.
    pub run: Option<String>,
    /// Where the run is.
    #[command(flatten)]
    pub location: RunLocation,
    /// Kill running specs instead of interrupting them.
    #[arg(long)]
    pub force: bool,
}

/// `multibeam runs`
#[derive(Args, Debug)]
pub struct RunsArgs {
    /// Where the runs are.
    #[command(flatten)]
    pub location: RunLocation,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

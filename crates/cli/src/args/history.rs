//! Arguments of `multibeam history`, which manages the recorded durations of specs.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::location::RunLocation;

/// `multibeam history`
#[derive(Args, Debug)]
pub struct HistoryArgs {
    /// Use the durations in this run file's results directory, as `plan` and `run` do.
    #[arg(short, long, value_name = "FILE", global = true)]
    pub file: Option<PathBuf>,
    /// The subcommand.
    #[command(subcommand)]
    pub command: HistoryCommand,
}

/// The subcommands that manage the spec durations of earlier runs.
#[derive(Debug, Subcommand)]
pub enum HistoryCommand {
    /// List the expected duration of each spec, the longest first.
    List(HistoryListArgs),
    /// Write all durations as CSV.
    Export(HistoryExportArgs),
    /// Import durations from CSV files, junit_01.xml, report.json, or directories with results.
    Import(HistoryImportArgs),
}

/// `multibeam history list`
#[derive(Args, Debug)]
pub struct HistoryListArgs {
    /// List only specs whose name contains this text.
    #[arg(long, value_name = "TEXT")]
    pub spec: Option<String>,
    /// Use only durations of targets with this label. Can be repeated: targets must have all of the labels.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label)]
    pub label: Vec<(String, String)>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Where the durations are stored.
    #[command(flatten)]
    pub location: RunLocation,
}

/// `multibeam history export`
#[derive(Args, Debug)]
pub struct HistoryExportArgs {
    /// File to write. Default: standard output.
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Where the durations are stored.
    #[command(flatten)]
    pub location: RunLocation,
}

/// `multibeam history import`
#[derive(Args, Debug)]
pub struct HistoryImportArgs {
    /// CSV files with the columns spec and seconds, JUnit files, Ginkgo's JSON reports, or directories with
    /// results.
    #[arg(value_name = "PATH", required = true)]
    pub paths: Vec<PathBuf>,
    /// Label for targets whose labels are not in the file. Durations count most for targets with the same
    /// labels.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label)]
    pub label: Vec<(String, String)>,
    /// Where the durations are stored.
    #[command(flatten)]
    pub location: RunLocation,
}

pub(super) fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected a label such as cni=cilium"),
    }
}

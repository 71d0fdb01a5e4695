//! `multibeam merge`: combines the results of shards and other CI jobs.

use multibeam_runner::shards::Merge;
use multibeam_runs::paste::RunAt;

use crate::args::{ColorChoice, MergeArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::running::final_summary;
use crate::running::last_json_line::LastJsonLine;
use crate::terminal::{print_note, print_text};
use crate::view::DisplayOptions;

/// Merges the results of several jobs into one run, and prints its summary.
pub(super) fn run(args: MergeArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let MergeArgs { paths, results, durations, targets, pipeline, json, notes, run_file } = args;
    let merge = Merge { paths, results, targets, pipeline, durations };
    let outcome = merge.perform(run_file.as_deref(), notes.as_deref(), &stderr_notices())?;
    if json {
        let run_json =
            serde_json::to_string_pretty(&outcome.summary).or_exit_status(Exit::ENVIRONMENT)?;
        print_text(&final_summary::summary_json(run_json, &outcome.conclusion()?)?)?;
    }
    if let Some(warning) = outcome.summary.mode.as_ref().and_then(|mode| mode.warning()) {
        print_note(warning);
    }
    let display = DisplayOptions { json, plain: true, color };
    final_summary::print_outcome(
        &outcome,
        RunAt::Here(&merge.results),
        display,
        LastJsonLine::default(),
    )
}

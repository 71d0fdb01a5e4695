//! `multibeam compare`: compares the results of targets and runs.

use multibeam_compare::gaps::{CoverageGaps, compare_runs};
use multibeam_compare::{Comparison, show};
use multibeam_runs::read::read_named_run;
use multibeam_support::files::write_file;

use crate::args::{ColorChoice, CompareArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{Style, print_text, stdout_style};
use crate::view::styled_spans::styled_line;

/// Shows how the results of targets differ.
pub(super) fn run(args: &CompareArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let named_runs = args.runs.iter().map(|run| Some(run.as_str()));
    let default_run = args.runs.is_empty().then_some(None);
    let earlier_runs = args.earlier.iter().map(|run| Some(run.as_str()));
    let runs = earlier_runs
        .chain(named_runs)
        .chain(default_run)
        .map(|run| read_named_run(&args.results, run, &stderr_notices()));
    let runs = runs.collect::<Result<_, _>>()?;
    let label_keys = (!args.by.is_empty()).then_some(args.by.as_slice());
    let (comparison, gaps) =
        compare_runs(runs, args.earlier.len(), label_keys).or_exit_status(Exit::INPUT)?;
    if let Some(path) = &args.html {
        write_file(path, show::html::page(&comparison, &gaps).as_bytes())?;
    }
    print_text(&match (args.json, args.markdown) {
        (true, _) => show::json_with_gaps(&comparison, &gaps),
        (false, true) => show::markdown::write(&comparison, &gaps),
        (false, false) => render_text(&comparison, &gaps, stdout_style(color)),
    })?;
    Ok(Exit::SUCCESS)
}

fn render_text(comparison: &Comparison, gaps: &CoverageGaps, style: Style) -> String {
    let lines = show::text::lines(comparison).into_iter().chain(show::gaps::terminal_lines(gaps));
    lines.map(|pieces| styled_line(&pieces).paint(style) + "\n").collect()
}

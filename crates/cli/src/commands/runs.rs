//! `multibeam runs`: lists runs with their states and verdicts.

use std::io::{self, IsTerminal as _, Write};

use multibeam_runs::list::{RunListEntry, list_run_summaries};
use multibeam_text::{Column, Table};

use crate::args::RunsArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print, warn};

/// The title and minimum width of each column.
const COLUMNS: [(&str, usize); 4] = [("run", 0), ("state", 9), ("verdict", 24), ("name", 0)];

/// Lists the runs of a results directory or of a coordinator service.
pub(super) async fn run(args: RunsArgs) -> Result<Exit, CliError> {
    let runs = list_run_summaries(&(&args.location).into(), &stderr_notices()).await?;
    for error in runs.iter().filter_map(|run| run.error.as_ref()) {
        warn(error);
    }
    print(|out| write(out, runs, args.json))?;
    Ok(Exit::SUCCESS)
}

fn write(out: &mut impl Write, runs: Vec<RunListEntry>, json: bool) -> io::Result<()> {
    if json {
        return crate::terminal::write_json(out, &runs);
    }
    if runs.is_empty() {
        return writeln!(out, "no runs");
    }
    let mut table = Table::new(COLUMNS.map(|(title, width)| Column::left(title).min_width(width)));
    for RunListEntry { summary, queued_behind: waits_for, .. } in runs {
        let verdict =
            summary.verdict.map(|verdict| format!("{verdict}{}", summary.verdict_caveat()));
        let wait_note = waits_for.map(|run| format!(" (waits for {run})"));
        let name = format!("{}{}", summary.name, wait_note.unwrap_or_default());
        let verdict = verdict.unwrap_or_else(|| "-".to_owned());
        table.row([&summary.run, &summary.state.to_string(), &verdict, &name]);
    }
    // Omit the header unless on a terminal: scripts expect one line per run.
    let first_line = usize::from(!io::stdout().is_terminal());
    writeln!(out, "{}", table.lines()[first_line..].join("\n"))
}

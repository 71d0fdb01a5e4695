//! `multibeam runs`

use std::io::{self, IsTerminal as _, Write};

use multibeam_runner::runs::list::{Row, list};
use multibeam_text::{Column, Table};

use crate::args::RunsArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::print;

/// The title and minimum width of each column.
const COLUMNS: [(&str, usize); 4] = [("run", 0), ("state", 9), ("verdict", 24), ("name", 0)];

/// Lists the runs of a results directory or of a coordinator service.
pub(super) async fn run(args: RunsArgs) -> Result<Exit, CliError> {
    let rows = list(&(&args.location).into(), &notices()).await?;
    print(|out| write(out, &rows, args.json))?;
    Ok(Exit::SUCCESS)
}

fn write(out: &mut impl Write, rows: &[Row], json: bool) -> io::Result<()> {
    if json {
        return crate::terminal::write_json(out, &rows);
    }
    if rows.is_empty() {
        return writeln!(out, "no runs");
    }
    let mut table = Table::new(COLUMNS.map(|(title, width)| Column::left(title).at_least(width)));
    for row in rows {
        let verdict = row.verdict.map_or_else(|| "-".to_owned(), |verdict| verdict.to_string());
        let waits = row.waits_for.as_deref().map(|run| format!(" (waits for {run})"));
        let name = format!("{}{}", row.name, waits.unwrap_or_default());
        // JSON keeps the value `left` for compatibility.
        let state = if row.state == "left" { "stopped" } else { row.state };
        table.row([&row.run, &state.to_owned(), &verdict, &name]);
    }
    // Scripts expect one line per run.
    let first = usize::from(!io::stdout().is_terminal());
    writeln!(out, "{}", table.lines()[first..].join("\n"))
}

//! `multibeam runs`

use std::io::{self, Write};

use multibeam_runner::runs::list::{Row, list};
use multibeam_text::{Column, Table};

use crate::args::RunsArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::print;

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
    let mut table = Table::new([0, 9, 24, 0].map(|least| Column::left("").at_least(least)));
    for row in rows {
        let verdict = row.verdict.map_or_else(|| "-".to_owned(), |verdict| verdict.to_string());
        let waits = row.waits_for.as_deref().map(|run| format!(" (waits for {run})"));
        let name = format!("{}{}", row.name, waits.unwrap_or_default());
        table.row([&row.run, &row.state.to_string(), &verdict, &name]);
    }
    writeln!(out, "{}", table.lines()[1..].join("\n"))
}

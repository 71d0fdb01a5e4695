//! `multibeam coverage sql`: queries the coverage database.

use std::io::Write as _;
use std::path::Path;

use multibeam_coverage::Store;
use multibeam_coverage::answers::{Cell, SqlQueryResult};
use multibeam_text::{Table, csv};
use serde_json::{Map, Value};

use super::output::{note_if_outdated, pretty_json};
use crate::args::{SqlArgs, SqlFormat};
use crate::error::{CliError, Exit};
use crate::terminal::{Style, paint_table, print_text, print_verbatim};

/// Runs a query and prints its result.
pub(super) fn run(args: &SqlArgs, path: &Path, style: Style) -> Result<Exit, CliError> {
    let store = Store::open(path)?;
    note_if_outdated(store.resolve_scope(None, None)?.release, &store)?;
    let result = Store::open_for_queries(path)?.query(&args.query)?;
    let texts = |row: Vec<Cell>| row.into_iter().map(cell_text);
    match if args.json { SqlFormat::Json } else { args.format } {
        SqlFormat::Json => print_text(&pretty_json(&rows_as_json(result))?)?,
        SqlFormat::Csv => print_verbatim(|out| {
            let rows = result.rows.into_iter().map(|row| csv::line(texts(row)));
            let mut lines = [csv::line(result.columns)].into_iter().chain(rows);
            lines.try_for_each(|line| out.write_all(line.as_bytes()))
        })?,
        _ => {
            let mut table = Table::new(result.columns);
            result.rows.into_iter().for_each(|row| table.row(texts(row)));
            print_text(&paint_table(&table, style))?;
        }
    }
    Ok(Exit::SUCCESS)
}

fn cell_text(cell: Cell) -> String {
    match cell {
        Cell::Null => String::new(),
        Cell::Integer(number) => number.to_string(),
        Cell::Real(number) => number.to_string(),
        Cell::Text(text) => text,
    }
}

fn rows_as_json(result: SqlQueryResult) -> Vec<Map<String, Value>> {
    let value = |cell| match cell {
        Cell::Null => Value::Null,
        Cell::Integer(number) => number.into(),
        Cell::Real(number) => number.into(),
        Cell::Text(text) => text.into(),
    };
    let object = |row: Vec<Cell>| {
        result.columns.iter().cloned().zip(row.into_iter().map(value)).collect::<Map<_, _>>()
    };
    result.rows.into_iter().map(object).collect()
}

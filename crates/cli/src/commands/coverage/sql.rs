//! `multibeam coverage sql`

use std::path::Path;

use multibeam_coverage::Store;
use multibeam_coverage::answers::{Answer, Cell};
use serde_json::{Map, Value};

use super::answer::json;
use crate::args::{SqlArgs, SqlFormat};
use crate::error::CliError;
use crate::terminal::Style;
use crate::view::coverage as view;

/// The answer to a query.
pub(super) fn text(args: &SqlArgs, path: &Path, style: Style) -> Result<String, CliError> {
    let answer = Store::open_for_queries(path)?.query(&args.query)?;
    let format = if args.json { SqlFormat::Json } else { args.format };
    if format == SqlFormat::Json {
        return json(&objects(answer));
    }
    let rows =
        answer.rows.into_iter().map(|row| row.into_iter().map(cell_text).collect::<Vec<_>>());
    if format == SqlFormat::Csv {
        let quoted = |cells: Vec<String>| {
            let cells: Vec<String> = cells.iter().map(|cell| quoted(cell)).collect();
            cells.join(",") + "\n"
        };
        return Ok([answer.columns].into_iter().chain(rows).map(quoted).collect());
    }
    let mut table = view::Table::new(answer.columns);
    rows.for_each(|row| table.row(row));
    Ok(table.paint(style))
}

fn cell_text(cell: Cell) -> String {
    match cell {
        Cell::Null => String::new(),
        Cell::Integer(number) => number.to_string(),
        Cell::Real(number) => number.to_string(),
        Cell::Text(text) => text,
    }
}

/// A cell of a CSV file.
fn quoted(cell: &str) -> String {
    if cell.contains(['"', ',', '\n', '\r']) {
        return format!("\"{}\"", cell.replace('"', "\"\""));
    }
    cell.to_owned()
}

fn objects(answer: Answer) -> Vec<Map<String, Value>> {
    let value = |cell| match cell {
        Cell::Null => Value::Null,
        Cell::Integer(number) => number.into(),
        Cell::Real(number) => number.into(),
        Cell::Text(text) => text.into(),
    };
    let object = |row: Vec<Cell>| {
        answer.columns.iter().cloned().zip(row.into_iter().map(value)).collect::<Map<_, _>>()
    };
    answer.rows.into_iter().map(object).collect()
}

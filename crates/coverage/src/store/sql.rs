//! Runs users' own SQL queries against the database of API coverage.

use std::path::Path;

use rusqlite::Connection;
use rusqlite::types::ValueRef;

use super::{Store, StoreError};

/// The schema names of APISnoop, Kubernetes' own coverage database. The store is attached under each of these names, so
/// that queries written for APISnoop find their tables.
const SCHEMAS: [&str; 3] = ["public", "conformance", "testing"];

/// A value in a query result.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    /// No value.
    Null,
    /// A whole number.
    Integer(i64),
    /// A number.
    Real(f64),
    /// A text. Bytes are written as hexadecimal numbers.
    Text(String),
}

/// The result of an SQL query.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SqlQueryResult {
    /// The column names, made unique: a second `endpoint` is called `endpoint:2`.
    pub columns: Vec<String>,
    /// The rows.
    pub rows: Vec<Vec<Cell>>,
}

impl Store {
    /// Opens a store for users' queries. Each table and view is also available as `conformance.NAME`, `testing.NAME`,
    /// and `public.NAME`.
    ///
    /// # Errors
    /// As [`Store::open`].
    pub fn open_for_queries(path: &Path) -> Result<Self, StoreError> {
        let store = Self::open(path)?;
        for schema in SCHEMAS {
            let attach = format!("attach database ? as {schema}");
            store.database.execute(&attach, [path.to_string_lossy()])?;
        }
        Ok(store)
    }

    /// Runs a query.
    ///
    /// # Errors
    /// If the query is invalid, or tries to modify the store.
    pub fn query(&self, query: &str) -> Result<SqlQueryResult, StoreError> {
        run_query(&self.database, query).map_err(|error| StoreError::Query(error.to_string()))
    }
}

fn run_query(database: &Connection, query: &str) -> rusqlite::Result<SqlQueryResult> {
    let mut statement = database.prepare(query)?;
    let mut columns: Vec<String> = Vec::new();
    for name in statement.column_names() {
        let mut names = [name.to_owned()].into_iter().chain((2..).map(|n| format!("{name}:{n}")));
        let unique = names.find(|name| !columns.contains(name));
        columns.extend(unique);
    }
    let mut cursor = statement.query([])?;
    let mut rows = Vec::new();
    while let Some(row) = cursor.next()? {
        let cells = (0..columns.len()).map(|index| row.get_ref(index).map(cell));
        rows.push(cells.collect::<Result<_, _>>()?);
    }
    Ok(SqlQueryResult { columns, rows })
}

fn cell(value: ValueRef<'_>) -> Cell {
    match value {
        ValueRef::Null => Cell::Null,
        ValueRef::Integer(number) => Cell::Integer(number),
        ValueRef::Real(number) => Cell::Real(number),
        ValueRef::Text(text) => Cell::Text(String::from_utf8_lossy(text).into_owned()),
        ValueRef::Blob(bytes) => Cell::Text(hex::encode(bytes)),
    }
}

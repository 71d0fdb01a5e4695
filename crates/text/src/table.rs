//! Tables with aligned columns.

use crate::safe::sanitize_line;
use crate::width;

/// A column's title and alignment. A column converted from a string is right-aligned if all of its values are numbers.
#[derive(Clone, Debug)]
pub struct Column {
    title: String,
    align_right: Option<bool>,
    min_width: usize,
}

/// A table whose columns are two spaces apart. Control characters in titles and cells are escaped.
#[derive(Clone, Debug)]
pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<String>>,
}

impl Column {
    /// A left-aligned column.
    pub fn left(title: &str) -> Self {
        Self { align_right: Some(false), ..title.into() }
    }

    /// A right-aligned column.
    pub fn right(title: &str) -> Self {
        Self { align_right: Some(true), ..title.into() }
    }

    /// Makes the column at least this wide.
    #[must_use]
    pub fn min_width(self, min_width: usize) -> Self {
        Self { min_width, ..self }
    }
}

impl<T: AsRef<str>> From<T> for Column {
    fn from(title: T) -> Self {
        Self { title: sanitize_line(title.as_ref()), align_right: None, min_width: 0 }
    }
}

impl Table {
    /// A table without rows.
    pub fn new(header: impl IntoIterator<Item = impl Into<Column>>) -> Self {
        Self { columns: header.into_iter().map(Into::into).collect(), rows: Vec::new() }
    }

    /// Adds a row. Cells that are missing are empty.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) {
        let mut row: Vec<String> =
            cells.into_iter().map(|cell| sanitize_line(cell.as_ref())).collect();
        row.resize(self.columns.len(), String::new());
        self.rows.push(row);
    }

    /// The header and rows as padded cells, for callers that colour single cells. Concatenating a row's cells gives its
    /// line.
    pub fn cells(&self) -> Vec<Vec<String>> {
        let mut out = vec![Vec::new(); self.rows.len() + 1];
        for (index, column) in self.columns.iter().enumerate() {
            let values = || self.rows.iter().map(|row| row[index].as_str());
            let all_cells = || [column.title.as_str()].into_iter().chain(values());
            let column_width = all_cells().map(width).fold(column.min_width, usize::max);
            let right = column
                .align_right
                .unwrap_or_else(|| !self.rows.is_empty() && values().all(is_number));
            let gap = if index == 0 { "" } else { "  " };
            for (line, cell) in out.iter_mut().zip(all_cells()) {
                let fill = " ".repeat(column_width - width(cell));
                line.push(if right { [gap, &fill, cell] } else { [gap, cell, &fill] }.concat());
            }
        }
        out
    }

    /// The header and rows as lines, without trailing spaces.
    pub fn lines(&self) -> Vec<String> {
        self.cells().iter().map(|row| row.concat().trim_end().to_owned()).collect()
    }
}

fn is_number(cell: &str) -> bool {
    cell.is_empty()
        || cell.starts_with(|c: char| c.is_ascii_digit())
            && cell.ends_with(|c: char| c.is_ascii_digit() || c == '%')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_right_aligned() {
        let mut table = Table::new(["name", "count", "what"]);
        table.row(["日本", "1", "x"]);
        table.row(["long\x1bname", "12345678"]);
        let expected = [
            "name               count  what",
            "日本                   1  x",
            "long\\u{1b}name  12345678",
        ];
        assert_eq!(table.lines(), expected);
    }

    #[test]
    fn columns_can_set_their_alignment_and_minimum_width() {
        let mut table = Table::new([Column::left("release"), Column::right("t").min_width(3)]);
        table.row(["1.36", "1s"]);
        assert_eq!(table.cells(), [["release", "    t"], ["1.36   ", "   1s"]]);
    }
}

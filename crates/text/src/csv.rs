//! Writes CSV records, escaping cells that a spreadsheet would otherwise run as formulas.

/// The prefix that makes spreadsheets treat a cell as text.
pub const TEXT_MARK: char = '\'';

/// The characters that start a formula, including the full-width forms that East Asian spreadsheets accept.
const FORMULA_PREFIXES: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Whether a spreadsheet could run `cell` as a formula, so that [`line()`] prefixes it with [`TEXT_MARK`]. Signed
/// numbers such as `-1` need no prefix.
pub fn needs_mark(cell: &str) -> bool {
    let is_number = || cell.ends_with(|c: char| c.is_ascii_digit()) && cell.parse::<f64>().is_ok();
    cell.starts_with(['\t', '\r'])
        || cell.trim_start().starts_with(FORMULA_PREFIXES) && !is_number()
}

/// Formats a CSV record, with its newline.
pub fn line(cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut out = String::new();
    for (index, cell) in cells.into_iter().enumerate() {
        let cell = cell.as_ref();
        // In many locales, spreadsheets split lines at semicolons. Quote the cell if such a split would expose a
        // formula.
        let quoted = cell.contains(['"', ',', '\n', '\r'])
            || cell.split([';', '\t']).skip(1).any(needs_mark);
        if index > 0 {
            out.push(',');
        }
        if quoted {
            out.push('"');
        }
        if needs_mark(cell) {
            out.push(TEXT_MARK);
        }
        out.push_str(&cell.replace('"', "\"\""));
        if quoted {
            out.push('"');
        }
    }
    out + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_are_marked_and_numbers_are_not() {
        assert_eq!(
            line(["=1+1", "+a", "-1+1", "@a", " =a", "-inf"]),
            "'=1+1,'+a,'-1+1,'@a,' =a,'-inf\n"
        );
        assert_eq!(
            line(["\ta", "\ra", "a;=1", "=\"a\""]),
            "'\ta,\"'\ra\",\"a;=1\",\"'=\"\"a\"\"\"\n"
        );
        assert_eq!(line(["-1", "+1.5", "-2e-3", "", "'=a", "a;b=c"]), "-1,+1.5,-2e-3,,'=a,a;b=c\n");
    }
}

//! The run file's `matrix` key: expands one entry of `targets` into a target for each combination of values.

use std::collections::BTreeSet;

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::render::quote;
use multibeam_document::suggest;
use multibeam_document::table::{KeyRule, Object, Ty, UserDefinedKeys, optional};
use multibeam_document::yaml::{Kind, Node, Span, Spanned};

use super::{SCALAR_TY, warn_if_number_needs_quotes};
use crate::bounds::MAX_TARGETS;
use crate::template::MatrixRow;

/// The keys of `matrix` that are not axes.
const RULE_KEYS: [&str; 2] = ["include", "exclude"];

const fn axis_rule() -> KeyRule {
    KeyRule {
        what: "a matrix axis",
        pattern: "^[A-Za-z][A-Za-z0-9_-]{0,62}$",
        rule: "up to 63 letters, digits, dashes, and underscores, starting with a letter",
        allows: crate::name::is_axis_name,
    }
}

static AXIS: UserDefinedKeys =
    UserDefinedKeys { keys: axis_rule(), value: Ty::List { item: &SCALAR_TY, min: 1 } };
static CELL: UserDefinedKeys = UserDefinedKeys { keys: axis_rule(), value: Ty::Scalar };

static ROW: Object = Object {
    name: "a row of the matrix",
    doc: "Axes with one value each.",
    fields: &[],
    extra: Some(&CELL),
};

static ROW_TY: Ty = Ty::Object(&ROW);

pub(crate) static MATRIX: Object = Object {
    name: "matrix",
    doc: "Axes with their values. Each combination becomes a target. ${matrix.AXIS} is replaced by the value of the axis, which is also a label of the target.",
    fields: &[
        optional(
            "include",
            Ty::List { item: &ROW_TY, min: 0 },
            "Additional rows. Each must name every axis.",
        ),
        optional(
            "exclude",
            Ty::List { item: &ROW_TY, min: 0 },
            "Exclude all rows that have these values.",
        ),
    ],
    extra: Some(&AXIS),
};

/// A `matrix` as written.
#[derive(Debug, Clone)]
pub(crate) struct RawMatrix {
    pub(crate) span: Span,
    /// The axes in file order. The first axis changes most slowly from row to row.
    pub(crate) axes: Vec<Axis>,
    include: Vec<Rule>,
    exclude: Vec<Rule>,
    /// Whether an error was reported for the matrix, so that its rows would be wrong.
    has_errors: bool,
}

/// An axis and its values.
#[derive(Debug, Clone)]
pub(crate) struct Axis {
    pub(crate) name: Spanned<String>,
    values: Vec<String>,
}

/// An entry of `include` or `exclude`.
#[derive(Debug, Clone)]
struct Rule {
    span: Span,
    cells: MatrixRow,
}

impl RawMatrix {
    /// The names of the axes.
    pub(crate) fn axis_names(&self) -> Vec<&str> {
        self.axes.iter().map(|axis| axis.name.value.as_str()).collect()
    }

    /// All rows: every combination of axis values that `exclude` does not match, followed by the rows of `include`.
    /// `None` if the matrix is invalid, empty, or too large, in which case an error has been reported to `sink`.
    pub(crate) fn rows(&self, sink: &mut DiagnosticSink<'_>) -> Option<Vec<MatrixRow>> {
        if self.has_errors {
            return None;
        }
        let axes_with_values = self.axes.iter().filter(|axis| !axis.values.is_empty());
        let combination_count =
            axes_with_values.clone().try_fold(1_usize, |n, axis| n.checked_mul(axis.values.len()));
        // Check the count before building any row: five axes of 500 values already have 31 trillion combinations.
        let limit = 64 * MAX_TARGETS;
        let Some(_) = combination_count.filter(|n| *n <= limit) else {
            let message = format!("the matrix has more than {limit} combinations");
            sink.error(Code::TooLarge, self.span, message, None);
            return None;
        };
        let mut rows = Vec::new();
        for axis in axes_with_values {
            let partial_rows =
                if rows.is_empty() { vec![MatrixRow::new()] } else { std::mem::take(&mut rows) };
            for row in partial_rows {
                for value in &axis.values {
                    let mut row = row.clone();
                    row.insert(axis.name.value.clone(), value.clone());
                    rows.push(row);
                }
            }
        }
        for rule in &self.exclude {
            let rows_before = rows.len();
            rows.retain(|row| !rule.cells.iter().all(|(axis, value)| row.get(axis) == Some(value)));
            if rows.len() == rows_before {
                let message = "this exclude rule matches no row";
                let hint = "write the values exactly as in the axis".to_owned();
                sink.warning(Code::BadMatrix, rule.span, message, Some(hint));
            }
        }
        for rule in &self.include {
            if rows.contains(&rule.cells) {
                let hint = "remove it; include is for rows that are not a combination of the axes"
                    .to_owned();
                sink.error(Code::BadMatrix, rule.span, "this row exists already", Some(hint));
            } else {
                rows.push(rule.cells.clone());
            }
        }
        if rows.is_empty() {
            let (message, hint) = if self.exclude.is_empty() {
                ("the matrix has no rows", "give it an axis, such as cni: [cilium, calico]")
            } else {
                ("exclude removes every row of the matrix", "remove the target instead")
            };
            sink.error(Code::BadMatrix, self.span, message, Some(hint.to_owned()));
            return None;
        }
        Some(rows)
    }
}

/// Reads the `matrix` of a target, if there is one.
pub(crate) fn read(target: &Node, sink: &mut DiagnosticSink<'_>) -> Option<RawMatrix> {
    let node = target.get("matrix")?;
    let entry = target.entries().iter().find(|e| e.key.value == "matrix");
    let span = entry.map_or(node.span, |e| e.key.span);
    let mut matrix = RawMatrix {
        span,
        axes: Vec::new(),
        include: Vec::new(),
        exclude: Vec::new(),
        has_errors: !matches!(node.kind, Kind::Map(_)),
    };
    for entry in node.entries().iter().filter(|e| !RULE_KEYS.contains(&e.key.value.as_str())) {
        let mut values: Vec<String> = Vec::new();
        for item in entry.value.items() {
            let Some(value) = item.scalar() else {
                matrix.has_errors = true;
                continue;
            };
            warn_if_number_needs_quotes(item, sink);
            if values.iter().any(|existing| existing == value) {
                let message =
                    format!("{} is on the axis {} twice", quote(value), quote(&entry.key.value));
                sink.error(Code::BadMatrix, item.span, message, Some("remove one".to_owned()));
                matrix.has_errors = true;
            }
            values.push(value.to_owned());
        }
        matrix.has_errors |= values.is_empty();
        matrix.axes.push(Axis { name: entry.key.clone(), values });
    }
    let has_axes = !matrix.axes.is_empty();
    if !has_axes {
        // The matrix has only `include` rows, so its axes are the keys of those rows.
        let mut seen = BTreeSet::new();
        for cell in node.get("include").iter().flat_map(|n| n.items()).flat_map(|r| r.entries()) {
            if seen.insert(cell.key.value.clone()) {
                matrix.axes.push(Axis { name: cell.key.clone(), values: Vec::new() });
            }
        }
    }
    for key in RULE_KEYS {
        for row in node.get(key).map(Node::items).unwrap_or_default() {
            let rule = read_rule(row, key, &mut matrix, sink);
            if key == "include" { matrix.include.push(rule) } else { matrix.exclude.push(rule) }
        }
    }
    Some(matrix)
}

/// Reads one entry of `include` or `exclude` (as `key` says), and checks it against the matrix's axes.
fn read_rule(
    node: &Node,
    key: &str,
    matrix: &mut RawMatrix,
    sink: &mut DiagnosticSink<'_>,
) -> Rule {
    let mut cells = MatrixRow::new();
    let axis_names: Vec<String> = matrix.axes.iter().map(|a| a.name.value.clone()).collect();
    let axis_names: Vec<&str> = axis_names.iter().map(String::as_str).collect();
    if !matches!(node.kind, Kind::Map(_)) {
        matrix.has_errors = true;
        return Rule { span: node.span, cells };
    }
    for entry in node.entries() {
        if !axis_names.contains(&entry.key.value.as_str()) {
            let message = format!(
                "{key} names the axis {}, which the matrix does not have",
                quote(&entry.key.value)
            );
            sink.error(
                Code::BadMatrix,
                entry.key.span,
                message,
                suggest::hint(&entry.key.value, &axis_names),
            );
            matrix.has_errors = true;
        }
        match entry.value.scalar() {
            Some(value) => {
                warn_if_number_needs_quotes(&entry.value, sink);
                cells.insert(entry.key.value.clone(), value.to_owned());
            }
            None => matrix.has_errors = true,
        }
    }
    let span = node.entries().first().map_or(node.span, |e| e.key.span);
    let missing: Vec<&str> =
        axis_names.iter().copied().filter(|axis| node.get(axis).is_none()).collect();
    if key == "include" && !missing.is_empty() {
        let message =
            format!("include must name every axis; this row lacks {}", missing.join(", "));
        sink.error(Code::BadMatrix, span, message, None);
        matrix.has_errors = true;
    }
    if key == "exclude" && node.entries().is_empty() {
        let hint = "name at least one axis and its value".to_owned();
        sink.error(
            Code::BadMatrix,
            span,
            "an exclude rule without values matches every row",
            Some(hint),
        );
        matrix.has_errors = true;
    }
    Rule { span, cells }
}

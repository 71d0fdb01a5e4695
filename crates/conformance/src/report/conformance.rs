//! Prints lists of conformance tests, their statistics, and the differences between two lists, as text or JSON.

use std::collections::BTreeSet;
use std::io::{self, Write};

use multibeam_text::{Column, Table};
use serde_json::{Value, json};

use super::paint::{Paint, TextStyle, printable};
use crate::MinorRelease;
use crate::catalog::diff::Diff;
use crate::catalog::stats::{Counts, Stats};
use crate::catalog::{Catalog, CatalogOrigin, OutdatedLists, Test};

/// The version of the JSON output.
const FORMAT_VERSION: u32 = 1;

/// Prints, as JSON, the releases that can be certified. `outdated` is a warning that this information may be out of
/// date.
///
/// # Errors
/// If the output cannot be written.
pub fn releases_json(
    out: &mut impl Write,
    qualifying: &BTreeSet<MinorRelease>,
    outdated: Option<&OutdatedLists>,
) -> io::Result<()> {
    write_json(
        out,
        &json!({"format": FORMAT_VERSION, "qualifying": qualifying, "outdated": outdated}),
    )
}

/// Prints a line for each test, with the release that promoted the test to conformance, and its name.
///
/// # Errors
/// If the output cannot be written.
pub fn list_text(out: &mut impl Write, catalog: &Catalog) -> io::Result<()> {
    catalog.tests().try_for_each(|test| write_test_line(out, test))
}

fn write_test_line(out: &mut impl Write, test: &Test) -> io::Result<()> {
    writeln!(out, "{:<7} {}", promotion_release(test), printable(&test.text))
}

fn promotion_release(test: &Test) -> String {
    test.promoted_in().map_or_else(|| "-".to_owned(), |minor| minor.to_string())
}

/// Prints a list of tests as JSON. `outdated` is a warning that the built-in lists do not cover the newest Kubernetes
/// release.
///
/// # Errors
/// If the output cannot be written.
pub fn list_json(
    out: &mut impl Write,
    catalog: &Catalog,
    outdated: Option<&OutdatedLists>,
) -> io::Result<()> {
    let test = |test: &Test| {
        json!({
            "text": test.text, "release": test.release, "promoted": test.promoted_in(),
            "droppedBy": catalog.dropped_by(test).map(|by| by.to_string()),
            "sig": test.sig(), "serial": test.has_tag("Serial"),
        })
    };
    let tests: Vec<Value> = catalog.tests().map(test).collect();
    let from = &catalog.origin;
    write_json(
        out,
        &json!({"format": FORMAT_VERSION, "from": from, "outdated": outdated, "tests": tests}),
    )
}

/// Prints the differences between two lists, by SIG.
///
/// # Errors
/// If the output cannot be written.
pub fn diff_text(
    out: &mut impl Write,
    paint: Paint,
    from: &CatalogOrigin,
    to: &CatalogOrigin,
    diff: &Diff,
) -> io::Result<()> {
    let from = printable(&from.to_string());
    let to = printable(&to.to_string());
    writeln!(
        out,
        "from {from} to {to}: {} added, {} removed, {} renamed, {} unchanged",
        diff.added.len(),
        diff.removed.len(),
        diff.renamed.len(),
        diff.unchanged
    )?;
    let mut sigs: Vec<&str> = Vec::new();
    sigs.extend(diff.added.iter().chain(&diff.removed).map(|change| change.sig.as_str()));
    sigs.extend(diff.renamed.iter().map(|change| change.sig.as_str()));
    sigs.sort_unstable();
    sigs.dedup();
    for sig in sigs {
        let title = if sig.is_empty() { "no SIG" } else { sig };
        writeln!(out, "\n{}", paint.paint(TextStyle::Strong, title))?;
        for (style, mark, changes) in
            [(TextStyle::Good, "+", &diff.added), (TextStyle::Bad, "-", &diff.removed)]
        {
            let mark = paint.paint(style, mark);
            for change in changes.iter().filter(|change| change.sig == sig) {
                write!(out, "  {mark} ")?;
                write_test_line(out, &change.test)?;
            }
        }
        for change in diff.renamed.iter().filter(|change| change.sig == sig) {
            let mark = paint.paint(TextStyle::Warn, "~");
            let kind = if change.white_space_only { " (white space only)" } else { "" };
            writeln!(out, "  {mark} {}{kind}", printable(&change.from))?;
            writeln!(out, "    {}", printable(&change.to))?;
        }
    }
    Ok(())
}

/// Prints the differences between two lists as JSON.
///
/// # Errors
/// If the output cannot be written.
pub fn diff_json(
    out: &mut impl Write,
    from: &CatalogOrigin,
    to: &CatalogOrigin,
    outdated: Option<&OutdatedLists>,
    diff: &Diff,
) -> io::Result<()> {
    let mut document =
        json!({"format": FORMAT_VERSION, "from": from, "to": to, "outdated": outdated});
    if let (Value::Object(document), Ok(Value::Object(diff))) =
        (&mut document, serde_json::to_value(diff))
    {
        document.extend(diff);
    }
    write_json(out, &document)
}

/// Prints a table of test counts and durations, by SIG.
///
/// # Errors
/// If the output cannot be written.
pub fn stats_text(
    out: &mut impl Write,
    paint: Paint,
    origin: &CatalogOrigin,
    stats: &Stats,
) -> io::Result<()> {
    let counts = ["tests", "Serial", "Slow", "Disruptive", "LinuxOnly", "Node", "minutes"];
    let head = [Column::left("").min_width(21)].into_iter().chain(counts.map(Column::right));
    let mut table = Table::new(head.chain([Column::right("Serial").min_width(7)]));
    for (sig, counts) in &stats.sigs {
        table.row(counts_row(if sig.is_empty() { "no SIG" } else { sig }, counts));
    }
    table.row(counts_row("all", &stats.all));
    let lines = table.lines();
    writeln!(out, "{}\n{}", paint.paint(TextStyle::Strong, &lines[0]), lines[1..].join("\n"))?;
    writeln!(
        out,
        "\n{}; minutes are for a single process, from earlier runs if there are any, or else from the built-in table",
        printable(&origin.to_string())
    )
}

fn counts_row(name: &str, counts: &Counts) -> impl Iterator<Item = String> {
    let tests = [
        counts.tests,
        counts.serial,
        counts.slow,
        counts.disruptive,
        counts.linux_only,
        counts.node,
    ];
    let minutes = [counts.seconds, counts.serial_seconds]
        .map(|seconds| format!("{:.1}", seconds as f64 / 60.0));
    [name.to_owned()].into_iter().chain(tests.map(|count| count.to_string())).chain(minutes)
}

/// Prints test counts and durations, by SIG, as JSON.
///
/// # Errors
/// If the output cannot be written.
pub fn stats_json(
    out: &mut impl Write,
    origin: &CatalogOrigin,
    outdated: Option<&OutdatedLists>,
    stats: &Stats,
) -> io::Result<()> {
    let sigs: serde_json::Map<String, Value> =
        stats.sigs.iter().map(|(sig, counts)| (sig.clone(), json!(counts))).collect();
    let document = json!({
        "format": FORMAT_VERSION, "from": origin, "outdated": outdated, "all": stats.all, "sigs": sigs,
    });
    write_json(out, &document)
}

fn write_json(out: &mut impl Write, value: &Value) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, value)?;
    writeln!(out)
}

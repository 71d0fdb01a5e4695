//! The tables that `multibeam coverage` prints: which operations of the Kubernetes API tests use.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_coverage::answers::{
    Change, Counts, Coverage, Part, Progress, Run, Scope, Summary, Touch, Unmatched, todo,
};
use multibeam_model::spec_text::sig;
use multibeam_text::Table;

use crate::terminal::{Style, count, paint_table};

/// A number with its share of another one.
fn share(part: usize, of: usize) -> [String; 2] {
    let percent = (part * 100).checked_div(of).map(|percent| format!("{percent}%"));
    [part.to_string(), percent.unwrap_or_default()]
}

fn counted(name: &str, counts: &Counts) -> Vec<String> {
    let mut row = vec![name.to_owned(), counts.operations.to_string()];
    row.extend(share(counts.tested, counts.operations));
    row.extend(share(counts.conformance, counts.operations));
    row
}

const COUNTED: [&str; 6] = ["operations", "number", "tested", "", "by conformance tests", ""];

/// What the answer is about, as the first words of a line.
fn about(scope: &Scope) -> String {
    match &scope.run {
        Some(run) => format!("{} in {run}", scope.release),
        None => scope.release.to_string(),
    }
}

/// The counts of a release.
pub(crate) fn summary(summary: &Summary, style: Style) -> String {
    let mut table = Table::new(COUNTED);
    for (name, counts) in [
        ("stable, and need a conformance test", &summary.eligible),
        ("stable", &summary.stable),
        ("beta", &summary.beta),
        ("alpha", &summary.alpha),
        ("custom resources, aggregated APIs", &summary.custom),
    ] {
        if counts.operations > 0 {
            table.row(counted(name, counts));
        }
    }
    let Counts { tested_with_helpers, conformance_with_helpers, .. } = summary.eligible;
    format!(
        "{}\n{}\nWith the requests of kubectl, controllers, and pods for a test, {tested_with_helpers} of the first are \
         tested, and {conformance_with_helpers} by conformance tests.\n",
        about(&summary.scope),
        paint_table(&table, style)
    )
}

/// The counts of each part of the API.
pub(crate) fn parts(parts: &[Part], style: Style) -> String {
    let mut table = Table::new(COUNTED);
    for part in parts {
        table.row(counted(&part.name, &part.counts));
    }
    paint_table(&table, style)
}

/// What the tests of a SIG use.
#[derive(Debug, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OfSig {
    /// `sig-apps`, for example.
    name: String,
    /// How many tests there are.
    tests: usize,
    /// How many operations they use.
    operations: usize,
    /// How many of them the tests of no other SIG use.
    only_here: usize,
}

/// Counts operations by the SIGs of the tests that use them.
pub(crate) fn by_sig(touches: &[Touch]) -> Vec<OfSig> {
    let mut sigs: BTreeMap<&str, [BTreeSet<&str>; 2]> = BTreeMap::new();
    let mut users: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for touch in touches.iter().filter(|touch| touch.by.is_none() && !touch.test.is_empty()) {
        let name = sig(&touch.test);
        let [tests, operations] = sigs.entry(name).or_default();
        tests.insert(&touch.test);
        operations.insert(&touch.operation);
        users.entry(&touch.operation).or_default().insert(name);
    }
    let of = |(name, [tests, operations]): (&str, [BTreeSet<&str>; 2])| OfSig {
        name: if name.is_empty() { "(none)" } else { name }.to_owned(),
        tests: tests.len(),
        only_here: operations.iter().filter(|operation| users[**operation].len() == 1).count(),
        operations: operations.len(),
    };
    sigs.into_iter().map(of).collect()
}

/// The counts of [`by_sig`] as a table.
pub(crate) fn sigs(sigs: &[OfSig], style: Style) -> String {
    let mut table = Table::new(["SIG", "tests", "operations", "only here"]);
    for sig in sigs {
        let numbers = [sig.tests, sig.operations, sig.only_here].map(|number| number.to_string());
        table.row([sig.name.clone()].into_iter().chain(numbers));
    }
    paint_table(&table, style)
}

/// Operations, each with what a test would have to do.
pub(crate) fn untested(coverage: &[&Coverage], style: Style) -> String {
    let mut table = Table::new(["operation", "a test would have to"]);
    for entry in coverage {
        table.row([entry.operation.clone(), todo(entry)]);
    }
    format!("{}{}\n", paint_table(&table, style), count(coverage.len(), "operation"))
}

/// Which tests use which operations.
pub(crate) fn touches(touches: &[Touch], style: Style) -> String {
    if touches.is_empty() {
        return "no test uses it\n".to_owned();
    }
    let mut table = Table::new(["operation", "requests", "sent by", "test"]);
    for touch in touches {
        let by = touch.by.as_deref().unwrap_or("the test");
        let by = if by.is_empty() { "(no user agent)" } else { by };
        let test = if touch.test.is_empty() { "(outside of tests)" } else { &touch.test };
        let cells = [touch.operation.as_str(), &touch.requests.to_string(), by, test];
        table.row(cells.map(str::to_owned));
    }
    paint_table(&table, style)
}

/// The operations that a release added.
pub(crate) fn new(coverage: &[&Coverage], scope: &Scope, style: Style) -> String {
    if coverage.is_empty() {
        return format!("{} added no operation that needs a conformance test\n", scope.release);
    }
    let mut table = Table::new(["operation", "conformance test", "request"]);
    for entry in coverage {
        let state = match entry {
            entry if entry.conformance => "yes",
            entry if entry.credited_conformance => "only by other clients",
            entry if entry.pending => "later",
            _ => "no",
        };
        let request = format!("{} {}", entry.method, entry.path);
        table.row([entry.operation.clone(), state.to_owned(), request]);
    }
    paint_table(&table, style)
}

/// For each release, how many operations it added, and how many got conformance tests.
pub(crate) fn progress(progress: &[Progress], style: Style) -> String {
    let mut table = Table::new([
        "release",
        "new",
        "covered",
        "by old tests",
        "later",
        "untested",
        "old debt",
        "debt paid",
        "new tests",
        "operations",
        "covered in all",
    ]);
    for step in progress {
        let numbers = [
            step.new,
            step.covered,
            step.covered_by_old_tests,
            step.covered_later,
            step.still_untested,
            step.old_debt,
            step.old_debt_paid,
            step.new_tests,
            step.total,
            step.total_tested,
        ];
        let release = [step.release.to_string()];
        table.row(release.into_iter().chain(numbers.map(|number| number.to_string())));
    }
    paint_table(&table, style)
}

/// The runs of a store.
pub(crate) fn runs(runs: &[Run], style: Style) -> String {
    let mut table = Table::new(["run", "release", "requests", "from", "to"]);
    for run in runs {
        let minute = |time: &str| time.chars().take("2026-12-18T17:39".len()).collect();
        let (release, requests) = (run.release.to_string(), run.requests.to_string());
        table.row([run.name.clone(), release, requests, minute(&run.begins), minute(&run.ends)]);
    }
    paint_table(&table, style)
}

/// What tests use in only one of two runs or releases.
pub(crate) fn changes(changes: &[Change], style: Style) -> String {
    if changes.is_empty() {
        return "tests use the same operations in both\n".to_owned();
    }
    let mut table = Table::new(["change", "operation", "used by", ""]);
    for change in changes {
        let cells = [
            if change.gained { "gained" } else { "lost" },
            &change.operation,
            if change.conformance { "conformance tests" } else { "other tests" },
            if change.only_there { "the other release does not have it" } else { "" },
        ];
        table.row(cells.map(str::to_owned));
    }
    paint_table(&table, style)
}

/// Requests without an operation.
pub(crate) fn unmatched(unmatched: &[Unmatched], style: Style) -> String {
    if unmatched.is_empty() {
        return "every request belongs to an operation\n".to_owned();
    }
    let mut table = Table::new(["requests", "tests", "why", "for example by", "request"]);
    for entry in unmatched {
        let agent = entry.user_agent.split([' ', '/']).next().unwrap_or_default();
        let numbers = [entry.requests, entry.tests].map(|number| number.to_string());
        let texts = [entry.reason.as_str(), agent, &entry.request].map(str::to_owned);
        table.row(numbers.into_iter().chain(texts));
    }
    paint_table(&table, style)
}

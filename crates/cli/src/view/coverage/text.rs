//! The tables that `multibeam coverage` prints. They show which Kubernetes API operations the tests call.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_coverage::answers::{
    Change, Counts, NamedCounts, OperationCoverage, OperationUsage, Progress, Run, Scope, Summary,
    UnmatchedRequests, suggest_test,
};
use multibeam_model::spec_text::sig;
use multibeam_text::Table;

use crate::terminal::{Style, count, paint_table};

/// Two table cells: a count, and its percentage of `total`.
fn count_with_percent(part: usize, total: usize) -> [String; 2] {
    let percent = (part * 100).checked_div(total).map(|percent| format!("{percent}%"));
    [part.to_string(), percent.unwrap_or_default()]
}

fn counts_row(name: &str, counts: &Counts) -> Vec<String> {
    let mut row = vec![name.to_owned(), counts.operations.to_string()];
    row.extend(count_with_percent(counts.tested, counts.operations));
    row.extend(count_with_percent(counts.conformance, counts.operations));
    row
}

const COUNTS_HEADER: [&str; 6] = ["operations", "number", "tested", "", "by conformance tests", ""];

/// The release and, if one is selected, the run.
fn scope_title(scope: &Scope) -> String {
    match &scope.run {
        Some(run) => format!("{} in {run}", scope.release),
        None => scope.release.to_string(),
    }
}

/// Renders the number of operations, total and tested, for each stability level of a release. A footnote recounts the
/// first row, including the requests that helpers (kubectl, controllers, and pods) sent on a test's behalf.
pub(crate) fn summary_table(summary: &Summary, style: Style) -> String {
    let mut table = Table::new(COUNTS_HEADER);
    for (name, counts) in [
        ("stable, and need a conformance test", &summary.eligible),
        ("stable", &summary.stable),
        ("beta", &summary.beta),
        ("alpha", &summary.alpha),
        ("custom resources, aggregated APIs", &summary.custom),
    ] {
        if counts.operations > 0 {
            table.row(counts_row(name, counts));
        }
    }
    let Counts { tested_with_helpers, conformance_with_helpers, .. } = summary.eligible;
    format!(
        "{}\n{}\nWith the requests of kubectl, controllers, and pods for a test, {tested_with_helpers} of the first are \
         tested, and {conformance_with_helpers} by conformance tests.\n",
        scope_title(&summary.scope),
        paint_table(&table, style)
    )
}

/// Renders the number of operations, total and tested, for each API group or kind.
pub(crate) fn breakdown_table(parts: &[NamedCounts], style: Style) -> String {
    let mut table = Table::new(COUNTS_HEADER);
    for part in parts {
        table.row(counts_row(&part.name, &part.counts));
    }
    paint_table(&table, style)
}

/// API usage by the tests of one SIG.
#[derive(Debug, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SigUsage {
    /// `sig-apps`, for example.
    name: String,
    /// How many tests there are.
    tests: usize,
    /// How many operations they use.
    operations: usize,
    /// How many of these operations no other SIG's tests use.
    #[serde(rename = "onlyHere")]
    exclusive_operations: usize,
}

/// Counts operations by the SIGs of the tests that use them. Requests that another client sent on a test's behalf
/// (`usage.by`) are ignored.
pub(crate) fn count_by_sig(usages: &[OperationUsage]) -> Vec<SigUsage> {
    let mut sigs: BTreeMap<&str, [BTreeSet<&str>; 2]> = BTreeMap::new();
    let mut sigs_by_operation: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for usage in usages.iter().filter(|usage| usage.by.is_none() && !usage.test.is_empty()) {
        let name = sig(&usage.test);
        let [tests, operations] = sigs.entry(name).or_default();
        tests.insert(&usage.test);
        operations.insert(&usage.operation);
        sigs_by_operation.entry(&usage.operation).or_default().insert(name);
    }
    let to_usage = |(name, [tests, operations]): (&str, [BTreeSet<&str>; 2])| SigUsage {
        name: if name.is_empty() { "(none)" } else { name }.to_owned(),
        tests: tests.len(),
        exclusive_operations: operations
            .iter()
            .filter(|operation| sigs_by_operation[**operation].len() == 1)
            .count(),
        operations: operations.len(),
    };
    sigs.into_iter().map(to_usage).collect()
}

/// The counts of [`count_by_sig`] as a table.
pub(crate) fn sig_table(sigs: &[SigUsage], style: Style) -> String {
    let mut table = Table::new(["SIG", "tests", "operations", "only here"]);
    for sig in sigs {
        let numbers =
            [sig.tests, sig.operations, sig.exclusive_operations].map(|number| number.to_string());
        table.row([sig.name.clone()].into_iter().chain(numbers));
    }
    paint_table(&table, style)
}

/// Lists untested operations, each with the request that a test would have to make.
pub(crate) fn untested_table(coverage: &[&OperationCoverage], style: Style) -> String {
    let mut table = Table::new(["operation", "a test would have to"]);
    for entry in coverage {
        table.row([entry.operation.clone(), suggest_test(entry)]);
    }
    format!("{}{}\n", paint_table(&table, style), count(coverage.len(), "operation"))
}

/// Which tests use which operations.
pub(crate) fn usage_table(usages: &[OperationUsage], style: Style) -> String {
    if usages.is_empty() {
        return "no test uses it\n".to_owned();
    }
    let mut table = Table::new(["operation", "requests", "sent by", "test"]);
    for usage in usages {
        let sender = usage.by.as_deref().unwrap_or("the test");
        let sender = if sender.is_empty() { "(no user agent)" } else { sender };
        let test = if usage.test.is_empty() { "(outside of tests)" } else { &usage.test };
        let cells = [usage.operation.as_str(), &usage.requests.to_string(), sender, test];
        table.row(cells.map(str::to_owned));
    }
    paint_table(&table, style)
}

/// The operations that a release added.
pub(crate) fn new_operations_table(
    coverage: &[&OperationCoverage],
    scope: &Scope,
    style: Style,
) -> String {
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

/// For each release, how many operations it added, and how many got conformance tests. "Old debt" counts the operations
/// of earlier releases that still had no test, and "debt paid" those that got their first test in this release.
pub(crate) fn progress_table(progress: &[Progress], style: Style) -> String {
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
    for release_progress in progress {
        let numbers = [
            release_progress.new,
            release_progress.covered,
            release_progress.covered_by_old_tests,
            release_progress.covered_later,
            release_progress.still_untested,
            release_progress.old_debt,
            release_progress.old_debt_paid,
            release_progress.new_tests,
            release_progress.total,
            release_progress.total_tested,
        ];
        let release = [release_progress.release.to_string()];
        table.row(release.into_iter().chain(numbers.map(|number| number.to_string())));
    }
    paint_table(&table, style)
}

/// Lists the runs in the coverage database.
pub(crate) fn runs_table(runs: &[Run], style: Style) -> String {
    let mut table = Table::new(["run", "release", "requests", "from", "to"]);
    for run in runs {
        let minute = |time: &str| time.chars().take("2026-12-18T17:39".len()).collect();
        let release = run.release.to_string();
        let requests = run.requests.to_string();
        table.row([run.name.clone(), release, requests, minute(&run.begins), minute(&run.ends)]);
    }
    paint_table(&table, style)
}

/// The operations that tests use in only one of two runs or releases.
pub(crate) fn changes_table(changes: &[Change], style: Style) -> String {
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

/// Lists the requests that match no API operation.
pub(crate) fn unmatched_table(unmatched: &[UnmatchedRequests], style: Style) -> String {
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

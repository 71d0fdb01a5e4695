//! junit_01.xml: whether it can be read, and whether every required test passed.

use std::collections::BTreeMap;

use multibeam_model::spec_text::without_lists;

use super::context::Context;
use super::outcome::{Finding, Sink};
use super::table::Rule;
use crate::catalog::Test;
use crate::junit::{Case, CaseState, Counted, Header, Junit, SuiteFacts};

/// Rules that need the content of the file.
const WITHIN: [Rule; 6] = [
    Rule::JunitCounters,
    Rule::TestsPassed,
    Rule::TestsOnce,
    Rule::TestsOther,
    Rule::RunSkip,
    Rule::RunDry,
];

/// Rules that also need the list of required tests.
const REQUIRED: [Rule; 3] = [Rule::TestsRequired, Rule::TestsSkipped, Rule::TestsDropped];

pub(super) fn check(context: &Context<'_>, sink: &mut Sink) {
    let Some((name, read)) = &context.evidence.junit else {
        let reason = "there is no junit_01.xml";
        sink.not_checked(&[Rule::JunitReadable], reason);
        sink.not_checked(&WITHIN, reason);
        return sink.not_checked(&REQUIRED, reason);
    };
    let empty = context.evidence.files.iter().any(|file| file.name == *name && file.size == 0);
    let junit = match read {
        Ok(junit) => {
            sink.check(Rule::JunitReadable, |_| {});
            junit
        }
        Err(error) => {
            let reason = if empty { "junit_01.xml is empty" } else { "junit_01.xml is unreadable" };
            if empty {
                sink.not_checked(&[Rule::JunitReadable], reason);
            } else {
                sink.check(Rule::JunitReadable, |found| {
                    let message = error.to_string();
                    found.push(Finding::at(context.path(name), error.line(), message));
                });
            }
            sink.not_checked(&WITHIN, reason);
            return sink.not_checked(&REQUIRED, reason);
        }
    };
    let file = context.path(name);
    required(context, &file, sink);
    states(junit, &file, sink);
    counters(junit, &file, sink);
    skips(context, junit, &file, sink);
    dry(junit, &file, sink);
}

fn required(context: &Context<'_>, file: &str, sink: &mut Sink) {
    let Some(required) = context.required().map(Vec::from_iter) else {
        let reason = match context.minor() {
            None => "the claimed release is unknown; set it with --release vX.Y".to_owned(),
            Some(minor) => format!(
                "the list of {minor} is not known; take it from its suite with `verify --online`, or give one with --suite FILE or --required FILE"
            ),
        };
        sink.could_not_tell(Rule::TestsRequired, &reason);
        return sink.not_checked(&[Rule::TestsSkipped, Rule::TestsDropped], &reason);
    };
    if context.list.is_some_and(|list| list.is_suites_own) {
        let reason =
            "only the suite's own list is known (`verify --online` gets that of its release)";
        sink.not_checked(&[Rule::TestsDropped], reason);
    } else {
        sink.check(Rule::TestsDropped, |found| {
            for (test, by) in context.dropped() {
                let message = format!("missing, required before {by}: {}", test.text);
                found.push(Finding::at(file.to_owned(), None, message));
            }
        });
    }
    sink.check(Rule::TestsRequired, |found| {
        let mut missing = required.iter().filter(|test| !context.cases.contains_key(&test.text));
        let Some(first) = missing.next() else { return };
        // The bot removes only `[It] ` from a name.
        let longer = context.cases.iter().map(|(name, cases)| (without_lists(name), (name, cases)));
        let longer: BTreeMap<&str, _> = longer.filter(|(text, (name, _))| text != name).collect();
        for Test { text, .. } in std::iter::once(first).chain(missing) {
            let (line, why) = match longer.get(text.as_str()) {
                Some((name, cases)) => {
                    let behind = name[text.len()..].trim();
                    let why =
                        format!(" (the bot does not recognise it with {behind} after its name)");
                    (cases.first().map(|case| case.line), why)
                }
                None => (None, String::new()),
            };
            found.push(Finding::at(file.to_owned(), line, format!("missing: {text}{why}")));
        }
    });
    sink.check(Rule::TestsSkipped, |found| {
        for test in required {
            let Some(cases) = context.cases.get(&test.text) else { continue };
            if let Some(case) = cases.first()
                && cases.iter().all(|case| !case.state.ran())
            {
                let message = format!("skipped: {}", test.text);
                found.push(Finding::at(file.to_owned(), case.line, message));
            }
        }
    });
}

fn states(junit: &Junit, file: &str, sink: &mut Sink) {
    let failed = |found: &mut Vec<Finding>, conformance: bool| {
        let failed = junit.cases.iter().filter(|case| case.state.is_failure());
        for case in failed.filter(|case| case.is_conformance() == conformance) {
            let how = if case.state == CaseState::Error { "error" } else { "failed" };
            let message = format!("{how}: {}", case.required_name());
            found.push(Finding::at(file.to_owned(), case.line, message));
        }
    };
    sink.check(Rule::TestsPassed, |found| failed(found, true));
    sink.check(Rule::TestsOther, |found| failed(found, false));
    sink.check(Rule::TestsOnce, |found| {
        // Nodes of the suite run once in each process, with the same name.
        let mut first: BTreeMap<&str, &Case> = BTreeMap::new();
        for case in junit.cases.iter().filter(|case| case.state.ran() && case.is_spec()) {
            match first.get(case.name.as_str()) {
                None => {
                    first.insert(&case.name, case);
                }
                Some(before) if before.is_conformance() => {
                    let message =
                        format!("twice, first on line {}: {}", before.line, case.required_name());
                    found.push(Finding::at(file.to_owned(), case.line, message));
                }
                // Other specs can have the same text.
                Some(_) => {}
            }
        }
    });
}

fn counters(junit: &Junit, file: &str, sink: &mut Sink) {
    sink.check(Rule::JunitCounters, |found| {
        let mut sum = Counted::default();
        for Counted { tests, failures, errors, pending, skipped } in
            junit.suites.iter().map(|suite| suite.counted)
        {
            sum.tests += tests;
            sum.failures += failures;
            sum.errors += errors;
            sum.pending += pending;
            sum.skipped += skipped;
        }
        let disabled = sum.pending + sum.skipped;
        let pairs =
            [("tests", junit.root.tests, sum.tests), ("disabled", junit.root.disabled, disabled)];
        compare(&junit.root, &sum, &pairs, "testsuites", file, found);
        for SuiteFacts { header, counted, .. } in &junit.suites {
            let pairs = [
                ("tests", header.tests, counted.tests),
                ("disabled", header.disabled, counted.pending),
                ("skipped", header.skipped, counted.skipped),
            ];
            compare(header, counted, &pairs, "testsuite", file, found);
        }
    });
}

fn compare(
    header: &Header,
    counted: &Counted,
    pairs: &[(&str, Option<u64>, u64)],
    element: &str,
    file: &str,
    found: &mut Vec<Finding>,
) {
    let mut differ: Vec<String> = pairs
        .iter()
        .filter_map(|(name, said, is)| {
            Some((name, (*said)?, is)).filter(|(_, said, is)| said != *is)
        })
        .map(|(name, said, is)| format!("{name}=\"{said}\" instead of {is}"))
        .collect();
    // Ginkgo counts an aborted spec as an error, but writes a failure, so only the sum can be compared
    // with the cases.
    if let (Some(errors), Some(failures)) = (header.errors, header.failures)
        && errors + failures != counted.errors + counted.failures
    {
        differ.push(format!(
            "errors=\"{errors}\" and failures=\"{failures}\" instead of {} together",
            counted.errors + counted.failures
        ));
    }
    if !differ.is_empty() {
        let message = format!("<{element}> says {}", differ.join(", "));
        found.push(Finding::at(file.to_owned(), header.line, message));
    }
}

/// Why rules about the suite's options are not checked.
const SILENT: &str = "junit_01.xml does not say how the suite was started";

/// The skip that e2e.test sets itself if nothing is selected. It does not match any conformance test.
const OWN_SKIP: &str = r"\[Flaky\]|\[Feature:.+\]";

/// Reports a skip, and how many of the required tests did not run. Another rule reports those as errors. A
/// skip that left out none of them is just a warning, because reviewers may ask about it.
fn skips(context: &Context<'_>, junit: &Junit, file: &str, sink: &mut Sink) {
    if junit.property("SkipStrings").is_none() {
        return sink.not_checked(&[Rule::RunSkip], SILENT);
    }
    let left_out = context.required().map(|all| all.filter(|test| !context.has_run(test)).count());
    sink.check(Rule::RunSkip, |found| {
        for name in ["SkipStrings", "SkipFiles"] {
            let given = junit.property(name).filter(|(value, _)| !matches!(*value, "" | OWN_SKIP));
            if let Some((value, line)) = given {
                let effect = match left_out {
                    None => String::new(),
                    Some(0) => ", but every required test ran".to_owned(),
                    Some(count) => format!(", and {count} required tests did not run"),
                };
                let message = format!("{name} is {value:?}{effect}");
                found.push(Finding::at(file.to_owned(), line, message));
            }
        }
    });
}

fn dry(junit: &Junit, file: &str, sink: &mut Sink) {
    let Some((value, line)) = junit.property("DryRun") else {
        return sink.not_checked(&[Rule::RunDry], SILENT);
    };
    sink.check(Rule::RunDry, |found| {
        if value == "true" {
            let message = format!("DryRun is {value:?}");
            found.push(Finding::at(file.to_owned(), line, message));
        }
        if let Some((labels, line)) = junit.property("SuiteLabels")
            && labels.contains(multibeam_model::idle_waits::LABEL)
        {
            let message = "the run had --skip-idle-waits, so placeholder pods stood in for add-ons";
            found.push(Finding::at(file.to_owned(), line, message));
        }
    });
}

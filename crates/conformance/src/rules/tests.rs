//! Rules for the junit_01.xml of a conformance submission: it must be readable, and every required test must have
//! passed.

use std::collections::BTreeMap;

use multibeam_model::spec_text::without_ginkgo_suffixes;
use multibeam_model::tested_clusters::{SEVERAL_BUILDS_LABEL, SEVERAL_BUILDS_REASON};

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::catalog::{RequiredTests, Test};
use crate::junit::{Case, CaseState, Header, Junit, JunitCaseCounts, SuiteFacts};

/// Rules that need the content of the file.
const CONTENT_RULES: [Rule; 9] = [
    Rule::JunitCounters,
    Rule::TestsPassed,
    Rule::TestsOnce,
    Rule::TestsOther,
    Rule::RunSkip,
    Rule::RunDry,
    Rule::RunShard,
    Rule::RunRepeat,
    Rule::RunBuilds,
];

/// Rules that also need the list of required tests.
const REQUIRED_TEST_RULES: [Rule; 3] =
    [Rule::TestsRequired, Rule::TestsSkipped, Rule::TestsDropped];

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let Some((name, parsed)) = &context.evidence.junit else {
        let reason = "there is no junit_01.xml";
        sink.mark_not_checked(&[Rule::JunitReadable], reason);
        sink.mark_not_checked(&CONTENT_RULES, reason);
        return sink.mark_not_checked(&REQUIRED_TEST_RULES, reason);
    };
    let is_empty = context.evidence.files.iter().any(|file| file.name == *name && file.size == 0);
    let junit = match parsed {
        Ok(junit) => {
            sink.check(Rule::JunitReadable, |_| {});
            junit
        }
        Err(error) => {
            let reason =
                if is_empty { "junit_01.xml is empty" } else { "junit_01.xml is unreadable" };
            if is_empty {
                sink.mark_not_checked(&[Rule::JunitReadable], reason);
            } else {
                sink.check(Rule::JunitReadable, |findings| {
                    let message = error.to_string();
                    findings.push(Finding::at(context.path(name), error.line(), message));
                });
            }
            sink.mark_not_checked(&CONTENT_RULES, reason);
            return sink.mark_not_checked(&REQUIRED_TEST_RULES, reason);
        }
    };
    let file = context.path(name);
    check_required_tests(context, &file, sink);
    check_case_states(junit, &file, sink);
    check_counters(junit, &file, sink);
    check_skip_options(context, junit, &file, sink);
    check_dry_run(junit, &file, sink);
}

/// Reports required tests that are missing or were skipped, and missing tests that only a later patch release dropped
/// from the list.
fn check_required_tests(context: &RuleContext<'_>, file: &str, sink: &mut OutcomeSink) {
    let Some(required) = context.required_tests().map(Vec::from_iter) else {
        let reason = match context.claimed_minor() {
            None => "the claimed release is unknown; set it with --release vX.Y".to_owned(),
            Some(minor) => format!(
                "the list of {minor} is not known; take it from its suite with `verify --online`, or give one with --suite FILE or --required FILE"
            ),
        };
        sink.mark_inconclusive(Rule::TestsRequired, &reason);
        return sink.mark_not_checked(&[Rule::TestsSkipped, Rule::TestsDropped], &reason);
    };
    match context.test_list.filter(|list| !list.is_official) {
        Some(RequiredTests { doubt: Some(doubt), .. }) => {
            sink.mark_inconclusive(Rule::TestsDropped, doubt)
        }
        Some(_) => sink.mark_not_checked(
            &[Rule::TestsDropped],
            "the official list is not known (`verify --online` gets it)",
        ),
        None => sink.check(Rule::TestsDropped, |findings| {
            for (test, dropped_in) in context.missing_dropped_tests() {
                let line =
                    context.cases.get(&test.text).and_then(|cases| Some(cases.first()?.line));
                let state = if line.is_some() { "skipped" } else { "missing" };
                let message = format!("{state}, required before {dropped_in}: {}", test.text);
                findings.push(Finding::at(file.to_owned(), line, message));
            }
        }),
    }
    sink.check(Rule::TestsRequired, |findings| {
        let mut missing = required.iter().filter(|test| !context.cases.contains_key(&test.text));
        let Some(first) = missing.next() else { return };
        // The CNCF's bot strips only `[It] ` from a case name, so it does not recognise a test with appended labels.
        let with_suffix = context
            .cases
            .iter()
            .map(|(name, cases)| (without_ginkgo_suffixes(name), (name, cases)));
        let with_suffix: BTreeMap<&str, _> =
            with_suffix.filter(|(text, (name, _))| text != name).collect();
        for Test { text, .. } in std::iter::once(first).chain(missing) {
            findings.push(match with_suffix.get(text.as_str()) {
                Some((name, cases)) => {
                    let suffix = name[text.len()..].trim();
                    let state = if cases.iter().any(|case| case.state.ran()) { "missing" } else { "skipped" };
                    let message =
                        format!("{state}: {text} (the bot does not recognise it with {suffix} after its name)");
                    Finding::at(file.to_owned(), cases.first().map(|case| case.line), message)
                }
                None => Finding::of_test(file, None, "missing", text),
            });
        }
    });
    sink.check(Rule::TestsSkipped, |findings| {
        for test in required {
            let Some(cases) = context.cases.get(&test.text) else { continue };
            if let Some(case) = cases.first()
                && cases.iter().all(|case| !case.state.ran())
            {
                findings.push(Finding::of_test(file, case.line, "skipped", &test.text));
            }
        }
    });
}

/// Reports failed cases, and conformance tests that ran more than once.
fn check_case_states(junit: &Junit, file: &str, sink: &mut OutcomeSink) {
    let failed = |findings: &mut Vec<Finding>, conformance: bool| {
        let failed = junit.cases.iter().filter(|case| case.state.is_failure());
        for case in failed.filter(|case| case.is_conformance() == conformance) {
            let state_name = if case.state == CaseState::Error { "error" } else { "failed" };
            findings.push(Finding::of_test(file, case.line, state_name, &case.conformance_name()));
        }
    };
    sink.check(Rule::TestsPassed, |findings| failed(findings, true));
    sink.check(Rule::TestsOther, |findings| failed(findings, false));
    sink.check(Rule::TestsOnce, |findings| {
        // Suite nodes such as `BeforeSuite` are ignored, because they run once in each process under the same name.
        let mut first_case_by_name: BTreeMap<&str, &Case> = BTreeMap::new();
        for case in junit.cases.iter().filter(|case| case.state.ran() && case.is_spec()) {
            match first_case_by_name.get(case.name.as_str()) {
                None => {
                    first_case_by_name.insert(&case.name, case);
                }
                Some(earlier_case) if earlier_case.is_conformance() => {
                    let message = format!(
                        "twice, first on line {}: {}",
                        earlier_case.line,
                        case.conformance_name()
                    );
                    findings.push(Finding::at(file.to_owned(), case.line, message));
                }
                // Specs that are not conformance tests may share a name.
                Some(_) => {}
            }
        }
    });
}

/// Checks that the counter attributes of `<testsuites>` and of each `<testsuite>` match the actual cases.
fn check_counters(junit: &Junit, file: &str, sink: &mut OutcomeSink) {
    sink.check(Rule::JunitCounters, |findings| {
        let mut sum = JunitCaseCounts::default();
        for JunitCaseCounts { tests, failures, errors, pending, skipped } in
            junit.suites.iter().map(|suite| suite.counted)
        {
            sum.tests += tests;
            sum.failures += failures;
            sum.errors += errors;
            sum.pending += pending;
            sum.skipped += skipped;
        }
        let disabled = sum.pending + sum.skipped;
        let counters =
            [("tests", junit.root.tests, sum.tests), ("disabled", junit.root.disabled, disabled)];
        compare_counters(&junit.root, &sum, &counters, "testsuites", file, findings);
        for SuiteFacts { header, counted: actual_counts, .. } in &junit.suites {
            let counters = [
                ("tests", header.tests, actual_counts.tests),
                ("disabled", header.disabled, actual_counts.pending),
                ("skipped", header.skipped, actual_counts.skipped),
            ];
            compare_counters(header, actual_counts, &counters, "testsuite", file, findings);
        }
    });
}

/// Reports the wrong counters of one element. Each item of `counters` is an attribute name, its declared value, and the
/// actual count.
fn compare_counters(
    header: &Header,
    actual_counts: &JunitCaseCounts,
    counters: &[(&str, Option<u64>, u64)],
    element: &str,
    file: &str,
    findings: &mut Vec<Finding>,
) {
    let mut differences: Vec<String> = counters
        .iter()
        .filter_map(|(name, declared, actual)| {
            Some((name, (*declared)?, actual)).filter(|(_, declared, actual)| declared != *actual)
        })
        .map(|(name, declared, actual)| format!("{name}=\"{declared}\" instead of {actual}"))
        .collect();
    // Ginkgo counts an aborted spec in `errors`, but gives its case a `<failure>` element. So only the sum of errors
    // and failures can be compared.
    if let (Some(errors), Some(failures)) = (header.errors, header.failures)
        && errors + failures != actual_counts.errors + actual_counts.failures
    {
        differences.push(format!(
            "errors=\"{errors}\" and failures=\"{failures}\" instead of {} together",
            actual_counts.errors + actual_counts.failures
        ));
    }
    if !differences.is_empty() {
        let message = format!("<{element}> says {}", differences.join(", "));
        findings.push(Finding::at(file.to_owned(), header.line, message));
    }
}

/// Why rules about the suite's options are not checked.
const NO_SUITE_OPTIONS: &str = "junit_01.xml does not say how the suite was started";

/// The skip pattern that e2e.test applies by default when the user gives no filter. It does not match any conformance
/// test.
const DEFAULT_SKIP: &str = r"\[Flaky\]|\[Feature:.+\]";

/// Warns if the suite was started with a skip option, because reviewers may ask about it. The message counts the
/// required tests that did not run; another rule reports them as errors.
fn check_skip_options(
    context: &RuleContext<'_>,
    junit: &Junit,
    file: &str,
    sink: &mut OutcomeSink,
) {
    if junit.property("SkipStrings").is_none() {
        return sink.mark_not_checked(&[Rule::RunSkip], NO_SUITE_OPTIONS);
    }
    let not_run_count = context
        .required_tests()
        .map(|required| required.filter(|test| !context.has_run(test)).count());
    sink.check(Rule::RunSkip, |findings| {
        for name in ["SkipStrings", "SkipFiles"] {
            let given =
                junit.property(name).filter(|(value, _)| !matches!(*value, "" | DEFAULT_SKIP));
            if let Some((value, line)) = given {
                let effect = match not_run_count {
                    None => String::new(),
                    Some(0) => ", but every required test ran".to_owned(),
                    Some(count) => format!(", and {count} required tests did not run"),
                };
                let message = format!("{name} is {value:?}{effect}");
                findings.push(Finding::at(file.to_owned(), line, message));
            }
        }
    });
}

/// Rejects dry runs, runs on several builds, and runs in which `--skip-idle-waits` put placeholder pods in place of
/// cluster add-ons.
fn check_dry_run(junit: &Junit, file: &str, sink: &mut OutcomeSink) {
    // Only the summary of a run shows these, so the caller adds their violations.
    sink.check(Rule::RunShard, |_| {});
    sink.check(Rule::RunRepeat, |_| {});
    let labelled = |label: &str, message: &str| {
        let (labels, line) = junit.property("SuiteLabels")?;
        labels.contains(label).then(|| Finding::at(file.to_owned(), line, message))
    };
    sink.check(Rule::RunBuilds, |findings| {
        findings.extend(labelled(SEVERAL_BUILDS_LABEL, SEVERAL_BUILDS_REASON))
    });
    let Some((value, line)) = junit.property("DryRun") else {
        return sink.mark_not_checked(&[Rule::RunDry], NO_SUITE_OPTIONS);
    };
    sink.check(Rule::RunDry, |findings| {
        if value == "true" {
            let message = format!("DryRun is {value:?}");
            findings.push(Finding::at(file.to_owned(), line, message));
        }
        let idle_waits = "the run had --skip-idle-waits, so placeholder pods stood in for add-ons";
        findings.extend(labelled(multibeam_model::idle_waits::LABEL, idle_waits));
    });
}

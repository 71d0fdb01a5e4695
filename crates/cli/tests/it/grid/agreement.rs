//! Tests that `grid`, `compare`, `report`, and `history import` agree on each test's outcome and each run's verdict,
//! whichever tool wrote the results.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::imported::write;
use crate::common::multibeam;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Dialect {
    GinkgoJson,
    GoJson,
    /// A retry is a second case.
    OpenShift,
    /// A retry is an element, and each test has a file.
    Surefire,
    /// Attributes say how a case ended.
    Status,
    /// Cases lie below the root, and an error follows a skip.
    Node,
    /// Each test has passed in a second suite.
    Playwright,
}

const DIALECTS: [Dialect; 7] = {
    use Dialect::*;
    [GinkgoJson, GoJson, OpenShift, Surefire, Status, Node, Playwright]
};

/// Generates result files with one test per letter: `P` passed, `F` failed, `R` passed on retry, `S` skipped. The tests
/// are named `p.Test0`, and so on.
fn files(dialect: Dialect, letters: &str) -> Vec<(String, String)> {
    let tests =
        || letters.chars().enumerate().map(|(index, letter)| (format!("Test{index}"), letter));
    let case = |name: &str, attributes: &str, body: &str| {
        format!("<testcase classname='p' name='{name}' time='2' {attributes}>{body}</testcase>")
    };
    let junit_case = |name: &str, letter| match (letter, dialect) {
        ('P', _) => case(name, "", ""),
        ('F', Dialect::Status) => case(name, "status='fail'", ""),
        ('S', Dialect::Status) => case(name, "status='notrun'", ""),
        ('F', Dialect::Node) => case(name, "", "<skipped/><error message='no'/>"),
        ('F', _) => case(name, "", "<failure message='Failed'>no</failure>"),
        ('S', _) => case(name, "", "<skipped/>"),
        (_, Dialect::Surefire) => case(name, "", "<flakyFailure/>"),
        _ => case(name, "", "<failure/>") + &case(name, "", ""),
    };
    let cases: String = tests().map(|(name, letter)| junit_case(&name, letter)).collect();
    let (name, content) = match dialect {
        Dialect::GinkgoJson => {
            let specs = tests().map(|(name, letter)| {
                let state = [('F', "failed"), ('S', "skipped")].iter().find(|pair| pair.0 == letter).map_or("passed", |pair| pair.1);
                json!({
                    "LeafNodeType": "It", "LeafNodeText": format!("p.{name}"), "State": state, "RunTime": 2_000_000_000,
                    "MaxFlakeAttempts": 2, "NumAttempts": 1 + u8::from(letter == 'R'), "Failure": {"Message": "no"},
                })
            });
            ("suite.json", json!([{"SuiteSucceeded": !letters.contains('F'), "SpecReports": Vec::from_iter(specs)}]).to_string())
        }
        Dialect::GoJson => {
            let event = |action: &str, test: &str| {
                json!({"Action": action, "Package": "p", "Test": test, "Elapsed": 2}).to_string()
                    + "\n"
            };
            let ran = |name: &str, end| event("run", name) + &event(end, name);
            let end = |letter| match letter {
                'P' => "pass",
                'S' => "skip",
                _ => "fail",
            };
            let mut events: String =
                tests().map(|(name, letter)| ran(&name, end(letter))).collect();
            events += &event(if letters.contains(['F', 'R']) { "fail" } else { "pass" }, "");
            // gotestsum runs the package again for each retry.
            let retried = tests().filter(|test| test.1 == 'R');
            events.extend(retried.map(|(name, _)| ran(&name, "pass") + &event("pass", "")));
            ("go.out", events)
        }
        Dialect::Surefire => {
            let file = |(name, letter): (String, char)| {
                (
                    format!("target/surefire-reports/TEST-{name}.xml"),
                    format!("<testsuite>{}</testsuite>", junit_case(&name, letter)),
                )
            };
            return tests().map(file).collect();
        }
        Dialect::Node => ("results.xml", format!("<testsuites>{cases}</testsuites>")),
        Dialect::Playwright => {
            let again: String = tests()
                .filter(|test| test.1 != 'S')
                .map(|(name, _)| junit_case(&name, 'P'))
                .collect();
            (
                "junit.xml",
                format!(
                    "<testsuites><testsuite>{cases}</testsuite><testsuite>{again}</testsuite></testsuites>"
                ),
            )
        }
        Dialect::OpenShift | Dialect::Status => {
            ("artifacts/junit_e2e.xml", format!("<testsuite>{cases}</testsuite>"))
        }
    };
    vec![(name.to_owned(), content)]
}

/// The output of a command that succeeds, and its warnings.
fn output(home: &Path, line: &str) -> (String, String) {
    let (code, text, errors) = crate::common::run(multibeam(home).args(line.split(' ')));
    assert_eq!(code, 0, "{line}: {errors}");
    (text, errors)
}

fn texts<'a>(values: impl IntoIterator<Item = &'a Value>, key: &str) -> BTreeSet<String> {
    values.into_iter().map(|value| value[key].as_str().unwrap().to_owned()).collect()
}

fn assert_commands_agree(dialect: Dialect, letters: &str, build_passed: Option<bool>) {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    for (name, content) in files(dialect, letters) {
        write(home, &format!("job/1/{name}"), &content);
    }
    if let Some(passed) = build_passed {
        write(home, "job/1/finished.json", &json!({"timestamp": 5, "passed": passed}).to_string());
    }
    let tests_with = |outcome: char| {
        BTreeSet::from_iter(
            letters.match_indices(outcome).map(|(index, _)| format!("p.Test{index}")),
        )
    };
    let verdict = if letters.contains('F') {
        "failed"
    } else if build_passed == Some(false) || !letters.contains(['P', 'R']) {
        "incomplete"
    } else {
        "passed"
    };
    let list = |value: &Value| value.as_array().unwrap().clone();

    let grid: Value = serde_json::from_str(&output(home, "grid job --json").0).unwrap();
    let rows = list(&grid["targets"][0]["tests"]);
    assert_eq!(
        rows.iter().map(|row| row["results"].as_str().unwrap()).collect::<String>(),
        letters
    );
    let run = &grid["targets"][0]["runs"][0];
    let reason = run["reason"].as_str();
    assert_eq!(
        (reason.is_some(), run["failed"] != 0),
        (verdict == "incomplete", verdict == "failed"),
        "{run}"
    );

    let (text, warnings) = output(home, "compare job/1 --json");
    let compared: Value = serde_json::from_str(&text).unwrap();
    let failing =
        Vec::from_iter(list(&compared["groups"]).iter().flat_map(|group| list(&group["specs"])));
    assert_eq!(
        (texts(&failing, "spec"), texts(&list(&compared["unsteady"]), "spec")),
        (tests_with('F'), tests_with('R'))
    );
    assert_eq!(compared["targets"][0]["skipped"], tests_with('S').len());
    assert_eq!(warnings.split_once("is incomplete: ").map(|parts| parts.1.trim_end()), reason);

    output(home, "report job/1 -o page.html");
    let page = fs::read_to_string(home.join("page.html")).unwrap();
    let (badge, _) =
        page.split_once("class=\"headline\"").unwrap().1.split_once("</span>").unwrap();
    assert!(
        badge.ends_with(&format!(">{verdict}")) && page.contains(reason.unwrap_or_default()),
        "{page}"
    );
    let (before, rest) =
        page.split_once("aria-labelledby=\"skipped\"").unwrap_or((&page, "</section>"));
    let (skipped, after) = rest.split_once("</section>").unwrap();
    let page = [before, after].concat();
    for (index, letter) in letters.chars().enumerate() {
        assert!(letter == 'S' || !skipped.contains(&format!("p.Test{index}")), "test {index}");
        let actual = (
            page.contains(&format!("p.Test{index}")),
            page.contains(&format!("flaky</span> p.Test{index}<")),
        );
        assert_eq!(actual, (matches!(letter, 'F' | 'R'), letter == 'R'), "test {index}");
    }

    output(home, "history import job");
    let durations = output(home, "history export").0;
    // One dialect leaves skipped tests out.
    for (index, letter) in letters.chars().enumerate().filter(|(_, letter)| *letter != 'S') {
        assert_eq!(
            durations.contains(&format!("Test{index}")),
            letter != 'R',
            "test {index} in {durations}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 6, max_shrink_iters: 20, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn slow_all_commands_agree(letters in "[PRS]{1,3}|[PFRS]{1,9}", build_passed: Option<bool>) {
        for dialect in DIALECTS {
            assert_commands_agree(dialect, &letters, build_passed);
        }
    }
}

#[test]
fn slow_all_commands_agree_on_every_outcome_and_end() {
    for dialect in DIALECTS {
        for (letters, build_passed) in [("PFRS", None), ("PR", Some(false)), ("S", Some(true))] {
            assert_commands_agree(dialect, letters, build_passed);
        }
    }
}

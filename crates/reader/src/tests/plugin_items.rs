//! The items of a plugin's files, as Sonobuoy v0.57.6 writes them.

use multibeam_run_format::export::sonobuoy::SonobuoyItem;
use multibeam_run_format::plugins::ResultFormat::{self, Gojson, Junit, Manual};

use crate::plugins::file_item;

const PASS: &str = r#"{"Action":"pass","Test":"A"}"#;

/// Each leaf as `PATH STATUS DETAILS`, and the status of the file.
fn leaves(format: ResultFormat, content: &str) -> (Vec<String>, String) {
    fn lines(item: &SonobuoyItem, path: &str) -> Vec<String> {
        if item.items.is_empty() {
            let details = serde_json::to_string(&item.details).unwrap();
            return vec![format!("{path} {} {details}", item.status)];
        }
        item.items
            .iter()
            .flat_map(|child| lines(child, &format!("{path}|{}", child.name)))
            .collect()
    }
    let item = file_item(format, &super::tree(&[("f", content)]).path().join("f"));
    (lines(&item, &item.name), item.status)
}

#[test]
fn junit_cases_keep_their_suites_order_names_and_texts() {
    let (lines, status) = leaves(
        Junit,
        "<testsuites><testsuite name='E2E Suite'><properties><property name='a'/></properties>
           <testcase name='[It] z'><system-out> out\n</system-out><system-err/></testcase>
           <testcase name='[It] unselected'><skipped message='skipped'/></testcase>
         </testsuite><testsuite>
           <testcase classname='c' name='twice'><error message='m'>text\n</error><system-err>e</system-err></testcase>
           <testcase classname='c' name='twice'/>
           <testcase name='silent'><failure/></testcase>
         </testsuite><testsuite name='no tests'/></testsuites>",
    );
    let expected = [
        r#"f|E2E Suite|[It] z passed {"system-out":" out\n"}"#,
        "f|E2E Suite|[It] unselected skipped {}",
        r#"f|testsuite-002|twice failed {"error":"m text","system-err":"e"}"#,
        "f|testsuite-002|twice passed {}",
        "f|testsuite-002|silent failed {}",
        "f|no tests passed {}",
    ];
    assert_eq!((lines, &*status), (expected.map(String::from).into(), "failed"));
}

#[test]
fn each_end_of_a_go_test_is_an_item() {
    let events =
        [("run", "TestB"), ("fail", "TestB/x"), ("fail", "TestB"), ("skip", "TestA"), ("fail", "")];
    let events = events
        .map(|(action, test)| format!(r#"{{"Action":"{action}","Package":"p","Test":"{test}"}}"#));
    let expected = ["f|TestB/x failed {}", "f|TestB failed {}", "f|TestA skipped {}"];
    assert_eq!(leaves(Gojson, &events.join("\n")).0, expected);
}

#[test]
fn a_go_package_without_tests_has_passed() {
    assert_eq!(leaves(Gojson, r#"{"Action":"skip","Package":"p"}"#).1, "passed");
}

#[test]
fn the_status_of_a_group_follows_from_its_leaves() {
    for (groups, expected) in [
        (
            "{status: passed, items: [{status: failed}]}, {status: failed, items: [{status: passed}]}",
            ["failed", "passed"],
        ),
        (
            "{items: [{status: warn}, {}]}, {items: [{status: passed}]}",
            ["unknown: 1, warn: 1", "passed: 1"],
        ),
    ] {
        let directory = super::tree(&[("f", &format!("items: [{groups}]"))]);
        let file = file_item(Manual, &directory.path().join("f"));
        assert_eq!(Vec::from_iter(file.items.iter().map(|group| &group.status)), expected);
    }
}

#[test]
fn a_failure_that_is_no_item_fails_the_file() {
    let suite = |content| format!("<testsuite><testcase name='good'/>{content}</testsuite>");
    for (format, content, name) in [
        (
            Junit,
            suite("<testsuite><testcase name='nested'><failure/></testcase></testsuite>"),
            "nested",
        ),
        (Junit, suite("<testcase name='both'><failure/><skipped/></testcase>"), "both"),
        (Junit, suite("<testcase name='attribute' status='failed'/>"), "attribute"),
        (
            Junit,
            "<testsuites><testcase name='loose'><error/></testcase></testsuites>".to_owned(),
            "loose",
        ),
        (Junit, "<testsuite>".to_owned(), "not well-formed"),
        (Junit, suite("<error message='of the suite'/>"), ""),
        (Gojson, format!("{PASS}\n{{\n  \"Action\": \"fail\",\n  \"Test\": \"B\"\n}}"), "line 3"),
        (Gojson, format!("{PASS}\n{{\"action\":\"fail\",\"test\":\"B\"}}"), "line 2"),
        (Gojson, String::new(), "line 1"),
        (Gojson, r#"{"Action":"run","Package":"p","Test":"TestCutOff"}"#.to_owned(), ""),
        (Gojson, r#"{"Action":"fail","Package":"does/not/compile"}"#.to_owned(), "TestMain"),
    ] {
        let (lines, status) = leaves(format, &content);
        assert_eq!(status, "failed", "{content}");
        assert!(lines.last().unwrap().starts_with(&format!("f|{name}")), "{lines:?}");
    }
}

#[test]
fn a_text_that_is_cut_says_so() {
    let long = "x".repeat(1 << 20);
    let case = format!("<testcase name='a'><system-out>{long}</system-out></testcase>");
    let (lines, _) = leaves(Junit, &format!("<testsuite>{}</testsuite>", case.repeat(34)));
    assert!(lines[0].ends_with("x […]\"}") && lines[0].len() < long.len());
    assert_eq!(lines[33], r#"f|testsuite-001|a passed {"system-out":" […]"}"#);
}

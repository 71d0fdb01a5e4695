//! A test is recognized under the names that it has in different releases of Kubernetes.

use std::fs;
use std::path::Path;

use crate::common::{multibeam, suite};
use serde_json::{Value, json};

/// The names of the same three tests in v1.36 and v1.37.
const NAMES: [[&str; 3]; 2] = [
    [
        "[sig-api-machinery] Namespaces [Serial] should apply a finalizer to a Namespace [Conformance]",
        "[sig-api-machinery] Namespaces [Serial] should patch a Namespace [Conformance]",
        "[sig-node] Variable Expansion should allow composing env vars into new env vars [NodeConformance] [Conformance]",
    ],
    [
        "[sig-api-machinery] Namespaces should apply a finalizer to a Namespace [Conformance] [Serial]",
        "[sig-api-machinery] Namespaces should patch a Namespace [Conformance] [Serial]",
        "[sig-node] Variable Expansion should allow composing env vars into new env vars [Conformance] [NodeConformance]",
    ],
];

/// Writes results of both releases. The last test fails in both.
fn results(home: &Path) {
    for (release, names) in ["v1.36", "v1.37"].iter().zip(NAMES) {
        let dir = home.join(release).join("product");
        fs::create_dir_all(&dir).unwrap();
        let case = |name: &str, inner: &str| {
            format!("<testcase name=\"[It] {name}\" status=\"\" time=\"77\">{inner}</testcase>\n")
        };
        let [one, two, three] = names;
        let failure = "<failure message=\"no\"/>";
        let cases = [case(one, ""), case(two, ""), case(three, failure)].concat();
        let junit = format!("<testsuites><testsuite>\n{cases}</testsuite></testsuites>\n");
        fs::write(dir.join("junit_01.xml"), junit).unwrap();
    }
}

fn json_output(home: &Path, args: &[&str]) -> Value {
    let (code, text, errors) = crate::common::run(multibeam(home).args(args).arg("--json"));
    assert_eq!(code, 0, "{errors}");
    serde_json::from_str(&text).unwrap()
}

#[test]
fn a_test_with_its_tags_in_another_order_is_compared_with_itself() {
    let home = tempfile::tempdir().unwrap();
    results(home.path());
    let comparison = json_output(home.path(), &["compare", "v1.36/product", "v1.37/product"]);
    assert_eq!((&comparison["specs"], &comparison["failingEverywhere"]), (&json!(3), &json!(1)));
    assert_eq!(comparison["uneven"], json!([]));
    let spec = &comparison["groups"][0]["specs"][0];
    assert_eq!((&spec["spec"], &spec["otherNames"]), (&json!(NAMES[1][2]), &json!([NAMES[0][2]])));

    let comparison =
        json_output(home.path(), &["compare", "v1.37/product", "--earlier", "v1.36/product/"]);
    let history = &comparison["groups"][0]["specs"][0]["history"][0];
    // Without its earlier result, it would be `unknown`.
    assert_eq!((&history["kind"], &history["passed"]), (&json!("new"), &json!(0)));
}

#[test]
fn slow_durations_of_another_release_count() {
    let home = tempfile::tempdir().unwrap();
    results(home.path());
    let binary = suite("shaped.test");
    let file = json!({
        "apiVersion": "multibeam.dev/v1", "kind": "Run",
        "suite": {"binary": binary, "focus": ["Namespaces .*(finalizer|should patch)"]},
        "targets": [{"name": "t", "clusters": [{"name": "c"}]}],
    });
    fs::write(home.path().join("run.yaml"), file.to_string()).unwrap();
    let (code, _, errors) =
        crate::common::run(multibeam(home.path()).args(["history", "import", "v1.37/product"]));
    assert_eq!((code, errors.as_str()), (0, "imported durations of 2 specs from 1 file\n"));
    let planned = json_output(home.path(), &["plan", "-f", "run.yaml"]);
    assert_eq!(planned["durations"], json!({"same-labels": 2}));

    let (_, text, _) =
        crate::common::run(multibeam(home.path()).args(["history", "list", "--spec", NAMES[0][0]]));
    assert!(text.contains(NAMES[1][0]) && !text.contains(NAMES[1][1]), "{text}");
}

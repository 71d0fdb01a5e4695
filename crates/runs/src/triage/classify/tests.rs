//! The rules by which known failures and the expectations of a rerun decide the conclusion of a run.

use std::fs;

use multibeam_fixtures::run_json::run_json;
use multibeam_reader::OwnRun;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::Conclusion;
use serde_json::{Value, json};

use super::*;
use crate::triage::triage_file::write_triage;

/// The text, the label, and the state of a spec. One that is skipped has skipped itself.
type Spec = (&'static str, Option<&'static str>, &'static str);

/// Writes the files of a run with the target `t`, classifies its failures, and opens it.
fn conclude(specs: &[Spec], criteria: &TriageCriteria) -> Conclusion {
    let mut reports = Vec::new();
    let mut failures = Vec::new();
    let mut states = BTreeMap::<&str, u32>::new();
    for (line, &(text, label, state)) in specs.iter().enumerate() {
        let failure = if state == "passed" { Value::Null } else { json!({"Message": "why"}) };
        reports.push(json!({
            "LeafNodeType": "It", "LeafNodeText": text, "LeafNodeLabels": label.as_slice(),
            "LeafNodeLocation": {"FileName": "s_test.go", "LineNumber": line},
            "State": state, "NumAttempts": 1, "Failure": failure,
        }));
        *states.entry(state).or_default() += 1;
        if state == "failed" {
            failures.push(json!({"spec": text, "state": state}));
        }
    }
    let verdict = if failures.is_empty() { "passed" } else { "failed" };
    let report = json!([{
        "SuitePath": "/s", "SuiteDescription": "S", "SuiteSucceeded": failures.is_empty(), "SpecReports": reports,
    }]);
    let mut run = run_json();
    run["verdict"] = json!(verdict);
    let target = &mut run["targets"][0];
    target["name"] = json!("t");
    target["dir"] = json!("t");
    target["verdict"] = json!(verdict);
    target["failures"] = json!(failures);
    target["suite"]["mayFailInTestMain"] = json!(false);
    target["specs"]["selected"] = json!(specs.len());
    target["specs"]["states"] = json!(states);

    let scratch = tempfile::tempdir().unwrap();
    let directory = scratch.path();
    fs::create_dir(directory.join("t")).unwrap();
    fs::write(directory.join("t/report.json"), report.to_string()).unwrap();
    fs::write(directory.join("run.json"), run.to_string()).unwrap();
    let files = RunResults::in_directory(directory.to_owned()).unwrap();
    let triage = triage_results(&files, criteria, &Notices::default()).unwrap();
    write_triage(&RunDirOwner::unlocked(directory), &files.summary, triage).unwrap();
    OwnRun::in_directory(directory).unwrap().conclusion
}

fn with_notes(specs: &[Spec], notes: &str) -> Conclusion {
    conclude(specs, &TriageCriteria { known_failures_text: Some(notes.to_owned()), rerun: None })
}

const ITEMS: &[Spec] = &[
    ("[sig-shop] keeps an item [Conformance]", None, "passed"),
    ("[sig-shop] keeps an item after a restart [Conformance]", None, "failed"),
];

const COLOURS: &[Spec] = &[("dries", Some("red"), "failed"), ("dries", Some("blue"), "failed")];

#[test]
fn a_note_covers_the_specs_that_it_names_in_the_targets_that_it_names() {
    // The exit status, and the lines of the notes whose specs fail, whose specs pass, and that match no spec.
    let cases = [
        (ITEMS, "known [sig-shop] keeps an item [Conformance]", 1, [vec![], vec![1], vec![]]),
        (ITEMS, "known keeps an item", 0, [vec![1], vec![], vec![]]),
        (ITEMS, "known after a restart\nknown sends a fax", 0, [vec![1], vec![], vec![2]]),
        (ITEMS, "known target=t after a restart", 0, [vec![1], vec![], vec![]]),
        (ITEMS, "known target=other after a restart", 1, [vec![], vec![], vec![]]),
        (COLOURS, "known dries [red]", 1, [vec![1], vec![], vec![]]),
        (COLOURS, "known dries [red]\nknown dries [blue]", 0, [vec![1, 2], vec![], vec![]]),
    ];
    for (specs, notes, status, lines) in cases {
        let conclusion = with_notes(specs, notes);
        let known = conclusion.triage().known_failures.as_ref().unwrap();
        let found = [&known.matched, &known.passing, &known.unmatched]
            .map(|notes| notes.iter().map(|note| note.line).collect::<Vec<_>>());
        assert_eq!((conclusion.exit_status(), found), (status, lines), "{notes}");
    }
}

#[test]
fn the_conclusion_names_a_failure_without_a_note_and_a_note_whose_spec_passes() {
    let conclusion = with_notes(ITEMS, "known [sig-shop] keeps an item [Conformance]");
    assert_eq!(conclusion.reasons(), ["1 failed spec is not a known failure"]);
    assert_eq!(conclusion.display_sections()[0].title, "Known failures that pass");
}

#[test]
fn a_rerun_passes_only_if_it_has_each_of_its_specs_and_a_result() {
    use ProblemKind::{AllSkipped, Failure, RerunSpecMissing};
    let pays = |state| ("pays", None, state);
    let refunds = |state| ("refunds", None, state);
    for (specs, expected) in [
        (vec![pays("passed"), refunds("passed")], None),
        (vec![pays("passed"), refunds("skipped")], None),
        (vec![pays("passed"), refunds("failed")], Some(Failure)),
        (vec![pays("passed")], Some(RerunSpecMissing)),
        (vec![pays("skipped"), refunds("skipped")], Some(AllSkipped)),
    ] {
        let names = BTreeSet::from(["pays", "refunds"].map(str::to_owned));
        let rerun = RerunExpectations {
            specs_by_target: BTreeMap::from([("t".to_owned(), names)]),
            problems: Vec::new(),
            left_out: None,
        };
        let criteria = TriageCriteria { known_failures_text: None, rerun: Some(rerun) };
        let conclusion = conclude(&specs, &criteria);
        let kinds: Vec<_> =
            conclusion.triage().problems.iter().map(|problem| problem.kind).collect();
        assert_eq!(kinds, expected.as_slice(), "{specs:?}");
        assert_eq!(conclusion.has_passed(), expected.is_none(), "{specs:?}");
    }
}

//! Spec names written by users and by other tools resolve to the intended specs.

use serde_json::json;

use super::{RUN, assert_contains, tally, triage};
use crate::support::generated::{GeneratedSuite, it, marked, ordered};

#[test]
fn a_note_may_have_labels_and_an_unmatched_note_is_reported() {
    let suite = GeneratedSuite::new(&[marked("Label=post", it("sends a letter", &["fail"]))]);
    suite.scratch.write("notes", "known sends a letter [post]\nknown sends a fax\n");
    assert_contains(&suite.output(&format!("{RUN} --notes notes"), 0), "sends a fax");
    let unmatched = &triage(&suite.results())["notes"]["unmatched"];
    assert_eq!(json!([unmatched[0]["line"], unmatched[1]]), json!([2, null]));
    assert_contains(&suite.output("logs --spec 'sends a letter [post]'", 0), "node 1 fails");
}

#[test]
fn names_with_labels_in_junit_run_again() {
    let suite = GeneratedSuite::new(&[
        marked("Label=storage", it("is mounted [ext4]", &["fail"])),
        marked("Label=storage", it("is mounted [xfs]", &["pass"])),
        marked("Label=4k", it("is read", &["fail"])),
        marked("Label=large", it("is read", &["fail"])),
    ]);
    suite.output("ginkgo --junit-report=junit.xml s.test", 1);
    // With --spec, no spec runs for the sake of TestMain.
    suite.output(&format!("{RUN} --rerun-failed junit.xml --spec is"), 1);
    assert_eq!(suite.runs_of("It").len(), 4 + 3);
}

#[test]
fn slow_a_spec_runs_again_with_its_ordered_container() {
    let suite = GeneratedSuite::new(&[ordered(
        "An order",
        &[it("is placed", &["pass"]), it("is paid", &["fail", "needs=2"])],
    )]);
    assert_contains(&suite.output(&format!("{RUN} --confirm-failures"), 1), "passed alone, 3 of 3");
    let rerun = format!("run --rerun-failed {}", suite.results().run());
    assert_contains(&suite.output(&format!("{rerun} --repeat 3"), 0), "passed, 3 of 3");
    suite.output(&format!("{rerun} --spec 'An order is paid'"), 0);
}

#[test]
fn slow_a_name_that_changes_does_not_prevent_retries_of_other_specs() {
    let suite = GeneratedSuite::new(&[
        marked("RandomName", it("makes a queue", &["fail"])),
        it("lists queues", &["fail"]),
    ]);
    assert_contains(&suite.output(&format!("{RUN} --confirm-failures"), 1), "its name changes");
    assert_eq!(tally(&suite.results(), "alone", "lists queues")["finding"], "fails alone, 3 of 3");
}

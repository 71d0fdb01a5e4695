//! Tests which entries go into a target's report, and in which order.

use multibeam_model::NotRunCause;
use multibeam_model::ending::InterruptCause;
use multibeam_model::outcome::Verdict;

use super::*;
use crate::merge::{MergedEntry, MergedTargetReport, PlannedGroup, merge_target_reports};

fn plan(groups: &[(u32, u32)]) -> Vec<PlannedGroup> {
    let group = |&(id, specs): &(u32, u32)| PlannedGroup {
        id: GroupId(id),
        selected: (0..specs).map(|ordinal| spec(id, ordinal)).collect(),
    };
    groups.iter().map(group).collect()
}

fn merged(fixture: &Fixture, groups: &[(u32, u32)]) -> MergedTargetReport {
    merge_target_reports(fixture.record(), TARGET, &plan(groups))
}

/// A short code for each entry: `n1` a suite node of process 1, `f1` that process's failure, `s20` spec 20, `i20`
/// interrupted, `-20` skipped with its suite, `x20` not run.
fn entry_codes(merge: &MergedTargetReport) -> Vec<String> {
    let code = |item: &MergedEntry| match item {
        MergedEntry::SuiteNode { process, .. } => format!("n{}", process.number),
        MergedEntry::FailedProcess { process, .. } => format!("f{}", process.number),
        MergedEntry::Spec { spec, .. } => format!("s{spec}"),
        MergedEntry::Skipped { spec } => format!("-{spec}"),
        MergedEntry::Interrupted { spec, .. } => format!("i{spec}"),
        MergedEntry::NotRun { spec, .. } => format!("x{spec}"),
    };
    merge.items.iter().map(code).collect()
}

fn assign(fixture: &mut Fixture, group: u32, session: u32, number: u32, reports: u32) {
    let decision = Decision::HandOut {
        attempt: attempt(group, 1),
        process: process(session, number),
        worker: WorkerId::from("w"),
        reports,
    };
    assert_eq!(fixture.decide(decision), Reply::Done);
}

#[test]
fn reports_are_ordered_by_session_and_by_the_end_of_their_process() {
    let mut fixture = Fixture::new();
    fixture.decide(open(1));
    assign(&mut fixture, 0, 0, 3, 1);
    assign(&mut fixture, 1, 0, 2, 1);
    assign(&mut fixture, 2, 0, 1, 1);
    assign(&mut fixture, 3, 1, 1, 1);
    fixture.report(3, 1, 0);
    for (session, number) in [(0, 1), (0, 3), (0, 2)] {
        fixture.change(node(process(session, number), 0, SpecState::Passed));
    }
    fixture.report(0, 1, 0);
    fixture.report(1, 1, 0);
    fixture.report(2, 1, 0);
    // Process 2 ends before process 3.
    fixture.change(node(process(0, 2), 1, SpecState::Passed));
    fixture.change(node(process(0, 3), 1, SpecState::Passed));
    let merge = merged(&fixture, &[(0, 1), (1, 1), (2, 1), (3, 1)]);
    assert_eq!(entry_codes(&merge), ["n1", "s20", "n2", "s10", "n2", "n3", "s0", "n3", "s30"]);
    assert!(merge.succeeded());
    assert_eq!(merge.states[&SpecState::Passed], 4);
    assert!(merge.reasons.is_empty());
}

#[test]
fn nodes_of_lost_sessions_are_left_out_and_failed_ones_fail_the_suite() {
    let mut fixture = Fixture::new();
    fixture.decide(open(1));
    fixture.change(node(process(0, 1), 0, SpecState::Failed));
    fixture.change(node(process(1, 1), 0, SpecState::Passed));
    assert!(!merged(&fixture, &[]).succeeded());
    fixture.decide(Decision::CloseSession { session: SessionId(0), lost: true });
    let merge = merged(&fixture, &[]);
    assert_eq!(entry_codes(&merge), ["n1"]);
    assert!(merge.succeeded());
}

#[test]
fn a_failed_process_fails_the_suite_regardless_of_its_session() {
    for lost in [false, true] {
        let mut fixture = Fixture::new();
        fixture.decide(open(1));
        fixture.change(node(process(0, 2), 0, SpecState::Passed));
        let end = node(process(0, 2), SuiteNode::END, SpecState::Failed);
        assert_eq!(fixture.change(end.clone()), Reply::Done);
        assert_eq!(fixture.change(end), Reply::Duplicate);
        fixture.decide(Decision::CloseSession { session: SessionId(0), lost });
        fixture.change(node(process(1, 1), 0, SpecState::Passed));
        let merge = merged(&fixture, &[]);
        let expected: &[&str] = if lost { &["f2", "n1"] } else { &["n2", "f2", "n1"] };
        assert_eq!(entry_codes(&merge), expected);
        assert!(!merge.succeeded());
        assert_eq!((merge.failed_nodes, merge.failed_processes), (0, 1));
        assert_eq!(merge.reasons, ["1 suite process failed outside of specs and suite nodes"]);
    }
}

#[test]
fn a_suite_that_skipped_itself_has_only_skipped_specs() {
    for (verdict, succeeded) in [(Verdict::Passed, true), (Verdict::Failed, false)] {
        let mut fixture = Fixture::new();
        let after_suite = if succeeded { SpecState::Passed } else { SpecState::Failed };
        fixture.change(node(process(0, 1), 0, after_suite));
        let cause = Some(NotRunCause::Refused("no such cloud".to_owned()));
        fixture.decide(Decision::EndTarget { target: TARGET, verdict, cause, at: Timestamp(9) });
        let merge = merged(&fixture, &[(0, 1), (1, 2)]);
        assert_eq!(entry_codes(&merge), ["n1", "-0", "-10", "-11"]);
        assert_eq!((merge.succeeded(), merge.not_run), (succeeded, 0));
        assert_eq!(merge.states[&SpecState::Skipped], 3);
        assert_eq!(merge.reasons, ["Suite skipped in BeforeSuite"]);
    }
}

#[test]
fn a_lost_group_gives_its_last_reports_and_says_what_is_missing() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 3);
    fixture.report(0, 1, 0);
    fixture.report(0, 1, 1);
    fixture.lose(0, 1);
    fixture.hand_out(0, 2, 3);
    fixture.report(0, 2, 0);
    let cause = worker_lost();
    fixture.decide(Decision::GiveUp { target: TARGET, group: GroupId(0), cause: cause.clone() });
    fixture.report(0, 2, 2);
    let merge = merged(&fixture, &[(0, 3)]);
    assert_eq!(entry_codes(&merge), ["s0", "i1", "x2"], "a late report is no result");
    let MergedEntry::Spec { attempt: id, .. } = &merge.items[0] else { panic!("a spec") };
    assert_eq!(*id, attempt(0, 2));
    let MergedEntry::Interrupted { cause: recorded_cause, .. } = &merge.items[1] else {
        panic!("interrupted")
    };
    assert_eq!(*recorded_cause, cause);
    assert!(!merge.succeeded());
    assert_eq!((merge.interrupted, merge.not_run), (1, 1));
    assert_eq!(merge.reasons[0], "1 spec was lost for good before giving a result");
}

/// Version 0.7 stored a stop, and a timeout, in a later step as the loss of the attempt.
#[test]
fn no_spec_is_lost_after_an_interrupted_step() {
    let interrupted = Report { explained: true, ..report(0, 1, 1, SpecState::Interrupted) };
    let stopped = interrupted.clone().interrupted_by(InterruptCause::Stop);
    for (report, cause) in
        [(stopped, worker_lost()), (interrupted, LossCause::Hung { limit_ms: 1 })]
    {
        let mut fixture = Fixture::new();
        fixture.hand_out(0, 1, 3);
        fixture.report(0, 1, 0);
        fixture.change(Change::Report(report));
        fixture.decide(Decision::GiveUp { target: TARGET, group: GroupId(0), cause });
        assert_eq!(entry_codes(&merged(&fixture, &[(0, 3)])), ["s0", "s1", "x2"]);
    }
}

#[test]
fn specs_that_did_not_run_have_a_cause() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 1);
    fixture.decide(Decision::Return { attempt: attempt(0, 1) });
    let open = merged(&fixture, &[(0, 1), (1, 2)]);
    assert_eq!(entry_codes(&open), ["x0", "x10", "x11"]);
    assert_eq!(open.reasons, ["3 specs were not run: the run did not get to it"]);
    let end = Decision::EndTarget {
        target: TARGET,
        verdict: Verdict::Incomplete,
        cause: Some(NotRunCause::FailFast),
        at: Timestamp(9),
    };
    fixture.decide(end);
    let ended = merged(&fixture, &[(0, 1), (1, 2)]);
    assert_eq!(ended.reasons, ["3 specs were not run: a spec failed and failFast is set"]);
    assert_eq!(ended.not_run, 3);
    assert!(!ended.succeeded());
}

#[test]
fn a_group_that_waits_for_another_attempt_has_no_result_until_its_target_ends() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 2);
    fixture.report(0, 1, 0);
    assert_eq!(entry_codes(&merged(&fixture, &[(0, 2)])), ["x0", "x1"]);
    fixture.lose(0, 1);
    assert_eq!(entry_codes(&merged(&fixture, &[(0, 2)])), ["x0", "x1"]);
    // Assigned again, returned before it started, and then the run was stopped.
    fixture.hand_out(0, 2, 2);
    fixture.decide(Decision::Return { attempt: attempt(0, 2) });
    fixture.decide(Decision::EndTarget {
        target: TARGET,
        verdict: Verdict::Incomplete,
        cause: Some(NotRunCause::Cancelled),
        at: Timestamp(9),
    });
    assert_eq!(entry_codes(&merged(&fixture, &[(0, 2)])), ["s0", "i1"]);
}

#[test]
fn unselected_members_of_a_group_are_left_to_the_catalog() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 2);
    fixture.change(Change::Report(report(0, 1, 0, SpecState::Skipped)));
    fixture.report(0, 1, 1);
    let only_second = [PlannedGroup { id: GroupId(0), selected: vec![spec(0, 1)] }];
    assert_eq!(entry_codes(&merge_target_reports(fixture.record(), TARGET, &only_second)), ["s1"]);
}

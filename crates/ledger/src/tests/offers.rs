//! Tests offers (retrying a group's skipped specs on another cluster), and failures within lost attempts.

use multibeam_model::outcome::{ProcessEnd, Verdict};
use multibeam_model::record::SKIP_RETRY_FORMAT;

use super::*;
use crate::merge::{MergedEntry, PlannedGroup, merge_target_reports};
use SpecState::{Failed, Interrupted, Passed, Skipped};

/// Session `n` is on cluster `n`.
fn three_clusters(format: u8) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.apply(Command::Raise { format });
    for n in 1..3 {
        let (session, cluster) = (SessionId(n), ClusterId(n));
        fixture.decide(Decision::OpenSession { session, target: TARGET, cluster });
    }
    fixture
}

impl Fixture {
    /// Assigns an attempt of group 0, which has two specs.
    fn offer(&mut self, number: u32, session: u32) -> Reply {
        let (attempt, process) = (attempt(0, number), process(session, 1));
        self.decide(Decision::HandOut { attempt, process, worker: "w".into(), reports: 2 })
    }

    fn report_states(&mut self, number: u32, states: &[SpecState]) {
        for (ordinal, state) in (0..).zip(states) {
            let report =
                Report { explained: *state != Passed, ..report(0, number, ordinal, *state) };
            self.change(Change::Report(report));
        }
    }

    /// Ends the target, and gives the state of both specs with the number of its attempt, or 0 if it has not started.
    fn merged(&mut self) -> Vec<(SpecState, u32)> {
        let (verdict, at) = (Verdict::Incomplete, Timestamp(9));
        self.decide(Decision::EndTarget { target: TARGET, verdict, cause: None, at });
        let plan = [PlannedGroup { id: GroupId(0), selected: vec![spec(0, 0), spec(0, 1)] }];
        let items = merge_target_reports(self.record(), TARGET, &plan).items.into_iter();
        let mut specs = Vec::from_iter(items.map(|item| match item {
            MergedEntry::Spec { spec, attempt, state, .. } => (spec, (state, attempt.number)),
            MergedEntry::Interrupted { spec, attempt, .. } => (spec, (Interrupted, attempt.number)),
            MergedEntry::NotRun { spec, .. } => (spec, (Skipped, 0)),
            other => panic!("{other:?}"),
        }));
        specs.sort();
        specs.into_iter().map(|(_, result)| result).collect()
    }
}

fn died() -> LossCause {
    LossCause::ProcessDied { end: ProcessEnd::Signal(9), last_output: String::new() }
}

#[test]
fn a_group_with_skips_runs_once_on_each_cluster() {
    let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
    fixture.offer(1, 0);
    assert_eq!(fixture.offer(2, 1), refused(Refusal::LiveAttempt), "nothing was skipped yet");
    fixture.report_states(1, &[Skipped, Skipped]);
    assert_eq!(fixture.offer(2, 0), refused(Refusal::GroupDone));
    assert_eq!([fixture.offer(2, 1), fixture.offer(3, 2)], [Reply::Done, Reply::Done]);
    assert_eq!(fixture.offer(4, 1), refused(Refusal::LiveAttempt));
    fixture.report_states(3, &[Passed, Passed]);
    fixture.report_states(2, &[Skipped, Failed]);
    assert_eq!(fixture.merged(), [(Passed, 3), (Failed, 2)]);
}

#[test]
fn no_offer_is_accepted_without_skips_or_before_all_members_know_offers() {
    for (format, second) in [(SKIP_RETRY_FORMAT, Passed), (SKIP_RETRY_FORMAT - 1, Skipped)] {
        let mut fixture = three_clusters(format);
        fixture.offer(1, 0);
        fixture.report_states(1, &[Passed, second]);
        assert_eq!(fixture.offer(2, 1), refused(Refusal::GroupDone));
    }
}

#[test]
fn a_skip_does_not_count_if_the_spec_died_on_another_cluster() {
    for cause in [died(), worker_lost(), cluster_lost()] {
        let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
        fixture.offer(1, 0);
        fixture.report_states(1, &[Passed, Skipped]);
        fixture.offer(2, 1);
        fixture.report_states(2, &[Passed]);
        fixture.decide(Decision::Lose { attempt: attempt(0, 2), cause });
        assert_eq!(fixture.merged(), [(Passed, 1), (Interrupted, 2)]);
    }
}

#[test]
fn a_lost_offer_is_blamed_on_the_step_that_was_running() {
    let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
    fixture.offer(1, 0);
    fixture.report_states(1, &[Skipped, Passed]);
    fixture.offer(2, 1);
    fixture.report_states(2, &[Passed]);
    fixture.decide(Decision::Lose { attempt: attempt(0, 2), cause: died() });
    assert_eq!(fixture.merged(), [(Passed, 2), (Interrupted, 2)]);
}

#[test]
fn a_skipped_step_that_a_lost_offer_has_not_reached_is_not_run() {
    let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
    fixture.offer(1, 0);
    fixture.report_states(1, &[Passed, Skipped]);
    fixture.offer(2, 1);
    fixture.decide(Decision::Lose { attempt: attempt(0, 2), cause: died() });
    assert_eq!(fixture.merged(), [(Passed, 1), (Skipped, 0)]);
}

#[test]
fn a_skip_stays_unresolved_if_a_failed_step_blocks_the_spec_on_another_cluster() {
    let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
    fixture.offer(1, 0);
    fixture.report_states(1, &[Skipped, Skipped]);
    fixture.offer(2, 1);
    fixture.report_states(2, &[Failed]);
    fixture.change(Change::Report(report(0, 2, 1, Skipped)));
    let group = fixture.record().group(TARGET, GroupId(0)).unwrap();
    assert_eq!(Vec::from_iter(group.unresolved_skips()), [spec(0, 1)]);
}

#[test]
fn a_crash_counts_instead_of_an_earlier_failure() {
    for (explained, counted_attempt) in [(true, 1), (false, 2)] {
        let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
        fixture.offer(1, 0);
        fixture.report_states(1, &[Failed, Skipped]);
        fixture.offer(2, 1);
        fixture.change(Change::Report(Report { explained, ..report(0, 2, 0, Failed) }));
        fixture.report(0, 2, 1);
        assert_eq!(fixture.merged(), [(Failed, counted_attempt), (Passed, 2)]);
    }
}

#[test]
fn a_resume_ignores_a_before_suite_that_was_interrupted_or_repeated() {
    for (state, has_ended, counts) in
        [(Failed, false, true), (Failed, true, false), (Interrupted, false, false)]
    {
        let mut fixture = Fixture::new();
        let (worker, share) = ("w".into(), Vec::new());
        fixture.decide(Decision::StartProcess { process: process(0, 1), worker, total: 2, share });
        fixture.decide(Decision::EndProcess { process: process(0, 1), complete: has_ended });
        fixture.decide(open(1));
        fixture.change(node(process(1, 1), 0, state));
        assert_eq!(fixture.record().has_counted_failure(SessionId(1)), counts);
    }
}

#[test]
fn a_failed_step_of_a_lost_attempt_counts_unless_an_outage_or_a_stop_explains_it() {
    let hung = LossCause::Hung { limit_ms: 1 };
    for (state, is_unreachable, cause, first) in [
        (Failed, false, died(), (Failed, 1)),
        (Failed, false, worker_lost(), (Failed, 1)),
        (Interrupted, false, hung, (Interrupted, 1)),
        (Failed, true, cluster_lost(), (Passed, 2)),
        (Interrupted, false, worker_lost(), (Passed, 2)),
    ] {
        let mut fixture = three_clusters(SKIP_RETRY_FORMAT);
        fixture.offer(1, 0);
        fixture.change(Change::Report(Report {
            cluster_lost: is_unreachable,
            explained: true,
            ..report(0, 1, 0, state)
        }));
        fixture.decide(Decision::Lose { attempt: attempt(0, 1), cause });
        fixture.offer(2, 1);
        fixture.report_states(2, &[Passed, Passed]);
        assert_eq!(fixture.merged(), [first, (Passed, 2)]);
    }
}

#[test]
fn a_crash_in_set_up_counts_unless_the_suite_was_started_once_more() {
    for has_ended in [false, true] {
        let mut fixture = Fixture::new();
        let (worker, share) = ("w".into(), Vec::new());
        fixture.decide(Decision::StartProcess { process: process(0, 1), worker, total: 2, share });
        fixture.decide(Decision::EndProcess { process: process(0, 1), complete: has_ended });
        fixture.decide(open(1));
        fixture.change(node(process(1, 1), SuiteNode::END, Failed));
        fixture.decide(Decision::CloseSession { session: SessionId(1), lost: true });
        assert_eq!(merge_target_reports(fixture.record(), TARGET, &[]).succeeded(), has_ended);
    }
}

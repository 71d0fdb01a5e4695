//! Tests for decisions that the ledger refuses or that have no effect.

use multibeam_model::attachment::AttachmentKey;
use multibeam_model::command::{Report, SuiteNode};
use multibeam_model::event::EventKind;
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::outcome::Verdict;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, LossCause, ProcessId, ProcessNumber, SessionId, SpecIndex,
    SpecState, TargetId, Timestamp,
};
use multibeam_rt::tasks::TaskGroup;
use multibeam_sched::Input;
use tokio::task::JoinSet;

use super::*;
use crate::attachments::UncompressedAttachment;
use crate::effects::EffectSender;
use crate::fake::FakeLedger;

const TARGET: TargetId = TargetId(0);
const EPOCH: Epoch = Epoch(1);
const PROCESS: ProcessId =
    ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };

fn attempt(group: u32, number: u32) -> AttemptId {
    AttemptId { target: TARGET, group: GroupId(group), number }
}

fn hand_out(attempt: AttemptId) -> Decision {
    Decision::HandOut { attempt, process: PROCESS, worker: "w".into(), reports: 1 }
}

fn lose(attempt: AttemptId) -> Decision {
    Decision::Lose { attempt, cause: LossCause::WorkerLost { worker: "w".into() } }
}

fn report(attempt: AttemptId, state: SpecState) -> Change {
    Change::Report(Report {
        attempt,
        ordinal: 0,
        spec: SpecIndex(attempt.group.0),
        state,
        explained: false,
        cluster_lost: false,
        payload: vec![0],
    })
}

fn suite_node(state: SpecState) -> Change {
    Change::SuiteNode(SuiteNode { process: PROCESS, ordinal: 0, state, payload: vec![0] })
}

fn end_target(verdict: Verdict) -> Effect {
    let at = Timestamp(9);
    Effect {
        decisions: vec![Decision::EndTarget { target: TARGET, verdict, cause: None, at }],
        events: vec![EventKind::TargetEnded { target: TARGET, verdict, cause: None }],
        ..Effect::default()
    }
}

fn end_run(verdict: Verdict) -> Effect {
    Effect {
        decisions: vec![Decision::EndRun { at: Timestamp(9) }],
        events: vec![EventKind::RunEnded { verdict }],
        ..Effect::default()
    }
}

/// A run with an open session, whose committer waits for effects.
struct Fixture {
    ledger: FakeLedger,
    effects: EffectSender,
    hub: mpsc::Receiver<HubMessage>,
    _tasks: TaskGroup,
    _committers: JoinSet<()>,
}

impl Fixture {
    fn new() -> Self {
        let tasks = TaskGroup::new();
        let ledger = FakeLedger::default();
        let client = Ledger::for_service(ledger.spawn_server(&tasks.spawner()));
        let (to, received) = mpsc::unbounded_channel();
        let (inbox, hub) = mpsc::channel(8);
        let mut committers = JoinSet::new();
        let committer =
            committers.spawn(commit_effects(client, "r".into(), EPOCH, received, inbox));
        let effects = EffectSender::new(to, committer);
        let fixture = Self { ledger, effects, hub, _tasks: tasks, _committers: committers };
        let (coordinator, at) = ("c".to_owned(), Timestamp(1));
        fixture.ledger.apply(&Command::Claim { coordinator, at, take_over: false });
        let create = Command::CreateRun { run: "r".into(), spec: b"{}".to_vec(), seed: 1, at };
        assert_eq!(fixture.ledger.apply(&create), Reply::Done);
        let (digest, catalog) = ("d".to_owned(), vec![0]);
        fixture.decide(Decision::AdmitCatalog { target: TARGET, digest, catalog, at });
        let (session, cluster) = (SessionId(1), ClusterId(0));
        fixture.decide(Decision::OpenSession { session, target: TARGET, cluster });
        fixture
    }

    /// Applies a change directly to the ledger, bypassing the committer.
    fn change(&self, change: Change) -> Reply {
        self.ledger.apply(&Command::Run { run: "r".into(), change })
    }

    fn decide(&self, decision: Decision) {
        assert_eq!(self.change(Change::Decide { epoch: EPOCH, decision }), Reply::Done);
    }

    fn send_decisions(&self, decisions: Vec<Decision>) {
        self.effects.send(Effect { decisions, ..Effect::default() });
    }

    async fn next_outcome(&mut self) -> CommitOutcome {
        match self.hub.recv().await {
            Some(HubMessage::Committed { outcome: performed, .. }) => performed,
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn a_failed_step_of_a_lost_attempt_fails_its_target() {
    let mut fixture = Fixture::new();
    let Decision::HandOut { attempt, process, worker, .. } = hand_out(attempt(0, 1)) else {
        unreachable!()
    };
    fixture.decide(Decision::HandOut { attempt, process, worker, reports: 2 });
    fixture.change(report(attempt, SpecState::Failed));
    fixture.decide(lose(attempt));
    fixture.effects.send(end_target(Verdict::Passed));
    let events = fixture.next_outcome().await.events;
    assert!(matches!(events[..], [EventKind::TargetEnded { verdict: Verdict::Failed, .. }]));
}

#[tokio::test]
async fn an_unreported_failure_counts_if_its_loss_is_void() {
    let mut fixture = Fixture::new();
    for (group, state) in [(0, SpecState::Failed), (1, SpecState::Passed)] {
        fixture.decide(hand_out(attempt(group, 1)));
        assert_eq!(fixture.change(report(attempt(group, 1), state)), Reply::Sealed);
    }
    fixture.send_decisions(vec![lose(attempt(0, 1)), Decision::Return { attempt: attempt(1, 1) }]);
    let outcome = fixture.next_outcome().await;
    let sealed = |group, failed| Input::LossVoided { attempt: attempt(group, 1), failed };
    assert_eq!(outcome.scheduler_inputs, [sealed(0, true), sealed(1, false)]);
    assert!(outcome.ended_attempts.is_empty());
}

#[tokio::test]
async fn a_seal_comes_before_the_hand_outs_that_were_refused_because_of_it() {
    let mut fixture = Fixture::new();
    fixture.decide(hand_out(attempt(0, 1)));
    fixture.change(report(attempt(0, 1), SpecState::Failed));
    fixture.send_decisions(vec![hand_out(attempt(0, 2))]);
    let refused = vec![(attempt(0, 2), Refusal::GroupDone)];
    assert_eq!(
        fixture.next_outcome().await.scheduler_inputs,
        [
            Input::LossVoided { attempt: attempt(0, 1), failed: true },
            Input::CommitRefused { refused },
        ]
    );
}

#[tokio::test]
async fn the_run_record_is_read_only_if_the_ledger_has_unreported_results() {
    let mut fixture = Fixture::new();
    fixture.send_decisions(vec![
        hand_out(attempt(0, 1)),
        lose(attempt(0, 1)),
        hand_out(attempt(0, 7)),
    ]);
    let wrong = Refusal::WrongNumber { expected: 2 };
    let refused = vec![(attempt(0, 7), wrong)];
    let taken = Input::EndsTaken { attempts: vec![attempt(0, 1)] };
    assert_eq!(
        fixture.next_outcome().await.scheduler_inputs,
        [taken, Input::CommitRefused { refused }]
    );
    assert_eq!(fixture.ledger.run_read_count(), 0);
}

#[tokio::test]
async fn watchers_get_the_verdict_that_the_ledger_has_stored_instead() {
    let mut fixture = Fixture::new();
    let (target, cause, verdict) = (TARGET, None, Verdict::Incomplete);
    end_target(verdict).decisions.into_iter().for_each(|end| fixture.decide(end));
    fixture.effects.send(end_target(Verdict::Passed));
    let events = fixture.next_outcome().await.events;
    assert_eq!(events, [EventKind::TargetEnded { target, verdict, cause }]);
}

#[tokio::test]
async fn a_verdict_is_no_better_than_what_the_ledger_has() {
    for (change, lost, expected) in [
        (report(attempt(0, 1), SpecState::Failed), false, Verdict::Failed),
        (report(attempt(0, 1), SpecState::Passed), false, Verdict::Passed),
        (suite_node(SpecState::Failed), false, Verdict::Failed),
        (suite_node(SpecState::Failed), true, Verdict::Passed),
    ] {
        let mut fixture = Fixture::new();
        fixture.decide(hand_out(attempt(0, 1)));
        fixture.change(change);
        // The ledger knows whether the session was lost only after this decision.
        fixture.send_decisions(vec![Decision::CloseSession { session: SessionId(1), lost }]);
        fixture.effects.send(end_target(Verdict::Passed));
        fixture.effects.send(end_run(Verdict::Passed));
        let mut events = Vec::new();
        while events.len() < 2 {
            events.extend(fixture.next_outcome().await.events);
        }
        let (target, cause, verdict) = (TARGET, None, expected);
        let expected_events =
            [EventKind::TargetEnded { target, verdict, cause }, EventKind::RunEnded { verdict }];
        assert_eq!(events, expected_events);
        let record = fixture.ledger.run_record(&"r".into());
        let end = record.targets[&TARGET].end.as_ref().map(|end| end.verdict);
        assert_eq!(end, Some(expected));
        assert_eq!(
            fixture.ledger.run_read_count(),
            2,
            "both verdicts share the reads before and after"
        );
    }
}

#[tokio::test]
async fn a_verdict_worse_than_the_ledgers_is_kept() {
    let mut fixture = Fixture::new();
    fixture.decide(hand_out(attempt(0, 1)));
    fixture.change(report(attempt(0, 1), SpecState::Failed));
    fixture.effects.send(end_target(Verdict::Incomplete));
    let verdict = Verdict::Incomplete;
    let ended = EventKind::TargetEnded { target: TARGET, verdict, cause: None };
    assert_eq!(fixture.next_outcome().await.events, [ended]);
}

#[tokio::test]
async fn durations_are_recorded_before_the_end_of_a_target_and_delay_nothing() {
    for is_old_ledger in [false, true] {
        let mut fixture = Fixture::new();
        if is_old_ledger {
            fixture.ledger.simulate_old_version();
        }
        let timing = SpecTiming { spec: "a".to_owned(), millis: 5 };
        let measurement = Measurement { durations: vec![timing], ..Measurement::default() };
        let records = vec![Command::Learn(measurement)];
        fixture
            .effects
            .send(Effect { best_effort_commands: records, ..end_target(Verdict::Passed) });
        let ended =
            EventKind::TargetEnded { target: TARGET, verdict: Verdict::Passed, cause: None };
        assert_eq!(fixture.next_outcome().await.events, [ended]);
        assert_eq!(fixture.ledger.specs_in_history(), usize::from(!is_old_ledger));
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeline_is_stored_after_an_outage_of_minutes() {
    let mut fixture = Fixture::new();
    fixture.ledger.fail_next_proposals(50);
    let plan =
        UncompressedAttachment { subject: AttachmentKey::Plan, version: 0, bytes: b"{}".to_vec() };
    fixture.effects.send(Effect { attachments: vec![plan], ..Effect::default() });
    fixture.next_outcome().await;
    assert_eq!(fixture.ledger.attachment_count(), 1);
}

//! Tests that the status shown to watchers agrees with the ledger, even if worker updates were lost.

use multibeam_ginkgo::sample;
use multibeam_model::command::{Change, Command, Decision, Report};
use multibeam_model::load::Load;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::TargetStatus;
use multibeam_model::{ClusterId, LossCause, SpecIndex, SpecState};
use multibeam_sched::Input;

use super::*;
use crate::catalog::ReceivedCatalog;

const TARGET: TargetId = TargetId(0);
const PROCESS: ProcessId =
    ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };

fn attempt(group: u32, number: u32) -> AttemptId {
    AttemptId { target: TARGET, group: GroupId(group), number }
}

/// The ledger of a run whose target has the specs a, b, and c, each a group of its own.
struct Fixture(multibeam_ledger::Ledger);

impl Fixture {
    fn new() -> Self {
        let mut this = Self(multibeam_ledger::Ledger::default());
        let (at, coordinator) = (Timestamp(1), "c".to_owned());
        this.apply(Command::Claim { coordinator, at, take_over: false });
        this.apply(Command::CreateRun { run: "r".into(), spec: b"{}".to_vec(), seed: 1, at });
        let (digest, catalog) = ("suite".to_owned(), vec![0]);
        this.decide(Decision::AdmitCatalog { target: TARGET, digest, catalog, at });
        let (session, cluster) = (SessionId(1), ClusterId(0));
        this.decide(Decision::OpenSession { session, target: TARGET, cluster });
        this
    }

    fn apply(&mut self, command: Command) {
        let _ = self.0.apply(self.0.applied_index() + 1, &command);
    }

    fn decide(&mut self, decision: Decision) {
        let change = Change::Decide { epoch: Epoch(1), decision };
        self.apply(Command::Run { run: "r".into(), change });
    }

    fn hand_out(&mut self, attempt: AttemptId) {
        let worker = worker("w");
        self.decide(Decision::HandOut { attempt, process: PROCESS, worker, reports: 1 });
    }

    /// A process has run a group, and its report has arrived.
    fn run(&mut self, attempt: AttemptId, state: SpecState) {
        self.hand_out(attempt);
        let report = Report {
            attempt,
            ordinal: 0,
            spec: SpecIndex(attempt.group.0),
            state,
            explained: false,
            cluster_lost: false,
            payload: vec![0],
        };
        self.apply(Command::Run { run: "r".into(), change: Change::Report(report) });
    }

    fn record(&self) -> Arc<RunRecord> {
        self.0.run(&"r".into()).unwrap().clone()
    }
}

/// Makes the hub take over the run from the fixture's ledger.
fn take_over_run(hub: &mut HubTask, fixture: &Fixture) {
    let sent = ReceivedCatalog {
        priority_order: std::collections::BTreeMap::new(),
        digest: "suite".into(),
        bytes: Vec::new(),
        catalog: Ok(sample::catalog(["a", "b", "c"])),
    };
    let admitted = BTreeMap::from([(TARGET, sent)]);
    let record = fixture.record();
    let recovered = Some(RecoveredRun::take_over(&record, Duration::from_secs(60)));
    hub.take_over(vec![RunSetup {
        recovered,
        prior_record: Some(record),
        stored_catalogs: admitted,
        ..run_setup("r", &["a"])
    }]);
}

fn target(hub: &mut HubTask) -> TargetStatus {
    watch(hub, "r").status.targets.remove(0)
}

/// Passed and failed specs, lost attempts, and the names of the failed ones.
fn summary(hub: &mut HubTask) -> (u32, u32, u32, Vec<String>) {
    let target = target(hub);
    let count = |state| target.states.get(&state).copied().unwrap_or_default();
    let failures = target.failures.iter().map(|failure| failure.spec.clone()).collect();
    (count(SpecState::Passed), count(SpecState::Failed), target.lost_attempts, failures)
}

fn notify_committed(
    hub: &mut HubTask,
    events: Vec<EventKind>,
    answers: Vec<Input>,
    fixture: &Fixture,
) {
    let (now, record) = (hub.clock.now(), fixture.record());
    hub.with_run(&"r".into(), |run| run.on_committed(events, answers, Some(&record), now));
}

fn lose(fixture: &mut Fixture, attempt: AttemptId) {
    let cause = LossCause::WorkerLost { worker: "w".into() };
    fixture.decide(Decision::Lose { attempt, cause });
}

#[tokio::test]
async fn results_from_an_earlier_coordinator_are_shown_at_once() {
    let (mut hub, mut fixture) = (hub(), Fixture::new());
    fixture.run(attempt(0, 1), SpecState::Passed);
    fixture.hand_out(attempt(1, 1));
    lose(&mut fixture, attempt(1, 1));
    fixture.run(attempt(1, 2), SpecState::Failed);
    take_over_run(&mut hub, &fixture);
    assert_eq!(summary(&mut hub), (1, 1, 1, vec!["b".to_owned()]));
    let status = target(&mut hub);
    assert_eq!((status.selected, status.done, status.verdict), (3, 2, None));
}

#[tokio::test]
async fn a_target_that_was_over_before_is_shown_with_its_specs() {
    let (mut hub, mut fixture) = (hub(), Fixture::new());
    for (group, state) in [(0, SpecState::Passed), (1, SpecState::Passed), (2, SpecState::Failed)] {
        fixture.run(attempt(group, 1), state);
    }
    let (verdict, at) = (Verdict::Failed, Timestamp(7));
    fixture.decide(Decision::EndTarget { target: TARGET, verdict, cause: None, at });
    take_over_run(&mut hub, &fixture);
    assert_eq!(summary(&mut hub), (2, 1, 0, vec!["c".to_owned()]));
    let status = target(&mut hub);
    assert_eq!((status.done, status.verdict, status.ended), (3, Some(verdict), Some(at)));
}

#[tokio::test]
async fn the_final_status_includes_results_that_no_worker_update_reported() {
    let (mut hub, mut fixture) = (hub(), Fixture::new());
    take_over_run(&mut hub, &fixture);
    for (group, state) in [(0, SpecState::Passed), (1, SpecState::Failed), (2, SpecState::Passed)] {
        fixture.run(attempt(group, 1), state);
    }
    assert_eq!(summary(&mut hub), (0, 0, 0, vec![]));
    let ended = EventKind::TargetEnded { target: TARGET, verdict: Verdict::Failed, cause: None };
    notify_committed(&mut hub, vec![ended], Vec::new(), &fixture);
    assert_eq!(summary(&mut hub), (2, 1, 0, vec!["b".to_owned()]));
}

#[tokio::test]
async fn a_loss_is_shown_only_after_the_ledger_accepts_it() {
    let (mut hub, mut fixture) = (hub(), Fixture::new());
    for group in 0..2 {
        fixture.hand_out(attempt(group, 1));
    }
    take_over_run(&mut hub, &fixture);
    // No worker comes back: both attempts are lost, but one of them has been sealed meanwhile.
    let later = hub.clock.now() + Duration::from_secs(61);
    hub.with_run(&"r".into(), |run| run.tick(later));
    assert_eq!(summary(&mut hub).2, 0, "the ledger has not answered");
    fixture.run(attempt(0, 1), SpecState::Failed);
    lose(&mut fixture, attempt(1, 1));
    let answers = vec![
        Input::LossVoided { attempt: attempt(0, 1), failed: true },
        Input::EndsTaken { attempts: vec![attempt(1, 1)] },
    ];
    notify_committed(&mut hub, Vec::new(), answers.clone(), &fixture);
    assert_eq!(summary(&mut hub), (0, 1, 1, vec!["a".to_owned()]));
    notify_committed(&mut hub, Vec::new(), answers, &fixture);
    assert_eq!(summary(&mut hub), (0, 1, 1, vec!["a".to_owned()]), "and only once");
}

#[tokio::test]
async fn under_overload_a_spec_gets_one_note_on_what_it_waits_for_and_its_cause() {
    let notes_for = |pod_wait| {
        let (mut hub, fixture) = (hub(), Fixture::new());
        take_over_run(&mut hub, &fixture);
        connect(&mut hub, "a-1", "a");
        let load = Load { pod_wait: Duration::from_secs(pod_wait), ..Load::ASSUMED };
        hub.handle(HubMessage::LoadMeasured { worker: worker("a-1"), load });
        let (session, cluster, attempt) = (PROCESS.session, ClusterId(0), attempt(0, 1));
        let opened = EventKind::SessionOpened { session, target: TARGET, cluster, processes: 1 };
        let started =
            EventKind::SpecStarted { attempt, process: PROCESS, cluster, spec: "a".into() };
        notify_committed(&mut hub, vec![opened, started], Vec::new(), &fixture);
        let mut events = watch(&mut hub, "r").events;
        for note in ["pod 1", "pod 2", "", "pod 3", "cause"] {
            let remark = Remark::Waiting(SpecWait { process: PROCESS, attempt, note: note.into() });
            hub.with_run(&"r".into(), |run| {
                run.show_worker_remark(TARGET, remark, note == "cause")
            });
        }
        let notes = std::iter::from_fn(|| events.try_recv().ok()).map(|event| match event.what {
            EventKind::SpecWaiting(wait) => wait.note,
            other => panic!("{other:?}"),
        });
        Vec::from_iter(notes)
    };
    assert_eq!(notes_for(0), ["pod 1", "pod 2", "", "pod 3", "cause"]);
    assert_eq!(notes_for(20), ["pod 1", "", "cause"]);
}

#[tokio::test]
async fn guessed_durations_give_no_forecast_until_enough_specs_have_finished() {
    let is_forecast = |done| {
        let (mut hub, fixture) = (hub(), Fixture::new());
        take_over_run(&mut hub, &fixture);
        let (expected, work, since) = Default::default();
        let (target, selected, total, serial) = (TARGET, 100, 100, 0);
        let prepared = EventKind::TargetPrepared {
            target,
            selected,
            total,
            serial,
            done,
            expected,
            work,
            since,
        };
        notify_committed(&mut hub, vec![prepared], Vec::new(), &fixture);
        let now = hub.clock.now();
        hub.runs.get_mut(&RunId("r".into())).unwrap().take_due_forecast(now).is_some()
    };
    assert_eq!([19, 20].map(is_forecast), [false, true]);
}

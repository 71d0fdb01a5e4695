//! Sample events for tests that check their fields.

use std::time::Duration;

use multibeam_model::counted::Counted;
use multibeam_model::event::{Phase, What, Work};
use multibeam_model::outcome::{Cause, LossCause, ProcessEnd, SpecState, Verdict};
use multibeam_model::plan::Planned;
use multibeam_model::remark::Waiting;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, ProcessId, ProcessNumber, RunId, SessionId, TargetId, Timestamp,
};

/// One event of each kind. The values do not matter.
pub(crate) fn samples() -> Vec<What> {
    let (target, cluster, session) = (TargetId(0), ClusterId(0), SessionId(0));
    let process = ProcessId { session, number: ProcessNumber(1), incarnation: 1 };
    let attempt = AttemptId { target, group: GroupId(0), number: 1 };
    let (state, time, text) = (SpecState::Passed, Duration::ZERO, String::new);
    let died = LossCause::ProcessDied { end: ProcessEnd::Exit(7), last_output: text() };
    vec![
        What::RunStarted {
            run: RunId(text()),
            name: text(),
            certified: true,
            targets: vec![text()],
            clusters: vec![text()],
            serves: vec![vec![cluster]],
            since: Timestamp(0),
            resumed: false,
        },
        What::Queued { behind: RunId(text()), cluster },
        What::Dequeued,
        What::WorkerSilent { worker: text(), cluster, since: Timestamp(0), until: Timestamp(0) },
        What::WorkerHeard { worker: text(), cluster },
        What::WorkerJoined { worker: text(), cluster, slots: 1 },
        What::WorkerLeft { worker: text(), cluster, reason: text() },
        What::TargetPrepared {
            target,
            selected: 1,
            total: 1,
            serial: 0,
            done: 0,
            expected: time,
            work: Work::default(),
            since: Timestamp(0),
        },
        What::WorkerRefused { worker: text(), cluster, target, reason: text() },
        What::WorkerAccepted { worker: text(), target },
        What::TargetCounted { target, counted: Counted::default() },
        What::TargetPlanned { target, planned: Planned::default() },
        What::Outlook { target, left: time },
        What::SessionOpened { session, target, cluster, processes: 1 },
        What::PhaseBegan { session, phase: Phase::Parallel },
        What::SerialShare { session, expected: time },
        What::SessionClosed { session, lost: false },
        What::ProcessEnded { process, end: ProcessEnd::Exit(0), complete: true },
        What::SpecStarted { attempt, process, cluster, spec: text() },
        What::SpecWaiting(Waiting { process, attempt, note: text() }),
        What::SpecDone {
            attempt,
            process,
            cluster,
            spec: text(),
            state,
            run_time: time,
            expected: time,
            message: text(),
            selected: true,
        },
        What::SuiteNodeDone { session, node: text(), state, message: text() },
        What::AttemptSealed { attempt },
        What::AttemptLost { attempt, spec: text(), cause: died, given_up: true },
        What::ClusterReady { cluster, ready: true, detail: text() },
        What::ClusterGivenUp { cluster, reason: text() },
        What::CleanedUp { cluster, removed: vec![text()] },
        What::Cancelling { force: false },
        What::Warning { message: text() },
        What::TargetEnded { target, verdict: Verdict::Passed, cause: Some(Cause::Refused(text())) },
        What::RunEnded { verdict: Verdict::Passed },
    ]
}

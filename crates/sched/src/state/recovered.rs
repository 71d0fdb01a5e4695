//! Recovers the scheduler's state from the ledger (the run's durable record), for a coordinator takeover or a resume. A
//! session is one Ginkgo run on one cluster. An attempt is one execution of a group (a single spec or an Ordered
//! container).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::link::SessionFact;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{
    AttemptRecord, AttemptState, GroupRecord, ProcessRecord, RunRecord, SessionRecord,
};
use multibeam_model::{AttemptId, ClusterId, GroupId, LossCause, ProcessId, SessionId, TargetId};

/// The state of a run that a new coordinator takes over or resumes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveredRun {
    /// The number of the next session.
    pub next_session: u32,
    /// The targets that the ledger knows.
    pub targets: BTreeMap<TargetId, RecoveredTarget>,
    /// Dead processes whose clean-up may not have been finished, with the attempts that they had.
    pub uncleaned: BTreeMap<(ClusterId, ProcessId), Vec<AttemptId>>,
    /// Set if a new coordinator takes over a run that is in progress. `None` for a resumed run, which has no running
    /// attempts or open sessions.
    pub takeover: Option<Takeover>,
}

/// The sessions and attempts that an earlier coordinator may have left running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Takeover {
    /// How long to wait for workers to reconnect, counted from the scheduler's first input. It must be at least the
    /// workers' lease plus its safety margin, because their processes may keep running for that long.
    pub patience: Duration,
    /// The open sessions.
    pub sessions: BTreeMap<SessionId, RecoveredSession>,
    /// The last session that each target had on each cluster.
    pub served: BTreeMap<(TargetId, ClusterId), SessionId>,
    /// Assigned attempts that cannot have started ([`RunRecord::queued`]). If their workers do not reconnect, these
    /// attempts are requeued without counting as lost.
    pub queued: BTreeSet<AttemptId>,
    /// `Some(force)` if the run is cancelled.
    pub cancelled: Option<bool>,
    /// Whether the run was resumed. A resume gives one more attempt to groups that have used up their attempts.
    pub resumed: bool,
}

/// An open session of a [`Takeover`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveredSession {
    /// The session's target.
    pub target: TargetId,
    /// The session's cluster.
    pub cluster: ClusterId,
    /// The suite setup results that the session's processes share.
    pub facts: Vec<SessionFact>,
    /// Whether Ginkgo's process 1 has finished its before-suite, as shown by an attempt that was assigned to it.
    pub before_suite_done: bool,
    /// Every process that was ordered to start in the session.
    pub processes: BTreeMap<ProcessId, ProcessRecord>,
}

/// One target of a [`RecoveredRun`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveredTarget {
    /// Set if the target has ended for good.
    pub ended: Option<Verdict>,
    /// Every group that had at least one attempt.
    pub groups: BTreeMap<GroupId, RecoveredGroup>,
}

/// One group of a [`RecoveredRun`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveredGroup {
    /// How many attempts the group has had, returned ones included.
    pub attempts: u32,
    /// Why attempts were lost, oldest first.
    pub losses: Vec<LossCause>,
    /// The process of the group's last attempt, if that is live.
    pub live: Option<ProcessId>,
    /// `Some(failed)` if the group has a complete result, where `failed` says whether any of its specs failed.
    pub sealed: Option<bool>,
    /// If the group gets no further attempt, the cause of its last loss.
    pub given_up: Option<LossCause>,
}

impl RecoveredRun {
    /// Reads the record of a resumed run, in which no process is running.
    pub fn from_record(record: &RunRecord) -> Self {
        let last = record.sessions.keys().next_back();
        Self {
            next_session: last.map_or(1, |id| id.0.saturating_add(1)),
            targets: record
                .targets
                .iter()
                .map(|(&id, target)| {
                    let groups = target.groups.iter();
                    let target = RecoveredTarget {
                        ended: target.end.as_ref().map(|end| end.verdict),
                        groups: groups.map(|(&id, g)| (id, RecoveredGroup::from(g))).collect(),
                    };
                    (id, target)
                })
                .collect(),
            uncleaned: cleanups_to_repeat(record),
            takeover: None,
        }
    }

    /// Reads the record of a run that has lost its coordinator: processes that still run are adopted, and workers that
    /// do not reconnect within `reconnect_timeout` are given up. The record must have been read after the new
    /// coordinator became active.
    pub fn take_over(record: &RunRecord, reconnect_timeout: Duration) -> Self {
        let sessions = record.sessions.iter();
        let past_before_suite: BTreeSet<SessionId> = record
            .attempts()
            .filter(|(_, attempt)| attempt.process.number.is_first())
            .map(|(_, attempt)| attempt.process.session)
            .collect();
        let takeover = Takeover {
            patience: reconnect_timeout,
            sessions: sessions
                .clone()
                .filter(|(_, session)| session.closed.is_none())
                .map(|(&id, session)| {
                    (id, RecoveredSession::new(session, past_before_suite.contains(&id)))
                })
                .collect(),
            served: sessions
                .map(|(&id, session)| ((session.target, session.cluster), id))
                .collect(),
            queued: record.queued(),
            cancelled: record.cancelled.as_ref().map(|cancelled| cancelled.force),
            resumed: !record.resumed.is_empty(),
        };
        Self { takeover: Some(takeover), ..Self::from_record(record) }
    }
}

/// The processes whose leftover objects must be removed from their clusters. The ledger does not record which clean-ups
/// are done, so they are repeated in two cases: for a dead process whose group may run again, and for any process of a
/// lost worker, since that cluster may have had no worker since.
fn cleanups_to_repeat(record: &RunRecord) -> BTreeMap<(ClusterId, ProcessId), Vec<AttemptId>> {
    let cleanup_key = |id: AttemptId, attempt: &AttemptRecord| {
        let session = record.sessions.get(&attempt.process.session)?;
        if matches!(attempt.state, AttemptState::Lost(LossCause::WorkerLost { .. })) {
            return Some((session.cluster, attempt.process));
        }
        // Check the attempt as well as the process: the coordinator may have died after recording the lost attempt, but
        // before recording the process's exit.
        let has_died = matches!(attempt.state, AttemptState::Lost(LossCause::ProcessDied { .. }));
        let is_dead = has_died || session.processes.get(&attempt.process)?.ended == Some(false);
        let group = record.group(id.target, id.group)?;
        let may_run_again = group.sealed().is_none() || group.has_skips();
        // Include attempts that were returned as unstarted, since their start event may have been lost with the worker.
        let attempt_has_ended = attempt.state != AttemptState::Live;
        (is_dead && may_run_again && attempt_has_ended)
            .then_some((session.cluster, attempt.process))
    };
    let mut cleanups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (id, attempt) in record.attempts() {
        if let Some(cleanup_key) = cleanup_key(id, attempt) {
            cleanups.entry(cleanup_key).or_default().push(id);
        }
    }
    cleanups
}

impl RecoveredSession {
    fn new(record: &SessionRecord, before_suite_done: bool) -> Self {
        Self {
            target: record.target,
            cluster: record.cluster,
            facts: record.facts.clone(),
            before_suite_done,
            processes: record.processes.clone(),
        }
    }
}

impl From<&GroupRecord> for RecoveredGroup {
    fn from(record: &GroupRecord) -> Self {
        let sealed = record.attempts.iter().filter(|attempt| attempt.state == AttemptState::Sealed);
        Self {
            attempts: record.next_number() - 1,
            losses: record.losses().cloned().collect(),
            live: record.live().map(|attempt| attempt.process),
            sealed: sealed.map(AttemptRecord::has_failed).max(),
            given_up: record.given_up.clone(),
        }
    }
}

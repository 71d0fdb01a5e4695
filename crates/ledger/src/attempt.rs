//! The lifecycle of an attempt, which is one execution of a spec group. It is assigned, receives reports, and is then
//! either sealed (complete) or lost. Log order decides: a loss after a seal has no effect, and a lost attempt is never
//! sealed.

use multibeam_model::command::{Refusal, Reply, Report};
use multibeam_model::record::{
    AttemptRecord, AttemptState, GroupRecord, PayloadRef, ReportRecord, RunRecord,
    SKIP_RETRY_FORMAT,
};
use multibeam_model::{AttemptId, GroupId, LossCause, ProcessId, TargetId, WorkerId};

use crate::context::ApplyContext;
use crate::plant::{self, Plant};

/// Records a new attempt, assigned to `process` on `worker`. `reports` is the number of spec reports that will complete
/// the attempt.
pub(crate) fn assign(
    run: &mut RunRecord,
    ApplyContext { epoch, format, entry }: ApplyContext,
    id: AttemptId,
    process: ProcessId,
    worker: &WorkerId,
    reports: u32,
) -> Reply {
    let existing_group = run.group(id.target, id.group);
    let expected = existing_group.map_or(1, GroupRecord::next_number);
    let group_refusal =
        existing_group.and_then(|group| new_attempt_refusal(run, format, group, process));
    if let Some(old) = run.attempt(id) {
        let same = (old.process, &old.worker, old.reports) == (process, worker, reports);
        let refusal = group_refusal.unwrap_or(Refusal::WrongNumber { expected });
        return if same { Reply::Duplicate } else { Reply::Refused(refusal) };
    }
    if run.cancelled.is_some() || run.ended.is_some() {
        return Reply::Refused(Refusal::RunOver);
    }
    let is_session_open = run
        .sessions
        .get(&process.session)
        .is_some_and(|session| session.closed.is_none() && session.target == id.target);
    let Some(target) =
        run.targets.get_mut(&id.target).filter(|t| t.catalog.is_some() && is_session_open)
    else {
        return Reply::Refused(Refusal::Unknown);
    };
    if target.end.is_some() {
        return Reply::Refused(Refusal::RunOver);
    }
    if let Some(refusal) = group_refusal {
        return Reply::Refused(refusal);
    }
    if id.number != expected || reports == 0 {
        return Reply::Refused(Refusal::WrongNumber { expected });
    }
    let attempts = &mut target.groups.entry(id.group).or_default().attempts;
    // Avoid spare capacity: hardly any group has a second attempt, and a ledger has hundreds of thousands of groups.
    attempts.reserve_exact(1);
    attempts.push(AttemptRecord {
        number: id.number,
        process,
        worker: worker.clone(),
        epoch,
        handed_out: entry.index,
        reports,
        state: AttemptState::Live,
        received: Default::default(),
        late: Default::default(),
    });
    Reply::Done
}

/// Returns the reason to refuse a new attempt of `group` in `process`, if there is one. Normally any live or sealed
/// attempt blocks a new attempt. In a group with skipped specs, only attempts on the same cluster do.
fn new_attempt_refusal(
    run: &RunRecord,
    format: u8,
    group: &GroupRecord,
    process: ProcessId,
) -> Option<Refusal> {
    let may_run_on_each_cluster = format >= SKIP_RETRY_FORMAT && group.has_skips();
    let cluster = run.sessions.get(&process.session).map(|session| session.cluster);
    let has_attempt_in = |state: AttemptState| {
        let mut attempts = group.attempts.iter().filter(|attempt| attempt.state == state);
        attempts.any(|attempt| !may_run_on_each_cluster || run.cluster_of(attempt) == cluster)
    };
    if has_attempt_in(AttemptState::Live) {
        Some(Refusal::LiveAttempt)
    } else if has_attempt_in(AttemptState::Sealed) || group.given_up.is_some() {
        Some(Refusal::GroupDone)
    } else {
        None
    }
}

/// Records a spec report, and seals the attempt if that completes it. The `plant` checks in this module enable
/// deliberate bugs, for tests only.
pub(crate) fn add_report(run: &mut RunRecord, entry: PayloadRef, report: &Report) -> Reply {
    let id = report.attempt;
    let Some(group) = group_mut(run, id.target, id.group) else {
        return Reply::Refused(Refusal::Unknown);
    };
    // A failure during a cluster outage is excused once for each group. The second time, the group itself is the more
    // likely cause, and its failure counts.
    let is_outage_excused =
        !group.losses().any(|cause| matches!(cause, LossCause::ClusterLost { .. }));
    let Some(attempt) = attempt_mut(group, id.number) else {
        return Reply::Refused(Refusal::Unknown);
    };
    let record = ReportRecord {
        spec: report.spec,
        state: report.state,
        explained: report.explained,
        cluster_lost: report.cluster_lost,
        payload: entry,
        len: report.payload.len() as u64,
    };
    let is_sealed = match &attempt.state {
        // A reopened attempt was sealed earlier. Its worker is resending the last report, and still needs the `Sealed`
        // reply.
        AttemptState::Returned if attempt.is_reopened() => true,
        AttemptState::Lost(_) | AttemptState::Returned => {
            let recorded = [&attempt.received, &attempt.late];
            if !recorded.iter().any(|reports| reports.contains(report.ordinal)) {
                attempt.late.insert(report.ordinal, record);
            }
            return Reply::Refused(Refusal::AttemptLost);
        }
        AttemptState::Sealed => true,
        AttemptState::Live => false,
    };
    if let Some(old) = attempt.received.get(report.ordinal)
        && !plant::is_bug_injected(Plant::SealTwice)
    {
        if !same_report(old, &record) {
            return Reply::Refused(Refusal::Conflict);
        }
        return if is_sealed { Reply::Sealed } else { Reply::Duplicate };
    }
    // The report's ordinal (its position in the attempt) is new. A sealed attempt already has all valid ordinals, so
    // the range check also rejects new reports for sealed attempts.
    let is_out_of_range = report.ordinal >= attempt.reports;
    let same_spec =
        |(ordinal, old): (u32, &ReportRecord)| ordinal != report.ordinal && old.spec == report.spec;
    if is_out_of_range || attempt.received.iter().any(same_spec) {
        return Reply::Refused(Refusal::Conflict);
    }
    attempt.received.insert(report.ordinal, record);
    let complete = attempt.received.len() as u64 == u64::from(attempt.reports);
    let prevents_seal =
        |report: &ReportRecord| report.is_provisional() || is_outage_excused && report.cluster_lost;
    let is_invalidated = attempt.received.values().any(prevents_seal);
    if complete && !is_invalidated {
        attempt.state = AttemptState::Sealed;
        return Reply::Sealed;
    }
    Reply::Done
}

/// Whether two reports under one ordinal are the same one sent twice.
fn same_report(a: &ReportRecord, b: &ReportRecord) -> bool {
    let key = |r: &ReportRecord| (r.spec, r.state, r.explained, r.cluster_lost, r.len);
    key(a) == key(b)
}

pub(crate) fn mark_lost(run: &mut RunRecord, id: AttemptId, cause: &LossCause) -> Reply {
    end_unsealed(run, id, AttemptState::Lost(cause.clone()))
}

/// Marks an attempt as given back unstarted. Unlike a loss, this does not use up a retry.
pub(crate) fn mark_returned(run: &mut RunRecord, id: AttemptId) -> Reply {
    end_unsealed(run, id, AttemptState::Returned)
}

/// Unseals an attempt in which specs skipped themselves and nothing failed, so that a version 0.6 coordinator can try
/// its group on another cluster.
pub(crate) fn reopen(run: &mut RunRecord, id: AttemptId) -> Reply {
    if run.targets.get(&id.target).is_some_and(|target| target.end.is_some()) {
        return Reply::Refused(Refusal::RunOver);
    }
    let attempt = group_mut(run, id.target, id.group).and_then(|g| attempt_mut(g, id.number));
    let Some(attempt) = attempt else {
        return Reply::Refused(Refusal::Unknown);
    };
    if attempt.is_reopened() {
        return Reply::Duplicate;
    }
    if attempt.state != AttemptState::Sealed
        || attempt.has_failed()
        || attempt.self_skip_count() == 0
    {
        return Reply::Refused(Refusal::Conflict);
    }
    attempt.state = AttemptState::Returned;
    Reply::Done
}

/// Ends a live attempt without a seal. An attempt that is already over stays as it is.
fn end_unsealed(run: &mut RunRecord, id: AttemptId, state: AttemptState) -> Reply {
    let attempt = group_mut(run, id.target, id.group).and_then(|g| attempt_mut(g, id.number));
    let Some(attempt) = attempt else {
        return Reply::Refused(Refusal::Unknown);
    };
    match attempt.state {
        AttemptState::Sealed if !plant::is_bug_injected(Plant::LossAfterSeal) => {
            Reply::AlreadySealed
        }
        AttemptState::Live | AttemptState::Sealed => {
            attempt.state = state;
            Reply::Done
        }
        AttemptState::Lost(_) | AttemptState::Returned => Reply::Duplicate,
    }
}

/// Marks a group as having no attempts left. An attempt that is still live becomes lost.
pub(crate) fn give_up(
    run: &mut RunRecord,
    target: TargetId,
    group: GroupId,
    cause: &LossCause,
) -> Reply {
    let Some(group) = group_mut(run, target, group) else {
        return Reply::Refused(Refusal::Unknown);
    };
    if group.given_up.is_some() {
        return Reply::Duplicate;
    }
    match group.attempts.last_mut() {
        None => return Reply::Refused(Refusal::Unknown),
        Some(AttemptRecord { state: AttemptState::Sealed, .. }) => return Reply::AlreadySealed,
        Some(AttemptRecord { state: state @ AttemptState::Live, .. }) => {
            *state = AttemptState::Lost(cause.clone());
        }
        Some(_) => {}
    }
    group.given_up = Some(cause.clone());
    Reply::Done
}

fn group_mut(run: &mut RunRecord, target: TargetId, group: GroupId) -> Option<&mut GroupRecord> {
    run.targets.get_mut(&target)?.groups.get_mut(&group)
}

fn attempt_mut(group: &mut GroupRecord, number: u32) -> Option<&mut AttemptRecord> {
    group.attempts.get_mut(number.checked_sub(1)? as usize)
}

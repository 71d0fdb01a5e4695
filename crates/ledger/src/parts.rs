//! Tracks large report payloads, which arrive in several log entries (parts). All parts are durable before their
//! report, so an incomplete payload never counts.

use multibeam_model::command::{PayloadPart, Refusal, Reply, ReportId};
use multibeam_model::record::{PayloadRef, RunRecord};

use crate::Ledger;

/// The maximum number of parts per payload. At [`multibeam_model::command::PART_BYTES`] per part, this is far more than
/// any report needs.
const MAX_PARTS: usize = 1024;

/// Records one part of the report identified by `part.of`. Parts must arrive in order, and wait in `parts.open` until
/// the report itself arrives.
pub(crate) fn add_part(run: &mut RunRecord, entry: PayloadRef, part: &PayloadPart) -> Reply {
    if has_report(run, part.of) {
        // The report has arrived, so all its parts have too.
        return Reply::Duplicate;
    }
    if !has_attempt_or_session(run, part.of) {
        return Reply::Refused(Refusal::Unknown);
    }
    let parts = run.parts.open.entry(part.of).or_default();
    match (part.number as usize).cmp(&parts.len()) {
        std::cmp::Ordering::Less => Reply::Duplicate,
        std::cmp::Ordering::Equal if parts.len() < MAX_PARTS => {
            parts.push(entry.index);
            Reply::Done
        }
        _ => Reply::Refused(Refusal::Conflict),
    }
}

/// Links the pending parts to their report, if `reply` shows that the report was stored.
pub(crate) fn link_to_report(
    run: &mut RunRecord,
    report: ReportId,
    entry: PayloadRef,
    reply: &Reply,
) {
    let is_accepted = matches!(reply, Reply::Done | Reply::Sealed);
    // A report that arrives after its attempt was declared lost is refused, but is still stored, so it needs its parts.
    let is_late = *reply == Reply::Refused(Refusal::AttemptLost);
    if !(is_accepted || is_late) {
        return;
    }
    if let Some(parts) = run.parts.open.remove(&report) {
        run.parts.joined.insert(entry.index, parts);
    }
}

fn has_report(run: &RunRecord, report: ReportId) -> bool {
    match report {
        ReportId::Report { attempt, ordinal } => run.attempt(attempt).is_some_and(|attempt| {
            attempt.received.contains(ordinal) || attempt.late.contains(ordinal)
        }),
        ReportId::SuiteNode { process, ordinal } => {
            let session = run.sessions.get(&process.session);
            let nodes = session.and_then(|session| session.nodes.get(&process));
            nodes.is_some_and(|nodes| nodes.contains_key(&ordinal))
        }
    }
}

fn has_attempt_or_session(run: &RunRecord, report: ReportId) -> bool {
    match report {
        ReportId::Report { attempt, .. } => run.attempt(attempt).is_some(),
        ReportId::SuiteNode { process, .. } => run.sessions.contains_key(&process.session),
    }
}

impl Ledger {
    /// The log indexes of the commands that hold a payload, in order: its parts, if there are any, and then the report
    /// itself.
    pub fn log_indexes_of_payload(&self, payload: PayloadRef) -> Vec<u64> {
        let packed = self.packed_runs.values().map(|run| &run.joined_parts);
        let mut joined = self.runs.values().map(|run| &run.parts.joined).chain(packed);
        let parts = joined.find_map(|joined| joined.get(&payload.index));
        parts.into_iter().flatten().copied().chain([payload.index]).collect()
    }
}

//! Lets a target pass only if this ledger has a result for each of its selected specs, whatever the coordinator believes.
//!
//! The check needs the target's catalog, which is on disk, so it precedes the log. A result never goes away, so the
//! answer still holds when the verdict is applied.

use multibeam_ledger::merge::merge_target_reports;
use multibeam_model::command::{Change, Command, Decision};
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{GroupRecord, RunRecord};
use multibeam_model::{NotRunCause, SpecState, TargetId};
use multibeam_text::{count, format_error_chain};

use crate::error::LedgerError;
use crate::handle::LedgerHandle;
use crate::render::{FileError, PayloadError, read_stored_catalog};

/// Turns a complete end without all results into an incomplete one, which a resume can mend. Returns whether it did.
pub(super) async fn correct_verdict(
    ledger: &LedgerHandle,
    command: &mut Command,
) -> Result<bool, LedgerError> {
    let Command::Run { run, change: Change::Decide { decision, .. } } = command else {
        return Ok(false);
    };
    let Decision::EndTarget {
        target,
        verdict: verdict @ (Verdict::Passed | Verdict::Failed),
        cause,
        ..
    } = decision
    else {
        return Ok(false);
    };
    ledger.wait_until_current().await?;
    let Some(record) = ledger.run_record(run) else { return Ok(false) };
    if cause.is_some() && has_skipped_itself(&record, *target) {
        return Ok(false);
    }
    let ledger = ledger.clone();
    let target = *target;
    let claimed = *verdict;
    let check =
        tokio::task::spawn_blocking(move || what_is_missing(&ledger, &record, target, claimed));
    let Some(missing) = check.await.unwrap_or(Err(LedgerError::Stopped))? else { return Ok(false) };
    tracing::warn!(%run, %target, "a target is incomplete: {missing}");
    *verdict = Verdict::Incomplete;
    *cause = Some(NotRunCause::Refused(missing));
    Ok(true)
}

/// Whether a suite node has skipped the suite, whose specs then have no results.
fn has_skipped_itself(record: &RunRecord, target: TargetId) -> bool {
    let sessions = record.sessions.iter().filter(|(_, session)| session.target == target);
    let mut nodes = sessions.flat_map(|(id, _)| record.counted_suite_nodes(*id));
    nodes.any(|(.., node)| node.state == SpecState::Skipped)
}

fn what_is_missing(
    ledger: &LedgerHandle,
    record: &RunRecord,
    target: TargetId,
    verdict: Verdict,
) -> Result<Option<String>, LedgerError> {
    let lack = match read_stored_catalog(ledger, record, target) {
        Ok(Some(catalog)) => {
            let mut groups = catalog.planned_groups();
            // A group that has failed for good may have specs that never ran.
            let has_ended =
                |group: &GroupRecord| group.given_up.is_some() || !group.best_reports().is_empty();
            groups.retain(|group| {
                verdict == Verdict::Passed || !record.group(target, group.id).is_some_and(has_ended)
            });
            let merged = merge_target_reports(record, target, &groups);
            match merged.not_run + merged.interrupted {
                0 => return Ok(None),
                missing => format!("the results of {}", count(missing as usize, "spec")),
            }
        }
        Ok(None) => "the list of the specs".to_owned(),
        Err(FileError::Payload(PayloadError::Ledger(error))) => return Err(error),
        Err(error) => format!("a readable list of the specs ({})", format_error_chain(&error)),
    };
    Ok(Some(format!("the ledger lacks {lack}; it may have gone back to an older copy")))
}

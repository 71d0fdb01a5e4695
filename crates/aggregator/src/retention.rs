//! Removes old runs from the ledger.

use std::time::Duration;

use multibeam_ledger::Ledger;
use multibeam_model::command::Command;
use multibeam_model::{RunId, Timestamp};
use multibeam_rt::clock::wall_ns;

use crate::handle::LedgerHandle;

/// How often to look for old runs.
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// How many runs are removed at once, so that each command stays small.
const MAX_RUNS_PER_COMMAND: usize = 100;

/// The runs that ended more than `retention` ago, oldest first.
fn expired_runs(ledger: &Ledger, now: Timestamp, retention: Duration) -> Vec<RunId> {
    let retention = i64::try_from(retention.as_nanos()).unwrap_or(i64::MAX);
    let cutoff = now.0.saturating_sub(retention);
    let old = ledger.runs().into_iter().filter_map(|run| Some((run.entry.ended?, run.entry.run)));
    let mut old: Vec<_> = old.filter(|(ended, _)| ended.0 < cutoff).collect();
    old.sort();
    old.into_iter().take(MAX_RUNS_PER_COMMAND).map(|(_, run)| run).collect()
}

/// Periodically removes the runs that ended more than `retention` ago. Never returns. Safe to run on every Raft member:
/// only the leader's proposal is accepted, and removal is idempotent.
pub async fn run(ledger: LedgerHandle, retention: Duration) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let runs = ledger.read(|ledger| expired_runs(ledger, Timestamp(wall_ns()), retention));
        if runs.is_empty() {
            continue;
        }
        let count = runs.len();
        match ledger.propose(vec![Command::Expire { runs }]).await {
            Ok(_) => tracing::info!(count, "removed old runs from the ledger"),
            // Expected on a follower: the leader removes the runs.
            Err(error) => tracing::debug!(%error, "old runs stay for now"),
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::Epoch;
    use multibeam_model::command::{Change, Decision};

    use super::*;

    #[test]
    fn only_runs_that_ended_long_ago_expire() {
        let mut ledger = Ledger::default();
        let mut index = 0;
        let mut apply = |command| {
            index += 1;
            ledger.apply(index, &command);
        };
        let (coordinator, at) = ("c".to_owned(), Timestamp(0));
        apply(Command::Claim { coordinator, at, take_over: true });
        for (name, ended) in
            [("young", Some(950)), ("old", Some(800)), ("older", Some(7)), ("open", None)]
        {
            let run = RunId::from(name);
            apply(Command::CreateRun { run: run.clone(), spec: Vec::new(), seed: 1, at });
            if let Some(ended) = ended {
                let decision = Decision::EndRun { at: Timestamp(ended) };
                let change = Change::Decide { epoch: Epoch(1), decision };
                apply(Command::Run { run, change });
            }
        }
        let expired = expired_runs(&ledger, Timestamp(1000), Duration::from_nanos(100));
        assert_eq!(expired, [RunId::from("older"), RunId::from("old")]);
    }
}

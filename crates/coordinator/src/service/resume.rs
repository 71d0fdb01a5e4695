//! Resumes a run that has ended incomplete, or that an earlier coordinator has left.

use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision};
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{RunRecord, TargetEnd};
use multibeam_model::{LossCause, RunId};
use multibeam_sched::Recovered;
use tonic::Status;

use super::{CoordinatorService, expect};
use crate::clock::wall;
use crate::compat;
use crate::expected::Expected;
use crate::messages::ToHub;
use crate::run::Begin;
use crate::spec::{read_known_failures, read_spec};
use crate::survivors::Survivors;
use crate::takeover::admitted;

impl CoordinatorService {
    /// Resumes a run.
    pub(super) async fn resume(&self, run: RunId, force: bool) -> Result<RunId, Status> {
        self.not_under_way(&run).await?;
        let mut record = self.hub.ledger.record(&run).await?;
        resumable(&record, force, self.finishes)?;
        if self.has_predecessors {
            let patience = read_spec(&record.spec)?.limits.patience();
            let survivors = Survivors::from_record(&record, patience);
            self.hub.ask(|reply| ToHub::AwaitSurvivors { survivors, reply }).await?;
            // Things may have changed meanwhile.
            self.not_under_way(&run).await?;
            record = self.hub.ledger.record(&run).await?;
            resumable(&record, force, self.finishes)?;
        }
        // Slow things come first: once the ledger has resumed the run, it has to begin at once.
        let mut spec = self.with_secrets(read_spec(&record.spec)?);
        let expected = Expected::load(&self.hub.ledger, &self.known, &spec).await;
        let mut admitted = admitted(&self.hub.ledger, &record, |_| true).await?;
        compat::ask_versions(&mut spec, &admitted);
        // For all other targets, discovery runs again, because their suites may have changed.
        admitted.retain(|id, _| record.targets[id].end.as_ref().is_some_and(is_complete));
        let epoch = self.hub.active()?.epoch;
        let decide = |decision| Command::Run {
            run: run.clone(),
            change: Change::Decide { epoch, decision },
        };
        let queued = record.queued();
        let lost = record.live().map(|(attempt, live)| {
            let worker = live.worker.0.clone();
            decide(if queued.contains(&attempt) {
                // It never began, so it does not count as one of the group's attempts.
                Decision::Return { attempt }
            } else {
                Decision::Lose { attempt, cause: LossCause::WorkerLost { worker } }
            })
        });
        let open = record.sessions.iter().filter(|(_, session)| session.closed.is_none());
        // The suite nodes of a lost session do not count, and a failure has to.
        let closed = open.map(|(id, _)| {
            decide(Decision::CloseSession { session: *id, lost: !record.has_own_failure(*id) })
        });
        let again = decide(Decision::Resume { at: wall() });
        let commands: Vec<Command> = lost.chain(closed).chain([again]).collect();
        let stored = async { expect(self.hub.ledger.propose(&commands).await?) };
        self.with_ledger(stored).await?;
        let record = self.hub.ledger.record(&run).await?;
        self.begin(Begin {
            run: run.clone(),
            spec,
            expected,
            known_failures: read_known_failures(&record.spec),
            seed: record.seed,
            created: record.created,
            resumed: record.resumed.last().copied(),
            recovered: Some(Recovered::from_record(&record)),
            admitted,
            past: Some(Arc::new(record)),
            holder: self.host.clone(),
        })
        .await?;
        Ok(run)
    }

    async fn not_under_way(&self, run: &RunId) -> Result<(), Status> {
        let here = self.hub.ask(|reply| ToHub::Watch { run: run.clone(), reply }).await?;
        if here.is_some_and(|watched| watched.status.verdict.is_none()) {
            Err(Status::already_exists(format!(
                "run {run} is in progress (hint: `multibeam attach {run}` follows it)"
            )))
        } else {
            Ok(())
        }
    }
}

fn resumable(record: &RunRecord, force: bool, finishes: bool) -> Result<(), Status> {
    let refuse = |text: String| Err(Status::failed_precondition(text));
    if record.cancelled.is_some() && !force {
        return refuse(format!(
            "run {} was cancelled (hint: --force resumes it anyway)",
            record.run
        ));
    }
    let spec = read_spec(&record.spec)?;
    let ended = record.targets.values().filter_map(|target| target.end.as_ref());
    if !finishes
        && record.ended.is_some()
        && ended.filter(|end| is_complete(end)).count() == spec.targets.len()
    {
        return refuse(format!("run {} is complete; there is nothing to resume", record.run));
    }
    Ok(())
}

/// Whether a target stays as it is when its run is resumed.
fn is_complete(end: &TargetEnd) -> bool {
    end.verdict <= Verdict::Failed
}

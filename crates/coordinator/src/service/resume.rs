//! Resumes a run that ended incomplete, or whose coordinator exited before the run ended.

use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision};
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{RunRecord, TargetEnd};
use multibeam_model::{LossCause, RunId};
use multibeam_sched::RecoveredRun;
use multibeam_text::with_hint;
use tonic::Status;

use super::{CoordinatorService, fail_on_refusal};
use crate::clock::wall_time;
use crate::expected_durations::ExpectedDurations;
use crate::messages::HubMessage;
use crate::run::RunSetup;
use crate::spec::parse_run_spec;
use crate::stored;
use crate::survivors::SurvivingProcesses;
use crate::takeover::load_catalogs;

impl CoordinatorService {
    /// Waits until the run's old suite processes must have exited, closes its unfinished attempts and sessions (Ginkgo
    /// runs) in the ledger, and starts the run again.
    pub(super) async fn resume_run(&self, run: RunId, force: bool) -> Result<RunId, Status> {
        self.ensure_not_running(&run).await?;
        let mut record = self.hub.ledger.read_run_record(&run).await?;
        ensure_resumable(&record, force, self.resumes_complete_runs)?;
        if self.has_predecessors {
            let timeout = parse_run_spec(&record.spec)?.limits.worker_loss_timeout();
            let survivors = SurvivingProcesses::from_record(&record, timeout);
            self.hub.ask(|reply| HubMessage::AwaitSurvivorsExit { survivors, reply }).await?;
            // The run may have changed during the wait.
            self.ensure_not_running(&run).await?;
            record = self.hub.ledger.read_run_record(&run).await?;
            ensure_resumable(&record, force, self.resumes_complete_runs)?;
        }
        // Do the slow work first: once the ledger has resumed the run, it must start at once.
        let mut spec = self.restore_secrets(parse_run_spec(&record.spec)?);
        let expected_durations =
            ExpectedDurations::load(&self.hub.ledger, &self.extra_history, &spec).await?;
        let mut catalogs = load_catalogs(&self.hub.ledger, &record, |_| true).await?;
        stored::enable_version_queries(&mut spec, &catalogs);
        // Only complete targets keep their catalogs (lists of specs). The specs of other targets are listed again,
        // because their suites may have changed.
        catalogs.retain(|id, _| record.targets[id].end.as_ref().is_some_and(is_complete));
        let epoch = self.hub.require_active()?.epoch;
        let to_command = |decision| Command::Run {
            run: run.clone(),
            change: Change::Decide { epoch, decision },
        };
        let queued = record.queued();
        let end_live_attempts = record.live_attempts().map(|(attempt, live)| {
            let worker = live.worker.0.clone();
            to_command(if queued.contains(&attempt) {
                // The attempt never started, so return it to the queue without using up a retry.
                Decision::Return { attempt }
            } else {
                Decision::Lose { attempt, cause: LossCause::WorkerLost { worker } }
            })
        });
        let open_sessions = record.sessions.iter().filter(|(_, session)| session.closed.is_none());
        // A session in which a suite node (such as `BeforeSuite`) failed is not marked as lost, because that would hide
        // the failure.
        let close_sessions = open_sessions.map(|(id, _)| {
            to_command(Decision::CloseSession {
                session: *id,
                lost: !record.has_counted_failure(*id),
            })
        });
        let resume_command = to_command(Decision::Resume { at: wall_time() });
        let commands: Vec<Command> =
            end_live_attempts.chain(close_sessions).chain([resume_command]).collect();
        let _starting = self.hub.run_sync.start_lock.write().await;
        self.ensure_not_running(&run).await?;
        fail_on_refusal(self.hub.ledger.try_propose(&commands).await?)?;
        let record = self.hub.ledger.read_run_record(&run).await?;
        self.start_run(RunSetup {
            run: run.clone(),
            spec,
            expected_durations,
            seed: record.seed,
            created_at: record.created,
            resumed_at: record.resumed.last().copied(),
            recovered: Some(RecoveredRun::from_record(&record)),
            stored_catalogs: catalogs,
            tested_clusters: self.hub.ledger.tested_clusters(&run).await?,
            prior_record: Some(Arc::new(record)),
            lock_holder: self.host.clone(),
        })
        .await?;
        Ok(run)
    }

    async fn ensure_not_running(&self, run: &RunId) -> Result<(), Status> {
        let current = self.hub.ask(|reply| HubMessage::Watch { run: run.clone(), reply }).await?;
        if current.is_some_and(|subscription| subscription.status.verdict.is_none()) {
            Err(Status::already_exists(with_hint(
                format!("run {run} is in progress"),
                format!("`multibeam attach {run}` follows it"),
            )))
        } else {
            Ok(())
        }
    }
}

fn ensure_resumable(record: &RunRecord, force: bool, allow_complete: bool) -> Result<(), Status> {
    let refuse = |text: String| Err(Status::failed_precondition(text));
    if record.cancelled.is_some() && !force {
        return refuse(with_hint(
            format!("run {} was cancelled", record.run),
            "--force resumes it anyway",
        ));
    }
    let spec = parse_run_spec(&record.spec)?;
    let ended = record.targets.values().filter_map(|target| target.end.as_ref());
    if !allow_complete
        && record.ended.is_some()
        && ended.filter(|end| is_complete(end)).count() == spec.targets.len()
    {
        return refuse(format!("run {} is complete; there is nothing to resume", record.run));
    }
    Ok(())
}

/// Whether a target passed or failed. A resume does not run such a target again.
fn is_complete(end: &TargetEnd) -> bool {
    end.verdict <= Verdict::Failed
}

//! How a worker shuts down cleanly. It interrupts its specs, which then clean up, and other workers get their
//! groups. When all its processes have ended, it tells the coordinator, which then need not wait for the
//! lease.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::link::{
    CoordinatorMessage, ProcessNews, ProcessOrder, StopHow, WorkerMessage,
};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ProcessId, RunId};
use nix::sys::signal::Signal;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::link::Received;
use super::runs::Runs;
use super::start_queue::ToProcess;
use super::teardown::Teardowns;
use super::{Agent, lease};

/// How much longer than their grace period processes may take, for reports on their way to the ledger.
const SHIPPING: Duration = Duration::from_secs(5);

/// How long process 1 waits to hear that the other workers of its session are leaving too.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the worker waits for an answer after it has told the coordinator that it leaves.
const LEAVE_ANSWER: Duration = Duration::from_millis(500);

/// How many times the worker tries to tell the coordinator that it leaves.
const LEAVE_TRIES: u32 = 6;

/// The same for a service that has interrupted specs, which would otherwise wait for its lease.
/// A drained node can take the coordinator along, so these tries outlast a takeover.
const LEAVE_TRIES_IN_RUN: u32 = 50;

impl Agent {
    /// Interrupts all processes, waits for their end, and tells the coordinator that this worker leaves.
    /// Processes that are still running after the grace period are killed later.
    pub(super) async fn leave(
        &mut self,
        outgoing: &mpsc::Sender<WorkerMessage>,
        received: &mut mpsc::Receiver<Received>,
    ) {
        let processes = self.runs.live();
        if processes > 0 {
            tracing::info!(processes, "interrupting suite processes");
        }
        let patience = self.runs.interrupt_all() + SHIPPING;
        if !self.processes_end(Instant::now() + patience, outgoing, received).await {
            tracing::warn!("suite processes did not end in time");
            return;
        }
        // The same in all tries, so that a late answer counts: it has to wait for the ledger.
        // One microsecond sets it apart from the heartbeats before it, whose times are whole milliseconds.
        let sent_at = lease::now() + Duration::from_micros(1);
        let is_awaited = processes > 0 && self.runs.is_service();
        let tries = if is_awaited { LEAVE_TRIES_IN_RUN } else { LEAVE_TRIES };
        for tried in 0..tries {
            if tried == LEAVE_TRIES {
                tracing::warn!("waiting for a coordinator, so that other workers get the specs");
            }
            let leaves = WorkerMessage::Heartbeat { sent_at, leaves: true };
            let answer = async {
                outgoing.send(leaves).await.ok()?;
                while let Some(Received::Message { message, contexts }) = received.recv().await {
                    if message == (CoordinatorMessage::HeartbeatAck { sent_at }) {
                        return Some(());
                    }
                    hear(&mut self.runs, outgoing, message, contexts).await;
                }
                None
            };
            match tokio::time::timeout(LEAVE_ANSWER, answer).await {
                Ok(Some(())) => {
                    return tracing::info!("the coordinator knows that this worker is leaving");
                }
                // The coordinator has given this worker up.
                Ok(None) => return,
                Err(_) => {}
            }
        }
        tracing::warn!(
            "no coordinator could be told that this worker is leaving, so it will wait for the end of the lease"
        );
    }

    /// Waits for the end of all processes and forwards their last news. Returns whether they ended in time.
    async fn processes_end(
        &mut self,
        mut end: Instant,
        outgoing: &mpsc::Sender<WorkerMessage>,
        received: &mut mpsc::Receiver<Received>,
    ) -> bool {
        let mut beat = tokio::time::interval(self.runs.heartbeat());
        let Self { runs, news, config, .. } = self;
        let mut teardowns = Teardowns::new(runs.processes());
        // The workers inside of `multibeam run` only ever leave together.
        let late = if config.alive.is_some() { end } else { Instant::now() + OTHERS_TIMEOUT };
        let mut is_late = false;
        let mut killed = BTreeSet::new();
        loop {
            while let Some((process, teardown)) = teardowns.decide(is_late) {
                runs.give(&process, ToProcess::Teardown(teardown));
            }
            tokio::select! {
                message = received.recv() => match message {
                    Some(Received::Message { message, contexts }) => {
                        if let CoordinatorMessage::Process { run, process, order } = &message {
                            teardowns.note_order(&(run.clone(), *process), order);
                        }
                        hear(runs, outgoing, message, contexts).await;
                    }
                    Some(Received::Refused(_)) | None => return false,
                },
                Some((permit, notice)) = async {
                    let permit = outgoing.reserve().await.ok()?;
                    Some((permit, news.recv().await?))
                } => match ended(&notice, &mut killed) {
                    Some(process) => teardowns.note_end(&process),
                    None => permit.send(notice),
                },
                () = runs.all_ended() => break,
                _ = beat.tick() => {
                    let beat = WorkerMessage::Heartbeat { sent_at: lease::now(), leaves: false };
                    let _ = outgoing.try_send(beat);
                }
                () = tokio::time::sleep_until(late), if !is_late => is_late = true,
                () = tokio::time::sleep_until(end) => {
                    // The ledger of a run in this process is not away, but waits for its disk.
                    if config.alive.is_none() || !config.metrics.is_shipping() {
                        return false;
                    }
                    end += SHIPPING;
                }
            }
        }
        // Their last news comes before the message that the worker leaves.
        while let Ok(notice) = news.try_recv() {
            if ended(&notice, &mut killed).is_none() && outgoing.send(notice).await.is_err() {
                return false;
            }
        }
        for remarks in killed.iter().filter_map(|run| runs.remarks(run)) {
            let warning = format!(
                "the suite was killed during its clean-up on {}, and may have left resources behind (hint: \
                 `limits.grace` sets the time limit)",
                config.cluster
            );
            let _ = tokio::time::timeout(SHIPPING, remarks.warn(warning)).await;
        }
        true
    }
}

/// Handles messages from the coordinator meanwhile. A new coordinator gets the inventory, because otherwise
/// it would not let the worker leave. Of its orders, only those to kill still matter.
async fn hear(
    runs: &mut Runs,
    outgoing: &mpsc::Sender<WorkerMessage>,
    message: CoordinatorMessage,
    contexts: Vec<String>,
) {
    let before = runs.epoch();
    if let CoordinatorMessage::HeartbeatAck { .. }
    | CoordinatorMessage::Welcome { .. }
    | CoordinatorMessage::Process { order: ProcessOrder::Stop(StopHow::Kill), .. } = message
    {
        runs.handle(message, contexts).await;
    }
    if runs.epoch() != before {
        // The link may be gone.
        let _ = outgoing.send(runs.inventory()).await;
    }
}

/// The process, if the news is about its end. If it was killed, its run is added to `killed`.
///
/// Such news is not sent: the end of an interrupted process says nothing about the suite.
fn ended(notice: &WorkerMessage, killed: &mut BTreeSet<RunId>) -> Option<(RunId, ProcessId)> {
    let WorkerMessage::Process { run, process, news: ProcessNews::Ended { end, .. } } = notice
    else {
        return None;
    };
    if *end == ProcessEnd::Signal(Signal::SIGKILL as i32) {
        killed.insert(run.clone());
    }
    Some((run.clone(), *process))
}

//! Graceful worker shutdown. The worker interrupts its specs, which clean up and are rescheduled on other workers. When
//! all its processes have exited, it tells the coordinator, which then need not wait for the lease to expire.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::link::{
    CoordinatorMessage, ProcessEvent, ProcessOrder, StopMode, WorkerMessage,
};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ProcessId, RunId};
use multibeam_text::with_hint;
use nix::sys::signal::Signal;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::link::LinkEvent;
use super::process::last_report::LAST_REPORT_TIME;
use super::runs::ActiveRuns;
use super::start_queue::ProcessMessage;
use super::teardown::TeardownTracker;
use super::{Agent, lease};

/// Extra time after the grace period, for pending reports to reach the ledger.
const UPLOAD_GRACE: Duration = Duration::from_secs(5);

/// How long Ginkgo's process 1 waits to hear that the other workers running its suite on this cluster are leaving too.
const OTHER_WORKERS_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the worker waits for an answer after it has told the coordinator that it leaves.
const LEAVE_ACK_TIMEOUT: Duration = Duration::from_millis(500);

/// How many times the worker tries to tell the coordinator that it leaves.
const LEAVE_ATTEMPTS: u32 = 6;

/// Replaces [`LEAVE_ATTEMPTS`] if a worker service has interrupted specs. Unless the coordinator is told, those specs
/// are not rescheduled until the worker's lease expires. A node drain can evict the coordinator along with the worker,
/// so the number is high enough to keep trying throughout a coordinator failover.
const LEAVE_ATTEMPTS_IN_RUN: u32 = 50;

impl Agent {
    /// Interrupts all processes, waits for their end, and tells the coordinator that this worker leaves.
    /// Processes that are still running after the grace period are killed later.
    pub(super) async fn shut_down_gracefully(
        &mut self,
        outgoing: &mpsc::Sender<WorkerMessage>,
        received: &mut mpsc::Receiver<LinkEvent>,
    ) {
        let processes = self.runs.process_count();
        if processes > 0 {
            tracing::info!(processes, "interrupting suite processes");
        }
        let max_wait = self.runs.interrupt_all() + LAST_REPORT_TIME + UPLOAD_GRACE;
        if !self.wait_for_processes(Instant::now() + max_wait, outgoing, received).await {
            tracing::warn!("suite processes did not end in time");
            return;
        }
        // The leave message is a heartbeat, and its acknowledgement is recognized by its timestamp. All attempts use
        // the same timestamp, so that a late acknowledgement of an earlier attempt still counts. The extra microsecond
        // distinguishes it from ordinary heartbeats, whose times are whole milliseconds.
        let sent_at = lease::now() + Duration::from_micros(1);
        let has_specs_to_hand_over = processes > 0 && self.runs.is_service();
        let attempts = if has_specs_to_hand_over { LEAVE_ATTEMPTS_IN_RUN } else { LEAVE_ATTEMPTS };
        for attempt in 0..attempts {
            if attempt == LEAVE_ATTEMPTS {
                tracing::warn!("waiting for a coordinator, so that other workers get the specs");
            }
            let leave_message = WorkerMessage::Heartbeat { sent_at, leaves: true };
            let ack = async {
                outgoing.send(leave_message).await.ok()?;
                while let Some(LinkEvent::Message { message, trace_contexts }) =
                    received.recv().await
                {
                    if message == (CoordinatorMessage::HeartbeatAck { sent_at }) {
                        return Some(());
                    }
                    handle_during_shutdown(&mut self.runs, outgoing, message, trace_contexts).await;
                }
                None
            };
            match tokio::time::timeout(LEAVE_ACK_TIMEOUT, ack).await {
                Ok(Some(())) => {
                    return tracing::info!("the coordinator knows that this worker is leaving");
                }
                // The coordinator has already expired this worker's lease.
                Ok(None) => return,
                Err(_) => {}
            }
        }
        tracing::warn!(
            "no coordinator could be told that this worker is leaving, so it will wait for the end of the lease"
        );
    }

    /// Waits for all processes to exit, and forwards their last events. Returns whether they exited in time.
    async fn wait_for_processes(
        &mut self,
        mut deadline: Instant,
        outgoing: &mpsc::Sender<WorkerMessage>,
        received: &mut mpsc::Receiver<LinkEvent>,
    ) -> bool {
        let mut heartbeat = tokio::time::interval(self.runs.heartbeat_interval());
        let Self { runs, events, config, .. } = self;
        let mut teardowns = TeardownTracker::new(runs.processes());
        // The `alive` lock file is only set for the workers embedded in `multibeam run`. Those workers always shut down
        // together, so they wait for each other until the overall deadline.
        let others_deadline =
            if config.alive.is_some() { deadline } else { Instant::now() + OTHER_WORKERS_TIMEOUT };
        let mut others_timed_out = false;
        let mut runs_with_kills = BTreeSet::new();
        loop {
            while let Some((process, teardown)) = teardowns.next_decision(others_timed_out) {
                runs.send_to_process(&process, ProcessMessage::Teardown(teardown));
            }
            tokio::select! {
                message = received.recv() => match message {
                    Some(LinkEvent::Message { message, trace_contexts }) => {
                        if let CoordinatorMessage::Process { run, process, order } = &message {
                            teardowns.on_order(&(run.clone(), *process), order);
                        }
                        handle_during_shutdown(runs, outgoing, message, trace_contexts).await;
                    }
                    Some(LinkEvent::Refused(_)) | None => return false,
                },
                Some((permit, event)) = async {
                    let permit = outgoing.reserve().await.ok()?;
                    Some((permit, events.recv().await?))
                } => match exited_process(&event, &mut runs_with_kills) {
                    Some(process) => teardowns.on_process_exit(&process),
                    None => permit.send(event),
                },
                () = runs.wait_for_all_processes() => break,
                _ = heartbeat.tick() => {
                    let heartbeat = WorkerMessage::Heartbeat { sent_at: lease::now(), leaves: false };
                    let _ = outgoing.try_send(heartbeat);
                }
                () = tokio::time::sleep_until(others_deadline), if !others_timed_out => others_timed_out = true,
                () = tokio::time::sleep_until(deadline) => {
                    // In `multibeam run`, the ledger is local: it can be slow, but never unreachable. So extend the
                    // deadline while reports are still being uploaded.
                    if config.alive.is_none() || !config.metrics.has_reports_in_flight() {
                        return false;
                    }
                    deadline += UPLOAD_GRACE;
                }
            }
        }
        // Send the remaining events before the leave message.
        while let Ok(event) = events.try_recv() {
            if exited_process(&event, &mut runs_with_kills).is_none()
                && outgoing.send(event).await.is_err()
            {
                return false;
            }
        }
        for notices in runs_with_kills.iter().filter_map(|run| runs.notice_sender(run)) {
            let warning = with_hint(
                format!(
                    "the suite was killed during its clean-up on {}, and may have left resources behind",
                    config.cluster
                ),
                "`limits.grace` sets the time limit",
            );
            let _ = tokio::time::timeout(UPLOAD_GRACE, notices.warn(warning)).await;
        }
        true
    }
}

/// Handles a coordinator message during shutdown. A new coordinator is sent the list of this worker's processes, which
/// it needs before it lets the worker leave. Only kill orders are still obeyed.
async fn handle_during_shutdown(
    runs: &mut ActiveRuns,
    outgoing: &mpsc::Sender<WorkerMessage>,
    message: CoordinatorMessage,
    trace_contexts: Vec<String>,
) {
    let previous_epoch = runs.coordinator_epoch();
    if let CoordinatorMessage::HeartbeatAck { .. }
    | CoordinatorMessage::Welcome { .. }
    | CoordinatorMessage::Process { order: ProcessOrder::Stop(StopMode::Kill), .. } = message
    {
        runs.handle(message, trace_contexts).await;
    }
    if runs.coordinator_epoch() != previous_epoch {
        // The link may be closed.
        let _ = outgoing.send(runs.inventory()).await;
    }
}

/// Returns the process if `event` reports its exit. If the process was killed, its run is added to `runs_with_kills`.
///
/// Callers do not forward exit events to the coordinator: the exit status of an interrupted process says nothing about
/// the suite's result.
fn exited_process(
    event: &WorkerMessage,
    runs_with_kills: &mut BTreeSet<RunId>,
) -> Option<(RunId, ProcessId)> {
    let WorkerMessage::Process { run, process, news: ProcessEvent::Ended { end, .. } } = event
    else {
        return None;
    };
    if *end == ProcessEnd::Signal(Signal::SIGKILL as i32) {
        runs_with_kills.insert(run.clone());
    }
    Some((run.clone(), *process))
}

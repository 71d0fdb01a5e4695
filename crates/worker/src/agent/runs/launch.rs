//! Builds the context of a new suite process, and spawns the task that supervises it.

use std::mem::discriminant;
use std::sync::Arc;

use multibeam_kubernetes::SuiteMark;
use multibeam_model::link::{ProcessEvent, StartProcess, WorkerMessage};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ProcessId, RunId};
use multibeam_rt::tasks::SpawnBoxed as _;
use multibeam_rt::trace::{TRACE_TARGET, child_span_of};
use tokio::sync::mpsc;
use tracing::{Instrument as _, Span, info_span};

use super::ActiveRuns;
use crate::agent::AgentConfig;
use crate::agent::evidence::ClusterObserver;
use crate::agent::ledger_upload::LedgerUploader;
use crate::agent::nodes::wait_for_node_flags;
use crate::agent::notify::NoticeSender;
use crate::agent::probe::{ProbeJob, ProbeScheduler};
use crate::agent::process;
use crate::agent::progress::ProgressResponder;
use crate::agent::start::ProcessContext;

/// How many orders may be queued for a process. The coordinator assigns at most one spec group ahead, so a full queue
/// means that the process's task is stuck.
const ORDER_QUEUE_CAPACITY: usize = 256;

impl ActiveRuns {
    /// Spawns the task that starts and supervises a suite process. The order's `facts` are the session's `BeforeSuite`
    /// results, and any that arrived after the order was issued are added to them.
    pub(super) fn start_process(
        &mut self,
        run: RunId,
        process: ProcessId,
        mut start: StartProcess,
        context: Option<&str>,
    ) {
        let (orders, inbox) = mpsc::channel(ORDER_QUEUE_CAPACITY);
        let worker_state = Arc::clone(&self.worker_state);
        let Some(target) = worker_state.target(&run, start.target) else {
            let last_output = format!("target {} is not prepared on this worker", start.target);
            let end = ProcessEnd::NotStarted;
            let event = ProcessEvent::Ended { end, complete: false, last_output };
            self.tasks.spawn_boxed(async move {
                // Sending fails only if the worker is shutting down.
                let _ = worker_state
                    .events
                    .send(WorkerMessage::Process { run, process, news: event })
                    .await;
            });
            return;
        };
        for result in
            self.before_suite_results.get(&(run.clone(), process.session)).into_iter().flatten()
        {
            if start.facts.iter().all(|existing| discriminant(existing) != discriminant(result)) {
                start.facts.push(result.clone());
            }
        }
        let span = process_span(&run, process, &worker_state.config, context);
        let directory = worker_state.config.data.join(&run.0).join(process.to_string());
        let notices =
            NoticeSender::new(worker_state.coordinator.clone(), run.clone(), start.target);
        let probe_job = worker_state.cluster_connection().map(|connection| ProbeJob {
            run: run.clone(),
            process,
            target: Arc::clone(&target),
            cluster: connection.cluster().for_worker(&run.0, &worker_state.lasting_name()),
            guard: worker_state.config.guard.clone(),
            directory: directory.clone(),
            notices: notices.clone(),
            events: worker_state.events.clone(),
        });
        // The probe belongs to the ordinary session, which starts before a side session.
        let is_side = target.suite.worker.skips_idle_waits
            && start.serial_share.len() == 1
            && self
                .processes
                .keys()
                .any(|(other_run, other)| *other_run == run && other.session < process.session);
        let context = ProcessContext {
            directory,
            notices,
            idle_wait_skipper: process::idle_waits::IdleWaitSkipper::new(probe_job.clone()),
            probes: ProbeScheduler::new(
                if is_side { None } else { probe_job.clone() },
                worker_state.config.deferred_probe.clone(),
            ),
            progress: ProgressResponder::new(
                &worker_state,
                &run,
                process,
                (start.target, &target.progress_requests),
            ),
            guard: worker_state.config.guard.clone(),
            memory: worker_state.config.limits.memory.clone(),
            lease_deadline: self.lease_deadline.subscribe(),
            ledger_uploader: LedgerUploader::new(
                worker_state.aggregators.clone(),
                run.clone(),
                worker_state.config.metrics.clone(),
            ),
            uploader: worker_state.uploader.clone(),
            end_reports: Arc::clone(&worker_state.end_reports),
            cluster_name: worker_state.config.cluster.clone(),
            cluster: worker_state.cluster_connection(),
            events: worker_state.events.clone(),
            liveness_file: worker_state.config.alive.clone(),
            mark: SuiteMark::of_process(&run, process),
            observer: ClusterObserver::start(&worker_state, &run, process, (start.target, &target)),
            run: run.clone(),
            process,
            target,
            start_order: start,
        };
        // Enqueue before spawning, so that processes start in the order in which they were requested.
        let limits = &worker_state.config.limits;
        let start_queue = if process.number.is_first() {
            &limits.first_process_queue
        } else {
            &limits.start_queue
        };
        let queue = (start_queue.clone(), start_queue.enqueue());
        let node_flags = async move {
            // No process starts while its results cannot be stored.
            worker_state.aggregators.wait_until_usable().await;
            wait_for_node_flags(probe_job).await
        };
        self.process_tasks.spawn_boxed(
            process::start_and_supervise(context, node_flags, queue, inbox).instrument(span),
        );
        self.started_processes.insert((run.clone(), process));
        self.processes.insert((run, process), orders);
    }
}

/// The tracing span of a process. It is created even if no traces are exported, because log lines use its fields.
fn process_span(
    run: &RunId,
    process: ProcessId,
    config: &AgentConfig,
    trace_context: Option<&str>,
) -> Span {
    let worker = &config.worker;
    let cluster = &config.cluster;
    match trace_context {
        Some(_) => child_span_of(
            trace_context,
            || info_span!(target: TRACE_TARGET, parent: None, "process", %run, %process, %worker, cluster),
        ),
        None => info_span!(parent: None, "process", %run, %process, %worker, cluster),
    }
}

//! Builds the context of a new suite process, and spawns the task that supervises it.

use std::mem::discriminant;
use std::sync::Arc;

use multibeam_model::link::{ProcessEvent, StartProcess, WorkerMessage};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ProcessId, RunId};
use multibeam_rt::trace::{TARGET, child_of};
use tokio::sync::mpsc;
use tracing::{Instrument as _, Span, info_span};

use super::ActiveRuns;
use crate::agent::AgentConfig;
use crate::agent::cluster_holds::process_mark;
use crate::agent::evidence::ClusterObserver;
use crate::agent::ledger_upload::LedgerUploader;
use crate::agent::nodes::wait_for_node_flags;
use crate::agent::notify::RemarkSender;
use crate::agent::probe::{ProbeJob, ProbeScheduler};
use crate::agent::process;
use crate::agent::progress::ProgressLink;
use crate::agent::start::ProcessContext;

/// How many orders may wait for a process. At most one group is queued for it, so a full queue is an error.
const ORDER_QUEUE_CAPACITY: usize = 256;

impl ActiveRuns {
    pub(super) fn start_order(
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
            self.tasks.spawn(async move {
                // Sending fails only if the worker is shutting down.
                let _ = worker_state
                    .events
                    .send(WorkerMessage::Process { run, process, news: event })
                    .await;
            });
            return;
        };
        self.cache_warmer.schedule(&worker_state, &target);
        for fact in
            self.before_suite_results.get(&(run.clone(), process.session)).into_iter().flatten()
        {
            if start.facts.iter().all(|existing| discriminant(existing) != discriminant(fact)) {
                start.facts.push(fact.clone());
            }
        }
        let span = process_span(&run, process, &worker_state.config, context);
        let directory = worker_state.config.data.join(&run.0).join(process.to_string());
        let remarks =
            RemarkSender::new(worker_state.coordinator.clone(), run.clone(), start.target);
        let probe_job = worker_state.cluster_link().map(|link| ProbeJob {
            run: run.clone(),
            process,
            target: Arc::clone(&target),
            cluster: link.cluster().clone(),
            guard: worker_state.config.guard.clone(),
            directory: directory.clone(),
            remarks: remarks.clone(),
            events: worker_state.events.clone(),
        });
        let context = ProcessContext {
            directory,
            remarks,
            idle_waits: process::idle_waits::IdleWaits::new(probe_job.clone()),
            probes: ProbeScheduler::new(probe_job.clone()),
            progress: ProgressLink::new(
                &worker_state,
                &run,
                process,
                (start.target, &target.progress_requests),
            ),
            guard: worker_state.config.guard.clone(),
            memory: worker_state.config.limits.memory.clone(),
            lease: self.lease.subscribe(),
            ledger_uploader: LedgerUploader::new(
                worker_state.ledger.clone(),
                run.clone(),
                worker_state.config.metrics.clone(),
            ),
            files: worker_state.files.clone(),
            reports: Arc::clone(&worker_state.reports),
            cluster_name: worker_state.config.cluster.clone(),
            cluster: worker_state.cluster_link(),
            events: worker_state.events.clone(),
            liveness_file: worker_state.config.alive.clone(),
            is_service: self.is_service(),
            mark: process_mark(&run, process),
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
        self.process_tasks.spawn(
            process::run(context, wait_for_node_flags(probe_job), queue, inbox).instrument(span),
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
    context: Option<&str>,
) -> Span {
    let (worker, cluster) = (&config.worker, &config.cluster);
    match context {
        Some(_) => child_of(
            context,
            || info_span!(target: TARGET, parent: None, "process", %run, %process, %worker, cluster),
        ),
        None => info_span!(parent: None, "process", %run, %process, %worker, cluster),
    }
}

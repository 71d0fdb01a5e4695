//! Starts the task of a suite process, with everything that it needs.

use std::mem::discriminant;
use std::sync::Arc;

use multibeam_model::link::{ProcessNews, StartProcess, WorkerMessage};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{ProcessId, RunId};
use multibeam_rt::trace::{TARGET, child_of};
use tokio::sync::mpsc;
use tracing::{Instrument as _, Span, info_span};

use super::Runs;
use crate::agent::AgentConfig;
use crate::agent::evidence::Observer;
use crate::agent::holds::mark_of;
use crate::agent::nodes::await_nodes;
use crate::agent::probe::{Job, Probes};
use crate::agent::process;
use crate::agent::progress::ProgressLink;
use crate::agent::ship::Shipper;
use crate::agent::start::Context;
use crate::agent::tell::RemarkSender;

/// How many orders may wait for a process. At most one group is queued for it, so a full queue is an error.
const ORDER_QUEUE: usize = 256;

impl Runs {
    pub(super) fn start(
        &mut self,
        run: RunId,
        process: ProcessId,
        mut start: StartProcess,
        context: Option<&str>,
    ) {
        let (orders, inbox) = mpsc::channel(ORDER_QUEUE);
        let shared = Arc::clone(&self.shared);
        let Some(target) = shared.target(&run, start.target) else {
            let last_output = format!("target {} is not prepared on this worker", start.target);
            let end = ProcessEnd::NotStarted;
            let news = ProcessNews::Ended { end, complete: false, last_output };
            self.tasks.spawn(async move {
                // The worker ends when it no longer listens.
                let _ = shared.news.send(WorkerMessage::Process { run, process, news }).await;
            });
            return;
        };
        self.ahead.plan(&shared, &target);
        for fact in self.facts.get(&(run.clone(), process.session)).into_iter().flatten() {
            if start.facts.iter().all(|known| discriminant(known) != discriminant(fact)) {
                start.facts.push(fact.clone());
            }
        }
        let span = process_span(&run, process, &shared.config, context);
        let directory = shared.config.data.join(&run.0).join(process.to_string());
        let remarks = RemarkSender::new(shared.coordinator.clone(), run.clone(), start.target);
        let probe = shared.link().map(|link| Job {
            run: run.clone(),
            process,
            target: Arc::clone(&target),
            cluster: link.cluster().clone(),
            guard: shared.config.guard.clone(),
            directory: directory.clone(),
            remarks: remarks.clone(),
            news: shared.news.clone(),
        });
        let context = Context {
            directory,
            remarks,
            idle_waits: process::idle_waits::IdleWaits::new(probe.clone()),
            probes: Probes::new(probe.clone()),
            progress: ProgressLink::new(
                &shared,
                &run,
                process,
                (start.target, &target.progress_requests),
            ),
            guard: shared.config.guard.clone(),
            memory: shared.config.limits.memory.clone(),
            lease: self.lease.subscribe(),
            shipper: Shipper::new(
                shared.ledger.clone(),
                run.clone(),
                shared.config.metrics.clone(),
            ),
            files: shared.files.clone(),
            reports: Arc::clone(&shared.reports),
            cluster_name: shared.config.cluster.clone(),
            cluster: shared.link(),
            news: shared.news.clone(),
            alive: shared.config.alive.clone(),
            is_service: self.is_service(),
            mark: mark_of(&run, process),
            observer: Observer::start(&shared, &run, process, (start.target, &target)),
            run: run.clone(),
            process,
            target,
            start,
        };
        // This happens here, so that processes start in the order of their orders.
        let limits = &shared.config.limits;
        let starts = if process.number.is_first() { &limits.first_starts } else { &limits.starts };
        let queue = (starts.clone(), starts.line_up());
        self.running
            .spawn(process::run(context, await_nodes(probe), queue, inbox).instrument(span));
        self.started.insert((run.clone(), process));
        self.processes.insert((run, process), orders);
    }
}

/// The log lines of a process get this span even if no traces are exported.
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

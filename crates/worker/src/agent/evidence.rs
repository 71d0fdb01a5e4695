//! Observes the cluster for one suite process: reports what its current spec waits for, and saves evidence (logs,
//! events, and objects) when a spec fails. The evidence includes the results of the probe, which checks the cluster
//! with test pods. Nothing here can change a result, or delay a spec.

mod admission;
mod collect;
mod wait_notes;
mod watcher;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multibeam_evidence::cause::probe_scope;
use multibeam_evidence::record::{EVIDENCE_DIR, EVIDENCE_FILE, Evidence, FailedSpecEvidence};
use multibeam_evidence::snapshot::Snapshot;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_ginkgo::report::GoTime;
use multibeam_kubernetes::SuiteMark;
use multibeam_model::link::ProcessEvent;
use multibeam_model::{AttemptId, ProcessId, RunId, TargetId, Timestamp};
use multibeam_probe::needs::UnmetNeed;
use multibeam_redact::SecretCleaner;
use multibeam_rt::clock::wall_ns;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::collect::{PrefetchedLogs, collect_failure_evidence};
use self::watcher::ClusterWatcher;
pub(super) use self::watcher::ClusterWatchers;
use super::files::{EVIDENCE_RETRY_WINDOW, FileUploader};
use super::notify::NoticeSender;
use super::probe::ProbeNeed;
use super::target::PreparedTarget;
use super::worker_state::WorkerState;

/// How long to wait for pending evidence after a process exits.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Watches the cluster for one suite process, and collects evidence when a spec fails.
#[derive(Debug)]
pub(super) struct ClusterObserver {
    context: Arc<ObserverContext>,
    running: watch::Sender<RunningSpec>,
    /// The background tasks, which end when the observer is dropped.
    background_tasks: JoinSet<()>,
    collection_tasks: JoinSet<()>,
    failure_count: u32,
}

/// State shared by an observer's tasks.
#[derive(Debug)]
struct ObserverContext {
    watcher: Arc<ClusterWatcher>,
    /// The id with which this process tags the namespaces that it creates.
    process_mark: String,
    run: RunId,
    process: ProcessId,
    target_id: TargetId,
    target: Arc<PreparedTarget>,
    notices: NoticeSender,
    uploader: FileUploader,
}

/// The spec that a process runs.
#[derive(Clone, Debug, Default)]
struct RunningSpec {
    attempt: Option<AttemptId>,
    /// Approximated by the time at which the previous spec ended.
    started_at: Timestamp,
    /// Pod logs that were prefetched while the spec was overdue.
    logs: PrefetchedLogs,
    /// The problems found by creating a pod in the spec's namespace as a dry run.
    admission_problems: Arc<OnceLock<Vec<UnmetNeed>>>,
}

impl ClusterObserver {
    /// Starts observing, before the process is spawned. `None` if the worker has no cluster.
    pub(super) fn start(
        worker_state: &WorkerState,
        run: &RunId,
        process: ProcessId,
        (target_id, target): (TargetId, &Arc<PreparedTarget>),
    ) -> Option<Self> {
        let mark = SuiteMark::of_process(run, process)?.to_string();
        let watcher = worker_state
            .config
            .limits
            .cluster_watchers
            .get_or_start(worker_state.cluster_connection()?.cluster());
        watcher.store().add_owner(&mark);
        let context = Arc::new(ObserverContext {
            watcher,
            process_mark: mark,
            run: run.clone(),
            process,
            target_id,
            target: Arc::clone(target),
            notices: NoticeSender::new(worker_state.coordinator.clone(), run.clone(), target_id),
            uploader: worker_state.uploader.clone(),
        });
        let running = watch::Sender::new(RunningSpec::default());
        let mut background_tasks = JoinSet::new();
        background_tasks.spawn_boxed(wait_notes::warn_of_watch_errors(Arc::clone(&context)));
        background_tasks
            .spawn_boxed(wait_notes::report_waits(Arc::clone(&context), running.subscribe()));
        background_tasks.spawn_boxed(admission::check_admission_for_slow_specs(
            Arc::clone(&context),
            running.subscribe(),
        ));
        background_tasks
            .spawn_boxed(collect::prefetch_logs(Arc::clone(&context), running.subscribe()));
        Some(Self {
            context,
            running,
            background_tasks,
            collection_tasks: JoinSet::new(),
            failure_count: 0,
        })
    }

    pub(super) fn on_event(&self, event: &ProcessEvent) {
        if let ProcessEvent::Started { attempt } = event {
            self.running.send_modify(|running| running.attempt = Some(*attempt));
        }
    }

    /// Handles the report of a spec or suite node. If it failed, starts collecting evidence, and says what a probe could
    /// add.
    pub(super) fn on_report(
        &mut self,
        SpecReport { header, raw, .. }: &SpecReport,
    ) -> Option<ProbeNeed> {
        // Process 1 reports thousands of specs that are not selected.
        if header.run_time == 0 && !header.state.is_failure() {
            return None;
        }
        let context = Arc::clone(&self.context);
        let now = now();
        let next = RunningSpec {
            attempt: self.running.borrow().attempt,
            started_at: now,
            ..RunningSpec::default()
        };
        let finished_spec = self.running.send_replace(next);
        let mut store = context.watcher.store();
        store.evict_deleted_namespaces(&context.process_mark, finished_spec.started_at);
        if !header.state.is_failure() {
            return None;
        }
        // The list may include the previous spec's namespace, if its watch event arrived late. So prefer the namespaces
        // that the report mentions: Kubernetes' suite logs the namespaces of each spec.
        let namespaces = store.namespaces_of(&context.process_mark, finished_spec.started_at);
        let text = String::from_utf8_lossy(raw);
        let mentioned: Vec<String> =
            namespaces.iter().filter(|name| text.contains(*name)).cloned().collect();
        let snapshot =
            store.snapshot(if mentioned.is_empty() { namespaces } else { mentioned }, now);
        drop(store);
        let start_time = GoTime::parse(&header.start_time).filter(|time| !time.is_zero());
        let started_at = start_time.map_or(finished_spec.started_at, |time| {
            Timestamp(time.since(&GoTime::from_unix_nanos(0)))
        });
        let spec = FailedSpecEvidence {
            name: header.key().text,
            from: started_at,
            to: now,
            ..FailedSpecEvidence::default()
        };
        self.failure_count += 1;
        let subject = snapshot.namespaces.first().map_or("failure", String::as_str);
        let directory = format!("{subject}-{}-{}", context.process, self.failure_count);
        // Also probe again before blaming a fault from the last probe, because that fault may have cleared since.
        let is_repeat_due = context.watcher.record_failure_and_check_burst(now)
            || context.target.may_blame_probe_finding(&spec.name);
        let message = header.failure_message().unwrap_or_default();
        let scope = probe_scope(&spec.name, message, !snapshot.pods().is_empty());
        while self
            .collection_tasks
            .try_join_next()
            .or_else(|| self.background_tasks.try_join_next())
            .is_some()
        {}
        self.background_tasks
            .spawn_boxed(wait_notes::warn_of_likely_cause(Arc::clone(&context), spec.name.clone()));
        let overlapped_probe_pods = context.target.probe_pods.existed_since(started_at);
        self.collection_tasks.spawn_boxed(async move {
            collect_failure_evidence(
                &context,
                &directory,
                spec,
                snapshot,
                finished_spec,
                overlapped_probe_pods,
            )
            .await
        });
        Some(ProbeNeed { scope, is_repeat_due })
    }

    /// Whether the evidence of a failure is still being collected.
    pub(super) fn is_collecting(&mut self) -> bool {
        while self.collection_tasks.try_join_next().is_some() {}
        !self.collection_tasks.is_empty()
    }

    /// Waits for pending evidence, and uploads the cluster-wide evidence if it has changed.
    pub(super) async fn finish(mut self) {
        let context = Arc::clone(&self.context);
        let flush = async {
            while self.collection_tasks.join_next().await.is_some() {}
            let record = context.cluster_evidence();
            if record.has_findings()
                && context
                    .watcher
                    .mark_uploaded_if_changed((context.run.clone(), context.target_id), &record)
            {
                let json = serde_json::to_string_pretty(&record).unwrap_or_default();
                context
                    .upload_file(&format!("cluster-{}", record.cluster), EVIDENCE_FILE, &json)
                    .await;
            }
        };
        let _ = tokio::time::timeout(COLLECT_TIMEOUT, flush).await;
    }
}

impl ObserverContext {
    /// The cluster-wide evidence so far: incidents, network checks, requirement checks, and suspected faults.
    fn cluster_evidence(&self) -> Evidence {
        let mut incidents = self.watcher.store().incidents(now());
        incidents
            .iter_mut()
            .for_each(|incident| incident.detail = self.redact_secrets(&incident.detail));
        Evidence { incidents, ..self.target.probe_evidence(self.watcher.cluster.name()) }
    }

    /// Warns that something in the cluster cannot be read.
    async fn warn_unreadable(&self, cluster: &str, problem: &str) {
        let warning = format!("cluster {cluster}: {problem}; failures will have less evidence");
        self.notices.warn(warning).await;
    }

    /// The objects in the namespaces of the spec that started at `since`.
    fn snapshot(&self, since: Timestamp, now: Timestamp) -> Snapshot {
        let store = self.watcher.store();
        store.snapshot(store.namespaces_of(&self.process_mark, since), now)
    }

    fn redact_secrets(&self, text: &str) -> String {
        self.target.redact_cluster_text(text)
    }

    /// Redacts the suite's secrets from `text`, and uploads it. The caller must have masked any other secrets. Returns
    /// whether the upload succeeded.
    async fn upload_file(&self, folder: &str, file: &str, text: &str) -> bool {
        let redactor = self.target.redactor.current_redactor();
        let data = if file == EVIDENCE_FILE {
            SecretCleaner::new(&redactor).redact_multibeam_json(text.as_bytes()).into_owned()
        } else if file.ends_with(".json") {
            let Ok(json) = SecretCleaner::new(&redactor).redact_json(text.as_bytes()) else {
                return false;
            };
            json.into_owned()
        } else {
            redactor.redact(text).into_owned().into_bytes()
        };
        let path = format!("{EVIDENCE_DIR}/{folder}/{file}");
        let sent = self
            .uploader
            .upload(&self.run, self.target_id, &path, data.into(), EVIDENCE_RETRY_WINDOW)
            .await;
        sent.inspect_err(|status| {
            tracing::info!(folder, file, "evidence is not kept: {}", status.message())
        })
        .is_ok()
    }
}

impl Drop for ObserverContext {
    fn drop(&mut self) {
        self.watcher.store().remove_owner(&self.process_mark);
        self.watcher.record_wait(&self.run, &self.process_mark, None);
    }
}

fn now() -> Timestamp {
    Timestamp(wall_ns())
}

//! Looks at the cluster for one suite process: says what its spec waits for, and keeps evidence when one fails.
//! Nothing here can change a result, or delay a spec.

mod admission;
mod collect;
mod notes;
mod watcher;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multibeam_evidence::record::{Evidence, FILE, FOLDER, Needs, Record, Spec};
use multibeam_evidence::snapshot::Snapshot;
use multibeam_ginkgo::protocol::SpecReport;
use multibeam_ginkgo::report::GoTime;
use multibeam_model::link::ProcessNews;
use multibeam_model::{AttemptId, ProcessId, RunId, TargetId, Timestamp};
use multibeam_probe::needs::Unmet;
use multibeam_redact::Cleaner;
use multibeam_rt::clock::wall_ns;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::collect::{Logs, collect};
use self::watcher::Watcher;
pub(super) use self::watcher::Watchers;
use super::files::{EVIDENCE_TIMEOUT, Uploader};
use super::holds::mark_of;
use super::shared::Shared;
use super::target::Target;
use super::tell::RemarkSender;

/// How long the end of a process waits for its evidence.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Watches the cluster for one suite process, and collects evidence when a spec fails.
#[derive(Debug)]
pub(super) struct Observer {
    context: Arc<Context>,
    running: watch::Sender<Running>,
    /// The background tasks, which end when the observer is dropped.
    notes: JoinSet<()>,
    collecting: JoinSet<()>,
    failures: u32,
}

/// What the tasks of an observer share.
#[derive(Debug)]
struct Context {
    watcher: Arc<Watcher>,
    /// The mark of the process.
    owner: String,
    run: RunId,
    process: ProcessId,
    target_id: TargetId,
    target: Arc<Target>,
    remarks: RemarkSender,
    files: Uploader,
}

/// The spec that a process runs.
#[derive(Clone, Debug, Default)]
struct Running {
    attempt: Option<AttemptId>,
    /// When the spec before it ended.
    since: Timestamp,
    /// The logs that were read while it was late.
    logs: Logs,
    /// What a dry run in its namespace has shown.
    admission: Arc<OnceLock<Vec<Unmet>>>,
}

// === impl Observer ===

impl Observer {
    /// Begins before the process does. `None` if it has no cluster.
    pub(super) fn start(
        shared: &Shared,
        run: &RunId,
        process: ProcessId,
        (target_id, target): (TargetId, &Arc<Target>),
    ) -> Option<Self> {
        let owner = mark_of(run, process)?.to_string();
        let watcher = shared.config.limits.watchers.get_or_start(shared.link()?.cluster());
        watcher.store().add_owner(&owner);
        let context = Arc::new(Context {
            watcher,
            owner,
            run: run.clone(),
            process,
            target_id,
            target: Arc::clone(target),
            remarks: RemarkSender::new(shared.coordinator.clone(), run.clone(), target_id),
            files: shared.files.clone(),
        });
        let (running, mut notes) = (watch::Sender::new(Running::default()), JoinSet::new());
        notes.spawn(notes::warn_of_gaps(Arc::clone(&context)));
        notes.spawn(notes::report_waits(Arc::clone(&context), running.subscribe()));
        notes.spawn(admission::try_dry_runs(Arc::clone(&context), running.subscribe()));
        notes.spawn(collect::read_ahead(Arc::clone(&context), running.subscribe()));
        Some(Self { context, running, notes, collecting: JoinSet::new(), failures: 0 })
    }

    pub(super) fn on_news(&self, news: &ProcessNews) {
        if let ProcessNews::Started { attempt } = news {
            self.running.send_modify(|running| running.attempt = Some(*attempt));
        }
    }

    /// Takes the report of a spec or suite node. Returns whether failures pile up in the cluster.
    pub(super) fn on_report(&mut self, SpecReport { header, raw, .. }: &SpecReport) -> bool {
        // Process 1 reports thousands of specs that are not selected.
        if header.run_time == 0 && !header.state.is_failure() {
            return false;
        }
        let (context, now) = (Arc::clone(&self.context), now());
        let next =
            Running { attempt: self.running.borrow().attempt, since: now, ..Running::default() };
        let ended = self.running.send_replace(next);
        let mut store = context.watcher.store();
        store.forget(&context.owner, ended.since);
        if !header.state.is_failure() {
            return false;
        }
        // News of the last spec's namespace may have come late. Kubernetes' suite names the right ones.
        let (all, text) =
            (store.namespaces_of(&context.owner, ended.since), String::from_utf8_lossy(raw));
        let named: Vec<String> = all.iter().filter(|name| text.contains(*name)).cloned().collect();
        let snapshot = store.snapshot(if named.is_empty() { all } else { named }, now);
        drop(store);
        let begun = GoTime::parse(&header.start_time).filter(|time| !time.is_zero());
        let from =
            begun.map_or(ended.since, |time| Timestamp(time.since(&GoTime::from_unix_nanos(0))));
        let spec = Spec { name: header.key().text, from, to: now, ..Spec::default() };
        self.failures += 1;
        let subject = snapshot.namespaces.first().map_or("failure", String::as_str);
        let folder = format!("{subject}-{}-{}", context.process, self.failures);
        // A fault that the last probe found may be gone by now, and then it is not the cause.
        let piles_up = context.watcher.count_failure(now)
            || context.target.may_blame_probe_finding(&spec.name);
        while self.collecting.try_join_next().or_else(|| self.notes.try_join_next()).is_some() {}
        self.notes.spawn(notes::warn_of_likely_cause(Arc::clone(&context), spec.name.clone()));
        let shared_room = context.target.own_pods.were_there_since(from);
        self.collecting.spawn(async move {
            collect(&context, &folder, spec, snapshot, ended, shared_room).await
        });
        piles_up
    }

    /// Waits for pending evidence, and sends what is new about the cluster.
    pub(super) async fn end(mut self) {
        let context = Arc::clone(&self.context);
        let rest = async {
            while self.collecting.join_next().await.is_some() {}
            let seen = context.cluster();
            let has_faults = seen.evidence.probes.iter().any(|probe| !probe.faults.is_empty())
                || seen.needs.checkups.iter().any(|checkup| !checkup.unmet.is_empty());
            // A probe that finds nothing matters, too: it shows that a fault was over.
            let matters = has_faults
                || seen.needs.suspicions.is_some()
                || !seen.evidence.incidents.is_empty();
            if matters && context.watcher.mark_sent((context.run.clone(), context.target_id), &seen)
            {
                let json = serde_json::to_string_pretty(&seen).unwrap_or_default();
                context.send(&format!("cluster-{}", seen.evidence.cluster), FILE, &json).await;
            }
        };
        let _ = tokio::time::timeout(COLLECT_TIMEOUT, rest).await;
    }
}

// === impl Context ===

impl Context {
    /// What is known of the cluster so far.
    fn cluster(&self) -> Record {
        let mut incidents = self.watcher.store().incidents(now());
        incidents.iter_mut().for_each(|incident| incident.detail = self.masked(&incident.detail));
        let evidence = Evidence {
            format: multibeam_evidence::record::FORMAT,
            cluster: self.watcher.cluster.name().to_owned(),
            spec: None,
            incidents,
            probes: self.target.probed.borrow().clone(),
        };
        let mut suspicions = self.target.suspicions.borrow().clone();
        for unmet in &mut suspicions.unmet {
            unmet.problem.proof = self.masked(&unmet.problem.proof);
        }
        let suspicions = Some(suspicions).filter(|all| all.at.is_some());
        let checkups = self.target.checkups.borrow().clone();
        Record { evidence, needs: Needs { unmet: Vec::new(), checkups, suspicions } }
    }

    /// Warns that something in the cluster cannot be read.
    async fn warn_of_gap(&self, cluster: &str, gap: &str) {
        let warning = format!("cluster {cluster}: {gap}; failures will have less evidence");
        self.remarks.warn(warning).await;
    }

    /// The objects in the namespaces of the spec that began at `since`.
    fn snapshot(&self, since: Timestamp, now: Timestamp) -> Snapshot {
        let store = self.watcher.store();
        store.snapshot(store.namespaces_of(&self.owner, since), now)
    }

    fn masked(&self, text: &str) -> String {
        multibeam_kubernetes::inspect::mask_text(&self.target.redactor.redact(text))
    }

    /// Sends a file whose text is masked already, but for the suite's own secrets. Returns whether it has arrived.
    async fn send(&self, folder: &str, file: &str, text: &str) -> bool {
        let redactor = self.target.redactor.current();
        let data = if file == FILE {
            Cleaner::new(&redactor).record(text.as_bytes()).into_owned()
        } else if file.ends_with(".json") {
            let Ok(json) = Cleaner::new(&redactor).json(text.as_bytes()) else { return false };
            json.into_owned()
        } else {
            redactor.redact(text).into_owned().into_bytes()
        };
        let path = format!("{FOLDER}/{folder}/{file}");
        let sent =
            self.files.send(&self.run, self.target_id, &path, data.into(), EVIDENCE_TIMEOUT).await;
        sent.inspect_err(|status| {
            tracing::info!(folder, file, "evidence is not kept: {}", status.message())
        })
        .is_ok()
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        self.watcher.store().remove_owner(&self.owner);
        self.watcher.share_wait(&self.run, &self.owner, None);
    }
}

fn now() -> Timestamp {
    Timestamp(wall_ns())
}

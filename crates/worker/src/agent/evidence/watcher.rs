//! Watches a cluster's objects through the API server. All suite processes on that cluster share one watcher.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use multibeam_evidence::NANOS_PER_SECOND;
use multibeam_evidence::record::Evidence;
use multibeam_evidence::store::{Resource, Store};
use multibeam_evidence::titles::TitleAndAdvice;
use multibeam_kubernetes::watch::{Change, Kind, watch};
use multibeam_kubernetes::{Cluster, ClusterError, SuiteMark};
use multibeam_model::{RunId, TargetId, Timestamp};
use multibeam_rt::clock::wall_ns;
use multibeam_rt::tasks::SpawnBoxed as _;
use serde_json::Value;
use tokio::sync::watch::Sender;
use tokio::task::JoinSet;

const WATCHED_KINDS: [(Resource, Kind); 6] = [
    (Resource::Namespaces, Kind { group: "/api/v1", plural: "namespaces" }),
    (Resource::Nodes, Kind { group: "/api/v1", plural: "nodes" }),
    (Resource::Pods, Kind { group: "/api/v1", plural: "pods" }),
    (Resource::Events, Kind { group: "/api/v1", plural: "events" }),
    (Resource::Services, Kind { group: "/api/v1", plural: "services" }),
    (
        Resource::EndpointSlices,
        Kind { group: "/apis/discovery.k8s.io/v1", plural: "endpointslices" },
    ),
];

/// Two failures within this many nanoseconds count as a burst.
const FAILURE_WINDOW: i64 = 600 * NANOS_PER_SECOND;

/// How many specs have to wait for the same reason before the cluster is suspected.
const MIN_WAITING_SPECS: usize = 3;

/// The watchers in this OS process, by cluster name and server address.
#[derive(Clone, Debug, Default)]
pub(in crate::agent) struct ClusterWatchers(
    Arc<Mutex<BTreeMap<[String; 2], Weak<ClusterWatcher>>>>,
);

/// The status of each watch, by resource kind: no entry while the watch starts, `None` once it works, or an error
/// message if it has failed.
type WatchOutcomes = BTreeMap<&'static str, Option<String>>;

/// Watches a cluster until it is dropped.
#[derive(Debug)]
pub(super) struct ClusterWatcher {
    pub(super) cluster: Cluster,
    store: Arc<Mutex<Store>>,
    outcomes: Sender<WatchOutcomes>,
    tally: Mutex<ClusterTally>,
    _tasks: JoinSet<()>,
}

/// Failure and wait bookkeeping across all suite processes on a cluster.
#[derive(Debug, Default)]
struct ClusterTally {
    last_failure: Option<Timestamp>,
    /// The fault that each process's spec waits on, keyed by the [`SuiteMark`] that identifies the process.
    waits: BTreeMap<String, TitleAndAdvice>,
    warned_faults: BTreeSet<(RunId, TitleAndAdvice)>,
    collected_failures: BTreeMap<RunId, usize>,
    uploaded_records: BTreeMap<(RunId, TargetId), Evidence>,
}

impl ClusterWatchers {
    /// The watcher of a cluster. It is started if there is none.
    pub(super) fn get_or_start(&self, cluster: &Cluster) -> Arc<ClusterWatcher> {
        let mut watchers = lock(&self.0);
        let slot =
            watchers.entry([cluster.name(), cluster.server()].map(str::to_owned)).or_default();
        slot.upgrade().unwrap_or_else(|| {
            let watcher = Arc::new(ClusterWatcher::start(cluster));
            *slot = Arc::downgrade(&watcher);
            watcher
        })
    }
}

impl ClusterWatcher {
    fn start(cluster: &Cluster) -> Self {
        let store = Arc::default();
        let outcomes = Sender::default();
        let mut tasks = JoinSet::new();
        for (resource, kind) in WATCHED_KINDS {
            tasks.spawn_boxed(watch_into_store(
                cluster.clone(),
                resource,
                kind,
                Arc::clone(&store),
                outcomes.clone(),
            ));
        }
        Self { cluster: cluster.clone(), store, outcomes, tally: Mutex::default(), _tasks: tasks }
    }

    pub(super) fn store(&self) -> MutexGuard<'_, Store> {
        lock(&self.store)
    }

    /// Says which kinds cannot be watched, and why. `None` if all can, or if some watches are still starting.
    pub(super) fn watch_error(&self) -> Option<String> {
        let outcomes = self.outcomes.borrow();
        if outcomes.len() != WATCHED_KINDS.len() {
            return None;
        }
        let failed: Vec<_> =
            outcomes.iter().filter_map(|(kind, reason)| Some((*kind, reason.as_ref()?))).collect();
        let (_, reason) = failed.first()?;
        let kinds: Vec<_> = failed.iter().map(|(kind, _)| kind).collect();
        Some(format!("cannot watch {}: {reason}", multibeam_text::join_with_and(&kinds)))
    }

    /// Waits until [`Self::watch_error`] returns a message.
    pub(super) async fn wait_for_watch_error(&self) -> String {
        let mut changes = self.outcomes.subscribe();
        loop {
            if let Some(error) = self.watch_error() {
                return error;
            }
            // This cannot fail, because `self` holds the sender.
            let _ = changes.changed().await;
        }
    }

    /// Records a failure, and returns whether it is part of a burst.
    pub(super) fn record_failure_and_check_burst(&self, now: Timestamp) -> bool {
        lock(&self.tally)
            .last_failure
            .replace(now)
            .is_some_and(|last| now.0 - last.0 < FAILURE_WINDOW)
    }

    /// Increments and returns the number of failures in a run for which evidence was collected.
    pub(super) fn increment_collected_failures(&self, run: &RunId) -> usize {
        let mut tally = lock(&self.tally);
        let count = tally.collected_failures.entry(run.clone()).or_default();
        *count += 1;
        *count
    }

    /// Records the fault that blocks a process's spec, or clears the entry if `fault` is `None`. Returns the number of
    /// specs blocked by this fault when it first reaches `MIN_WAITING_SPECS` in the run, so that the caller warns only
    /// once.
    pub(super) fn record_wait(
        &self,
        run: &RunId,
        process_mark: &str,
        fault: Option<TitleAndAdvice>,
    ) -> Option<usize> {
        let mut tally = lock(&self.tally);
        tally.waits.remove(process_mark);
        let fault = fault?;
        tally.waits.insert(process_mark.to_owned(), fault);
        let specs = tally.waits.values().filter(|other| **other == fault).count();
        (specs >= MIN_WAITING_SPECS && tally.warned_faults.insert((run.clone(), fault)))
            .then_some(specs)
    }

    /// Marks `record` as uploaded to a target's results. Returns whether it differs from the previous upload.
    pub(super) fn mark_uploaded_if_changed(
        &self,
        target: (RunId, TargetId),
        record: &Evidence,
    ) -> bool {
        lock(&self.tally).uploaded_records.insert(target, record.clone()).as_ref() != Some(record)
    }
}

async fn watch_into_store(
    cluster: Cluster,
    resource: Resource,
    kind: Kind,
    store: Arc<Mutex<Store>>,
    outcomes: Sender<WatchOutcomes>,
) {
    let set_outcome =
        |error| outcomes.send_modify(|by_kind| drop(by_kind.insert(kind.plural, error)));
    let apply_change = |change| {
        let mut store = lock(&store);
        let now = Timestamp(wall_ns());
        match change {
            Change::Put(object) if resource == Resource::Namespaces => {
                store.put_namespace(
                    &object,
                    creator_mark(&object).as_ref().map(SuiteMark::as_str),
                    now,
                );
            }
            Change::Put(object) => store.put(resource, object, now),
            Change::Deleted(object) => store.delete(resource, &object, now),
            Change::Listing => store.start_relist(resource),
            Change::Listed => {
                store.finish_relist(resource, now);
                set_outcome(None);
            }
        }
    };
    set_outcome(Some(
        match watch(&cluster, kind, || lock(&store).watched_namespaces(resource), apply_change)
            .await
        {
            ClusterError::Forbidden { .. } => {
                "the user may not list and watch them in all namespaces".to_owned()
            }
            ClusterError::NotKubernetes { .. } => "the API server offers no watch".to_owned(),
            other => other.to_string(),
        },
    ));
}

/// The id of the suite process that created a namespace, taken from the namespace's field managers.
fn creator_mark(namespace: &Value) -> Option<SuiteMark> {
    let managers = namespace["metadata"]["managedFields"].as_array()?.iter();
    managers.filter_map(|entry| entry["manager"].as_str()).find_map(SuiteMark::from_field_manager)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

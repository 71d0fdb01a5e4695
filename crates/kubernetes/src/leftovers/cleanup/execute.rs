//! Cleans up after killed suite processes: reads the cluster's state, executes the plan, and reports the results.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::action::{Action, CleanupStep, LeftoverKind};
use super::lists::{ClusterScopedObjects, list_crd_metadata};
use super::other_kinds;
use super::perform::perform_action;
use super::plan::{CleanupScope, plan};
use super::state::{Baseline, Snapshot};
use crate::client::{Cluster, ClusterError, RetryBudget, read};

/// The interval for checking whether deleted objects still exist.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// One line of a [`CleanupReport`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupEntry {
    /// The kind of object or node property.
    pub kind: LeftoverKind,
    /// The name of the object, or the node and the key.
    pub name: String,
    /// Why it was removed, could not be removed, or was kept.
    pub why: String,
}

/// The results of a clean-up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupReport {
    /// Items that were deleted or restored.
    pub removed: Vec<CleanupEntry>,
    /// Items that could not be removed.
    pub failed: Vec<CleanupEntry>,
    /// Items that are new since the run started, but were kept.
    pub kept: Vec<CleanupEntry>,
    /// Whether a failure was transient, so that a retry may succeed.
    #[serde(skip)]
    pub is_cut_short: bool,
}

impl CleanupReport {
    /// Whether every removal succeeded.
    pub fn is_clean(&self) -> bool {
        self.failed.is_empty()
    }
}

impl Baseline {
    /// Records the cluster's current state, so that a later clean-up can tell which objects are new.
    ///
    /// # Errors
    /// If the cluster cannot be read.
    pub async fn take(cluster: &Cluster) -> Result<Self, ClusterError> {
        Ok(Self::from_snapshot(Snapshot::take(cluster).await?))
    }
}

impl Snapshot {
    /// Reads the state of the cluster.
    ///
    /// # Errors
    /// If it cannot be read.
    pub async fn take(cluster: &Cluster) -> Result<Self, ClusterError> {
        ClusterScopedObjects::read(cluster).await.map(Self::from_lists)
    }
}

/// Removes the leftovers in `scope` that are new since `baseline`. Namespaces are deleted concurrently. Waits at most
/// `timeout` in total for namespaces and CustomResourceDefinitions to disappear. Any that remain (usually because of a
/// finalizer) are reported as failed, with the cause. Finalizers are removed only if no controller handles them.
///
/// # Errors
/// Only if the cluster's state cannot be read. Failed removals are listed in the report.
pub async fn clean_up(
    cluster: &Cluster,
    baseline: &Baseline,
    scope: &CleanupScope,
    timeout: Duration,
) -> Result<CleanupReport, ClusterError> {
    clean_up_with_idle_check(cluster, baseline, scope, timeout, async { true }).await
}

/// Like [`clean_up`], for a cluster in which specs can start at any time.
///
/// [`CleanupScope::alone`] claims that no suite process is running, but a spec may start while the objects are being
/// listed. So `is_still_idle` is awaited after the listing, and the claim is honored only if it returns true.
///
/// # Errors
/// See [`clean_up`].
pub async fn clean_up_with_idle_check(
    cluster: &Cluster,
    baseline: &Baseline,
    scope: &CleanupScope,
    timeout: Duration,
    is_still_idle: impl Future<Output = bool>,
) -> Result<CleanupReport, ClusterError> {
    let current = Snapshot::take(cluster).await?;
    // Objects of the remaining kinds are judged by their creation time, which needs the baseline's timestamp. Baselines
    // saved by older Multibeam versions have none.
    let should_scan_other_kinds = baseline.state().taken.is_some() && !scope.dead.is_empty();
    let other_objects = if should_scan_other_kinds {
        Some(other_kinds::list_deletable_objects(cluster).await)
    } else {
        None
    };
    let scope = &CleanupScope { alone: scope.alone && is_still_idle.await, ..scope.clone() };
    let plan = plan(baseline, &current, scope);
    let mut report = CleanupReport::default();
    for kept in plan.kept {
        report.kept.push(CleanupEntry { kind: kept.kind, name: kept.name, why: kept.why });
    }
    let mut steps = plan.steps;
    if let Some(found) = other_objects {
        steps.extend(other_kinds::plan_removals(found.objects, baseline.state(), &current, scope));
        report.is_cut_short = found.is_cut_short;
        for error in found.errors {
            let name = "the objects of one kind".to_owned();
            report.failed.push(CleanupEntry {
                kind: LeftoverKind::Other,
                name,
                why: error.to_string(),
            });
        }
    }
    execute_steps(cluster, steps, timeout, &mut report).await;
    Ok(report)
}

/// Executes a plan's steps, deleting namespaces last and concurrently. Waits at most `timeout` for deletions to finish.
pub(crate) async fn execute_steps(
    cluster: &Cluster,
    steps: Vec<CleanupStep>,
    timeout: Duration,
    report: &mut CleanupReport,
) {
    let (namespaces, other_steps): (Vec<CleanupStep>, Vec<CleanupStep>) =
        steps.into_iter().partition(|step| step.action.kind() == LeftoverKind::Namespace);
    // Run these steps in plan order, webhooks first, because a webhook whose backend is down can block later requests.
    let mut terminating = Vec::new();
    for step in other_steps {
        match perform_action(cluster, &step.action).await {
            Ok(()) if may_delete_slowly(&step.action) => terminating.push(step),
            Ok(()) => report.record(&step, None),
            Err(error) => report.record_error(&step, &error),
        }
    }
    let outcomes =
        join_all(namespaces.iter().map(|step| perform_action(cluster, &step.action))).await;
    for (step, outcome) in namespaces.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => terminating.push(step),
            Err(error) => report.record_error(&step, &error),
        }
    }
    for step in &terminating {
        if let Action::Delete { kind: LeftoverKind::Namespace, name, uid } = &step.action
            && let Err(error) = super::finalizers::unblock_namespace(cluster, name, uid).await
        {
            // Logging is enough: if the namespace gets stuck as a result, the report will name the blocking finalizer.
            tracing::debug!(%error, namespace = step.action.name(), "cannot look for finalizers");
        }
    }
    wait_for_deletion(cluster, terminating, timeout, report).await;
}

fn may_delete_slowly(action: &Action) -> bool {
    matches!(action.kind(), LeftoverKind::CustomResource | LeftoverKind::Other)
}

impl CleanupReport {
    fn record(&mut self, step: &CleanupStep, failure: Option<String>) {
        let entry = |why| CleanupEntry { kind: step.action.kind(), name: step.action.name(), why };
        match failure {
            None => self.removed.push(entry(step.why.to_string())),
            Some(why) => self.failed.push(entry(why)),
        }
    }

    fn record_error(&mut self, step: &CleanupStep, error: &ClusterError) {
        self.is_cut_short |= error.is_transient();
        self.record(step, Some(error.to_string()));
    }
}

async fn wait_for_deletion(
    cluster: &Cluster,
    mut terminating: Vec<CleanupStep>,
    timeout: Duration,
    report: &mut CleanupReport,
) {
    let deadline = Instant::now() + timeout;
    while !terminating.is_empty() {
        let timed_out = Instant::now() >= deadline;
        match remaining_objects(cluster, &terminating).await {
            Ok(remaining) => {
                terminating.retain(|step| {
                    let (Action::Delete { uid, .. } | Action::DeleteOther { uid, .. }) =
                        &step.action
                    else {
                        return false;
                    };
                    let blockers = remaining.get(uid);
                    match blockers {
                        None => report.record(step, None),
                        Some(reasons) if timed_out => {
                            report.record(step, Some(stuck_message(reasons, timeout)))
                        }
                        Some(_) => {}
                    }
                    blockers.is_some() && !timed_out
                });
            }
            Err(error) if timed_out || !error.is_transient() => {
                for step in terminating.drain(..) {
                    report.record_error(&step, &error);
                }
            }
            Err(_) => {}
        }
        if !terminating.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Maps the UIDs of objects that still exist to the reasons that block their deletion.
async fn remaining_objects(
    cluster: &Cluster,
    terminating: &[CleanupStep],
) -> Result<BTreeMap<String, Vec<String>>, ClusterError> {
    let namespaces =
        read::list_all(cluster, "namespaces", RetryBudget::Full, |namespace: Namespace| {
            let blockers = deletion_blockers(&namespace);
            (namespace.metadata.uid.unwrap_or_default(), blockers)
        });
    let mut remaining: BTreeMap<_, _> = namespaces.await?.into_iter().collect();
    let with_finalizers = |metadata: ObjectMeta| {
        let blockers: Vec<_> = describe_finalizers(&metadata).into_iter().collect();
        (metadata.uid.unwrap_or_default(), blockers)
    };
    for step in terminating {
        let Action::DeleteOther { place: collection, name, .. } = &step.action else { continue };
        let api = collection.api(cluster.connection.client(RetryBudget::Full));
        let operation = format!("read a {}", collection.kind.kind);
        let existing =
            cluster.connection.with_error_context(&operation, api.get_metadata_opt(name)).await?;
        remaining.extend(existing.map(|object| with_finalizers(object.metadata)));
    }
    if terminating.iter().any(|step| step.action.kind() == LeftoverKind::CustomResource) {
        remaining.extend(list_crd_metadata(cluster).await?.into_iter().map(with_finalizers));
    }
    Ok(remaining)
}

/// The reasons that block a namespace's deletion, from its conditions.
fn deletion_blockers(namespace: &Namespace) -> Vec<String> {
    let conditions = namespace.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let mut blockers: Vec<String> = conditions
        .filter(|condition| condition.status == "True")
        .map(|condition| {
            let message = condition.message.as_deref().unwrap_or_default();
            format!("{}: {message}", condition.type_)
        })
        .collect();
    // Finalizers of the namespace object itself appear in no condition.
    if blockers.is_empty() {
        blockers.extend(describe_finalizers(&namespace.metadata));
    }
    blockers
}

fn describe_finalizers(metadata: &ObjectMeta) -> Option<String> {
    let finalizers = metadata.finalizers.as_deref().filter(|names| !names.is_empty())?;
    Some(format!("finalizers {}", finalizers.join(", ")))
}

fn stuck_message(blockers: &[String], timeout: Duration) -> String {
    let blockers = match blockers {
        [] => "its controller gave no reason".to_owned(),
        blockers => blockers.join("; "),
    };
    format!("still there {} s after its deletion ({blockers})", timeout.as_secs_f64())
}

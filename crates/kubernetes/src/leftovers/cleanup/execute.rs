//! Performs clean-ups: takes snapshots, carries out plans, and reports.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::action::{Action, Kind, Step};
use super::lists::{Lists, custom_resources};
use super::others;
use super::perform::perform;
use super::plan::{Scope, plan};
use super::state::{Baseline, Snapshot};
use crate::client::{Cluster, ClusterError, Patience, read};

/// How often deleted objects are checked until they are gone.
const POLL: Duration = Duration::from_millis(500);

/// One line of a [`CleanupReport`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// What kind of thing.
    pub kind: Kind,
    /// The name of the object, or the node and the key.
    pub name: String,
    /// Why it was removed, could not be removed, or was kept.
    pub why: String,
}

/// What a clean-up did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupReport {
    /// Removed, or restored to what it was.
    pub removed: Vec<Entry>,
    /// Should have been removed, but is still there.
    pub failed: Vec<Entry>,
    /// New since the run began, but left alone.
    pub kept: Vec<Entry>,
    /// Whether something failed for a cause that may pass by itself.
    #[serde(skip)]
    pub is_cut_short: bool,
}

impl CleanupReport {
    /// Whether everything that had to be removed is gone.
    pub fn is_clean(&self) -> bool {
        self.failed.is_empty()
    }
}

impl Baseline {
    /// Reads the state of the cluster and makes it the baseline.
    ///
    /// # Errors
    /// If the cluster cannot be read.
    pub async fn take(cluster: &Cluster) -> Result<Self, ClusterError> {
        Ok(Self::of(Snapshot::take(cluster).await?))
    }
}

impl Snapshot {
    /// Reads the state of the cluster.
    ///
    /// # Errors
    /// If it cannot be read.
    pub async fn take(cluster: &Cluster) -> Result<Self, ClusterError> {
        Lists::read(cluster).await.map(Self::from_lists)
    }
}

/// Removes what is in `scope` and was not there at `baseline`. Namespaces are deleted all at once. The
/// deletion of namespaces and CustomResourceDefinitions is awaited, for at most `timeout` altogether. Those
/// that are still there after that (usually because of a finalizer) are reported as failed, with what holds
/// them. Finalizers are removed only if no controller handles them.
///
/// # Errors
/// Only if the cluster's state cannot be read. What cannot be removed is in the report.
pub async fn clean_up(
    cluster: &Cluster,
    baseline: &Baseline,
    scope: &Scope,
    timeout: Duration,
) -> Result<CleanupReport, ClusterError> {
    clean_up_checked(cluster, baseline, scope, timeout, async { true }).await
}

/// Like [`clean_up`], for a cluster in which specs can begin at any time. [`Scope::alone`] counts only if `still_alone`,
/// which is awaited after everything was listed: the lists may have the objects of a spec that began meanwhile.
///
/// # Errors
/// See [`clean_up`].
pub async fn clean_up_checked(
    cluster: &Cluster,
    baseline: &Baseline,
    scope: &Scope,
    timeout: Duration,
    still_alone: impl Future<Output = bool>,
) -> Result<CleanupReport, ClusterError> {
    let now = Snapshot::take(cluster).await?;
    // Baselines of older versions do not say when they were taken.
    let may_have_others = baseline.state().taken.is_some() && !scope.dead.is_empty();
    let others = if may_have_others { Some(others::find(cluster).await?) } else { None };
    let scope = &Scope { alone: scope.alone && still_alone.await, ..scope.clone() };
    let plan = plan(baseline, &now, scope);
    let mut report = CleanupReport::default();
    for kept in plan.kept {
        report.kept.push(Entry { kind: kept.kind, name: kept.name, why: kept.why });
    }
    let mut steps = plan.steps;
    if let Some((found, unseen)) = others {
        steps.extend(others::plan(found, baseline.state(), &now, scope));
        for error in unseen {
            report.is_cut_short |= error.is_transient();
            let name = "of some kind".to_owned();
            report.failed.push(Entry { kind: Kind::Other, name, why: error.to_string() });
        }
    }
    carry_out(cluster, steps, timeout, &mut report).await;
    Ok(report)
}

/// Carries out the steps of a plan, the namespaces last and all at once, and waits at most `timeout` for what has
/// to disappear.
pub(crate) async fn carry_out(
    cluster: &Cluster,
    steps: Vec<Step>,
    timeout: Duration,
    report: &mut CleanupReport,
) {
    let (namespaces, first): (Vec<Step>, Vec<Step>) =
        steps.into_iter().partition(|step| step.action.kind() == Kind::Namespace);
    // In order, because a webhook without its backend can block everything after it.
    let mut leaving = Vec::new();
    for step in first {
        match perform(cluster, &step.action).await {
            Ok(()) if is_waited_for(&step.action) => leaving.push(step),
            Ok(()) => report.note(&step, None),
            Err(error) => report.fail(&step, &error),
        }
    }
    let outcomes = join_all(namespaces.iter().map(|step| perform(cluster, &step.action))).await;
    for (step, outcome) in namespaces.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => leaving.push(step),
            Err(error) => report.fail(&step, &error),
        }
    }
    for step in &leaving {
        if let Action::Delete { kind: Kind::Namespace, name, uid } = &step.action
            && let Err(error) = super::finalizers::free(cluster, name, uid).await
        {
            // If it matters, the namespace stays, and the report says what holds it.
            tracing::debug!(%error, namespace = step.action.name(), "cannot look for finalizers");
        }
    }
    wait_for_end(cluster, leaving, timeout, report).await;
}

/// Whether the deletion may take a while.
fn is_waited_for(action: &Action) -> bool {
    matches!(action.kind(), Kind::CustomResource | Kind::Other)
}

impl CleanupReport {
    fn note(&mut self, step: &Step, failure: Option<String>) {
        let entry = |why| Entry { kind: step.action.kind(), name: step.action.name(), why };
        match failure {
            None => self.removed.push(entry(step.why.to_string())),
            Some(why) => self.failed.push(entry(why)),
        }
    }

    fn fail(&mut self, step: &Step, error: &ClusterError) {
        self.is_cut_short |= error.is_transient();
        self.note(step, Some(error.to_string()));
    }
}

async fn wait_for_end(
    cluster: &Cluster,
    mut leaving: Vec<Step>,
    timeout: Duration,
    report: &mut CleanupReport,
) {
    let deadline = Instant::now() + timeout;
    while !leaving.is_empty() {
        let over = Instant::now() >= deadline;
        match still_there(cluster, &leaving).await {
            Ok(there) => {
                leaving.retain(|step| {
                    let (Action::Delete { uid, .. } | Action::DeleteOther { uid, .. }) =
                        &step.action
                    else {
                        return false;
                    };
                    let held = there.get(uid);
                    match held {
                        None => report.note(step, None),
                        Some(held_by) if over => report.note(step, Some(stuck(held_by, timeout))),
                        Some(_) => {}
                    }
                    held.is_some() && !over
                });
            }
            Err(error) if over || !error.is_transient() => {
                for step in leaving.drain(..) {
                    report.fail(&step, &error);
                }
            }
            Err(_) => {}
        }
        if !leaving.is_empty() {
            sleep(POLL).await;
        }
    }
}

/// Which of the deleted objects still exist, by UID, and what holds them.
async fn still_there(
    cluster: &Cluster,
    leaving: &[Step],
) -> Result<BTreeMap<String, Vec<String>>, ClusterError> {
    let namespaces = read::all(cluster, "namespaces", Patience::Full, |namespace: Namespace| {
        let held_by = held_by(&namespace);
        (namespace.metadata.uid.unwrap_or_default(), held_by)
    });
    let mut there = BTreeMap::from_iter(namespaces.await?);
    let with_finalizers = |metadata: ObjectMeta| {
        let held_by = Vec::from_iter(finalizers(&metadata));
        (metadata.uid.unwrap_or_default(), held_by)
    };
    for step in leaving {
        let Action::DeleteOther { place, name, .. } = &step.action else { continue };
        let api = place.api(cluster.connection.client(Patience::Full));
        let operation = format!("read a {}", place.kind.kind);
        let found = cluster.connection.explained(&operation, api.get_metadata_opt(name)).await?;
        there.extend(found.map(|object| with_finalizers(object.metadata)));
    }
    if leaving.iter().any(|step| step.action.kind() == Kind::CustomResource) {
        there.extend(custom_resources(cluster).await?.into_iter().map(with_finalizers));
    }
    Ok(there)
}

/// What keeps a namespace from being deleted, in the words of the namespace controller.
fn held_by(namespace: &Namespace) -> Vec<String> {
    let conditions = namespace.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let mut held_by: Vec<String> = conditions
        .filter(|condition| condition.status == "True")
        .map(|condition| {
            let message = condition.message.as_deref().unwrap_or_default();
            format!("{}: {message}", condition.type_)
        })
        .collect();
    // Finalizers of the namespace object itself appear in no condition.
    if held_by.is_empty() {
        held_by.extend(finalizers(&namespace.metadata));
    }
    held_by
}

fn finalizers(metadata: &ObjectMeta) -> Option<String> {
    let finalizers = metadata.finalizers.as_deref().filter(|all| !all.is_empty())?;
    Some(format!("finalizers {}", finalizers.join(", ")))
}

fn stuck(held_by: &[String], timeout: Duration) -> String {
    let held_by = match held_by {
        [] => "its controller gave no reason".to_owned(),
        held_by => held_by.join("; "),
    };
    format!("still there {} s after its deletion ({held_by})", timeout.as_secs_f64())
}

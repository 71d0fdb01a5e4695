//! Finds and deletes resources left behind by earlier runs, including runs of other tools.
//!
//! Unlike the automatic [`cleanup`](crate::cleanup) during a run, this module has no earlier cluster state to compare
//! with. So only an object's own properties count as evidence: the exact names and labels of the e2e framework, or a
//! field manager that is specific to suites, Sonobuoy, Hydrophone, or Multibeam. Objects that might be the user's are
//! reported and kept.

mod plan;
mod tool;

use std::time::Duration;

use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;

use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped};
use crate::leftovers::cleanup::{
    CleanupEntry, CleanupReport, CleanupStep, ClusterScopedObjects, LeftoverKind, execute_steps,
    other_kinds,
};
use crate::lock::{self, LockError, LockMember, LockSettings, LockWaitPolicy, RunLock};
use plan::Inventory;
use tool::PodActivity;

/// An object or node change left behind by an earlier run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leftover {
    /// When the object was created, if that is known.
    pub made: Option<Timestamp>,
    /// Whether this is a namespace that recently started terminating, and probably needs no action.
    pub(crate) is_terminating: bool,
    step: CleanupStep,
}

/// The result of scanning a cluster for leftovers.
#[derive(Debug, Default)]
pub struct LeftoverScan {
    /// The leftovers that can be removed.
    pub leftovers: Vec<Leftover>,
    /// Objects that resemble leftovers, but may have another owner.
    pub kept: Vec<CleanupEntry>,
    /// Runs that seem to be in progress, and may still need the leftovers.
    pub busy: Vec<String>,
    /// The errors for resources that could not be listed.
    pub unseen: Vec<ClusterError>,
    /// The server's time.
    pub now: Timestamp,
}

impl Leftover {
    /// The kind of the leftover.
    pub fn kind(&self) -> LeftoverKind {
        self.step.action.kind()
    }

    /// The object's name. For a node's label or taint, the node's name and the key.
    pub fn name(&self) -> String {
        self.step.action.name()
    }

    /// Explains why the object counts as a leftover of a run.
    pub fn reason(&self) -> String {
        self.step.why.to_string()
    }
}

/// Scans a cluster for leftovers, without changing it.
///
/// With `trust_binary_name`, an object outside of test namespaces also counts as a leftover if its field manager is
/// `e2e.test`. That is weaker evidence, because other projects give their suites the same name. Results that Sonobuoy and
/// Hydrophone hold in the cluster are kept without it, because they may be the only copy.
///
/// # Errors
/// If the cluster cannot be read.
pub async fn scan_for_leftovers(
    cluster: &Cluster,
    trust_binary_name: bool,
) -> Result<LeftoverScan, ClusterError> {
    let lock_settings = LockSettings::default();
    let guest_settings = LockSettings::for_guests();
    let (cluster_scoped_objects, other_objects, lock_holder, guests) = tokio::join!(
        ClusterScopedObjects::read(cluster),
        other_kinds::list_deletable_objects(cluster),
        lock::current_holder(cluster, &lock_settings, None),
        lock::current_holder(cluster, &guest_settings, None)
    );
    let inventory =
        Inventory::new(cluster_scoped_objects?, other_objects.objects, trust_binary_name);
    let tools = inventory.tool_namespaces().map(|(tool, namespace)| async move {
        let pods: Api<Pod> =
            Api::namespaced(cluster.connection.client(RetryBudget::Full), namespace);
        let params = ListParams::default();
        let pods = list_mapped(cluster, "pods", &pods, params, |pod| tool.activity(&pod)).await?;
        Ok::<_, ClusterError>((tool, namespace, pods))
    });
    let tools = join_all(tools).await.into_iter().collect::<Result<Vec<_>, _>>()?;
    let with = |activity| tools.iter().filter(move |(_, _, pods)| pods.contains(&activity));
    let with_results = if trust_binary_name {
        Vec::new()
    } else {
        with(PodActivity::HoldsResults).map(|(_, name, _)| *name).collect()
    };
    let mut scan = inventory.classify(&with_results);
    let active_tools = with(PodActivity::Runs)
        .map(|(tool, namespace, _)| format!("{tool} in the namespace {namespace}"));
    let lock_holder = lock_holder?.or(guests?).map(|holder| holder.identity);
    scan.busy.splice(..0, lock_holder.into_iter().chain(active_tools));
    scan.unseen = other_objects.errors;
    Ok(scan)
}

/// Removes leftovers, and waits at most `timeout` for them to disappear. Holds the run lock meanwhile, so that no run
/// starts. `force` skips the lock, and so may delete objects of an active run.
///
/// # Errors
/// If a run holds the lock, or the cluster cannot be reached. Failed removals are listed in the report instead.
pub async fn remove(
    cluster: &Cluster,
    leftovers: &[Leftover],
    host: &str,
    timeout: Duration,
    force: bool,
) -> Result<CleanupReport, LockError> {
    let steps: Vec<CleanupStep> = leftovers.iter().map(|leftover| leftover.step.clone()).collect();
    let mut report = CleanupReport::default();
    if force {
        execute_steps(cluster, steps, timeout, &mut report).await;
        return Ok(report);
    }
    // Every `multibeam clean` takes the lock under the same run id, so a lock left by an interrupted invocation does
    // not block the next one.
    let member =
        LockMember { run: "clean".to_owned(), host: host.to_owned(), worker: host.to_owned() };
    let settings = LockSettings::default();
    let lock = RunLock::acquire(cluster, settings, member, LockWaitPolicy::Fail, |_| {}).await?;
    tokio::select! {
        () = execute_steps(cluster, steps, timeout, &mut report) => {}
        lost = lock.renew_until_lost() => return Err(lost),
    }
    // If this fails, the lock expires by itself.
    let _ = lock.release().await;
    Ok(report)
}

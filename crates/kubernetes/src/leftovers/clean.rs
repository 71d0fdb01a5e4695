//! What earlier runs have left in a cluster, also those of other programs: finding it, and removing it.
//!
//! [`cleanup`](crate::cleanup) removes what a killed process of the current run left, and knows the state from
//! before the run. Here nothing is known, so only an object's own properties count as proof: the very names
//! and labels of the e2e framework, or a field manager that only suites, Sonobuoy, Hydrophone, or Multibeam have.
//! `plan` decides. What could as well be the user's own is named and left alone.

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
    CleanupReport, ClusterScopedObjects, Entry, Kind, Step, execute_steps, others,
};
use crate::lock::{self, LockError, LockSettings, Member, Policy, RunLock};
use plan::Inventory;

/// Something that an earlier run has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leftover {
    /// When the object was created, if that is known.
    pub made: Option<Timestamp>,
    /// Whether it is a namespace whose deletion has just begun, so that it will probably go by itself.
    pub(crate) is_terminating: bool,
    step: Step,
}

/// What earlier runs have left.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// What can be removed.
    pub leftovers: Vec<Leftover>,
    /// What looks similar, but may belong to somebody.
    pub kept: Vec<Entry>,
    /// Runs that seem to be going on, and may still need the leftovers.
    pub busy: Vec<String>,
    /// What could not be looked at, and why.
    pub unseen: Vec<String>,
    /// The server's time.
    pub now: Timestamp,
}

impl Leftover {
    /// The kind of the leftover.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.step.action.kind()
    }

    /// The name of the object, or the node and the key.
    #[must_use]
    pub fn name(&self) -> String {
        self.step.action.name()
    }

    /// The proof that a run has left this behind.
    #[must_use]
    pub fn why(&self) -> String {
        self.step.why.to_string()
    }
}

/// Finds what earlier runs have left. Changes nothing. `by_name`: what a program called `e2e.test` has made outside of
/// the namespaces of specs can be removed as well. That may be the suite of another project.
///
/// # Errors
/// If the cluster cannot be read.
pub async fn survey(cluster: &Cluster, by_name: bool) -> Result<Survey, ClusterError> {
    let (lists, others, lock_holder) = tokio::join!(
        ClusterScopedObjects::read(cluster),
        others::list_deletable_objects(cluster),
        lock::holder(cluster)
    );
    let (lists, (others, list_errors)) = (lists?, others?);
    let inventory = Inventory::new(lists, others, by_name);
    let active_tools = inventory.tools().map(|(tool, namespace)| async move {
        let pods: Api<Pod> =
            Api::namespaced(cluster.connection.client(RetryBudget::Full), namespace);
        let params = ListParams::default();
        let active =
            list_mapped(cluster, "pods", &pods, params, |pod| tool.has_active_run(&pod)).await?;
        let busy = format!("{tool} in the namespace {namespace}");
        Ok::<_, ClusterError>(active.contains(&true).then_some(busy))
    });
    let active_tools = join_all(active_tools).await.into_iter().collect::<Result<Vec<_>, _>>()?;
    let mut survey = inventory.plan();
    survey.busy.splice(..0, lock_holder?.into_iter().chain(active_tools.into_iter().flatten()));
    survey.unseen = list_errors.iter().map(ToString::to_string).collect();
    Ok(survey)
}

/// Removes leftovers, and waits at most `timeout` for them to disappear. Meanwhile the cluster is reserved, so
/// that no run begins. With `force`, it is not, and a run that has reserved it may lose what it needs.
///
/// # Errors
/// If a run has reserved the cluster, or the cluster cannot be reached. What cannot be removed is in the report.
pub async fn remove(
    cluster: &Cluster,
    leftovers: &[Leftover],
    host: &str,
    timeout: Duration,
    force: bool,
) -> Result<CleanupReport, LockError> {
    let steps: Vec<Step> = leftovers.iter().map(|leftover| leftover.step.clone()).collect();
    let mut report = CleanupReport::default();
    if force {
        execute_steps(cluster, steps, timeout, &mut report).await;
        return Ok(report);
    }
    // All clean-ups are one run, so that one can follow another that was interrupted.
    let member = Member { run: "clean".to_owned(), host: host.to_owned(), worker: host.to_owned() };
    let settings = LockSettings::default();
    let lock = RunLock::acquire(cluster, settings, member, Policy::Fail, |_| {}).await?;
    tokio::select! {
        () = execute_steps(cluster, steps, timeout, &mut report) => {}
        lost = lock.hold() => return Err(lost),
    }
    // If this fails, the lock expires by itself.
    let _ = lock.release().await;
    Ok(report)
}

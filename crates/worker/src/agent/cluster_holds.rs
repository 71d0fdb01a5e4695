//! A worker's per-run hold on its cluster: the run lock (a Lease that keeps other runs out), and a baseline of the
//! objects that existed when the run started.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use multibeam_kubernetes::lock::LockError;
use multibeam_kubernetes::{
    Baseline, Cluster, LockMember, LockSettings, LockWaitPolicy, RunLock, sweep,
};
use multibeam_model::link::Prepare;
use multibeam_model::{ProcessId, ProcessNumber, RunId, SessionId};
use multibeam_text::with_hint;

use super::cluster::{ClusterConnection, ClusterOperationError};

/// How long the end of a run waits for a cluster, which may be gone, to delete what the run has left.
const LAST_SWEEP_TIMEOUT: Duration = Duration::from_secs(3);

/// The file with the cluster's state before the run. It is next to the directories of the run's processes.
const BASELINE_FILE: &str = "baseline.json";

/// A run's hold on the cluster.
#[derive(Debug)]
pub(super) struct ClusterHold {
    /// The run lock, if the credentials allow it, and for a guest also the guests' Lease. Emptied when the cluster is
    /// released, so that a later renewal cannot take them again.
    locks: tokio::sync::Mutex<Vec<RunLock>>,
    /// `None` if nothing should be cleaned up.
    pub(super) baseline: Option<Baseline>,
    /// The cluster, as this worker of the run uses it.
    cluster: Cluster,
    /// Whether the run continues beside another holder of the lock, as `ginkgo` would.
    may_share: bool,
}

/// The holds of one worker, by run.
#[derive(Debug, Default)]
pub(super) struct ClusterHolds {
    /// Runs that need the cluster. A lock that is acquired after its run is over is released again.
    active_runs: Mutex<BTreeSet<RunId>>,
    held: tokio::sync::Mutex<BTreeMap<RunId, Arc<ClusterHold>>>,
}

impl ClusterHolds {
    /// Notes that a run needs the cluster.
    pub(super) fn register_run(&self, run: &RunId) {
        self.active_runs().insert(run.clone());
    }

    /// Notes that a run no longer needs the cluster. Its lock still has to be released.
    pub(super) fn unregister_run(&self, run: &RunId) {
        self.active_runs().remove(run);
    }

    /// Takes the run lock and records the baseline, as far as the credentials allow. Returns any warnings, or `None` if
    /// the run already holds the cluster.
    pub(super) async fn acquire(
        &self,
        cluster: &ClusterConnection,
        order: &Prepare,
        host: &str,
        worker: &str,
        directory: &Path,
    ) -> Result<Option<Vec<String>>, ClusterOperationError> {
        let run = &order.run;
        let cleanup = order.limits.cleanup;
        let may_share = order.suite.worker.runs_as_ginkgo;
        let mut held = self.held.lock().await;
        if held.contains_key(run) {
            return Ok(None);
        }
        let member =
            LockMember { run: run.0.clone(), host: host.to_owned(), worker: worker.to_owned() };
        let (locks, mut warnings) = take_locks(cluster.api_client(), member, may_share).await?;
        let own_cluster = cluster.cluster().for_worker(&run.0, worker);
        // Without clean-up, what other runs have left stays.
        let proof = if cleanup { locks.first() } else { None };
        if let Err(error) = sweep(&own_cluster, proof).await {
            warnings.push(with_hint(
                format!("namespaces of earlier runs may be left: {error}"),
                "`multibeam clean` deletes them",
            ));
        }
        let baseline_result = if cleanup {
            load_or_record_baseline(cluster, directory, &mut warnings).await
        } else {
            // Without clean-up, the credentials need not allow listing objects.
            Ok(None)
        };
        let baseline = match baseline_result {
            Ok(baseline) => baseline,
            Err(baseline_error) => {
                release_locks(locks).await;
                return Err(baseline_error);
            }
        };
        if !self.active_runs().contains(run) {
            release_locks(locks).await;
            let message = "the run is over".to_owned();
            return Err(ClusterOperationError { message, is_transient: false });
        }
        let locks = tokio::sync::Mutex::new(locks);
        let hold = ClusterHold { locks, baseline, cluster: own_cluster, may_share };
        held.insert(run.clone(), Arc::new(hold));
        Ok(Some(warnings))
    }

    pub(super) async fn get(&self, run: &RunId) -> Option<Arc<ClusterHold>> {
        self.held.lock().await.get(run).cloned()
    }

    /// Renews all locks. Fails if another run has taken the cluster.
    pub(super) async fn renew_locks(&self) -> Result<(), LockError> {
        let holds: Vec<Arc<ClusterHold>> = self.held.lock().await.values().cloned().collect();
        let mut result = Ok(());
        for hold in holds {
            result = result.and(hold.renew().await);
        }
        result
    }

    /// Releases the cluster for other runs.
    pub(super) async fn release(&self, run: &RunId) {
        self.unregister_run(run);
        let hold = self.held.lock().await.remove(run);
        if let Some(hold) = hold {
            hold.release().await;
        }
    }

    /// Releases everything. This also waits for a lock that is just being acquired, and releases it.
    pub(super) async fn release_all(&self) {
        self.active_runs().clear();
        let holds = std::mem::take(&mut *self.held.lock().await);
        for hold in holds.into_values() {
            hold.release().await;
        }
    }

    fn active_runs(&self) -> std::sync::MutexGuard<'_, BTreeSet<RunId>> {
        self.active_runs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClusterHold {
    async fn renew(&self) -> Result<(), LockError> {
        for lock in &*self.locks.lock().await {
            match lock.renew().await {
                Err(LockError::Cluster(error)) => {
                    // While the API server is unavailable, no other run can take the lock either.
                    tracing::warn!(%error, "cannot renew the run lock, trying again");
                }
                Err(LockError::Lost { .. }) if self.may_share => {}
                result => result?,
            }
        }
        Ok(())
    }

    /// Whether other workers of the run may be using the cluster.
    pub(super) async fn is_shared(&self) -> bool {
        match self.locks.lock().await.first() {
            // If the check fails, assume that the cluster is shared.
            Some(lock) => lock.is_shared().await.unwrap_or(true),
            None => true,
        }
    }

    async fn release(&self) {
        let locks = std::mem::take(&mut *self.locks.lock().await);
        // An outage may have kept a probe from deleting its namespaces.
        let swept = tokio::time::timeout(LAST_SWEEP_TIMEOUT, sweep(&self.cluster, None));
        if !matches!(tokio::join!(swept, release_locks(locks)).0, Ok(Ok(()))) {
            tracing::info!("the next run deletes any namespace that this one has left");
        }
    }
}

/// Takes the run lock, and returns any warnings. If another run has it, one that `may_share` becomes a guest: it joins
/// the guests' Lease, and takes the run lock once that is free.
async fn take_locks(
    cluster: &Cluster,
    member: LockMember,
    may_share: bool,
) -> Result<(Vec<RunLock>, Vec<String>), LockError> {
    let settings = LockSettings::default();
    let policy = LockWaitPolicy::Fail;
    match RunLock::acquire(cluster, settings.clone(), member.clone(), policy, |_| {}).await {
        Ok(lock) => Ok((vec![lock], Vec::new())),
        Err(LockError::Held { cluster: name, holder, .. }) if may_share => {
            let guest = LockMember { run: "ginkgo".to_owned(), ..member.clone() };
            let guests = RunLock::unheld(cluster, LockSettings::for_guests(), guest);
            if let Err(error) = guests.renew().await {
                tracing::warn!(%error, "cannot join the guests' Lease, trying again");
            }
            let warning = format!(
                "cluster `{name}`: in use by {holder}; this suite runs beside it, as under ginkgo, and each may \
                 disturb the other"
            );
            Ok((vec![RunLock::unheld(cluster, settings, member), guests], vec![warning]))
        }
        Err(error) => Ok((Vec::new(), vec![error.into_permission_warning()?])),
    }
}

async fn release_locks(locks: Vec<RunLock>) {
    for lock in locks {
        if let Err(error) = lock.release().await {
            tracing::warn!(%error, "cannot release the run lock; it expires by itself");
        }
    }
}

/// The objects in the cluster when the run started. A resumed run reuses the saved baseline, because its own killed
/// processes may have left some of the current objects behind.
async fn load_or_record_baseline(
    cluster: &ClusterConnection,
    directory: &Path,
    warnings: &mut Vec<String>,
) -> Result<Option<Baseline>, ClusterOperationError> {
    let file = directory.join(BASELINE_FILE);
    let saved = std::fs::read(&file).ok().and_then(|text| serde_json::from_slice(&text).ok());
    if saved.is_some() {
        return Ok(saved);
    }
    let baseline = match Baseline::take(cluster.api_client()).await {
        Err(error) if error.is_denied_by_policy() => {
            warnings
                .push(format!("resources that killed specs leave behind are not deleted: {error}"));
            return Ok(None);
        }
        baseline => baseline?,
    };
    let stored = multibeam_files::create_private_dir(directory)
        .and_then(|()| std::fs::write(&file, serde_json::to_vec(&baseline)?));
    let write_error = |error: std::io::Error| format!("cannot write {}: {error}", file.display());
    match stored.map_err(write_error) {
        Ok(()) => Ok(Some(baseline)),
        Err(message) => Err(ClusterOperationError { message, is_transient: false }),
    }
}

/// The directory that holds the directories of a run's processes on this worker.
pub(super) fn run_directory(data: &Path, run: &RunId) -> PathBuf {
    data.join(&run.0)
}

/// The processes that this worker started for a run before the worker last restarted. They are dead, because a suite
/// process is killed when its worker exits.
pub(super) fn processes_before_restart(directory: &Path) -> BTreeSet<ProcessId> {
    list_process_directories(directory).map(|(process, _)| process).collect()
}

/// The directories of a run's processes.
pub(super) fn directories_of_processes(run_directory: &Path) -> Vec<PathBuf> {
    list_process_directories(run_directory)
        .map(|(_, path)| path)
        .filter(|path| path.is_dir())
        .collect()
}

fn list_process_directories(run_directory: &Path) -> impl Iterator<Item = (ProcessId, PathBuf)> {
    let entries = std::fs::read_dir(run_directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        Some((parse_process_directory(entry.file_name().to_str()?)?, entry.path()))
    })
}

/// Parses the name of a process's directory: `s1p2` is process 2 of session 1, and `s1p2.3` is the third incarnation of
/// that process.
fn parse_process_directory(name: &str) -> Option<ProcessId> {
    let (session, rest) = name.strip_prefix('s')?.split_once('p')?;
    let (number, incarnation) = rest.split_once('.').unwrap_or((rest, "1"));
    Some(ProcessId {
        session: SessionId(session.parse().ok()?),
        number: ProcessNumber(number.parse().ok()?),
        incarnation: incarnation.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_names_give_process_ids() {
        for incarnation in [1, 2, 10] {
            let (session, number) = (SessionId(3), ProcessNumber(12));
            let process = ProcessId { session, number, incarnation };
            assert_eq!(parse_process_directory(&process.to_string()), Some(process));
        }
        for other in ["baseline.json", "s1", "sxp1", "s1p", "s1p2.x", "reports"] {
            assert_eq!(parse_process_directory(other), None, "{other}");
        }
    }
}

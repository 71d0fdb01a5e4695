//! Removes the namespaces that runs have created for themselves, and could not delete: they were killed, or had lost
//! their cluster or their login.

use jiff::{SignedDuration, Timestamp};

use crate::client::{Cluster, ClusterError, Creator};
use crate::lock::RunLock;
use crate::pods::namespace::{
    ManagedNamespace, ScratchNamespace, ScratchPurpose, is_multibeam_namespace_name,
    run_namespace_name,
};

/// How long another run may use a namespace without the run lock: its workers' pods take that once they have started,
/// and its snapshot is taken afterwards.
const UNLOCKED_USE: SignedDuration = SignedDuration::from_hours(1);

/// Who else may be using the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Company {
    Anybody,
    OwnRun,
    Nobody,
}

/// Deletes what [the worker](Cluster::for_worker) has left. With the run's `lock`, which proves that they are not
/// active, also deletes what other runs have left. The worker itself must not be using a namespace.
///
/// # Errors
/// If a request fails. Being forbidden is no error: such credentials cannot have left a namespace.
pub async fn sweep(cluster: &Cluster, lock: Option<&RunLock>) -> Result<(), ClusterError> {
    let Some(creator) = &cluster.creator else { return Ok(()) };
    let namespaces = match ManagedNamespace::list(cluster).await {
        Err(error) if error.is_denied_by_policy() => return Ok(()),
        namespaces => namespaces?,
    };
    if namespaces.is_empty() {
        return Ok(());
    }
    let company = match lock {
        Some(lock) if lock.is_shared().await.is_ok_and(|is_shared| !is_shared) => Company::Nobody,
        Some(_) => Company::OwnRun,
        None => Company::Anybody,
    };
    let now = Timestamp::now();
    for namespace in namespaces.iter().filter(|namespace| is_left(namespace, creator, company, now))
    {
        tracing::info!(
            cluster = cluster.name(),
            "deleting the namespace {}, which a run has left",
            namespace.name
        );
        if let Some(scratch) = ScratchNamespace::existing(cluster, &namespace.name) {
            scratch.delete_cluster_scoped().await;
        }
        namespace.delete(cluster).await?;
    }
    Ok(())
}

fn is_left(
    namespace: &ManagedNamespace,
    creator: &Creator,
    company: Company,
    now: Timestamp,
) -> bool {
    let Some(run) = namespace.run.as_ref() else { return false };
    if namespace.is_terminating || !is_multibeam_namespace_name(&namespace.name, Some(run)) {
        return false;
    }
    if *run == creator.run {
        // A resumed run uses the namespaces of its pods and plugins again. Those name no worker.
        return namespace
            .creator
            .as_ref()
            .is_some_and(|worker| *worker == creator.worker || company == Company::Nobody);
    }
    let needs_no_lock = namespace.name == run_namespace_name(run)
        || ScratchPurpose::of_namespace(&namespace.name) == Some(ScratchPurpose::Journal);
    let is_young =
        namespace.created.is_none_or(|created| now.duration_since(created) < UNLOCKED_USE);
    company != Company::Anybody && !(needs_no_lock && is_young)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_nobody_can_be_using_is_left() {
        let (now, me) = (Timestamp::UNIX_EPOCH, Creator { run: "r1".into(), worker: "me".into() });
        // Whether it is left in the company of anybody, of the own run, and of nobody.
        for (name, run, creator, hours, expected) in [
            ("multibeam-probe-1", Some("r1"), Some("me"), 0, [true, true, true]),
            ("e2e-multibeam-checkup-1", Some("r1"), Some("other"), 0, [false, false, true]),
            ("multibeam-probe-1", Some("r0"), Some("me"), 0, [false, true, true]),
            ("multibeam-journal-1", Some("r0"), Some("me"), 0, [false; 3]),
            ("multibeam-journal-1", Some("r0"), Some("me"), 2, [false, true, true]),
            ("multibeam-r0-plugins-1", Some("r0"), None, 0, [false, true, true]),
            ("multibeam-r0", Some("r0"), None, 2, [false, true, true]),
            ("multibeam-r0", Some("r0"), None, 0, [false; 3]),
            ("multibeam-r1", Some("r1"), None, 2, [false; 3]),
            ("multibeam-r1-plugins-1", Some("r1"), None, 2, [false; 3]),
            ("multibeam-probe-of-doctor", None, None, 2, [false; 3]),
            ("the-users-own", Some("r0"), None, 2, [false; 3]),
        ] {
            let namespace = ManagedNamespace {
                name: name.into(),
                run: run.map(Into::into),
                is_terminating: false,
                creator: creator.map(Into::into),
                created: Some(now - SignedDuration::from_hours(hours)),
            };
            let companies = [Company::Anybody, Company::OwnRun, Company::Nobody];
            assert_eq!(
                companies.map(|company| is_left(&namespace, &me, company, now)),
                expected,
                "{name}"
            );
        }
    }
}

//! Asks what admission would make of a pod in the namespace of a running spec. A policy may pick namespaces by
//! anything, so the namespace of the probe does not show all.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::cause::tests_admission;
use multibeam_kubernetes::checkup::{dry_run, name_mutators};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{Context, Running};
use crate::agent::probe::warn_of;

/// How long a spec runs before it gets its dry run. Most specs have passed by then.
const DELAY: Duration = Duration::from_secs(15);

/// Makes one dry run for each spec that takes a while, if this worker probes the cluster.
pub(super) async fn try_dry_runs(context: Arc<Context>, mut running: Receiver<Running>) {
    let Context { watcher, target, owner, remarks, .. } = &*context;
    loop {
        match timeout(DELAY, running.changed()).await {
            Ok(Ok(())) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let Running { attempt, since, admission, .. } = running.borrow().clone();
        let spec = attempt.map_or("", |attempt| target.first_spec(attempt.group));
        // Other specs than these may count the requests in their namespace, or set up admission themselves.
        if admission.get().is_some()
            || !spec.contains("[Conformance]")
            || tests_admission(spec)
            || spec.contains("LimitRange")
        {
            continue;
        }
        let Some(image) = target.agnhost.get() else { continue };
        let Some(namespace) = watcher.store().namespaces_of(owner, since).pop() else { continue };
        let mut found = dry_run(&watcher.cluster, &namespace, image).await.unwrap_or_default();
        let _ = admission.set(found.clone());
        name_mutators(&watcher.cluster, &mut found).await;
        for mut unmet in found {
            unmet.proof = context.masked(&unmet.proof);
            warn_of(&unmet, target, watcher.cluster.name(), remarks).await;
        }
    }
}

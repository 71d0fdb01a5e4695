//! Asks what admission would make of a pod in the namespace of a running spec. A policy may pick namespaces by
//! anything, so the namespace of the probe does not show all.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::cause::is_admission_spec;
use multibeam_kubernetes::checkup::{attribute_mutations, detect_admission_mutations};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{ObserverContext, RunningSpec};
use crate::agent::probe::warn_of_unmet_requirement;

/// How long a spec runs before it gets its dry run. Most specs have passed by then.
const DRY_RUN_DELAY: Duration = Duration::from_secs(15);

/// Makes one dry run for each spec that takes a while, if this worker probes the cluster.
pub(super) async fn check_slow_specs(
    context: Arc<ObserverContext>,
    mut running: Receiver<RunningSpec>,
) {
    let ObserverContext { watcher, target, process_mark, remarks, .. } = &*context;
    loop {
        match timeout(DRY_RUN_DELAY, running.changed()).await {
            Ok(Ok(())) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let RunningSpec { attempt, since, admission_problems: admission, .. } =
            running.borrow().clone();
        let spec = attempt.map_or("", |attempt| target.first_spec_name(attempt.group));
        // Other specs than these may count the requests in their namespace, or set up admission themselves.
        if admission.get().is_some()
            || !spec.contains("[Conformance]")
            || is_admission_spec(spec)
            || spec.contains("LimitRange")
        {
            continue;
        }
        let Some(image) = target.agnhost_image.get() else { continue };
        let Some(namespace) = watcher.store().namespaces_of(process_mark, since).pop() else {
            continue;
        };
        let mut problems = detect_admission_mutations(&watcher.cluster, &namespace, image)
            .await
            .unwrap_or_default();
        let _ = admission.set(problems.clone());
        attribute_mutations(&watcher.cluster, &mut problems).await;
        for mut problem in problems {
            problem.proof = context.redact_secrets(&problem.proof);
            warn_of_unmet_requirement(&problem, target, watcher.cluster.name(), remarks).await;
        }
    }
}

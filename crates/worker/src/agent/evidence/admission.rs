//! Creates a pod as a dry run in the namespace of a slow spec, to detect admission policies that reject or mutate it. A
//! policy may select namespaces by any criterion, so a check in another namespace is not enough.

use std::sync::Arc;
use std::time::Duration;

use multibeam_evidence::cause::is_admission_spec;
use multibeam_kubernetes::checkup::{add_mutation_sources, detect_admission_mutations};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{ObserverContext, RunningSpec};
use crate::agent::probe::warn_of_unmet_requirement;

/// How long a spec must have been running before the dry-run pod is created. Most specs finish sooner.
const DRY_RUN_DELAY: Duration = Duration::from_secs(15);

/// Makes one dry run for each slow conformance spec. Does nothing until a cluster health check has looked up the
/// suite's agnhost image.
pub(super) async fn check_admission_for_slow_specs(
    context: Arc<ObserverContext>,
    mut running: Receiver<RunningSpec>,
) {
    let ObserverContext { watcher, target, process_mark, notices, .. } = &*context;
    loop {
        match timeout(DRY_RUN_DELAY, running.changed()).await {
            Ok(Ok(())) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let RunningSpec { attempt, started_at, admission_problems, .. } = running.borrow().clone();
        let spec = attempt.map_or("", |attempt| target.first_spec_name(attempt.group));
        // Skip specs that may count the requests in their namespace, or configure admission themselves.
        if admission_problems.get().is_some()
            || !spec.contains("[Conformance]")
            || is_admission_spec(spec)
            || spec.contains("LimitRange")
        {
            continue;
        }
        let Some(image) = target.agnhost_image.get() else { continue };
        let Some(namespace) = watcher.store().namespaces_of(process_mark, started_at).pop() else {
            continue;
        };
        let mut problems = detect_admission_mutations(&watcher.cluster, &namespace, image)
            .await
            .unwrap_or_default();
        let _ = admission_problems.set(problems.clone());
        add_mutation_sources(&watcher.cluster, &mut problems).await;
        for mut problem in problems {
            problem.proof = context.redact_secrets(&problem.proof);
            warn_of_unmet_requirement(&problem, target, watcher.cluster.name(), notices).await;
        }
    }
}

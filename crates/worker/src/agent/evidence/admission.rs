//! Creates a pod as a dry run in the namespace of a slow spec, to detect admission policies that reject or mutate it. A
//! policy may select namespaces by any criterion, so a check in another namespace is not enough.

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

/// Makes one dry run for each slow conformance spec. Does nothing until a cluster health check has looked up the
/// suite's agnhost image.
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
        // Skip specs that may count the requests in their namespace, or configure admission themselves.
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

//! Estimates spec durations from the timing history, for scheduling.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_durations::{DurationEstimator, History, Labels};
use multibeam_model::TargetId;
use multibeam_model::run::RunSpec;
use multibeam_rt::backoff::{Recover as _, Recovery};
use tonic::Status;

use crate::ledger::Ledger;

/// The expected spec durations of each target of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExpectedDurations {
    targets: Vec<Arc<DurationEstimator>>,
    /// The warning to show if the ledger's timing history could not be read.
    pub(crate) warning: Option<String>,
}

impl ExpectedDurations {
    /// Estimates durations from the ledger's timing history plus `extra_history`. If the ledger's history cannot be
    /// read, it is left out and `warning` is set.
    ///
    /// # Errors
    /// In an outage of the ledger.
    pub(crate) async fn load(
        ledger: &Ledger,
        extra_history: &Arc<History>,
        spec: &RunSpec,
    ) -> Result<Self, Status> {
        let (ledger_history, warning) = match ledger.timing_history().await {
            Ok(history) => (history, None),
            Err(status) if status.recovery() == Recovery::Retry => return Err(status),
            Err(status) => {
                let reason = status.message();
                let text = format!(
                    "durations of earlier runs cannot be read, so expected durations come from the built-in table: {reason}"
                );
                (History::default(), Some(text))
            }
        };
        let targets = spec.targets.iter();
        let targets = targets
            .map(|target| (target.labels.clone(), target.suite.worker.skips_idle_waits))
            .collect();
        let extra_history = Arc::clone(extra_history);
        // Processing a large history on this thread would delay heartbeats.
        let durations = tokio::task::spawn_blocking(move || {
            durations_by_target(ledger_history, &extra_history, targets)
        })
        .await;
        Ok(Self { targets: durations.unwrap_or_default(), warning })
    }

    pub(crate) fn for_target(&self, target: TargetId) -> &DurationEstimator {
        let durations = self.targets.get(target.0 as usize);
        durations.map_or_else(|| DurationEstimator::built_in(), Arc::as_ref)
    }
}

/// Builds an estimator for each target. Each entry of `targets` holds a target's labels, and whether its idle waits are
/// skipped. An idle wait is a period in which a spec only waits for a timeout.
fn durations_by_target(
    mut history: History,
    extra_history: &History,
    targets: Vec<(Labels, bool)>,
) -> Vec<Arc<DurationEstimator>> {
    for measurement in extra_history.measurements() {
        history.add_measurement(&measurement);
    }
    let mut cache = BTreeMap::new();
    let estimate = |(labels, skips_idle_waits): &(Labels, bool)| {
        Arc::new(DurationEstimator::of(&history, labels).skipping_idle_waits(*skips_idle_waits))
    };
    targets
        .into_iter()
        .map(|target| Arc::clone(cache.entry(target).or_insert_with_key(estimate)))
        .collect()
}

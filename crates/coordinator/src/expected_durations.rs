//! Estimates spec durations from the timing history, for scheduling.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_history::{Durations, History, Labels};
use multibeam_model::TargetId;
use multibeam_model::idle_waits::are_skipped;
use multibeam_model::run::RunSpec;
use multibeam_rt::backoff::{Backoff, random, retry};

use crate::ledger::Ledger;

/// The expected spec durations of each target of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExpectedDurations {
    targets: Vec<Arc<Durations>>,
    /// Why the history could not be read, if it could not.
    pub(crate) warning: Option<String>,
}

impl ExpectedDurations {
    /// Merges the ledger's timing history with `extra_history`. If the ledger's cannot be read, the run still starts,
    /// with a warning.
    pub(crate) async fn load(
        ledger: &Ledger,
        extra_history: &Arc<History>,
        spec: &RunSpec,
    ) -> Self {
        let result = retry(Backoff::SERVICE, random, || ledger.history()).await;
        let (ledger_history, warning) = match result {
            Ok(history) => (history, None),
            Err(status) => {
                let reason = status.message();
                let text = format!(
                    "durations of earlier runs cannot be read, so expected durations come from the built-in table: {reason}"
                );
                (History::default(), Some(text))
            }
        };
        let targets = spec.targets.iter();
        let targets =
            targets.map(|target| (target.labels.clone(), are_skipped(&target.suite))).collect();
        let extra_history = Arc::clone(extra_history);
        // Processing a large history on this thread would delay heartbeats.
        let durations = tokio::task::spawn_blocking(move || {
            durations_by_target(ledger_history, &extra_history, targets)
        })
        .await;
        Self { targets: durations.unwrap_or_default(), warning }
    }

    pub(crate) fn for_target(&self, target: TargetId) -> &Durations {
        let durations = self.targets.get(target.0 as usize);
        durations.map_or_else(|| Durations::built_in(), Arc::as_ref)
    }
}

/// Estimates durations for each target. A target is given as its labels and whether it skips idle waits (periods in
/// which a spec only waits for a timeout).
fn durations_by_target(
    mut history: History,
    extra_history: &History,
    targets: Vec<(Labels, bool)>,
) -> Vec<Arc<Durations>> {
    for measurement in extra_history.measurements() {
        history.learn(&measurement);
    }
    let mut cache = BTreeMap::new();
    let estimate = |(labels, skips_idle_waits): &(Labels, bool)| {
        Arc::new(Durations::of(&history, labels).skipping_idle_waits(*skips_idle_waits))
    };
    targets
        .into_iter()
        .map(|target| Arc::clone(cache.entry(target).or_insert_with_key(estimate)))
        .collect()
}

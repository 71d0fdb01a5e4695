//! How long the specs of a run should take.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_history::{Durations, History, Labels};
use multibeam_model::TargetId;
use multibeam_model::idle_waits::are_skipped;
use multibeam_model::run::RunSpec;
use multibeam_rt::backoff::{Backoff, random, retry};

use crate::ledger::Ledger;

/// How long the specs of each target should take.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expected {
    targets: Vec<Arc<Durations>>,
    /// Why the history could not be read, if it could not.
    pub(crate) warning: Option<String>,
}

impl Expected {
    /// Reads the history in the ledger, and adds what is known from elsewhere. A run begins even if the
    /// history cannot be read.
    pub(crate) async fn load(ledger: &Ledger, known: &Arc<History>, spec: &RunSpec) -> Self {
        let read = retry(Backoff::SERVICE, random, || ledger.history()).await;
        let (remembered, warning) = match read {
            Ok(history) => (history, None),
            Err(status) => {
                let why = status.message();
                let text = format!(
                    "durations of earlier runs cannot be read, so expected durations come from the built-in table: {why}"
                );
                (History::default(), Some(text))
            }
        };
        let targets = spec.targets.iter();
        let targets =
            targets.map(|target| (target.labels.clone(), are_skipped(&target.suite))).collect();
        let known = Arc::clone(known);
        // Reading a large history takes too long to keep heartbeats waiting.
        let made = tokio::task::spawn_blocking(move || made_of(remembered, &known, targets)).await;
        Self { targets: made.unwrap_or_default(), warning }
    }

    /// How long the specs of a target should take.
    pub(crate) fn in_target(&self, target: TargetId) -> &Durations {
        let known = self.targets.get(target.0 as usize);
        known.map_or_else(|| Durations::built_in(), Arc::as_ref)
    }
}

/// The durations for each target, which is given by its labels and by whether it skips idle waits.
fn made_of(
    mut history: History,
    known: &History,
    targets: Vec<(Labels, bool)>,
) -> Vec<Arc<Durations>> {
    for measurement in known.measurements() {
        history.learn(&measurement);
    }
    let mut made = BTreeMap::new();
    let make = |(labels, skips): &(Labels, bool)| {
        Arc::new(Durations::of(&history, labels).skipping_idle_waits(*skips))
    };
    targets
        .into_iter()
        .map(|target| Arc::clone(made.entry(target).or_insert_with_key(make)))
        .collect()
}

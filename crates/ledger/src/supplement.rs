//! The ledger state that is kept outside the run records: the timing history, targets' forecast durations, and
//! incidents (non-fatal problems).

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_durations::History;
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::measurement::Measurement;
use multibeam_model::plan::InitialForecast;
use multibeam_model::{RunId, TargetId};
use serde::{Deserialize, Serialize};

use crate::Ledger;
use crate::incidents::Incidents;

/// The state that command format 2 added: timing history, forecasts, and incidents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SupplementalState {
    pub(crate) history: History,
    /// The forecast duration of each target, for runs that have not expired.
    #[serde(rename = "planned")]
    pub(crate) initial_forecasts: BTreeMap<RunId, BTreeMap<TargetId, InitialForecast>>,
    pub(crate) incidents: Incidents,
}

impl SupplementalState {
    /// Whether there is nothing to store. An empty supplement is left out of snapshots, which keeps them readable by
    /// earlier versions.
    pub(crate) fn is_empty(&self) -> bool {
        self.history.is_empty() && self.initial_forecasts.is_empty() && self.incidents.is_empty()
    }

    pub(crate) fn is_readable_by_first_release(&self) -> bool {
        self.incidents.values().flatten().all(|incident| incident.format() <= 2)
    }
}

impl Ledger {
    pub(crate) fn add_measurement(&mut self, measurement: &Measurement) -> Reply {
        if !Arc::make_mut(&mut self.supplement).history.add_measurement(measurement) {
            return Reply::Duplicate;
        }
        self.hash_cache.invalidate_supplement();
        Reply::Done
    }

    pub(crate) fn record_initial_forecast(
        &mut self,
        run: &RunId,
        target: TargetId,
        forecast: InitialForecast,
    ) -> Reply {
        if !self.has_run(run) {
            return Reply::Refused(Refusal::NoSuchRun);
        }
        // After a takeover or a resume, a new forecast covers only the remaining work, so the first forecast is kept.
        if self.initial_forecast(run, target).is_some() {
            return Reply::Duplicate;
        }
        let forecasts =
            Arc::make_mut(&mut self.supplement).initial_forecasts.entry(run.clone()).or_default();
        forecasts.insert(target, forecast);
        self.hash_cache.invalidate_supplement();
        Reply::Done
    }

    /// Drops the forecasts and incidents of an expired run. Its durations stay in the history.
    pub(crate) fn remove_forecasts_and_incidents(&mut self, run: &RunId) {
        // Check first: if a snapshot shares the data, `make_mut` copies all of it.
        let SupplementalState { initial_forecasts: forecasts, incidents, .. } =
            self.supplement.as_ref();
        if !forecasts.contains_key(run) && !incidents.contains_key(run) {
            return;
        }
        let SupplementalState { initial_forecasts: forecasts, incidents, .. } =
            Arc::make_mut(&mut self.supplement);
        forecasts.remove(run);
        incidents.remove(run);
        self.hash_cache.invalidate_supplement();
    }
}

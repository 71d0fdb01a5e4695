//! Stores the timing history, and the forecast durations of targets.

use std::collections::BTreeMap;
use std::sync::Arc;

use multibeam_history::History;
use multibeam_model::command::{Refusal, Reply};
use multibeam_model::measurement::Measurement;
use multibeam_model::plan::InitialForecast;
use multibeam_model::{RunId, TargetId};
use serde::{Deserialize, Serialize};

use crate::Ledger;
use crate::incidents::Incidents;

/// The state that command format 2 added: timing history, forecasts, and incidents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expectations {
    pub(crate) history: History,
    /// The forecast duration of each target, for runs that have not expired.
    pub(crate) planned: BTreeMap<RunId, BTreeMap<TargetId, InitialForecast>>,
    pub(crate) incidents: Incidents,
}

// === impl Expectations ===

impl Expectations {
    /// Whether there is nothing to store, so that earlier versions can read the whole state.
    pub(crate) fn is_empty(&self) -> bool {
        self.history.is_empty() && self.planned.is_empty() && self.incidents.is_empty()
    }

    pub(crate) fn is_readable_by_first_release(&self) -> bool {
        self.incidents.values().flatten().all(|incident| incident.format() <= 2)
    }
}

impl Ledger {
    pub(crate) fn add_measurement(&mut self, measurement: &Measurement) -> Reply {
        if !Arc::make_mut(&mut self.expectations).history.learn(measurement) {
            return Reply::Duplicate;
        }
        self.digests.invalidate_expectations();
        Reply::Done
    }

    pub(crate) fn record_initial_forecast(
        &mut self,
        run: &RunId,
        target: TargetId,
        forecast: InitialForecast,
    ) -> Reply {
        if !self.runs.contains_key(run) {
            return Reply::Refused(Refusal::NoSuchRun);
        }
        // After a takeover or a resume, a new forecast covers only the remaining work, so the first forecast is kept.
        if self.planned(run, target).is_some() {
            return Reply::Duplicate;
        }
        let forecasts =
            Arc::make_mut(&mut self.expectations).planned.entry(run.clone()).or_default();
        forecasts.insert(target, forecast);
        self.digests.invalidate_expectations();
        Reply::Done
    }

    /// Drops the forecasts and incidents of an expired run. Its durations stay in the history.
    pub(crate) fn remove_forecasts_and_incidents(&mut self, run: &RunId) {
        // Check first: if a snapshot shares the data, `make_mut` copies all of it.
        let Expectations { planned, incidents, .. } = self.expectations.as_ref();
        if !planned.contains_key(run) && !incidents.contains_key(run) {
            return;
        }
        let Expectations { planned, incidents, .. } = Arc::make_mut(&mut self.expectations);
        planned.remove(run);
        incidents.remove(run);
        self.digests.invalidate_expectations();
    }
}

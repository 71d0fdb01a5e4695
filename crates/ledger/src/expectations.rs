//! What the ledger knows about durations: the history, and the expected durations of targets.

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

/// Everything that format 2 of the commands has added: the expectations, and the incidents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expectations {
    pub(crate) history: History,
    /// What was expected of the targets of runs that have not expired.
    pub(crate) planned: BTreeMap<RunId, BTreeMap<TargetId, InitialForecast>>,
    pub(crate) incidents: Incidents,
}

// === impl Expectations ===

impl Expectations {
    /// Whether an earlier version misses nothing without it.
    pub(crate) fn is_empty(&self) -> bool {
        self.history.is_empty() && self.planned.is_empty() && self.incidents.is_empty()
    }

    /// Whether the first release could read all of it.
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
        // After a takeover or a resume, a new plan covers only what is left, so the first one stays.
        if self.planned(run, target).is_some() {
            return Reply::Duplicate;
        }
        let forecasts =
            Arc::make_mut(&mut self.expectations).planned.entry(run.clone()).or_default();
        forecasts.insert(target, forecast);
        self.digests.invalidate_expectations();
        Reply::Done
    }

    /// Drops the plan of an expired run. What was learned from it stays.
    pub(crate) fn remove_forecasts_and_incidents(&mut self, run: &RunId) {
        // A copy may share them. Then any change first copies all of them.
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

//! The forecast API of earlier releases, implemented on top of `Environment`.

mod methods;

use std::collections::BTreeMap;

use multibeam_model::load::Load;
use multibeam_model::plan::InitialForecast;
use multibeam_model::{ClusterId, Moment, TargetId};
use multibeam_sched::{Hints, Scheduler};

use crate::forecast::{Forecast, ForecastError};
use crate::scenario::{Environment, Scenario};
use crate::schedule::SimulatedRun;
use crate::simulation::ActualDurations;

/// Optional load data and hints that refine a [`Scenario`]. No clusters are assumed to share a host.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    /// The measured load of each cluster with `processes: auto`, assumed constant for the whole run.
    pub loads: BTreeMap<ClusterId, Load>,
    /// The scheduling hints of each target.
    pub hints: BTreeMap<TargetId, Hints>,
}

impl Conditions {
    fn environment(&self) -> Environment {
        Environment { loads: self.loads.clone(), hints: self.hints.clone(), hosts: BTreeMap::new() }
    }

    /// [`forecast`](crate::forecast()) under these conditions.
    ///
    /// # Errors
    /// [`ForecastError`] if a target has nothing to run on.
    pub fn forecast(&self, scenario: &Scenario) -> Result<Forecast, ForecastError> {
        self.environment().forecast(scenario)
    }

    /// Each target's expected duration and range under these conditions. See [`crate::initial_forecasts`].
    ///
    /// # Errors
    /// [`ForecastError`] if a target has nothing to run on.
    pub fn planned(
        &self,
        scenario: &Scenario,
    ) -> Result<BTreeMap<TargetId, InitialForecast>, ForecastError> {
        self.environment().initial_forecasts(scenario)
    }

    /// The simulated run with expected durations under these conditions. See [`crate::expected_run`].
    ///
    /// # Errors
    /// [`ForecastError`] if a target has nothing to run on.
    pub fn planned_course(&self, scenario: &Scenario) -> Result<SimulatedRun, ForecastError> {
        self.environment().expected_run(scenario)
    }

    /// Simulates a run under these conditions, with the given actual durations.
    #[must_use]
    pub fn play(&self, scenario: &Scenario, durations: &ActualDurations) -> Option<SimulatedRun> {
        self.environment().simulate(scenario, durations)
    }

    /// Snapshots of a simulated run's scheduler at the ascending `times`, until the run is over.
    #[must_use]
    pub fn replay(
        &self,
        scenario: &Scenario,
        durations: &ActualDurations,
        times: &[Moment],
    ) -> Vec<Scheduler> {
        self.environment().scheduler_snapshots(scenario, durations, times)
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::bound::uniform_lower_bound as limit;
    pub use crate::forecast::{
        WHAT_IF_EXTRA_PROCESSES as MORE_PROCESSES, expected_run as planned_course,
        initial_forecasts as planned, max_simulated_groups as planned_groups,
    };
    pub use crate::orders::{PendingOrders as Orders, ProcessAction as Next};
    pub use crate::random::SeededRng as Draw;
    pub use crate::remaining::remaining_times as rest;
    pub use crate::scenario::ProcessOverheads as Costs;
    pub use crate::schedule::{
        GroupExecution as Bar, ProcessLifetime as Life, SimulatedRun as Course,
    };
    pub use crate::simulation::record_scheduler_inputs as record;
    pub use crate::simulation::{ActualDurations as Takes, simulate as play};
}

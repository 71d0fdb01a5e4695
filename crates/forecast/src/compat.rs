//! What earlier releases offered, in terms of what has replaced it.

use std::collections::BTreeMap;

use multibeam_model::load::Load;
use multibeam_model::plan::InitialForecast;
use multibeam_model::{ClusterId, Moment, TargetId};
use multibeam_sched::{Hints, Scheduler};

use crate::forecast::{Forecast, ForecastError};
use crate::scenario::{Environment, Scenario};
use crate::schedule::SimulatedRun;
use crate::simulation::ActualDurations;

/// What is known of a run besides its [`Scenario`]. By default nothing is. No clusters share a host.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    /// What the workers of each cluster with `processes: auto` measure. It stays so for the whole run.
    pub loads: BTreeMap<ClusterId, Load>,
    /// More about the groups of each target.
    pub hints: BTreeMap<TargetId, Hints>,
}

impl Conditions {
    fn environment(&self) -> Environment {
        Environment { loads: self.loads.clone(), hints: self.hints.clone(), hosts: BTreeMap::new() }
    }

    /// [`forecast`](crate::forecast()) under these conditions.
    ///
    /// # Errors
    /// The same.
    pub fn forecast(&self, scenario: &Scenario) -> Result<Forecast, ForecastError> {
        self.environment().forecast(scenario)
    }

    /// [`planned`](crate::planned) under these conditions.
    ///
    /// # Errors
    /// The same.
    pub fn planned(
        &self,
        scenario: &Scenario,
    ) -> Result<BTreeMap<TargetId, InitialForecast>, ForecastError> {
        self.environment().initial_forecasts(scenario)
    }

    /// [`planned_course`](crate::planned_course) under these conditions.
    ///
    /// # Errors
    /// The same.
    pub fn planned_course(&self, scenario: &Scenario) -> Result<SimulatedRun, ForecastError> {
        self.environment().expected_run(scenario)
    }

    /// [`simulation`](crate::play()) under these conditions.
    #[must_use]
    pub fn play(&self, scenario: &Scenario, durations: &ActualDurations) -> Option<SimulatedRun> {
        self.environment().simulate(scenario, durations)
    }

    /// The scheduler of a simulated run at each of these times, which ascend, until the run is over.
    #[must_use]
    pub fn replay(
        &self,
        scenario: &Scenario,
        durations: &ActualDurations,
        times: &[Moment],
    ) -> Vec<Scheduler> {
        self.environment().replay(scenario, durations, times)
    }
}

// Released names of renamed items, grouped by the module that exports them.

pub(crate) mod root_names {
    pub use crate::random::SeededRng as Draw;
    pub use crate::remaining::remaining_times as rest;
    pub use crate::schedule::{
        GroupExecution as Bar, ProcessLifetime as Life, SimulatedRun as Course,
    };
    pub use crate::simulation::{ActualDurations as Takes, simulate as play};
}

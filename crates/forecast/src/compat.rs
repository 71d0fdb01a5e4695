//! What earlier releases offered, in terms of what has replaced it.

use std::collections::BTreeMap;

use multibeam_model::load::Load;
use multibeam_model::plan::Planned;
use multibeam_model::{ClusterId, Moment, TargetId};
use multibeam_sched::{Hints, Scheduler};

use crate::course::Course;
use crate::forecast::{Forecast, ForecastError};
use crate::play::Takes;
use crate::scene::{Environment, Scenario};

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
    pub fn forecast(&self, scene: &Scenario) -> Result<Forecast, ForecastError> {
        self.environment().forecast(scene)
    }

    /// [`planned`](crate::planned) under these conditions.
    ///
    /// # Errors
    /// The same.
    pub fn planned(&self, scene: &Scenario) -> Result<BTreeMap<TargetId, Planned>, ForecastError> {
        self.environment().planned(scene)
    }

    /// [`planned_course`](crate::planned_course) under these conditions.
    ///
    /// # Errors
    /// The same.
    pub fn planned_course(&self, scene: &Scenario) -> Result<Course, ForecastError> {
        self.environment().planned_course(scene)
    }

    /// [`play`](crate::play()) under these conditions.
    #[must_use]
    pub fn play(&self, scene: &Scenario, takes: &Takes) -> Option<Course> {
        self.environment().play(scene, takes)
    }

    /// The scheduler of a simulated run at each of these times, which ascend, until the run is over.
    #[must_use]
    pub fn replay(&self, scene: &Scenario, takes: &Takes, times: &[Moment]) -> Vec<Scheduler> {
        self.environment().replay(scene, takes, times)
    }
}

//! How long a run should take, and why: the real scheduler (`multibeam_sched`) runs against modelled workers
//! in virtual time.
//!
//! The same code is used for four things: `multibeam plan`, the remaining time of a run in progress, how close
//! the schedule comes to the theoretical limit (tests/benchmarks/packing), and the effect of changes in the
//! scheduler. It is pure: it reads no clock and does no I/O, and the same scene gives the same course.

mod bound;
mod compat;
mod course;
mod draw;
mod forecast;
mod orders;
mod play;
mod process;
mod rest;
mod scene;
mod throughput;
mod workers;

pub use bound::limit;
pub use compat::Conditions;
pub use course::{Bar, Course, Life};
pub use draw::Draw;
pub use forecast::{
    Forecast, ForecastError, MORE_PROCESSES, TargetForecast, forecast, planned, planned_course,
    planned_groups,
};
pub use orders::{Next, Orders};
pub use play::{Takes, play, record};
pub use rest::rest;
pub use scene::{ClusterScenario, Costs, Scenario, TargetScenario};

/// The earlier names of the scenario types.
pub use scene::{
    ClusterScenario as ClusterScene, Scenario as Scene, TargetScenario as TargetScene,
};

#[doc(hidden)]
pub use {rest::rest_at, scene::Environment, throughput::Throughput};

//! Forecasts the duration of a run by running the real scheduler (`multibeam_sched`) against simulated workers in
//! virtual time.
//!
//! The same code is used for four things: `multibeam plan`, the remaining time of a run in progress, how close the
//! schedule comes to the theoretical limit (tests/benchmarks/packing), and the effect of changes in the scheduler. It
//! is pure: it reads no clock and does no I/O, and the same scenario gives the same result.

mod bound;
mod forecast;
mod orders;
mod process;
mod random;
mod remaining;
mod scenario;
mod schedule;
mod simulation;
mod throughput;
mod workers;

pub use bound::uniform_lower_bound;
pub use forecast::{
    Forecast, ForecastError, TargetForecast, WHAT_IF_EXTRA_PROCESSES, expected_run, forecast,
    initial_forecasts,
};
pub use orders::{PendingOrders, ProcessAction};
pub use random::SeededRng;
pub use scenario::{ClusterScenario, ProcessOverheads, Scenario, TargetScenario};
pub use schedule::{GroupExecution, ProcessLifetime, SimulatedRun};
pub use simulation::{ActualDurations, record_scheduler_inputs, simulate};

pub use {remaining::remaining_times, scenario::Environment, throughput::Throughput};

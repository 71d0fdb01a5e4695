//! Keeps the released names of renamed methods working.

use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_sched::SchedulerConfig;

use crate::orders::PendingOrders;
use crate::scenario::Scenario;

impl PendingOrders {
    /// Applies an order. Returns the event that the process responds with, if any.
    pub fn take(&mut self, order: ProcessOrder) -> Option<ProcessEvent> {
        self.apply(order)
    }
}

impl Scenario {
    /// The scheduler's configuration for this scenario.
    #[must_use]
    pub fn shape(&self) -> SchedulerConfig {
        self.scheduler_config()
    }

    /// The total number of groups.
    #[must_use]
    pub fn groups(&self) -> usize {
        self.group_count()
    }
}

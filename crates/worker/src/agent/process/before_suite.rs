//! Keeps a process from running its part of a `SynchronizedBeforeSuite` during an outage, which would fail the run.
//!
//! A run adds and replaces processes at any time. A new one needs the exec plugin even while older tokens are valid, so
//! it can be the first to meet an ended session.

use multibeam_ginkgo::protocol::Request;
use multibeam_rt::tasks::SpawnBoxed as _;

use super::{ProcessSupervisor, TaskOutcome};
use crate::driver::Driver;

impl ProcessSupervisor {
    /// Whether the process is about to run its part, and its cluster has yet to accept fresh credentials.
    pub(super) fn waits_for_cluster(&mut self, request: &Request, driver: &Driver) -> bool {
        let is_due = matches!(request, Request::BeforeSuiteState)
            && driver.has_before_suite_passed()
            && !self.interrupted;
        if !is_due {
            return false;
        }
        let Some(cluster) = self.context.cluster.clone() else { return false };
        let check = self.before_suite_check.get_or_insert_with(|| {
            self.cancellable_tasks.spawn_boxed(async move {
                cluster.cluster().request_fresh_credentials();
                cluster.wait_until_ready().await;
                TaskOutcome::Completed
            })
        });
        !check.is_finished()
    }
}

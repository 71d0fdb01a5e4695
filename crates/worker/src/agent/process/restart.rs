//! Kills a suite process whose cluster credentials were replaced. The coordinator then starts a replacement, as it does
//! after a crash.

use tokio::task::JoinSet;

use super::ProcessSupervisor;
use super::last_report::LAST_REPORT_TIME;
use crate::driver::Driver;

impl ProcessSupervisor {
    /// Kills the process, unless it is about to end anyway. It must not clean up with the old credentials, but a spec that
    /// has already failed is still reported.
    pub(super) async fn restart_with_new_credentials(&mut self, driver: &mut Driver) {
        if self.interrupted || self.killed || self.kill_reason.is_some() {
            return;
        }
        self.kill_reason = Some(
            "it was restarted, because the credentials of its cluster were replaced".to_owned(),
        );
        driver.is_being_killed = true;
        let warning = format!(
            "the credentials of cluster {} were replaced, so its suite processes were killed and restarted, without their after-suite",
            self.context.cluster_name
        );
        self.warn(warning);
        // Drop the pending waits, so that the process cannot start another spec.
        self.cancellable_tasks = JoinSet::new();
        self.interrupt_and_kill(driver, LAST_REPORT_TIME).await;
    }
}

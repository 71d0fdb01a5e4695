//! Kills a suite process whose cluster credentials were replaced. The coordinator then starts a replacement, as it does
//! after a crash.

use tokio::task::JoinSet;

use super::{ProcessSupervisor, TaskOutcome};

impl ProcessSupervisor {
    /// Kills the process, unless it is about to end anyway. An interrupt would make it clean up with the old credentials.
    pub(super) async fn restart_with_new_credentials(&mut self) {
        if self.interrupted || self.killed || self.kill_reason.is_some() {
            return;
        }
        self.kill_reason = Some(
            "it was restarted, because the credentials of its cluster were replaced".to_owned(),
        );
        if self.context.process.number.is_first() {
            let warning = format!(
                "the credentials of cluster {} were replaced, so its suite processes were killed and restarted, without their after-suite",
                self.context.cluster_name
            );
            let notices = self.context.notices.clone();
            self.required_tasks.spawn(async move {
                notices.warn(warning).await;
                TaskOutcome::Completed
            });
        }
        // Drop the pending waits, so that the process cannot start another spec.
        self.cancellable_tasks = JoinSet::new();
        self.guard_control.kill().await;
    }
}

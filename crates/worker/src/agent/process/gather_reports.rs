//! Answers process 1 when a `ReportAfterSuite` node asks for the reports of the other processes.

use std::sync::Arc;

use multibeam_ginkgo::protocol::Answer;
use multibeam_rt::tasks::SpawnBoxed as _;
use tokio::sync::oneshot;

use super::extra_groups::invariant_marker_groups;
use super::{ProcessSupervisor, TaskOutcome};
use crate::agent::end_reports::EndReportRequest;
use crate::driver::Ticket;

impl ProcessSupervisor {
    pub(super) fn gather_reports(&mut self, ticket: Ticket) {
        let Some(reply) = self.replies.remove(&ticket) else { return };
        let catalog = &self.context.target.catalog;
        // Kubernetes' suite does not wait for other clusters. It needs only the report of the marker spec that enables
        // its invariant checks, and a waiting cluster could not take over serial specs from another.
        let waits_for_other_clusters = !self.interrupted && !catalog.is_kubernetes();
        let request = EndReportRequest {
            run: self.context.run.clone(),
            process: self.context.process,
            waits_for_other_clusters,
            ran_invariant_markers: !invariant_marker_groups(catalog).is_empty(),
        };
        let (cancel_wait, interrupted) = oneshot::channel();
        self.cancel_report_wait = Some(cancel_wait);
        let reports = Arc::clone(&self.context.end_reports);
        self.cancellable_tasks.spawn_boxed(async move {
            let answer = tokio::select! {
                answer = reports.merged_report_for(request) => answer,
                // `TooEarly` makes the process repeat its request.
                _ = interrupted, if waits_for_other_clusters => Answer::TooEarly,
            };
            // The process may have exited meanwhile.
            let _ = reply.send(answer);
            TaskOutcome::Completed
        });
    }
}

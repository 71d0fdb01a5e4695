//! Answers process 1 when a `ReportAfterSuite` node asks for the reports of the other processes.

use std::sync::Arc;

use multibeam_ginkgo::protocol::Answer;
use tokio::sync::oneshot;

use super::extra::marker_groups;
use super::{Done, Shell};
use crate::agent::end_reports::Question;
use crate::driver::Ticket;

impl Shell {
    pub(super) fn gather_reports(&mut self, ticket: Ticket) {
        let Some(reply) = self.replies.remove(&ticket) else { return };
        let catalog = &self.context.target.catalog;
        // Kubernetes' suite needs only its marker, and a cluster that waits could take no serial specs from another.
        let waits = !self.interrupted && !catalog.is_kubernetes();
        let question = Question {
            run: self.context.run.clone(),
            process: self.context.process,
            waits,
            has_marker: !marker_groups(catalog).is_empty(),
        };
        let (patience, interrupted) = oneshot::channel();
        self.patience = Some(patience);
        let reports = Arc::clone(&self.context.reports);
        self.waits.spawn(async move {
            let answer = tokio::select! {
                answer = reports.answer(question) => answer,
                // The process asks again.
                _ = interrupted, if waits => Answer::TooEarly,
            };
            // If the process has ended meanwhile, nobody listens.
            let _ = reply.send(answer);
            Done::Answered
        });
    }
}

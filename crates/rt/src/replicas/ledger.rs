//! Notices that the servers have another ledger than before, or several.

use futures::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use super::{NEXT_SERVER_DELAY, Replicas};
use crate::endpoints::Endpoints;
use crate::position::{LedgerChange, Position, Tracker};

impl Replicas {
    /// The newest position that the ledger has confirmed to this client.
    pub fn confirmed_position(&self) -> Option<Position> {
        Some(self.endpoints.tracker.as_ref()?.borrow().basis().confirmed)
    }

    /// Waits until [`Self::monitor`] has asked all servers for their ledgers.
    pub async fn first_survey(&self) {
        if let Some(tracker) = &self.endpoints.tracker {
            // This cannot fail, because `self` holds the sender.
            let _ = tracker.subscribe().wait_for(Tracker::was_surveyed).await;
        }
    }

    /// The change after which this client last started again.
    pub fn last_ledger_change(&self) -> Option<LedgerChange> {
        self.endpoints.tracker.as_ref()?.borrow().last_change()
    }

    /// Waits until the ledger has changed. From then on it refuses all calls, until [`Self::take_ledger_change`].
    pub async fn ledger_changed(&self) {
        let Some(tracker) = &self.endpoints.tracker else { return std::future::pending().await };
        // This cannot fail, because `self` holds the sender.
        let _ = tracker.subscribe().wait_for(|tracker| tracker.change().is_some()).await;
    }

    /// Follows the ledger as it is now, if it has changed. The caller must have dropped all that it had learned from it.
    pub fn take_ledger_change(&self) -> Option<LedgerChange> {
        let change = self.update_tracker(Tracker::take_change)??;
        tracing::warn!("{change}; starting again from what it has now");
        Some(change)
    }

    /// The refusal of all calls while it is open which ledger is meant.
    pub(super) fn ledger_conflict(&self) -> Option<Status> {
        self.endpoints.tracker.as_ref()?.borrow().conflict().map(Status::unavailable)
    }

    /// Calls all servers, if it is in doubt which ledgers they have.
    pub(super) async fn survey<F: Future>(&self, check: impl Fn(Endpoints) -> F) {
        if self.update_tracker(Tracker::begin_survey) != Some(true) {
            return;
        }
        let ask = |server: Endpoints| {
            let answer = timeout(NEXT_SERVER_DELAY, check(server.clone()));
            async move { drop(answer.await.inspect_err(|_| server.avoid_current())) }
        };
        join_all(self.endpoints.each_server().map(ask)).await;
        if let Some(error) = self.update_tracker(Tracker::end_survey).flatten() {
            tracing::error!("{error}");
        }
    }

    fn update_tracker<T>(&self, update: impl FnOnce(&mut Tracker) -> T) -> Option<T> {
        let mut result = None;
        self.endpoints.tracker.as_ref()?.send_modify(|tracker| result = Some(update(tracker)));
        result
    }
}

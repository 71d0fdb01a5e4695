//! A client's subscription to a run's status.

use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;
use tokio::sync::broadcast;

/// A snapshot of a run's status, and a receiver for all later events.
#[derive(Debug)]
pub(crate) struct RunSubscription {
    pub(crate) status: RunStatus,
    pub(crate) events: broadcast::Receiver<Event>,
}

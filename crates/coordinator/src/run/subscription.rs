//! What a watcher gets of a run.

use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;
use tokio::sync::broadcast;

/// The state of a run, and all events after that.
#[derive(Debug)]
pub(crate) struct RunSubscription {
    pub(crate) status: RunStatus,
    pub(crate) events: broadcast::Receiver<Event>,
}

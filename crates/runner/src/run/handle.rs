//! A run that is in progress, as its caller sees it: a stream of events, and then the result.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::{Stream, StreamExt as _};
use multibeam_aggregator::render::SpecReportFeed;
use multibeam_model::event;
use multibeam_model::status::RunStatus;
use multibeam_support::error::Error;
use tokio::sync::mpsc;

use super::control::Control;

/// An event in the life of a run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event {
    /// The checks have passed, and the run's in-process services are starting. From now on, end the run through
    /// [`Control`], so that it cleans up.
    Starting {
        /// The command that resumes the run after a stop.
        resume: String,
    },
    /// For a run in this process: a feed of full spec reports for each target. The feeds can be read until
    /// [`Self::Ended`] is handled, and must be dropped then.
    Reports(Vec<SpecReportFeed>),
    /// The coordinator has accepted the run, and its events follow.
    Following,
    /// [`Handle::status`] was replaced, because events were missed.
    Snapshot(Box<RunStatus>),
    /// An event of the run itself, as `multibeam run --json` prints it. [`Handle::status`] includes it.
    Run(Box<event::Event>),
    /// The coordinator service is unavailable, and the client is waiting for another to take over.
    Reconnecting,
    /// The run has stopped, and can be resumed.
    Stopped,
    /// No event follows. The results are written next.
    Ended,
    /// The run was asked to stop, and its suite is cleaning up. Sent every second.
    Stopping {
        /// The time spent on cleanup so far.
        elapsed: Duration,
        /// The time limit for cleanup.
        limit: Duration,
    },
}

/// A run that is in progress, and a stream of its events.
///
/// The run advances only while the handle is polled, and pauses until each event is handled. Always await
/// [`Handle::finish`]: it closes the run's database and removes worker pods.
#[must_use = "a run does nothing unless its handle is polled"]
pub struct Handle<T> {
    work: Work<T>,
    events: mpsc::Receiver<Event>,
    control: Control,
    status: RunStatus,
}

enum Work<T> {
    InProgress(Pin<Box<dyn Future<Output = Result<T, Error>> + Send>>),
    Done(Box<Result<T, Error>>),
}

/// The run's side of a [`Handle`]: it sends events to the caller, and receives the caller's requests.
#[derive(Debug)]
pub(super) struct CallerChannel {
    events: mpsc::Sender<Event>,
    pub(super) control: Control,
}

impl Event {
    pub(super) fn update_status(&self, status: &mut RunStatus) {
        match self {
            Self::Snapshot(snapshot) => status.clone_from(snapshot),
            Self::Run(event) => status.apply(event),
            _ => {}
        }
    }
}

impl<T> Handle<T> {
    pub(super) fn new<F>(control: Control, work: impl FnOnce(CallerChannel) -> F) -> Self
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let (sender, events) = mpsc::channel(1);
        let work = Box::pin(work(CallerChannel { events: sender, control: control.clone() }));
        Self { work: Work::InProgress(work), events, control, status: RunStatus::default() }
    }

    /// The next event; `None` when the run is over. This is cancel safe.
    pub async fn next_event(&mut self) -> Option<Event> {
        self.next().await
    }

    /// The state of the run after the last event.
    pub fn status(&self) -> &RunStatus {
        &self.status
    }

    /// Returns the [`Control`] for stopping or cancelling the run.
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Waits for the run to finish, and discards its remaining events.
    ///
    /// # Errors
    /// When the run cannot start or be followed, or its results cannot be written. Failed specs are not an error.
    pub async fn finish(self) -> Result<T, Error> {
        drop(self.events);
        match self.work {
            Work::InProgress(work) => work.await,
            Work::Done(result) => *result,
        }
    }
}

impl<T> Stream for Handle<T> {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        if let Work::InProgress(work) = &mut self.work
            && let Poll::Ready(result) = work.as_mut().poll(cx)
        {
            self.work = Work::Done(Box::new(result));
        }
        let event = std::task::ready!(self.events.poll_recv(cx));
        if let Some(event) = &event {
            event.update_status(&mut self.status);
        }
        Poll::Ready(event)
    }
}

impl<T> fmt::Debug for Handle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").field("run", &self.status.run).finish_non_exhaustive()
    }
}

impl CallerChannel {
    /// Sends an event, and waits until it is handled, so that later warnings and progress messages appear after it.
    pub(super) async fn send(&self, event: Event) {
        // The run continues even if the receiver was dropped.
        if self.events.send(event).await.is_ok() {
            let _ = self.events.reserve().await;
        }
    }
}

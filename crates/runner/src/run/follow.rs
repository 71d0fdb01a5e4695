//! Following a run: passing its events on to the front end, also across a takeover by another coordinator.

use std::time::Duration;

use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::watch_response::Update;
use multibeam_proto::coordinator::v1::{WatchRequest, WatchResponse};
use multibeam_rt::backoff::{Recover as _, Recovery};
use tonic::{Code, Status, Streaming};

use super::control::Control;
use super::handle::{Event, FrontEnd, Handle};
use crate::results::runs::status::current;
use crate::services::connect;
use crate::services::embedded::Embedded;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind};
use crate::support::notice::Notices;

/// How long to look for a coordinator after the last one is gone.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(120);

/// Follows a run that another program runs. The handle gives its last status, and may be dropped at any time.
pub fn watch(served: Served) -> Handle<RunStatus> {
    Handle::new(Control::default(), |front| async move {
        let followed = follow(&served, None, &front).await;
        front.send(Event::Ended).await;
        followed
    })
}

/// Follows a run until it ends, is stopped, or is left, and gives its last status. `embedded` has the parts of a run in
/// this process.
pub(super) async fn follow(
    served: &Served,
    embedded: Option<&Embedded>,
    front: &FrontEnd,
) -> Result<RunStatus, Error> {
    let control = &front.control;
    let stopped = async {
        let Some(embedded) = embedded else { return std::future::pending().await };
        control.stop_requested().await;
        // If the wait is given up, so are the next steps, which say why.
        let _ = embedded.unless_given_up(stop(embedded, front)).await;
        if control.is_cancelled() {
            // The run comes to its own end.
            std::future::pending().await
        }
    };
    control.started(served);
    let opened = open(served).await;
    let mut status = RunStatus::default();
    let updates = match opened {
        Ok(updates) => updates,
        Err(error) => return show_end(served, error, &mut status, front).await.map(|()| status),
    };
    front.send(Event::Following).await;
    tokio::select! {
        relayed = relay(served, embedded.is_none(), updates, &mut status, front) => relayed?,
        () = stopped => front.send(Event::Stopped).await,
        left = control.left(embedded.is_none()) => return Err(left),
    }
    Ok(status)
}

/// Stops the workers, and shows that their suites are cleaning up.
async fn stop(embedded: &Embedded, front: &FrontEnd) {
    let limit = embedded.spec().map(|spec| spec.limits).unwrap_or_default().teardown();
    let progress = async {
        for elapsed in (0..).map(Duration::from_secs) {
            front.send(Event::Stopping { elapsed, limit }).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let cut_short = async {
        front.control.cut_short_requested().await;
        // A worker in a pod may not have heard of the stop yet.
        loop {
            embedded.cut_teardown_short().await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        biased;
        () = progress => {}
        () = embedded.workers.stop() => {}
        () = cut_short => {}
    }
}

/// Passes updates on until the run has ended.
async fn relay(
    served: &Served,
    is_elsewhere: bool,
    mut updates: Streaming<WatchResponse>,
    status: &mut RunStatus,
    front: &FrontEnd,
) -> Result<(), Error> {
    // When a program ends, its coordinator may drop the run before its server cuts the connection.
    let has_ended = |error: &Status| {
        error.code() == Code::Unavailable || is_elsewhere && error.code() == Code::Aborted
    };
    loop {
        match updates.message().await {
            Ok(None) => return Ok(()),
            Ok(Some(response)) => {
                if let Some(event) = read(response.update)? {
                    event.apply(status);
                    front.send(event).await;
                }
            }
            Err(error) if served.is_service() && error.recovery() == Recovery::Retry => {
                front.send(Event::Reconnecting).await;
                updates = match open_after_takeover(served).await {
                    Ok(updates) => updates,
                    Err(error) => return show_end(served, error, status, front).await,
                };
            }
            // The program of a run in another process was asked to end.
            Err(error) if !served.is_service() && has_ended(&error) => {
                front.send(Event::Stopped).await;
                let run = &served.run;
                return Err(Error::new(ErrorKind::Interrupted, format!("run {run} was stopped"))
                    .hint(format!("`multibeam run --resume {run}` continues it")));
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// Passes on the end of a run that cannot be watched, because another coordinator has ended it.
async fn show_end(
    served: &Served,
    error: Status,
    status: &mut RunStatus,
    front: &FrontEnd,
) -> Result<(), Error> {
    if served.is_service()
        && error.code() == Code::NotFound
        && let Ok(last @ RunStatus { verdict: Some(_), .. }) = current(served).await
    {
        status.clone_from(&last);
        front.send(Event::Following).await;
        front.send(Event::Snapshot(Box::new(last))).await;
        return Ok(());
    }
    Err(error.into())
}

async fn open(served: &Served) -> Result<Streaming<WatchResponse>, Status> {
    let request = WatchRequest { run: served.run.clone() };
    Ok(served.coordinator.clone().watch(request).await?.into_inner())
}

/// Watches the run at the coordinator that has taken over.
async fn open_after_takeover(served: &Served) -> Result<Streaming<WatchResponse>, Status> {
    served.endpoints.next();
    let mut last = None;
    let end = tokio::time::Instant::now() + TAKEOVER_TIMEOUT;
    while tokio::time::Instant::now() < end {
        // Watch the run in any case: its error says more. The front end knows already that it has to wait.
        let _ = connect::find_active(&served.endpoints, 1, &Notices::default()).await;
        match open(served).await {
            Err(status) if status.recovery() == Recovery::Retry => last = Some(status),
            found => return found,
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Err(last.unwrap_or_else(|| Status::unavailable("no coordinator has taken over")))
}

/// Reads an update. Events of a kind that only newer coordinators know are skipped.
fn read(update: Option<Update>) -> Result<Option<Event>, Error> {
    let read = match update {
        Some(Update::SnapshotJson(json)) => serde_json::from_slice(&json).map(Event::Snapshot),
        Some(Update::EventJson(json)) => match serde_json::from_slice(&json) {
            Err(error) if is_of_unknown_kind(&error) => return Ok(None),
            read => read.map(Event::Run),
        },
        None => return Err(unreadable("an update without content")),
    };
    read.map(Some).map_err(|error| unreadable(&error.to_string()))
}

/// Whether the kind of an event is unknown. serde has no other way to tell.
fn is_of_unknown_kind(error: &serde_json::Error) -> bool {
    error.is_data() && error.to_string().starts_with("unknown variant")
}

fn unreadable(what: &str) -> Error {
    Error::environment(format!("cannot read an update from the coordinator: {what}"))
        .hint("does it have the same version as this binary?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_of_newer_coordinators_are_passed_over_and_damaged_ones_are_not() {
        let read = |json: &str| read(Some(Update::EventJson(json.as_bytes().to_vec().into())));
        let known = r#"{"at":0,"event":"warning","message":"m"}"#;
        assert!(matches!(read(known), Ok(Some(Event::Run(_)))));
        assert!(matches!(read(&known.replace("warning", "invented")), Ok(None)));
        assert!(read(&known.replace("message", "massage")).is_err());
        assert!(read("{").is_err());
    }
}

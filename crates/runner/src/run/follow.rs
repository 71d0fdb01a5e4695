//! Following a run: passing its events on to the front end, also across a takeover by another coordinator.

use std::time::Duration;

use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::watch_response::Update;
use multibeam_proto::coordinator::v1::{WatchRequest, WatchResponse};
use multibeam_rt::backoff::{Recover as _, Recovery};
use tonic::{Code, Status, Streaming};

use super::control::Control;
use super::handle::{CallerChannel, Event, Handle};
use crate::results::runs::status::fetch_current_status;
use crate::services::connect;
use crate::services::embedded::EmbeddedServices;
use crate::services::served::RunClient;
use crate::support::error::{Error, ErrorKind};
use crate::support::notice::Notices;

/// How long to look for a coordinator after the last one is gone.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(120);

/// Follows a run that another program runs. The handle gives its last status, and may be dropped at any time.
pub fn watch(client: RunClient) -> Handle<RunStatus> {
    Handle::new(Control::default(), |caller| async move {
        let result = follow_run(&client, None, &caller).await;
        caller.send(Event::Ended).await;
        result
    })
}

/// Follows a run until it ends, is stopped, or is left, and gives its last status. `embedded` has the parts of a run in
/// this process.
pub(super) async fn follow_run(
    client: &RunClient,
    embedded: Option<&EmbeddedServices>,
    caller: &CallerChannel,
) -> Result<RunStatus, Error> {
    let control = &caller.control;
    let stopped = async {
        let Some(embedded) = embedded else { return std::future::pending().await };
        control.stop_requested().await;
        // If the wait is given up, so are the next steps, which say why.
        let _ = embedded.await_disk_work(stop_workers(embedded, caller)).await;
        if control.is_cancelled() {
            // The run comes to its own end.
            std::future::pending().await
        }
    };
    control.mark_started(client);
    let watch_result = open_watch(client).await;
    let mut status = RunStatus::default();
    let updates = match watch_result {
        Ok(updates) => updates,
        Err(error) => {
            return send_final_status(client, error, &mut status, caller).await.map(|()| status);
        }
    };
    caller.send(Event::Following).await;
    tokio::select! {
        relayed = relay_updates(client, embedded.is_none(), updates, &mut status, caller) => relayed?,
        () = stopped => caller.send(Event::Stopped).await,
        interruption = control.leave_requested(embedded.is_none()) => return Err(interruption),
    }
    Ok(status)
}

/// Stops the workers, and shows that their suites are cleaning up.
async fn stop_workers(embedded: &EmbeddedServices, caller: &CallerChannel) {
    let limit = embedded.spec().map(|spec| spec.limits).unwrap_or_default().teardown_timeout();
    let progress = async {
        for elapsed in (0..).map(Duration::from_secs) {
            caller.send(Event::Stopping { elapsed, limit }).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let abort_teardown = async {
        caller.control.teardown_abort_requested().await;
        // A worker in a pod may not have heard of the stop yet.
        loop {
            embedded.abort_teardown().await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        biased;
        () = progress => {}
        () = embedded.workers.stop() => {}
        () = abort_teardown => {}
    }
}

/// Passes updates on until the run has ended.
async fn relay_updates(
    client: &RunClient,
    is_other_process: bool,
    mut updates: Streaming<WatchResponse>,
    status: &mut RunStatus,
    caller: &CallerChannel,
) -> Result<(), Error> {
    // When a program ends, its coordinator may drop the run before its server cuts the connection.
    let has_exited = |error: &Status| {
        error.code() == Code::Unavailable || is_other_process && error.code() == Code::Aborted
    };
    loop {
        match updates.message().await {
            Ok(None) => return Ok(()),
            Ok(Some(response)) => {
                if let Some(event) = parse_update(response.update)? {
                    event.update_status(status);
                    caller.send(event).await;
                }
            }
            Err(error) if client.is_service() && error.recovery() == Recovery::Retry => {
                caller.send(Event::Reconnecting).await;
                updates = match open_after_takeover(client).await {
                    Ok(updates) => updates,
                    Err(error) => return send_final_status(client, error, status, caller).await,
                };
            }
            // The program of a run in another process was asked to end.
            Err(error) if !client.is_service() && has_exited(&error) => {
                caller.send(Event::Stopped).await;
                let run = &client.run;
                return Err(Error::new(ErrorKind::Interrupted, format!("run {run} was stopped"))
                    .hint(format!("`multibeam run --resume {run}` continues it")));
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// Passes on the end of a run that cannot be watched, because another coordinator has ended it.
async fn send_final_status(
    client: &RunClient,
    error: Status,
    status: &mut RunStatus,
    caller: &CallerChannel,
) -> Result<(), Error> {
    if client.is_service()
        && error.code() == Code::NotFound
        && let Ok(final_status @ RunStatus { verdict: Some(_), .. }) =
            fetch_current_status(client).await
    {
        status.clone_from(&final_status);
        caller.send(Event::Following).await;
        caller.send(Event::Snapshot(Box::new(final_status))).await;
        return Ok(());
    }
    Err(error.into())
}

async fn open_watch(client: &RunClient) -> Result<Streaming<WatchResponse>, Status> {
    let request = WatchRequest { run: client.run.clone() };
    Ok(client.coordinator.clone().watch(request).await?.into_inner())
}

/// Watches the run at the coordinator that has taken over.
async fn open_after_takeover(client: &RunClient) -> Result<Streaming<WatchResponse>, Status> {
    client.endpoints.next();
    let mut last_error = None;
    let deadline = tokio::time::Instant::now() + TAKEOVER_TIMEOUT;
    while tokio::time::Instant::now() < deadline {
        // Watch the run in any case: its error says more. The front end knows already that it has to wait.
        let _ = connect::find_active_coordinator(&client.endpoints, 1, &Notices::default()).await;
        match open_watch(client).await {
            Err(status) if status.recovery() == Recovery::Retry => last_error = Some(status),
            result => return result,
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Err(last_error.unwrap_or_else(|| Status::unavailable("no coordinator has taken over")))
}

/// Reads an update. Events of a kind that only newer coordinators know are skipped.
fn parse_update(update: Option<Update>) -> Result<Option<Event>, Error> {
    let parsed = match update {
        Some(Update::SnapshotJson(json)) => serde_json::from_slice(&json).map(Event::Snapshot),
        Some(Update::EventJson(json)) => match serde_json::from_slice(&json) {
            Err(error) if is_of_unknown_kind(&error) => return Ok(None),
            parsed => parsed.map(Event::Run),
        },
        None => return Err(invalid_update_error("an update without content")),
    };
    parsed.map(Some).map_err(|error| invalid_update_error(&error.to_string()))
}

/// Whether the kind of an event is unknown. serde has no other way to tell.
fn is_of_unknown_kind(error: &serde_json::Error) -> bool {
    error.is_data() && error.to_string().starts_with("unknown variant")
}

fn invalid_update_error(detail: &str) -> Error {
    Error::environment(format!("cannot read an update from the coordinator: {detail}"))
        .hint("does it have the same version as this binary?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_event_kinds_are_skipped_and_damaged_events_are_errors() {
        let read =
            |json: &str| parse_update(Some(Update::EventJson(json.as_bytes().to_vec().into())));
        let known = r#"{"at":0,"event":"warning","message":"m"}"#;
        assert!(matches!(read(known), Ok(Some(Event::Run(_)))));
        assert!(matches!(read(&known.replace("warning", "invented")), Ok(None)));
        assert!(read(&known.replace("message", "massage")).is_err());
        assert!(read("{").is_err());
    }
}

//! Talks to the process of a run on this machine, over its control socket.

use std::future::pending;
use std::time::Duration;

use multibeam_proto::control::Empty;
use multibeam_proto::control::control_client::ControlClient;
use multibeam_rt::uds;
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use procfs::process::Process;
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::Channel;

use crate::access::unreachable_error;

/// How long to wait for a response before telling the user.
const SLOW_RESPONSE_DELAY: Duration = Duration::from_secs(4);

/// How long to keep waiting after [`SLOW_RESPONSE_DELAY`]. A process in a paused container cannot be told apart from a
/// busy process, so only a timeout detects it.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// How often to check whether the process is suspended.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Calls the control service of a run's process.
pub(super) async fn call_control_service<T, F>(
    directory: &RunDirectory,
    call: impl FnOnce(ControlClient<Channel>) -> F,
) -> Result<T, Error>
where
    F: Future<Output = Result<T, Status>>,
{
    let channel = uds::connect(&directory.socket()).await;
    Ok(call(ControlClient::new(channel.map_err(|_| unreachable_error(directory))?)).await?)
}

/// Connects to the process and pings it; `None` if it is not listening, or has just died.
pub(crate) async fn connect(
    directory: &RunDirectory,
    notices: &Notices,
) -> Result<Option<Channel>, Error> {
    let Ok(channel) = uds::connect(&directory.socket()).await else { return Ok(None) };
    let timeout = async {
        let message = format!("run {} does not answer, and may be suspended", directory.name());
        sleep(SLOW_RESPONSE_DELAY).await;
        notices.note(format_args!("{message}; waiting for it"));
        sleep(RESPONSE_TIMEOUT).await;
        Error::environment(message)
    };
    let mut client = ControlClient::new(channel.clone());
    tokio::select! {
        response = client.ping(Empty {}) => {
            Ok(response.is_ok().then_some(channel))
        }
        error = wait_for_suspension(directory) => Err(error),
        error = timeout => Err(error),
    }
}

/// Waits until the process is suspended, for example by Ctrl-Z, and returns an error that says so.
pub(super) async fn wait_for_suspension(directory: &RunDirectory) -> Error {
    sleep(POLL_INTERVAL).await;
    let Ok(Some(pid)) = uds::listener_pid(&directory.socket()).await else {
        return pending().await;
    };
    let status = || Process::new(pid)?.status();
    while !status().is_ok_and(|status| status.state.starts_with('T')) {
        sleep(POLL_INTERVAL).await;
    }
    Error::environment(format!("run {} is suspended", directory.name()))
        .hint(format!("continue it with `fg` in its terminal, or with `kill -CONT {pid}`"))
}

//! What all services have in common: addresses, pages for operators, signals, and shutdown.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use multibeam_rt::admin::{Admin, Latch, Readiness};
use multibeam_rt::drain::{Asked, Signals, drain};
use multibeam_rt::limits;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::{Incoming, Security};
use tokio::net::TcpListener;

use crate::error::{CliError, Exit, OrFail as _};

/// A day.
pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The host's name, for people.
pub(crate) fn host_name() -> String {
    nix::unistd::gethostname()
        .map_or_else(|_| "localhost".to_owned(), |name| name.to_string_lossy().into_owned())
}

/// The URL of a server of this program, for people.
pub(crate) fn url(address: SocketAddr, security: &Security) -> String {
    let scheme = if security.credentials().is_some() { "https" } else { "http" };
    match address.ip().is_unspecified() {
        true => format!("{scheme}://{}:{}", host_name(), address.port()),
        false => format!("{scheme}://{address}"),
    }
}

/// Listens on an address, and gives the real one: the system picks a port for 0.
///
/// # Errors
/// When the address cannot be used, or only with TLS.
pub(crate) async fn listen(
    address: SocketAddr,
    security: &Security,
) -> Result<(Incoming, SocketAddr), CliError> {
    security.check_listen(address).or_fail(Exit::INPUT)?;
    let failed =
        |error: io::Error| CliError::environment(format!("cannot listen on {address}: {error}"));
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((security.incoming(listener), bound))
}

/// Runs a server to its end. `held` is dropped then, such as the cutter, which closes the connections that are
/// left.
pub(crate) fn spawn_server(
    spawner: &Spawner,
    name: &'static str,
    held: impl Send + 'static,
    served: impl Future<Output = Result<(), tonic::transport::Error>> + Send + 'static,
) {
    spawner.spawn(name, async move {
        let _held = held;
        if let Err(error) = served.await {
            tracing::error!(%error, "the {name}'s server has ended");
        }
    });
}

/// Writes the address of a service to a file. The file appears complete, for scripts that wait for it.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn announce(address: SocketAddr, file: Option<&Path>) -> Result<(), CliError> {
    let Some(file) = file else { return Ok(()) };
    let unfinished = file.with_extension("part");
    let written = std::fs::write(&unfinished, format!("{address}\n"))
        .and_then(|()| std::fs::rename(&unfinished, file));
    written
        .map_err(|error| CliError::environment(format!("cannot write {}: {error}", file.display())))
}

/// Reloads certificates when they change, and at once on SIGHUP. (Without a handler, SIGHUP would end the
/// program.) With an expired certificate a service is not ready, even if its open connections still work.
pub(super) fn keep_fresh(
    security: &Security,
    spawner: &Spawner,
    metrics: &Metrics,
    readiness: &Readiness,
) {
    if let Some(credentials) = security.credentials() {
        credentials.keep_fresh(spawner);
        credentials.watch_expiry(spawner, readiness.latch("certificate"), SystemTime::now);
        metrics.register(|registry| credentials.register(registry));
    }
}

/// Serves the pages for operators and probes, if there is an address for them.
///
/// # Errors
/// When the address cannot be used.
pub(super) fn admin(
    address: Option<SocketAddr>,
    readiness: &Readiness,
    metrics: &Metrics,
) -> Result<Option<Admin>, CliError> {
    let start = |address| Admin::start(address, readiness.clone(), metrics.clone());
    address.map(start).transpose().or_fail(Exit::ENVIRONMENT)
}

/// The signals that end a service.
///
/// # Errors
/// When they cannot be caught.
pub(crate) fn signals() -> Result<Signals, CliError> {
    Signals::new()
        .map_err(|error| CliError::environment(format!("cannot wait for signals: {error}")))
}

/// Why a service ends.
#[derive(Debug)]
pub(super) enum Cause {
    /// It was asked to.
    Asked(Asked),
    /// It has failed, or its work is done.
    Over(Result<(), CliError>),
}

// === impl Cause ===

impl Cause {
    /// It has failed. The error is printed now, before the log lines of the shutdown.
    pub(super) fn failed(error: &dyn std::error::Error) -> Self {
        Self::Over(Err(CliError::of(Exit::ENVIRONMENT, error).print_now()))
    }
}

/// Shuts a service down: cleanly if it was asked to, otherwise as far as possible.
///
/// # Errors
/// When the service has failed, or fails during the shutdown.
pub(super) async fn end(
    cause: Cause,
    mut signals: Signals,
    serving: &Latch,
    tasks: TaskGroup,
) -> Result<(), CliError> {
    match cause {
        Cause::Asked(asked) => {
            let ended = drain(asked, &mut signals, serving, tasks, limits::DRAIN_GRACE).await;
            ended.map(drop).or_fail(Exit::ENVIRONMENT)
        }
        Cause::Over(result) => {
            let _ = tasks.shutdown(limits::DRAIN_GRACE).await;
            result
        }
    }
}

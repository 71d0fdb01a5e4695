//! Starts and stops the web UI's server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_rt::server::serve;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::{Incoming, Security};
use multibeam_runs::grpc::server::{listen, server_url, spawn_server};
use multibeam_runs::past;
use multibeam_support::error::Error;

use super::access::AuthMethod;
use super::routes::router;
use super::source::WebDataSource;
use super::website::Website;

/// How long open pages may take to get their last update.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// A server that has bound its port but is not serving yet.
pub struct WebServer {
    incoming: Incoming,
    address: SocketAddr,
    security: Security,
    auth: AuthMethod,
    known_failures_file: Option<PathBuf>,
}

impl WebServer {
    /// Binds the port. `security` applies only to non-loopback addresses.
    ///
    /// # Errors
    /// When the address cannot be bound or needs certificates, or `known_failures_file` cannot be read.
    pub async fn open(
        address: SocketAddr,
        security: &Security,
        known_failures_file: Option<PathBuf>,
    ) -> Result<Self, Error> {
        // The file is read again for each page. Read it now to fail early.
        past::read_known_failures(known_failures_file.as_deref())?;
        let (security, auth) = match (Self::require_loopback(address), security) {
            (Ok(()), _) => (Security::Plaintext, AuthMethod::by_token()?),
            (Err(_), Security::MutualTls(_)) => (security.clone(), AuthMethod::Certificate),
            (Err(error), Security::Plaintext) => return Err(error),
        };
        let (incoming, address) = listen(address, &security).await?;
        Ok(Self { incoming, address, security, auth, known_failures_file })
    }

    /// Checks that `address` is a loopback address, on which the web UI needs no certificates.
    ///
    /// # Errors
    /// When `address` is not a loopback address.
    pub fn require_loopback(address: SocketAddr) -> Result<(), Error> {
        if address.ip().to_canonical().is_loopback() {
            return Ok(());
        }
        let message = format!("{address} is not a loopback address, so the web UI would need TLS");
        Err(Error::input(message).hint(
            "use 127.0.0.1 and forward the port with `ssh -L`, or use `multibeam coordinator --web` with certificates",
        ))
    }

    /// Announces the web UI's URL, and serves until the tasks of `spawner` shut down.
    pub fn serve(self, source: WebDataSource, spawner: &Spawner) {
        let Self { mut incoming, address, security, auth, known_failures_file } = self;
        source.notices.info(format_args!(
            "web UI: {}{}/",
            server_url(address, &security),
            auth.shown_path_prefix()
        ));
        let website =
            Website::new(source, auth.path_prefix(), known_failures_file, spawner.drain_signal());
        let routes = router(website.clone(), auth).into();
        let closer = incoming.take_closer();
        let watched = website.clone();
        let shutdown = async move { watched.wait_for_shutdown().await };
        let server = serve(security.server().accept_http1(true), (), routes, incoming, shutdown);
        spawn_server(spawner, "web site", closer, async move {
            let result = server.await;
            website.wait_until_idle().await;
            result
        });
    }
}

/// Serves the web UI on a loopback address while `work` runs.
///
/// # Errors
/// When the address cannot be used, in which case `work` does not start, or when `work` fails.
pub async fn serve_during<T, E: From<Error>>(
    address: SocketAddr,
    source: WebDataSource,
    known_failures_file: Option<PathBuf>,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let tasks = TaskGroup::new();
    WebServer::open(address, &Security::Plaintext, known_failures_file)
        .await?
        .serve(source, &tasks.spawner());
    let result = work.await;
    if let Err(error) = tasks.shutdown(SHUTDOWN_TIMEOUT).await {
        tracing::warn!(%error, "the web server failed");
    }
    result
}

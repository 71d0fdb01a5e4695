//! Starts and stops the web UI's server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::{Incoming, Security};
use multibeam_runner::error::Error;
use multibeam_runner::runs::past;
use multibeam_runner::services::server::{listen, spawn_server, url};

use super::access::Access;
use super::routes::router;
use super::site::Website;
use super::source::Source;

/// How long open pages may take to get their last update.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// A server that has bound its port but is not serving yet.
pub struct Server {
    incoming: Incoming,
    address: SocketAddr,
    security: Security,
    access: Access,
    /// The file of known failures.
    notes: Option<PathBuf>,
}

impl Server {
    /// Binds the port. `security` applies only to non-loopback addresses. `notes` is a file of known failures.
    ///
    /// # Errors
    /// When the address cannot be bound or needs certificates, or the notes cannot be read.
    pub async fn open(
        address: SocketAddr,
        security: &Security,
        notes: Option<PathBuf>,
    ) -> Result<Self, Error> {
        // The notes are read again for each page. Read them now to fail early.
        past::notes(notes.as_deref())?;
        let (security, access) = match (Self::require_loopback(address), security) {
            (Ok(()), _) => (Security::Plaintext, Access::by_token()?),
            (Err(_), Security::MutualTls(_)) => (security.clone(), Access::Certificate),
            (Err(error), Security::Plaintext) => return Err(error),
        };
        let (incoming, address) = listen(address, &security).await?;
        Ok(Self { incoming, address, security, access, notes })
    }

    /// Checks that `address` is a loopback address, on which the web UI needs no certificates.
    ///
    /// # Errors
    /// When `address` is not a loopback address.
    #[doc(hidden)]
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
    pub fn serve(self, source: Source, spawner: &Spawner) {
        let Self { mut incoming, address, security, access, notes } = self;
        source.notices.info(format_args!(
            "web UI: {}{}/",
            url(address, &security),
            access.path_prefix()
        ));
        let website = Website::new(source, access.path_prefix(), notes, spawner.drain());
        let router = router(website.clone(), access);
        spawn_server(spawner, "web site", incoming.cutter(), async move {
            let server = security.server().accept_http1(true);
            let result = server
                .serve_with_incoming_shutdown(router, incoming, website.wait_for_shutdown())
                .await;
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
    source: Source,
    notes: Option<PathBuf>,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let tasks = TaskGroup::new();
    Server::open(address, &Security::Plaintext, notes).await?.serve(source, &tasks.spawner());
    let result = work.await;
    if let Err(error) = tasks.shutdown(SHUTDOWN_TIMEOUT).await {
        tracing::warn!(%error, "the web server failed");
    }
    result
}

//! Listening and serving, for the gRPC servers of the coordinator and the aggregator.

use std::io;
use std::net::SocketAddr;

use multibeam_rt::tasks::Spawner;
use multibeam_rt::tls::{Incoming, Security};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use tokio::net::TcpListener;

/// The host name, for display.
pub fn host_name() -> String {
    nix::unistd::gethostname()
        .map_or_else(|_| "localhost".to_owned(), |name| name.to_string_lossy().into_owned())
}

/// The URL of a server in this process, for display.
pub fn server_url(address: SocketAddr, security: &Security) -> String {
    let scheme = if security.credentials().is_some() { "https" } else { "http" };
    if address.ip().is_unspecified() {
        return format!("{scheme}://{}:{}", host_name(), address.port());
    }
    format!("{scheme}://{address}")
}

/// Listens on an address, and also returns the bound address, which differs for port 0.
///
/// # Errors
/// When the address cannot be bound, or requires TLS.
pub async fn listen(
    address: SocketAddr,
    security: &Security,
) -> Result<(Incoming, SocketAddr), Error> {
    security.check_listen(address).or_fail(ErrorKind::Input)?;
    let to_error = |error: io::Error| {
        Error::environment(format!("cannot listen on {address}")).caused_by(error)
    };
    let listener = TcpListener::bind(address).await.map_err(to_error)?;
    let bound = listener.local_addr().map_err(to_error)?;
    Ok((security.incoming(listener), bound))
}

/// Spawns a task that runs a server. `guard` is dropped when the server exits, for example to close its remaining
/// connections.
pub fn spawn_server(
    spawner: &Spawner,
    name: &'static str,
    guard: impl Send + 'static,
    server: impl Future<Output = Result<(), tonic::transport::Error>> + Send + 'static,
) {
    spawner.spawn(name, async move {
        let _guard = guard;
        if let Err(error) = server.await {
            tracing::error!(%error, "the {name}'s server has ended");
        }
    });
}

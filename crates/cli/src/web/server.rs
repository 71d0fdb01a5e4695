//! Starting and stopping the server of the pages.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::Security;

use super::access::Access;
use super::routes::router;
use super::site::Site;
use super::source::Source;
use crate::error::CliError;
use crate::services::lifecycle::{listen, spawn_server, url};
use crate::terminal::say;

/// How long open pages may take to get their last update.
const GRACE: Duration = Duration::from_secs(5);

/// Serves the pages until the tasks of `spawner` end, and prints their address. `security` is for an address that
/// other hosts can reach.
///
/// # Errors
/// When the address cannot be used, or only with certificates.
pub(crate) async fn serve(
    address: SocketAddr,
    source: Source,
    notes: Option<PathBuf>,
    security: &Security,
    spawner: &Spawner,
) -> Result<(), CliError> {
    let (security, access) = match security {
        _ if address.ip().to_canonical().is_loopback() => {
            (&Security::Plaintext, Access::by_token()?)
        }
        Security::MutualTls(_) => (security, Access::Certificate),
        Security::Plaintext => {
            let what = format!("{address} is not a loopback address, so the pages would need TLS");
            return Err(CliError::input(what).hint(
                "use 127.0.0.1 and forward the port with `ssh -L`, or use `multibeam coordinator --web` with certificates",
            ));
        }
    };
    let (mut incoming, address) = listen(address, security).await?;
    let base = access.base();
    say(format_args!("web pages: {}{base}/", url(address, security)));
    let router = router(Site::new(source, base, notes, spawner.clone()), access);
    let cutter = incoming.cutter();
    let server = security.server().accept_http1(true);
    let served = server.serve_with_incoming_shutdown(router, incoming, spawner.drain().requested());
    spawn_server(spawner, "web site", cutter, served);
    Ok(())
}

/// Serves the pages on a loopback address while something else is done.
///
/// # Errors
/// When the address cannot be used; then the work is not begun. Otherwise those of the work.
pub(crate) async fn serve_during<T>(
    address: SocketAddr,
    source: Source,
    notes: Option<PathBuf>,
    work: impl Future<Output = Result<T, CliError>>,
) -> Result<T, CliError> {
    let tasks = TaskGroup::new();
    serve(address, source, notes, &Security::Plaintext, &tasks.spawner()).await?;
    let done = work.await;
    if let Err(error) = tasks.shutdown(GRACE).await {
        tracing::warn!(%error, "the server of the pages has failed");
    }
    done
}

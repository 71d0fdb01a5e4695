//! Start-up and shutdown code that all services share: addresses, health and metrics endpoints, and signals.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use multibeam_files::AtomicFile;
use multibeam_rt::admin::{AdminServer, Readiness, ReadinessLatch};
use multibeam_rt::drain::{ShutdownSignal, Signals, drain};
use multibeam_rt::limits;
use multibeam_rt::metrics::Metrics;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::{Spawner, TaskGroup};
use multibeam_rt::tls::Security;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::write_error;
use multibeam_support::notice::Notices;

pub(crate) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Where a service can be reached.
#[derive(Clone, Debug)]
pub struct Addresses {
    /// The address for gRPC calls. With port 0, the system picks a port.
    pub listen: SocketAddr,
    /// A file that gets the address of `listen` once the service accepts connections.
    pub file: Option<PathBuf>,
    /// The address for `/live`, `/ready`, and `/metrics`.
    pub admin: Option<SocketAddr>,
}

/// Replaces the dual-stack address `[::]` with `0.0.0.0` on a kernel without IPv6.
pub(crate) fn with_ipv4_fallback(address: SocketAddr) -> SocketAddr {
    let lacks_ipv6 =
        address.ip() == Ipv6Addr::UNSPECIFIED && UdpSocket::bind((address.ip(), 0)).is_err();
    if lacks_ipv6 { (Ipv4Addr::UNSPECIFIED, address.port()).into() } else { address }
}

/// Writes the service's address to a file. The write is atomic, because scripts wait for the file to appear.
pub(crate) fn write_address_file(address: SocketAddr, file: Option<&Path>) -> Result<(), Error> {
    let Some(file) = file else { return Ok(()) };
    let write_result = AtomicFile::with_unique_temp(file).write(format!("{address}\n"));
    write_result.map_err(|error| write_error(file, error))
}

/// Reloads certificates when they change, and immediately on SIGHUP. Marks the service unready once its certificate
/// expires, even if its open connections still work.
pub(crate) fn watch_certificates(
    security: &Security,
    spawner: &Spawner,
    metrics: &Metrics,
    readiness: &Readiness,
) {
    if let Some(credentials) = security.credentials() {
        credentials.spawn_reloader(spawner);
        credentials.watch_expiry(spawner, readiness.latch("certificate"), SystemTime::now);
        metrics.register(|registry| credentials.register(registry));
    }
}

/// Marks the service unready while it cannot use the ledger.
pub(crate) fn watch_ledger(aggregators: &Replicas, readiness: &Readiness, spawner: &Spawner) {
    let aggregators = aggregators.clone();
    let latch = readiness.latch("ledger");
    let watch = async move { match aggregators.update_readiness(latch).await {} };
    spawner.spawn_until_drain("ledger watch", watch);
}

/// Serves `/live`, `/ready`, and `/metrics`, if an address is configured.
///
/// # Errors
/// When the address cannot be used.
pub(crate) fn start_admin_server(
    address: Option<SocketAddr>,
    readiness: &Readiness,
    metrics: &Metrics,
) -> Result<Option<AdminServer>, Error> {
    let start = |address| {
        AdminServer::start(with_ipv4_fallback(address), readiness.clone(), metrics.clone())
    };
    address.map(start).transpose().or_fail(ErrorKind::Environment)
}

/// Installs handlers for the signals that shut a service down.
///
/// # Errors
/// When the handlers cannot be installed.
pub fn install_signal_handlers() -> Result<Signals, Error> {
    Signals::new().map_err(|error| Error::environment("cannot wait for signals").caused_by(error))
}

#[derive(Debug)]
pub(crate) enum ShutdownReason {
    /// A signal has asked the service to stop.
    Signal(ShutdownSignal),
    /// The service has failed, or its work is done.
    Finished(Result<(), Error>),
}

impl ShutdownReason {
    /// The service has failed. The error is reported now, before the log lines of the shutdown.
    pub(crate) fn failed(error: &dyn std::error::Error, notices: &Notices) -> Self {
        Self::Finished(Err(
            notices.announce_error(Error::from_error_text(ErrorKind::Environment, error))
        ))
    }
}

/// Shuts a service down: gracefully after a signal, and otherwise on a best-effort basis.
///
/// # Errors
/// When the service has failed, or fails during the shutdown.
pub(crate) async fn shut_down(
    cause: ShutdownReason,
    mut signals: Signals,
    serving: &ReadinessLatch,
    tasks: TaskGroup,
) -> Result<(), Error> {
    match cause {
        ShutdownReason::Signal(signal) => {
            let drained = drain(signal, &mut signals, serving, tasks, limits::DRAIN_GRACE).await;
            drained.map(drop).or_fail(ErrorKind::Environment)
        }
        ShutdownReason::Finished(result) => {
            let _ = tasks.shutdown(limits::DRAIN_GRACE).await;
            result
        }
    }
}

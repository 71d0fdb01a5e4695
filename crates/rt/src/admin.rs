//! The admin endpoints for operators and Kubernetes probes, over plain HTTP/1: `/live`, `/ready`, and `/metrics`.
//!
//! A dedicated thread and runtime serve them, so that they answer even when the service is overloaded or stuck: a probe
//! that times out would only make things worse. The endpoints are read-only and expose no secrets, only component
//! names, numbers, and the version. They may be served beyond loopback, because Kubernetes probes need that.
//!
//! This uses hyper directly, because axum's server limits neither the number of connections nor how long they may stay
//! idle.

mod readiness;
mod server;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::thread::JoinHandle;

use multibeam_text::Hinted;
use tokio::sync::oneshot;

pub use readiness::{Readiness, ReadinessLatch, UnreadyComponent};

use crate::metrics::Metrics;

/// The admin endpoints cannot be served.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum AdminError {
    /// The address cannot be used.
    #[message("cannot serve the admin endpoints on {address}")]
    #[hint("is the port in use?")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// The thread or its runtime cannot be started.
    #[message("cannot start the thread of the admin endpoints")]
    Thread(#[source] io::Error),
}

/// The server of the admin endpoints. Dropping it shuts it down.
#[derive(Debug)]
pub struct AdminServer {
    address: SocketAddr,
    shutdown_tx: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

impl AdminServer {
    /// Serves the endpoints on `address`; with port 0 the system picks one. `readiness` appears among the metrics as
    /// `multibeam_ready`.
    ///
    /// # Errors
    /// The address is in use, or does not belong to this machine.
    pub fn start(
        address: SocketAddr,
        readiness: Readiness,
        metrics: Metrics,
    ) -> Result<Self, AdminError> {
        let bind = |address| {
            let listener = TcpListener::bind(address)?;
            listener.set_nonblocking(true)?;
            let bound = listener.local_addr()?;
            Ok((listener, bound))
        };
        let (listener, bound) =
            bind(address).map_err(|source| AdminError::Bind { address, source })?;
        metrics.register(|registry| registry.register_collector(Box::new(readiness.clone())));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(AdminError::Thread)?;
        let (shutdown_tx, shutdown_rx) = oneshot::channel();
        let handler = server::AdminHandler { readiness, metrics };
        let thread = std::thread::Builder::new()
            .name("admin".to_owned())
            .spawn(move || runtime.block_on(server::serve(listener, handler, shutdown_rx)))
            .map_err(AdminError::Thread)?;
        tracing::info!(address = %bound, "admin endpoints");
        Ok(Self { address: bound, shutdown_tx, thread })
    }

    /// The address that the server listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting connections, lets responses that have started finish (for up to a second), and shuts down. Call
    /// this last, so that Kubernetes probes are still answered while the service drains.
    pub fn shutdown(self) {
        drop(self.shutdown_tx);
        if self.thread.join().is_err() {
            tracing::error!("the thread of the admin endpoints panicked");
        }
    }
}

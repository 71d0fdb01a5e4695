//! Accepts the connections of suite processes.

use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

/// Waits for the next connection.
pub(super) async fn accept_with_retry(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                // Without `TCP_NODELAY`, each exchange waits 40 ms for a delayed acknowledgement.
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "cannot set TCP_NODELAY");
                }
                return stream;
            }
            Err(error) => {
                // Usually there are no file descriptors left. The suite processes keep waiting, so retry.
                tracing::warn!(%error, "cannot accept a connection of a suite process");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

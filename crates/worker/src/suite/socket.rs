//! Accepts the connections of suite processes.

use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt as _};
use multibeam_rt::local_user::require_same_user;
use tokio::net::{TcpListener, TcpStream};

/// The connections of this user. The port is in the process list, so any user of the host can try it.
pub(super) fn own_connections(listener: TcpListener) -> BoxStream<'static, TcpStream> {
    stream::unfold(listener, |listener| async { Some((accept(&listener).await, listener)) }).boxed()
}

async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                if let Err(stranger) = require_same_user(&stream).await {
                    tracing::warn!("a connection to a suite's port is refused, because {stranger}");
                    continue;
                }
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

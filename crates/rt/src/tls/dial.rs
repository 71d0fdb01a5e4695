//! Opens gRPC client channels over mutual TLS.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::ServiceExt;

use super::Credentials;
use crate::endpoints::Dial;
use crate::reverse::Io;
use crate::{limits, transport};

/// A TLS channel to `uri`, whose server must have a certificate for `host`, and must connect within `timeout`. `None`
/// if `uri` or `host` is invalid.
pub(super) fn channel(
    uri: Uri,
    host: &str,
    credentials: Credentials,
    timeout: Duration,
) -> Option<Channel> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    // The connector divides this TCP timeout among the resolved addresses, so that an unresponsive address leaves time
    // for the others. A separate timeout on the endpoint covers the TLS handshake too.
    tcp.set_connect_timeout(Some(timeout));
    channel_over(uri, host, credentials, timeout, move |address| {
        let connecting = tcp.clone().oneshot(address);
        async { Ok(connecting.await.map_err(io::Error::other)?.into_inner()) }
    })
}

impl Credentials {
    /// Makes channels to a server called `host`, over the connections that `open` makes in place of
    /// TCP.
    ///
    /// # Panics
    /// The returned function panics if `host` is not a DNS name.
    pub fn dial_through<S: Io, F: Future<Output = io::Result<S>> + Send + 'static>(
        self,
        host: &'static str,
        open: impl Fn() -> F + Clone + Send + Sync + 'static,
    ) -> Dial {
        Arc::new(move || {
            let uri = format!("https://{host}").parse().ok();
            let open = open.clone();
            let channel = uri.and_then(|uri| {
                channel_over(uri, host, self.clone(), limits::CONNECT_TIMEOUT, move |_| open())
            });
            channel.expect("the host is a DNS name")
        })
    }
}

fn channel_over<S: Io, F: Future<Output = io::Result<S>> + Send + 'static>(
    uri: Uri,
    host: &str,
    credentials: Credentials,
    timeout: Duration,
    open: impl Fn(Uri) -> F + Send + 'static,
) -> Option<Channel> {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let name = ServerName::try_from(bare.to_owned()).ok()?;
    // tonic refuses an `https` address if it does not do the TLS itself. Requests keep the `https` origin.
    let mut parts = uri.clone().into_parts();
    parts.scheme = Some(http::uri::Scheme::HTTP);
    let address = Uri::from_parts(parts).ok()?;
    let connect = tower::service_fn(move |address: Uri| {
        let opening = open(address);
        let name = name.clone();
        // Get the TLS configuration anew for each connection, because the certificate files may have changed.
        let config = Arc::clone(&credentials.current_configs().client);
        async move {
            let stream = TlsConnector::from(config).connect(name, opening.await?).await?;
            if stream.get_ref().1.alpn_protocol() != Some(b"h2") {
                return Err(io::Error::other("the server does not speak HTTP/2"));
            }
            Ok(TokioIo::new(stream))
        }
    });
    let endpoint = transport::configure_endpoint(Endpoint::from(address)).origin(uri);
    Some(endpoint.connect_timeout(timeout).connect_with_connector_lazy(connect))
}

//! Connections to an API server: its URL, the proxy in between, TLS, and HTTP.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::uri::{Authority, Scheme};
use http::{HeaderValue, Request, Response, Uri};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::rt::{Read, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector};
use hyper_util::rt::TokioExecutor;
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, Service, ServiceExt};

use super::tls::TlsError;

/// Sends requests with absolute URLs.
pub(crate) type HttpClient =
    BoxCloneSyncService<Request<Full<Bytes>>, Response<Incoming>, BoxError>;

/// Connection options.
pub(crate) struct ConnectOptions<'a> {
    pub(crate) tls: ClientConfig,
    /// The name in the server's certificate, if it is not the one in the URL.
    pub(crate) server_name: Option<&'a str>,
    pub(crate) proxy: Option<Uri>,
    pub(crate) connect_timeout: Duration,
}

/// An HTTP client whose connections are made with these options.
pub(crate) fn http_client(options: ConnectOptions<'_>) -> Result<HttpClient, TlsError> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    let Some(proxy) = &options.proxy else { return build_client(tcp, &options) };
    let login = url_credentials(proxy);
    let address = without_credentials(proxy);
    match proxy.scheme_str().unwrap_or_default() {
        "socks5" | "socks5h" => {
            let mut socks = SocksV5::new(address, tcp);
            if let Some((user, password)) = login {
                socks = socks.with_auth(user, password);
            }
            build_client(socks, &options)
        }
        // The connection to the proxy follows the same TLS rules as the one to the server, as in Go programs.
        "https" => build_client(tunnel(address, over_tls(tcp, &options)?, login), &options),
        _ => build_client(tunnel(address, tcp, login), &options),
    }
}

fn tunnel<C>(address: Uri, connector: C, login: Option<(String, String)>) -> Tunnel<C> {
    let tunnel = Tunnel::new(address, connector);
    match login.and_then(|(user, password)| basic_auth_header(&user, &password)) {
        Some(header) => tunnel.with_auth(header),
        None => tunnel,
    }
}

fn over_tls<C>(connector: C, options: &ConnectOptions<'_>) -> Result<HttpsConnector<C>, TlsError> {
    let mut builder =
        HttpsConnectorBuilder::new().with_tls_config(options.tls.clone()).https_or_http();
    if let Some(name) = options.server_name {
        let name = ServerName::try_from(name.to_owned())
            .map_err(|_| TlsError::ServerName(name.to_owned()))?;
        builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    Ok(builder.enable_http1().wrap_connector(connector))
}

fn build_client<C>(connector: C, options: &ConnectOptions<'_>) -> Result<HttpClient, TlsError>
where
    C: Service<Uri> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
    C::Error: std::error::Error + Send + Sync + 'static,
{
    let mut connector = TimeoutConnector::new(over_tls(connector, options)?);
    connector.set_connect_timeout(Some(options.connect_timeout));
    let client = Client::builder(TokioExecutor::new()).build(connector);
    Ok(BoxCloneSyncService::new(client.map_err(BoxError::from)))
}

pub(crate) fn basic_auth_header(user: &str, password: &str) -> Option<HeaderValue> {
    let mut header =
        HeaderValue::try_from(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
            .ok()?;
    header.set_sensitive(true);
    Some(header)
}

/// User and password in a URL.
pub(crate) fn url_credentials(url: &Uri) -> Option<(String, String)> {
    let (login, _) = url.authority()?.as_str().rsplit_once('@')?;
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    Some((decode(user), decode(password)))
}

/// A URL without user and password. A SOCKS proxy without a port gets its default port.
pub(crate) fn without_credentials(url: &Uri) -> Uri {
    let mut parts = url.clone().into_parts();
    let socks = url.scheme_str().is_some_and(|scheme| scheme.starts_with("socks5"));
    let plain = url.authority().and_then(|authority| {
        let host = authority.as_str().rsplit('@').next()?;
        let port = if socks && authority.port().is_none() { ":1080" } else { "" };
        Authority::try_from(format!("{host}{port}")).ok()
    });
    parts.authority = plain.or(parts.authority);
    Uri::from_parts(parts).unwrap_or_else(|_| url.clone())
}

/// Parses the `server` of a kubeconfig. As in kubectl, the scheme defaults to `http`.
pub(crate) fn parse_server_url(text: &str) -> Option<Uri> {
    let text = text.trim();
    let with_scheme = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let url: Uri = with_scheme.parse().ok()?;
    let is_http = [Scheme::HTTP, Scheme::HTTPS].iter().any(|scheme| url.scheme() == Some(scheme));
    (is_http && url.host().is_some_and(|host| !host.is_empty())).then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_are_read_as_kubectl_does() {
        for (text, expected) in [
            ("https://a:6443", Some("https://a:6443/")),
            ("https://a/k8s/clusters/c-1", Some("https://a/k8s/clusters/c-1")),
            ("10.0.0.1:8080", Some("http://10.0.0.1:8080/")),
            ("https://[::1]:6443", Some("https://[::1]:6443/")),
            ("ftp://a", None),
            ("https://", None),
            ("a b", None),
        ] {
            assert_eq!(
                parse_server_url(text).map(|url| url.to_string()).as_deref(),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn logins_are_taken_out_of_urls() {
        let url: Uri = "socks5://me:p%40ss@proxy".parse().unwrap();
        assert_eq!(url_credentials(&url), Some(("me".to_owned(), "p@ss".to_owned())));
        assert_eq!(without_credentials(&url).to_string(), "socks5://proxy:1080/");
        let url: Uri = "http://proxy:3128".parse().unwrap();
        assert_eq!((url_credentials(&url), without_credentials(&url)), (None, url.clone()));
    }
}

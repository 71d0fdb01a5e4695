//! Mutual TLS: both sides present a certificate from the same CA. Plain text is possible only on loopback addresses,
//! and only on request.
//!
//! Certificates are renewed by replacing their files: every new connection, in both directions, uses their
//! current content (see [`Credentials`]). That is why TLS is done here and not by tonic, whose settings
//! cannot change once a server or channel exists.

mod accept;
mod credentials;
mod dial;
mod load;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multibeam_text::{Hinted, ShownUrl};
use tokio::net::TcpListener;
use tonic::transport::{Channel, Endpoint, Server, Uri};

pub use accept::{ConnectInfo, Connection, ConnectionCloser, Incoming};
pub use credentials::Credentials;
#[cfg(feature = "otlp")]
pub(crate) use credentials::install_crypto_provider;

use crate::endpoints::Dial;
use crate::identity::{Identity, IdentityError};
use crate::{limits, transport};

/// How a service communicates with others.
#[derive(Clone, Debug)]
pub enum Security {
    /// Both sides present certificates.
    MutualTls(Credentials),
    /// Nothing is encrypted or checked; loopback addresses only.
    Plaintext,
}

/// The three PEM files of a service or user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PemFiles {
    /// The CA certificate.
    pub authority: PathBuf,
    /// The certificate of the service or user; intermediate ones may follow.
    pub certificate: PathBuf,
    /// The key of that certificate.
    pub key: PathBuf,
}

/// TLS cannot be set up.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum TlsError {
    /// A file cannot be read.
    #[message("cannot read {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// A file lacks the expected PEM content.
    #[message("{} contains no {expected} in PEM format", path.display())]
    Pem {
        /// The file.
        path: PathBuf,
        /// What the file should contain.
        expected: &'static str,
    },
    /// The certificate was not issued by the CA, or it is not valid at this time.
    #[message(
        "{path} is not valid under {authority}: {}",
        explain(source),
        path = path.display(),
        authority = authority.display()
    )]
    #[hint("generate a new one with `multibeam pki`")]
    NotValid {
        /// The certificate.
        path: PathBuf,
        /// The CA certificate.
        authority: PathBuf,
        /// The verification error.
        #[source]
        source: webpki::Error,
    },
    /// The certificate does not identify its holder.
    #[message("{} cannot be used", path.display())]
    Identity {
        /// The certificate.
        path: PathBuf,
        /// The cause.
        #[source]
        source: IdentityError,
    },
    /// The key belongs to another certificate.
    #[message(
        "the key {} does not belong to the certificate {certificate}",
        key.display(),
        certificate = certificate.display()
    )]
    KeyMismatch {
        /// The key.
        key: PathBuf,
        /// The certificate.
        certificate: PathBuf,
        /// The TLS library's error.
        #[source]
        source: rustls::Error,
    },
    /// Plain text was requested for an address that is not loopback.
    #[message("{address} is not a loopback address, expected TLS")]
    #[hint("give certificates")]
    PlaintextBeyondLoopback {
        /// The address.
        address: String,
    },
    /// The URL is not valid.
    #[message(
        "`{url}` is not the address of a service, expected something like {scheme}://host:port"
    )]
    BadUrl {
        /// The address.
        url: String,
        /// The expected scheme: `https` with TLS, and `http` without.
        scheme: &'static str,
    },
    /// A file is too large for a certificate or key.
    #[message(
        "{} is larger than {limit} bytes, expected a certificate or key in PEM format",
        path.display()
    )]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// `crate::limits::CERTIFICATE_BYTES`.
        limit: u64,
    },
    /// The new certificate names another holder. A running service cannot change its identity.
    #[message("the certificate is now that of {found}, expected {expected}")]
    #[hint("restart the service to use it")]
    OtherHolder {
        /// The holder of the certificate that the service started with.
        expected: Identity,
        /// The holder of the new certificate.
        found: Identity,
    },
    /// The TLS library refuses the files.
    #[message(
        "cannot set up TLS with {} and {authority}",
        certificate.display(),
        authority = authority.display()
    )]
    Setup {
        /// The certificate.
        certificate: PathBuf,
        /// The CA certificate.
        authority: PathBuf,
        /// The TLS library's error.
        #[source]
        source: rustls::Error,
    },
}

fn explain(error: &webpki::Error) -> String {
    match error {
        webpki::Error::CertExpired { .. } => "it has expired".to_owned(),
        webpki::Error::CertNotValidYet { .. } => {
            "it is not valid yet, check this machine's clock".to_owned()
        }
        // All CAs of `multibeam pki` have the same name, so a certificate from another one fails with an invalid
        // signature, rather than an unknown issuer.
        webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => {
            "a different CA issued it".to_owned()
        }
        other => other.to_string(),
    }
}

impl Security {
    /// Returns a function that makes a new channel to `url` each time, as [`Security::channel`] does.
    ///
    /// # Errors
    /// See [`Security::channel`].
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn dialer(&self, url: &str) -> Result<Dial, TlsError> {
        let _ = self.channel(url)?;
        let this = self.clone();
        let url = url.to_owned();
        Ok(Arc::new(move || this.channel(&url).expect("the same URL was accepted before")))
    }

    /// Whether a server with this security may listen on `address`.
    ///
    /// # Errors
    /// Plain text on an address that other machines can reach.
    pub fn check_listen(&self, address: SocketAddr) -> Result<(), TlsError> {
        match self {
            Self::Plaintext if !address.ip().to_canonical().is_loopback() => {
                Err(TlsError::PlaintextBeyondLoopback { address: address.to_string() })
            }
            Self::MutualTls(_) | Self::Plaintext => Ok(()),
        }
    }

    /// The connections of a server with this security, for `serve_with_incoming_shutdown`.
    pub fn incoming(&self, listener: TcpListener) -> Incoming {
        Incoming::new(listener, self.credentials().cloned())
    }

    /// A tonic server builder, to which the caller adds layers and services. The server must be given the connections
    /// from [`Security::incoming`], because it does no TLS itself. A plain-text server also needs
    /// [`crate::access::RequireRole::accept_plaintext`].
    pub fn server(&self) -> Server {
        transport::server_builder()
    }

    /// The certificates, if there are any.
    pub fn credentials(&self) -> Option<&Credentials> {
        match self {
            Self::MutualTls(credentials) => Some(credentials),
            Self::Plaintext => None,
        }
    }

    /// A channel to `url` that connects when it is first used, and again whenever its connection has ended:
    /// `https://host:port` with TLS, `http://host:port` for a loopback address in plain text.
    ///
    /// # Errors
    /// If `url` has neither form, or would send plain text to another machine.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn channel(&self, url: &str) -> Result<Channel, TlsError> {
        self.channel_with_timeout(url, limits::CONNECT_TIMEOUT)
    }

    /// Like [`Security::channel`], with another time limit for each attempt to connect.
    ///
    /// # Errors
    /// See [`Security::channel`].
    pub fn channel_with_timeout(&self, url: &str, timeout: Duration) -> Result<Channel, TlsError> {
        let scheme = match self {
            Self::MutualTls(_) => "https",
            Self::Plaintext => "http",
        };
        let bad = || TlsError::BadUrl { url: ShownUrl::new(url).to_string(), scheme };
        let uri: Uri = url.parse().map_err(|_| bad())?;
        // Check the scheme explicitly, because tonic would also accept a `unix:` URL. A login or a query would be
        // ignored, and then be printed with the URL.
        if uri.scheme_str() != Some(scheme) || url.contains(['@', '?']) {
            return Err(bad());
        }
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(bad)?.to_owned();
        match self {
            Self::MutualTls(credentials) => {
                dial::channel(uri, &host, credentials.clone(), timeout).ok_or_else(bad)
            }
            Self::Plaintext if is_loopback(&host) => {
                let endpoint = transport::configure_endpoint(Endpoint::from(uri));
                Ok(endpoint.connect_timeout(timeout).connect_lazy())
            }
            Self::Plaintext => Err(TlsError::PlaintextBeyondLoopback { address: host }),
        }
    }
}

fn is_loopback(host: &str) -> bool {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || bare.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn plain_text_stays_on_this_machine() {
        let plain = Security::Plaintext;
        for address in ["127.0.0.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1"] {
            plain.check_listen(address.parse().unwrap()).unwrap();
            plain.channel(&format!("http://{address}")).unwrap();
        }
        plain.channel("http://localhost:1").unwrap();
        for address in ["0.0.0.0:1", "[::]:1", "192.0.2.1:1"] {
            let error = plain.check_listen(address.parse().unwrap()).unwrap_err();
            assert!(error.to_string().contains("hint: give certificates"));
            assert!(plain.channel(&format!("http://{address}")).is_err());
        }
        assert!(matches!(
            plain.channel("http://localhost.example.com:1"),
            Err(TlsError::PlaintextBeyondLoopback { .. })
        ));
        for url in ["https://127.0.0.1:1", "127.0.0.1:1", "", "unix:///x", "http://"] {
            assert!(matches!(plain.channel(url), Err(TlsError::BadUrl { .. })), "{url}");
        }
    }
}

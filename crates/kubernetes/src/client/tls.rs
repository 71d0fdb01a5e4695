//! Configures TLS to an API server as kubectl does: server verification and client certificates.

use std::sync::Arc;

use multibeam_text::Hinted;
use multibeam_trust::TrustListVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, Error, InconsistentKeys, SignatureScheme};
use rustls_native_certs::load_native_certs;

/// Which server certificates are accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerTrust {
    /// Accept the certificates in this PEM bundle, and certificates signed by any of them.
    Authorities(Vec<u8>),
    /// Certificates that this host trusts.
    System,
    /// Any certificate (`insecure-skip-tls-verify`).
    Insecure,
}

/// A client certificate and its private key, both PEM-encoded.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct ClientIdentity {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

/// Why the TLS settings of a kubeconfig cannot be used. No message has the data of a certificate or key.
#[derive(Debug, thiserror::Error, Hinted)]
pub(crate) enum TlsError {
    #[message("the CA data contains no certificate, expected PEM")]
    #[hint(
        "compare `certificate-authority` or `certificate-authority-data` with the cluster's ca.crt"
    )]
    NoAuthority,
    #[message(
        "the kubeconfig names no `certificate-authority`, and this host has no list of trusted CAs"
    )]
    #[hint("add one to the kubeconfig, or set SSL_CERT_FILE")]
    NoSystemAuthorities,
    #[message("the client certificate data contains no certificate, expected PEM")]
    NoCertificate,
    #[message("the client key data contains no private key, expected PEM")]
    NoKey,
    #[message("{}", Self::NoKey)]
    #[hint("it is encrypted; decrypt it with `openssl pkey`")]
    EncryptedKey,
    #[message(
        "the client key has an unsupported type, expected RSA with 2048 bits or more, ECDSA with P-256, P-384, or \
         P-521, or Ed25519"
    )]
    KeyType(#[source] Error),
    #[message("the client certificate and the client key do not match")]
    KeyMismatch,
    #[message("`tls-server-name: {_0}` is not a valid host name")]
    ServerName(String),
    #[error(transparent)]
    #[message("{_0}")]
    Setup(tower::BoxError),
}

/// Builds a TLS configuration that verifies servers according to `trust`, and presents `identity` as the client
/// certificate.
pub(crate) fn client_config(
    trust: &ServerTrust,
    identity: Option<&ClientIdentity>,
) -> Result<ClientConfig, TlsError> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier_for = |authorities: Vec<_>, if_empty| {
        if authorities.is_empty() {
            return Err(if_empty);
        }
        TrustListVerifier::new(authorities, &provider)
            .map_err(|error| TlsError::Setup(error.into()))
    };
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        ServerTrust::Authorities(pem) => {
            Arc::new(verifier_for(certificates(pem), TlsError::NoAuthority)?)
        }
        ServerTrust::System => {
            Arc::new(verifier_for(load_native_certs().certs, TlsError::NoSystemAuthorities)?)
        }
        ServerTrust::Insecure => Arc::new(InsecureVerifier(
            provider.signature_verification_algorithms.supported_schemes(),
        )),
    };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| TlsError::Setup(error.into()))?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    Ok(match identity {
        Some(identity) => {
            let certified = load_certified_key(identity, &provider)?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified)))
        }
        None => builder.with_no_client_auth(),
    })
}

/// The certificates in a PEM text. Anything else in it is ignored, as in Go programs.
fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem).flatten().collect()
}

fn load_certified_key(
    identity: &ClientIdentity,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, TlsError> {
    let chain = certificates(&identity.certificate);
    if chain.is_empty() {
        return Err(TlsError::NoCertificate);
    }
    let key = PrivateKeyDer::from_pem_slice(&identity.key).map_err(|_| {
        let encrypted = String::from_utf8_lossy(&identity.key).contains("ENCRYPTED");
        if encrypted { TlsError::EncryptedKey } else { TlsError::NoKey }
    })?;
    let key = provider.key_provider.load_private_key(key).map_err(TlsError::KeyType)?;
    let certified = CertifiedKey::new(chain, key);
    match certified.keys_match() {
        Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => Err(TlsError::KeyMismatch),
        // Ignore other errors: rustls cannot compare the key with an X.509 v1 certificate, such as `openssl x509 -req`
        // creates.
        _ => Ok(certified),
    }
}

/// Accepts every server certificate, for kubeconfigs with `insecure-skip-tls-verify`.
#[derive(Debug)]
struct InsecureVerifier(Vec<SignatureScheme>);

impl ServerCertVerifier for InsecureVerifier {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}

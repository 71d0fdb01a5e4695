//! Reads a CA certificate, a certificate chain, and a key, checks that they match, and builds the rustls configs.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::ClientConfig;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ServerConfig, WebPkiClientVerifier};
use rustls::{RootCertStore, sign};

use super::{PemFiles, TlsError};
use crate::identity::Identity;
use crate::limits;

/// HTTP/2, the only protocol in use.
const ALPN: &[u8] = b"h2";

/// In seconds since 1970. No certificate can name a later date.
const YEAR_10000: u64 = 253_402_300_800;

/// The content of the three files.
#[derive(PartialEq, Eq)]
pub(super) struct PemContents {
    authority: Vec<u8>,
    chain: Vec<u8>,
    key: Vec<u8>,
}

/// The server and client configs built from the PEM files. On renewal, the configs are replaced as a whole, rather than
/// updated through rustls' certificate resolvers. That drops their session caches, so a peer whose CA is no longer
/// trusted cannot resume an old TLS session.
pub(super) struct TlsConfigs {
    pub(super) contents: PemContents,
    pub(super) server: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
    pub(super) client_verifier: Arc<dyn ClientCertVerifier>,
    /// When the certificate or one of its intermediate CAs expires, in seconds since 1970.
    pub(super) not_after: u64,
}

impl PemContents {
    pub(super) fn read(files: &PemFiles) -> Result<Self, TlsError> {
        Ok(Self {
            authority: read(&files.authority)?,
            chain: read(&files.certificate)?,
            key: read(&files.key)?,
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    let failed = |source| TlsError::Read { path: path.to_owned(), source };
    let limit = limits::CERTIFICATE_BYTES;
    let bytes = File::open(path).and_then(|file| multibeam_files::read_at_most(file, limit));
    bytes.map_err(failed)?.ok_or_else(|| TlsError::TooLarge { path: path.to_owned(), limit })
}

/// Checks the content of the files and makes TLS settings from it.
pub(super) fn load_tls_configs(
    files: &PemFiles,
    contents: PemContents,
) -> Result<(TlsConfigs, Identity), TlsError> {
    let ca_certificates = certificates(&files.authority, &contents.authority)?;
    let chain = certificates(&files.certificate, &contents.chain)?;
    let not_valid = |source| TlsError::NotValid {
        path: files.certificate.clone(),
        authority: files.authority.clone(),
        source,
    };
    let now = UnixTime::now();
    check_chain(&ca_certificates, &chain, now).map_err(not_valid)?;
    let identity = Identity::from_certificate(&chain[0])
        .map_err(|source| TlsError::Identity { path: files.certificate.clone(), source })?;
    let key = check_key(files, &chain, &contents.key)?;
    let not_after = not_after(&ca_certificates, &chain, now);

    let setup_error = |source| TlsError::Setup {
        certificate: files.certificate.clone(),
        authority: files.authority.clone(),
        source,
    };
    let mut roots = RootCertStore::empty();
    for anchor in ca_certificates {
        roots.add(anchor).map_err(setup_error)?;
    }
    let roots = Arc::new(roots);
    let provider = Arc::new(aws_lc_rs::default_provider());
    let client_verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .map_err(|error| setup_error(rustls::Error::General(error.to_string())))?;
    let server = server_config(&client_verifier, &provider, chain.clone(), key.clone_key())
        .map_err(setup_error)?;
    let client = client_config(&roots, &provider, chain, key).map_err(setup_error)?;
    let server = Arc::new(server);
    let client = Arc::new(client);
    Ok((TlsConfigs { contents, server, client, client_verifier, not_after }, identity))
}

fn server_config(
    client_verifier: &Arc<dyn ClientCertVerifier>,
    provider: &Arc<CryptoProvider>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(Arc::clone(client_verifier))
        .with_single_cert(chain, key)?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(config)
}

fn client_config(
    roots: &Arc<RootCertStore>,
    provider: &Arc<CryptoProvider>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, rustls::Error> {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(Arc::clone(roots))
        .with_client_auth_cert(chain, key)?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(config)
}

fn certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    CertificateDer::pem_slice_iter(pem)
        .collect::<Result<Vec<_>, _>>()
        .ok()
        .filter(|parsed| !parsed.is_empty())
        .ok_or_else(|| TlsError::Pem { path: path.to_owned(), expected: "certificate" })
}

fn check_chain(
    ca_certificates: &[CertificateDer<'_>],
    chain: &[CertificateDer<'_>],
    at: UnixTime,
) -> Result<(), webpki::Error> {
    let anchors = ca_certificates
        .iter()
        .map(webpki::anchor_from_trusted_cert)
        .collect::<Result<Vec<_>, _>>()?;
    let (leaf, intermediates) = chain.split_first().ok_or(webpki::Error::BadDer)?;
    // Verify the chain for client authentication, which every certificate needs, because servers also call other
    // services. A server's host names are checked later, by its clients.
    webpki::EndEntityCert::try_from(leaf)?
        .verify_for_usage(
            webpki::ALL_VERIFICATION_ALGS,
            &anchors,
            intermediates,
            at,
            webpki::KeyUsage::client_auth(),
            None,
            None,
        )
        .map(|_| ())
}

/// The last second in which peers accept a chain that is valid `now`. It is found by bisection, because webpki does not
/// reveal dates, and because a chain may have certificates that peers do not need, such as an old intermediate CA.
fn not_after(
    ca_certificates: &[CertificateDer<'_>],
    chain: &[CertificateDer<'_>],
    now: UnixTime,
) -> u64 {
    let is_valid = |seconds| {
        let at = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        check_chain(ca_certificates, chain, at).is_ok()
    };
    let mut valid = now.as_secs();
    let mut expired = YEAR_10000;
    while valid + 1 < expired {
        let middle = valid.midpoint(expired);
        if is_valid(middle) { valid = middle } else { expired = middle }
    }
    valid
}

fn check_key(
    files: &PemFiles,
    chain: &[CertificateDer<'static>],
    pem: &[u8],
) -> Result<PrivateKeyDer<'static>, TlsError> {
    let key = PrivateKeyDer::from_pem_slice(pem)
        .map_err(|_| TlsError::Pem { path: files.key.clone(), expected: "private key" })?;
    let provider = aws_lc_rs::default_provider();
    match sign::CertifiedKey::from_der(chain.to_vec(), key.clone_key(), &provider) {
        Ok(_) => Ok(key),
        Err(source) => Err(TlsError::KeyMismatch {
            key: files.key.clone(),
            certificate: files.certificate.clone(),
            source,
        }),
    }
}

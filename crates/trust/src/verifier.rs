//! A rustls server certificate verifier that follows Go's rules.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{VerifierBuilderError, WebPkiServerVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme, client,
};

use crate::certificate;

/// Trusts the listed certificates, and those that they have signed.
#[derive(Debug)]
pub struct TrustListVerifier {
    trusted: Vec<CertificateDer<'static>>,
    /// `None` if no trusted certificate is usable as a root.
    chain_verifier: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
}

impl TrustListVerifier {
    /// A verifier that trusts these certificates. Those that cannot be read are ignored.
    ///
    /// # Errors
    /// If rustls cannot build a verifier from the certificates.
    pub fn new(
        trusted: Vec<CertificateDer<'static>>,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, VerifierBuilderError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let chain_verifier = if roots.is_empty() {
            None
        } else {
            let builder =
                WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider));
            Some(builder.build()?)
        };
        Ok(Self { trusted, chain_verifier, provider: Arc::clone(provider) })
    }
}

impl ServerCertVerifier for TrustListVerifier {
    fn verify_server_cert(
        &self,
        server_cert: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // Handle a server certificate that is itself in the trust list as Go does, by checking only its name and
        // validity period. WebPKI would reject it if it is a CA certificate.
        if self.trusted.contains(server_cert) {
            client::verify_server_name(&ParsedCertificate::try_from(server_cert)?, name)?;
            certificate::validity(server_cert).ok_or(CertificateError::BadEncoding)?.check(now)?;
            return Ok(ServerCertVerified::assertion());
        }
        match &self.chain_verifier {
            Some(chain_verifier) => {
                chain_verifier.verify_server_cert(server_cert, intermediates, name, ocsp, now)
            }
            None => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        server_cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, server_cert, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        server_cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, server_cert, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

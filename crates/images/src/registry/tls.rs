//! Configures TLS to a registry: trusted CAs and the client certificate.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use multibeam_trust::TrustListVerifier;
use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::access::RegistryAccess;
use crate::error::ImageError;
use crate::files::read_small_file;

/// Trusts the system's CAs, the user's extra ones, and each `*.crt` in the registry's `certs.d` directories. A `*.cert`
/// there, with its `*.key`, is used as the client certificate.
pub(super) fn client_config(
    access: &RegistryAccess,
    host: &str,
) -> Result<ClientConfig, ImageError> {
    let files = cert_files(access, host);
    let with_extension = |extension: &'static str| {
        files.iter().filter(move |file| file.extension().is_some_and(|actual| actual == extension))
    };
    let mut trusted = rustls_native_certs::load_native_certs().certs;
    if let Some(file) = &access.extra_ca {
        trusted.extend(certificates(file)?);
    }
    trusted
        .extend(with_extension("crt").filter_map(|file| ok_or_warn(certificates(file))).flatten());
    let failed = |error: &dyn std::error::Error| {
        ImageError::malformed(format!("the certificates for {host}"), error)
    };
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = TrustListVerifier::new(trusted, &provider).map_err(|error| failed(&error))?;
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| failed(&error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let with_client_cert = with_extension("cert").find_map(|file| {
        let config = read_client_cert_and_key(file).and_then(|(chain, key)| {
            let config = builder.clone().with_client_auth_cert(chain, key);
            config.map_err(|error| ImageError::malformed(file.display(), error))
        });
        ok_or_warn(config)
    });
    Ok(with_client_cert.unwrap_or_else(|| builder.with_no_client_auth()))
}

/// Logs an error as a warning, and continues. An unreadable file in `certs.d` is not fatal: such files are often
/// readable only by root, and the registry may not need them.
fn ok_or_warn<T>(read: Result<T, ImageError>) -> Option<T> {
    read.inspect_err(|error| tracing::warn!("{error}; it is not used")).ok()
}

fn cert_files(access: &RegistryAccess, host: &str) -> Vec<PathBuf> {
    let list = |dir: &PathBuf| {
        let dir = dir.join(host);
        let entries = match fs::read_dir(&dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            entries => ok_or_warn(entries.map_err(ImageError::reading(&dir))),
        };
        let mut files: Vec<PathBuf> =
            entries.into_iter().flatten().flatten().map(|entry| entry.path()).collect();
        files.sort();
        files
    };
    access.certs_dirs.iter().flat_map(list).collect()
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, ImageError> {
    let pem = read_small_file(file).map_err(ImageError::reading(file))?;
    let parsed: Vec<_> = CertificateDer::pem_slice_iter(&pem).flatten().collect();
    if parsed.is_empty() {
        return Err(ImageError::malformed(file.display(), "expected certificates in PEM"));
    }
    Ok(parsed)
}

fn read_client_cert_and_key(
    file: &Path,
) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), ImageError> {
    let path = file.with_extension("key");
    let key =
        PrivateKeyDer::from_pem_slice(&read_small_file(&path).map_err(ImageError::reading(&path))?)
            .map_err(|_| ImageError::malformed(path.display(), "expected a private key in PEM"))?;
    Ok((certificates(file)?, key))
}

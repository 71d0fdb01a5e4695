//! A small certificate authority: enough for mutual TLS between the services of one installation.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use multibeam_text::{Hinted, percent_encode};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType, date_time_ymd,
};

use crate::identity::Identity;
use crate::tls::{Credentials, PemFiles, TlsError};

/// The file name of the CA certificate.
pub const AUTHORITY_CERTIFICATE: &str = "ca.pem";
/// The file name of the CA key.
pub const AUTHORITY_KEY: &str = "ca.key";

/// The validity of a CA that the CLI creates. Ten years, because replacing it means touching every host.
pub const CA_VALIDITY: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
/// The validity of a certificate that the CLI issues. One year is common for such certificates.
pub const CERTIFICATE_VALIDITY: Duration = Duration::from_secs(365 * 24 * 3600);

/// The common name of every generated CA. Different CAs are told apart only by their keys.
const CA_NAME: &str = "multibeam authority";

/// How long before their creation certificates become valid, for machines whose clocks are behind.
const CLOCK_SKEW_ALLOWANCE: Duration = Duration::from_secs(3600);

/// A certificate cannot be generated.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum PkiError {
    /// A file already exists.
    #[message("{} exists and is never overwritten", path.display())]
    #[hint("move it away, or use it")]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// A file cannot be read or written.
    #[message("cannot {action} {}", path.display())]
    Io {
        /// The action that failed.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// Generation failed, for example because of an invalid DNS name or a damaged key.
    #[message("cannot generate the certificate")]
    #[hint("are all host names plain DNS names?")]
    Generate(#[from] rcgen::Error),
    /// The new certificate does not work, so nothing was written.
    #[message("the new certificate does not work")]
    #[hint("ca.pem and ca.key may not belong together")]
    Unusable(#[source] TlsError),
}

/// Creates a CA in `dir` (created if missing), valid for `validity` from now.
///
/// # Errors
/// If there is a CA already, or a file cannot be written.
pub fn make_ca(dir: &Path, validity: Duration) -> Result<(), PkiError> {
    let certificate_path = dir.join(AUTHORITY_CERTIFICATE);
    let key_path = dir.join(AUTHORITY_KEY);
    refuse_existing(&[&certificate_path, &key_path])?;
    fs::create_dir_all(dir).map_err(io_error("create", dir))?;
    let key = KeyPair::generate()?;
    let certificate = ca_params(validity).self_signed(&key)?;
    write_new(&key_path, key.serialize_pem().as_bytes(), 0o600)?;
    write_new(&certificate_path, certificate.pem().as_bytes(), 0o644)
}

/// Issues a certificate for `identity` from the CA in `dir`, valid for `validity` from now, and writes it there as
/// `<role>-<name>.pem` and `.key`. `hosts` are the DNS names and IP addresses at which a server is reached; empty for
/// pure clients.
///
/// # Errors
/// If there is no CA, the files already exist, or a host is not a valid DNS name.
pub fn issue(
    dir: &Path,
    identity: &Identity,
    hosts: &[String],
    validity: Duration,
) -> Result<PemFiles, PkiError> {
    let files = pem_files_for(dir, identity);
    refuse_existing(&[&files.certificate, &files.key])?;
    let ca_key = dir.join(AUTHORITY_KEY);
    let ca_key = fs::read_to_string(&ca_key).map_err(io_error("read", &ca_key))?;
    let ca_key = KeyPair::from_pem(&ca_key)?;
    // Rebuild the CA's parameters instead of parsing its certificate: signing needs only the CA's name and key.
    let issuer = Issuer::new(ca_params(validity), ca_key);

    let key = KeyPair::generate()?;
    let certificate = leaf_params(identity, hosts, validity)?.signed_by(&key, &issuer)?;
    write_new(&files.key, key.serialize_pem().as_bytes(), 0o600)?;
    write_new(&files.certificate, certificate.pem().as_bytes(), 0o644)?;
    if let Err(error) = Credentials::read(&files) {
        for path in [&files.key, &files.certificate] {
            fs::remove_file(path).map_err(io_error("remove", path))?;
        }
        return Err(PkiError::Unusable(error));
    }
    Ok(files)
}

/// The paths of the files that [`issue`] uses for an identity.
pub fn pem_files_for(dir: &Path, identity: &Identity) -> PemFiles {
    let stem = format!("{}-{}", identity.role, percent_encode(&identity.name));
    PemFiles {
        authority: dir.join(AUTHORITY_CERTIFICATE),
        certificate: dir.join(format!("{stem}.pem")),
        key: dir.join(format!("{stem}.key")),
    }
}

fn ca_params(validity: Duration) -> CertificateParams {
    let mut params = params(validity, CA_NAME);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn leaf_params(
    identity: &Identity,
    hosts: &[String],
    validity: Duration,
) -> Result<CertificateParams, PkiError> {
    let mut params = params(validity, &identity.to_string());
    params.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
    let uri = identity.to_uri();
    params.subject_alt_names.push(SanType::URI(uri.try_into()?));
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
    Ok(params)
}

fn params(validity: Duration, common_name: &str) -> CertificateParams {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let epoch = date_time_ymd(1970, 1, 1);
    let mut params = CertificateParams::default();
    params.not_before = epoch + now.saturating_sub(CLOCK_SKEW_ALLOWANCE);
    params.not_after = epoch + (now + validity);
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params
}

fn refuse_existing(paths: &[&Path]) -> Result<(), PkiError> {
    match paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        Some(path) => Err(PkiError::Exists { path: path.to_path_buf() }),
        None => Ok(()),
    }
}

fn write_new(path: &Path, bytes: &[u8], mode: u32) -> Result<(), PkiError> {
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
        file.write_all(bytes)?;
        file.sync_all()
    };
    write().map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => PkiError::Exists { path: path.to_owned() },
        _ => io_error("write", path)(source),
    })
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> PkiError {
    let path = path.to_owned();
    move |source| PkiError::Io { action, path, source }
}

//! Issues and renews the TLS certificates of deployed services. Valid certificates are kept.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::pki::{self, AUTHORITY_CERTIFICATE, AUTHORITY_KEY};
use multibeam_rt::tls::{Credentials, PemFiles};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;

/// A certificate that expires within this time is renewed, well before its expiry would stop the services.
const RENEWAL_WINDOW: Duration = Duration::from_secs(180 * 24 * 3600);

/// Replaces [`RENEWAL_WINDOW`] if the CA's key is not in the directory. Renewing then requires the user to bring the
/// key back, so it is put off for longer.
const URGENT_WINDOW: Duration = Duration::from_secs(30 * 24 * 3600);

/// A CA in a directory, with the certificates that it has issued.
pub(crate) struct DeploymentCa<'a> {
    directory: PathBuf,
    notices: &'a Notices,
    /// The earliest expiry among the certificates in use.
    pub(crate) earliest_expiry: Cell<Timestamp>,
}

impl<'a> DeploymentCa<'a> {
    /// Opens the CA in a directory, or creates one.
    pub(crate) fn open(directory: PathBuf, notices: &'a Notices) -> Result<Self, Error> {
        if !directory.join(AUTHORITY_CERTIFICATE).exists() {
            pki::make_ca(&directory, pki::CA_VALIDITY).or_fail(ErrorKind::Input)?;
            notices.info(format_args!("created a CA in {}", directory.display()));
        }
        Ok(Self { directory, notices, earliest_expiry: Cell::new(Timestamp::MAX) })
    }

    /// Returns the certificate files for a role and name, issuing a certificate unless a valid one exists. `hosts` are
    /// a server's DNS names.
    pub(crate) fn ensure_certificate(
        &self,
        role: Role,
        name: &str,
        hosts: &[String],
    ) -> Result<PemFiles, Error> {
        let identity = Identity { role, name: name.to_owned() };
        let files = pki::pem_files_for(&self.directory, &identity);
        let key = self.directory.join(AUTHORITY_KEY);
        let window = if key.exists() { RENEWAL_WINDOW } else { URGENT_WINDOW };
        let renewal_cutoff = (SystemTime::now() + window).duration_since(UNIX_EPOCH);
        let renewal_cutoff = renewal_cutoff.unwrap_or_default().as_secs();
        let is_valid = |existing: Credentials| {
            *existing.identity() == identity && existing.not_after() > renewal_cutoff
        };
        if Credentials::read(&files).is_ok_and(is_valid) {
            return self.track_expiry(files);
        }
        let certificate_path = files.certificate.display();
        if !key.exists() {
            return Err(Error::input(format!(
                "expected {} to issue {certificate_path}",
                key.display()
            ))
            .hint("put it back while this command runs"));
        }
        let is_renewed = files.certificate.exists();
        self.remove_certificate(role, name)?;
        pki::issue(&self.directory, &identity, hosts, pki::CERTIFICATE_VALIDITY)
            .or_fail(ErrorKind::Input)?;
        if is_renewed {
            self.notices.info(format_args!("renewed {certificate_path}"));
        }
        self.track_expiry(files)
    }

    fn track_expiry(&self, files: PemFiles) -> Result<PemFiles, Error> {
        let not_after = Credentials::read(&files).or_fail(ErrorKind::Input)?.not_after();
        let expiry = Timestamp::from_second(not_after.cast_signed()).unwrap_or(Timestamp::MAX);
        self.earliest_expiry.update(|earliest| earliest.min(expiry));
        Ok(files)
    }

    /// Removes the certificate and key for a role and name.
    pub(crate) fn remove_certificate(&self, role: Role, name: &str) -> Result<(), Error> {
        let files = pki::pem_files_for(&self.directory, &Identity { role, name: name.to_owned() });
        remove_if_exists(&files.certificate).and_then(|()| remove_if_exists(&files.key))
    }
}

fn remove_if_exists(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(multibeam_support::files::write_error(path, error))
        }
        _ => Ok(()),
    }
}

//! The certificates of a service or user: read, checked, and read again when their files change.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{SystemTime, UNIX_EPOCH};

use multibeam_text::format_error_chain;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::signal::unix::{SignalKind, signal};

use super::load::{PemContents, TlsConfigs, load_tls_configs};
use super::{PemFiles, TlsError};
use crate::admin::ReadinessLatch;
use crate::identity::Identity;
use crate::tasks::Spawner;
use crate::{clock, limits};

/// The validated certificates and key of a service or user, for mutual TLS. Cheap to clone; all clones share their
/// state.
///
/// After the files change, new connections use them within `limits::CERTIFICATE_INTERVAL`. If the new files are
/// invalid or do not match each other, the old certificates stay in use, and one error is logged. After a reload, a
/// server also closes the connections of peers that it would no longer accept.
#[derive(Clone)]
pub struct Credentials(Arc<CredentialsInner>);

struct CredentialsInner {
    files: PemFiles,
    identity: Identity,
    /// How many times the files were reloaded. Atomic, because every connection reads it.
    renewals: AtomicU64,
    state: Mutex<State>,
}

struct State {
    current: Arc<TlsConfigs>,
    /// When the files were last checked, on [`clock::now_us`].
    checked_us: u64,
    errors: u64,
    /// The last reload error. The same error is not logged or counted again.
    last_error: Option<String>,
}

/// Installs aws-lc as the process-wide default crypto provider for rustls.
pub(crate) fn install_crypto_provider() {
    // rustls cannot choose a default if dependencies enable two providers. The call fails only if a provider is already
    // installed, which is fine.
    let _ = aws_lc_rs::default_provider().install_default();
}

impl Credentials {
    /// Reads the files and checks that they fit together and are valid. So a mistake is reported at the
    /// start, with the name of the file, and not later in a handshake.
    ///
    /// # Errors
    /// See [`TlsError`].
    pub fn read(files: &PemFiles) -> Result<Self, TlsError> {
        install_crypto_provider();
        let (configs, identity) = load_tls_configs(files, PemContents::read(files)?)?;
        let state = State {
            current: Arc::new(configs),
            checked_us: clock::now_us(),
            errors: 0,
            last_error: None,
        };
        let renewals = AtomicU64::new(0);
        let state = Mutex::new(state);
        Ok(Self(Arc::new(CredentialsInner { files: files.clone(), identity, renewals, state })))
    }

    /// The holder that the certificate names. A renewed certificate cannot change it.
    pub fn identity(&self) -> &Identity {
        &self.0.identity
    }

    /// When the certificate in use or one of its intermediate CAs expires, in seconds since 1970.
    pub fn not_after(&self) -> u64 {
        self.lock().current.not_after
    }

    /// How many times changed files were loaded.
    pub fn renewals(&self) -> u64 {
        self.0.renewals.load(Ordering::Acquire)
    }

    /// Reloads the files now if they have changed. Returns whether new certificates came into use.
    ///
    /// # Errors
    /// If the files do not fit together, or belong to another holder. The old ones stay in use.
    pub fn renew(&self) -> Result<bool, TlsError> {
        let mut state = self.lock();
        let renewed = self.renew_locked(&mut state);
        match &renewed {
            Ok(_) => state.last_error = None,
            Err(error) => {
                let text = format_error_chain(error);
                if state.last_error.as_ref() != Some(&text) {
                    tracing::error!(error = text, "the new certificates are not used");
                    state.errors += 1;
                    state.last_error = Some(text);
                }
            }
        }
        renewed
    }

    /// Spawns a task that checks the files every `limits::CERTIFICATE_INTERVAL` and on SIGHUP. New connections
    /// trigger the same check, but the task makes a bad file show up in logs and metrics even while no connection is
    /// made.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn spawn_reloader(&self, spawner: &Spawner) {
        let this = self.clone();
        spawner.spawn_until_drain("certificates", async move { this.refresh_forever().await });
    }

    /// Keeps the readiness `latch` ready until the certificate in use expires. `now` returns the wall-clock time.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn watch_expiry(
        &self,
        spawner: &Spawner,
        latch: ReadinessLatch,
        now: impl Fn() -> SystemTime + Send + 'static,
    ) {
        let this = self.clone();
        // The certificate was validated when it was loaded.
        latch.set_ready();
        spawner.spawn_until_drain("certificate expiry", async move {
            loop {
                tokio::time::sleep(limits::CERTIFICATE_INTERVAL).await;
                let now = now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
                let path = this.0.files.certificate.display();
                if this.current_configs().not_after < now {
                    latch.set_unready(format!("a certificate in {path} has expired"))
                } else {
                    latch.set_ready()
                }
            }
        });
    }

    async fn refresh_forever(&self) {
        let mut hangup = signal(SignalKind::hangup())
            .inspect_err(|error| tracing::warn!(%error, "SIGHUP will not renew certificates"))
            .ok();
        let mut next_hangup = async || match &mut hangup {
            Some(hangup) => hangup.recv().await.is_some(),
            None => std::future::pending().await,
        };
        loop {
            let _ = tokio::time::timeout(limits::CERTIFICATE_INTERVAL, next_hangup()).await;
            // `renew` logs its errors.
            let _ = self.renew();
        }
    }

    /// Registers `tls_certificate_not_after_timestamp_seconds`, `tls_renewals_total`, and
    /// `tls_renewal_errors_total`.
    pub fn register(&self, registry: &mut Registry) {
        registry.register_collector(Box::new(self.clone()));
    }

    /// The settings for a new connection.
    pub(super) fn current_configs(&self) -> Arc<TlsConfigs> {
        let stale = {
            let interval = u64::try_from(limits::CERTIFICATE_INTERVAL.as_micros());
            let interval = interval.unwrap_or(u64::MAX);
            clock::now_us().saturating_sub(self.lock().checked_us) >= interval
        };
        if stale {
            // `renew` logs its errors.
            let _ = self.renew();
        }
        Arc::clone(&self.lock().current)
    }

    /// Whether a client with this chain would be accepted with the current settings.
    pub(super) fn would_accept(&self, chain: &[CertificateDer<'_>]) -> bool {
        let verifier = Arc::clone(&self.lock().current.client_verifier);
        chain.split_first().is_some_and(|(leaf, intermediates)| {
            verifier.verify_client_cert(leaf, intermediates, UnixTime::now()).is_ok()
        })
    }

    fn renew_locked(&self, state: &mut State) -> Result<bool, TlsError> {
        state.checked_us = clock::now_us();
        // Contents are compared, not times: a file may be replaced twice within one tick of the file system's
        // clock, or by an older one.
        let contents = PemContents::read(&self.0.files)?;
        if contents == state.current.contents {
            return Ok(false);
        }
        let (configs, new_identity) = load_tls_configs(&self.0.files, contents)?;
        if new_identity != self.0.identity {
            return Err(TlsError::OtherHolder {
                expected: self.0.identity.clone(),
                found: new_identity,
            });
        }
        tracing::info!(holder = %new_identity, not_after = configs.not_after, "certificates renewed");
        state.current = Arc::new(configs);
        self.0.renewals.fetch_add(1, Ordering::AcqRel);
        Ok(true)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().expect("nothing that can panic runs under this lock")
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The key stays out of logs.
        f.debug_struct("Credentials").field("identity", &self.0.identity).finish_non_exhaustive()
    }
}

impl Collector for Credentials {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (not_after, errors) = {
            let state = self.lock();
            (state.current.not_after, state.errors)
        };
        ConstGauge::new(not_after as f64).encode(encoder.encode_descriptor(
            "tls_certificate_not_after_timestamp",
            "When the certificate in use or one of its intermediate CAs expires, since 1970",
            Some(&Unit::Seconds),
            MetricType::Gauge,
        )?)?;
        for (name, help, count) in [
            ("tls_renewals", "Renewed certificates that came into use", self.renewals()),
            ("tls_renewal_errors", "Changed certificates that could not be used", errors),
        ] {
            let descriptor = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            ConstCounter::new(count).encode(descriptor)?;
        }
        Ok(())
    }
}

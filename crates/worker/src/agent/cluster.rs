//! The worker's access to the cluster under test: identity, readiness checks, and clean-up after killed
//! processes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use multibeam_kubernetes::cleanup::{CleanupEntry, LeftoverKind, clean_up_with_idle_check};
use multibeam_kubernetes::kubeconfig;
use multibeam_kubernetes::{
    Baseline, CleanupScope, Cluster, ClusterAccess, ClusterError, LockError, Readiness, Server,
    SuiteMark, Timeouts,
};
use multibeam_model::link::{ClusterIdentity, PrepareError};
use multibeam_model::remark::ClusterFinding;
use multibeam_rt::tasks::SpawnBoxed as _;
use multibeam_text::{HintedText, with_hint};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::credentials::CredentialsDirectory;
use super::login::{LoginHistory, SpecFailure};
use super::notify::NoticeSender;

/// How a cluster's readiness is checked.
#[derive(Clone, Copy, Debug)]
pub struct ReadinessCheckConfig {
    /// The time between two checks while the cluster is in use.
    pub interval: Duration,
    /// The timeout of one check.
    pub deadline: Duration,
    /// The number of readiness checks after a failed spec. The failure is blamed on the cluster only if none of these
    /// checks reaches the API server.
    pub looks: u32,
    /// The time between the checks that follow a failed spec.
    pub spacing: Duration,
}

impl Default for ReadinessCheckConfig {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(1),
            deadline: Duration::from_secs(5),
            // Three checks within 15 s: the suite has to cope with shorter outages.
            looks: 3,
            spacing: Duration::from_millis(7500),
        }
    }
}

/// Sets [`ReadinessCheckConfig::spacing`] in milliseconds, to speed up tests.
const SPACING_VARIABLE: &str = "MULTIBEAM_PROBE_SPACING_MS";

impl ReadinessCheckConfig {
    /// The defaults, unless a test overrides the spacing with `MULTIBEAM_PROBE_SPACING_MS`.
    pub fn from_environment() -> Self {
        let spacing = std::env::var(SPACING_VARIABLE).ok().and_then(|text| text.parse().ok());
        let default = Self::default();
        Self { spacing: spacing.map_or(default.spacing, Duration::from_millis), ..default }
    }
}

/// An error in a cluster's kubeconfig or context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidKubeconfig {
    /// True if the error is in the selected context, while the kubeconfig itself can be read.
    pub in_context: bool,
    /// The error message for the user.
    pub message: HintedText,
}

/// Validates a kubeconfig and its context without connecting, and returns the API server that it points to.
///
/// # Errors
/// If the kubeconfig or the context cannot be used.
pub fn check_kubeconfig(
    cluster: &str,
    kubeconfig: &Path,
    context: Option<&str>,
) -> Result<Server, InvalidKubeconfig> {
    let access = ClusterAccess {
        cluster: cluster.to_owned(),
        kubeconfig: Some(kubeconfig.to_owned()),
        context: context.map(str::to_owned),
    };
    kubeconfig::resolve_server(&access).map_err(|error| InvalidKubeconfig {
        in_context: error.is_context_error(),
        message: HintedText::of(&error),
    })
}

/// A failed operation on the cluster.
#[derive(Clone, Debug)]
pub(super) struct ClusterOperationError {
    /// The error message for the user.
    pub(super) message: String,
    /// Whether a retry may succeed.
    pub(super) is_transient: bool,
}

impl From<ClusterError> for ClusterOperationError {
    fn from(error: ClusterError) -> Self {
        Self { message: error.to_string(), is_transient: error.is_transient() }
    }
}

impl From<LockError> for ClusterOperationError {
    fn from(error: LockError) -> Self {
        let is_transient = matches!(&error, LockError::Cluster(error) if error.is_transient());
        Self { message: error.to_string(), is_transient }
    }
}

impl From<ClusterOperationError> for PrepareError {
    /// A failed cluster operation is a problem of the environment, not of the user's input.
    fn from(error: ClusterOperationError) -> Self {
        Self { input: false, message: error.message }
    }
}

#[derive(Debug, Default)]
pub(super) struct CleanupOutcome {
    /// One line per removed object.
    pub(super) removed: Vec<String>,
    /// One line per object that could not be removed.
    pub(super) failed: Vec<String>,
    /// Whether the failures may be due to an API server outage.
    pub(super) hit_outage: bool,
}

/// A cluster outage that may have made a spec fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// The API server does not respond.
    Unreachable,
    /// A login outage, as [`super::login`] defines it.
    CredentialsRejected,
}

/// A connection to the worker's cluster.
#[derive(Debug)]
pub(super) struct ClusterConnection {
    cluster: Cluster,
    kubeconfig: PathBuf,
    readiness_config: ReadinessCheckConfig,
    login: Mutex<LoginHistory>,
    /// The cluster's UID when it was last read.
    uid: Mutex<Option<String>>,
    /// The kubeconfig that the user has given.
    source: Option<PathBuf>,
    readiness_checks: Mutex<JoinSet<()>>,
    /// Changes whenever the credentials of running suite processes become stale.
    credential_changes: watch::Sender<()>,
    _credentials: CredentialsDirectory,
}

impl ClusterConnection {
    /// Reads the user's kubeconfig, and writes a separate kubeconfig for the suite processes. Does not connect to the
    /// cluster yet.
    pub(super) async fn open(
        access: &ClusterAccess,
        readiness_config: ReadinessCheckConfig,
    ) -> Result<Self, PrepareError> {
        let environment_error =
            |message: String| PrepareError { input: false, message: message.clone() };
        let cluster = Cluster::open(access, Timeouts::default())
            .await
            .map_err(|error| environment_error(error.to_string()))?;
        let credentials = CredentialsDirectory::create().map_err(|error| {
            environment_error(with_hint(
                format!("cannot create a temporary directory for the suite's kubeconfig: {error}"),
                "set TMPDIR to a directory that you can write to",
            ))
        })?;
        let kubeconfig = cluster.write_suite_kubeconfig(credentials.path()).await;
        let kubeconfig = kubeconfig.map_err(|error| environment_error(error.to_string()))?;
        Ok(Self {
            cluster,
            kubeconfig,
            readiness_config,
            login: Mutex::default(),
            uid: Mutex::default(),
            source: access.kubeconfig.clone(),
            readiness_checks: Mutex::default(),
            credential_changes: watch::Sender::default(),
            _credentials: credentials,
        })
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub(super) fn name(&self) -> &str {
        self.cluster.name()
    }

    pub(super) fn api_client(&self) -> &Cluster {
        &self.cluster
    }

    pub(super) fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    pub(super) fn readiness_config(&self) -> ReadinessCheckConfig {
        self.readiness_config
    }

    pub(super) async fn identify(&self) -> Result<ClusterIdentity, ClusterOperationError> {
        let (identity, version) = self.cluster.identify_with_version().await.map_err(|error| {
            let is_refusal =
                matches!(error, ClusterError::Unauthorized { .. } | ClusterError::Forbidden { .. });
            let mut error = ClusterOperationError::from(error);
            if is_refusal && let Some(source) = &self.source {
                error.message += &format!("; the kubeconfig is {}", source.display());
            }
            error
        })?;
        let mut last = self.uid.lock().unwrap_or_else(PoisonError::into_inner);
        // The server's URL stands in for a UID that cannot be read. That says nothing against the one that is known.
        let known = if identity.uid == self.cluster.server() { last.take() } else { None };
        let uid = last.insert(known.unwrap_or(identity.uid)).clone();
        Ok(ClusterIdentity { uid, git_version: version.to_string() })
    }

    /// Tells runs the cluster's identity, because it may have been replaced or upgraded. Returns false if that cannot be
    /// read at once.
    pub(super) async fn report_identity(
        &self,
        runs: impl IntoIterator<Item = NoticeSender>,
    ) -> bool {
        let deadline = self.readiness_config.deadline;
        let Ok(Ok(identity)) = tokio::time::timeout(deadline, self.identify()).await else {
            return false;
        };
        for run in runs {
            run.send_finding(self.name(), ClusterFinding::Identity(identity.clone())).await;
        }
        true
    }

    /// Returns a receiver that is notified when the current credentials become stale. Suite processes that use them
    /// must then be restarted.
    pub(super) fn credential_changes(&self) -> watch::Receiver<()> {
        self.credential_changes.subscribe()
    }

    /// Checks the readiness of the cluster once.
    pub(super) async fn check_readiness(&self) -> Readiness {
        let readiness = tokio::select! {
            biased;
            () = self.cluster.wait_until_blocked_on_login() => {
                Readiness::Denied { reason: "The exec plugin waits for a login".to_owned() }
            }
            readiness = self.check_in_background() => readiness,
        };
        let tolerated_outage =
            self.readiness_config.spacing * self.readiness_config.looks.saturating_sub(1);
        // Hold the lock until the change is announced, so that no other check lets a stale process continue first.
        let mut history = self.login_history();
        if history.record_check(
            Instant::now(),
            &readiness,
            self.cluster.credential_replacements(),
            tolerated_outage,
        ) {
            self.credential_changes.send_replace(());
        }
        readiness
    }

    /// Checks readiness in a separate task, so that an exec plugin keeps running if the caller stops waiting.
    async fn check_in_background(&self) -> Readiness {
        let cluster = self.cluster.clone();
        let deadline = self.readiness_config.deadline;
        let (sender, answer) = oneshot::channel();
        {
            let mut checks = self.readiness_checks.lock().unwrap_or_else(PoisonError::into_inner);
            while checks.try_join_next().is_some() {}
            checks.spawn_boxed(async move {
                drop(sender.send(cluster.authenticated_readiness(deadline).await))
            });
        }
        answer.await.expect("the task answers, unless it has panicked")
    }

    fn login_history(&self) -> MutexGuard<'_, LoginHistory> {
        self.login.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Retries `operation` after transient errors, each time the API server recovers, for up to `max_wait`.
    pub(super) async fn retry_through_outage<T, F>(
        &self,
        max_wait: Duration,
        operation: impl Fn() -> F,
    ) -> Result<T, ClusterOperationError>
    where
        F: Future<Output = Result<T, ClusterOperationError>>,
    {
        let deadline = Instant::now() + max_wait;
        loop {
            match operation().await {
                Err(error) if error.is_transient && self.wait_for_recovery(deadline).await => {
                    tracing::info!(cluster = self.name(), "trying again after: {}", error.message);
                }
                result => return result,
            }
        }
    }

    /// Waits until the API server is usable again. Returns false if the deadline passes first.
    pub(super) async fn wait_for_recovery(&self, deadline: Instant) -> bool {
        let recovered = async {
            // Wait first: the server may have only just started to fail, or may pass checks before it serves other
            // requests.
            tokio::time::sleep(self.readiness_config.interval).await;
            while self.outage_reason().await.is_some() {
                tokio::time::sleep(self.readiness_config.interval).await;
            }
        };
        tokio::time::timeout_at(deadline, recovered).await.is_ok()
    }

    /// Why the API server is unusable now, or `None` if it is usable. Rejected credentials also give `None`: a starting
    /// run waits for an outage to end, but does not wait for the user to log in.
    pub(super) async fn outage_reason(&self) -> Option<String> {
        match self.check_readiness().await {
            Readiness::Denied { .. } => None,
            readiness => self.describe_unreadiness(readiness),
        }
    }

    /// Records that the run knows about the result of a check.
    pub(super) fn record_announcement(&self, readiness: &Readiness) {
        self.login_history().record_announcement(Instant::now(), readiness);
    }

    /// Why the API server cannot be used, wrong credentials included. `None` if it can.
    pub(super) fn describe_unreadiness(&self, readiness: Readiness) -> Option<String> {
        match readiness {
            Readiness::Ready => None,
            Readiness::NotReady { status, failing } => {
                Some(format!("/readyz answers {status} ({})", failing.join(", ")))
            }
            Readiness::Denied { reason } => {
                let advice = self.cluster.login_advice();
                Some(format!("specs wait until you {advice}. {reason}"))
            }
            Readiness::Unreachable { reason } => Some(reason),
        }
    }

    /// Waits until the API server can be used.
    pub(super) async fn wait_until_ready(&self) {
        while self.check_readiness().await != Readiness::Ready {
            tokio::time::sleep(self.readiness_config.interval).await;
        }
    }

    /// The outage that may explain the failure of a spec: either a login outage, or several checks in a row find no API
    /// server at all.
    pub(super) async fn outage_during(&self, failure: &SpecFailure) -> Option<Outage> {
        let had_login_outage = || self.login_history().excuses(failure);
        for check_index in 0..self.readiness_config.looks {
            if check_index > 0 {
                tokio::time::sleep(self.readiness_config.spacing).await;
            }
            let mut readiness = self.check_readiness().await;
            // A spec may have started kubectl, which needs the exec plugin even if the worker's token is still valid.
            if readiness == Readiness::Ready && !had_login_outage() {
                if self.login_history().may_check_plugin(Instant::now(), failure) {
                    self.cluster.request_fresh_credentials();
                }
                // This also waits for the plugin if another failure has started it.
                readiness = self.check_readiness().await;
            }
            let deadline = Instant::now() + ANNOUNCEMENT_TIMEOUT;
            while matches!(readiness, Readiness::Denied { .. })
                && !had_login_outage()
                && Instant::now() < deadline
            {
                tokio::time::sleep(self.readiness_config.interval).await;
                readiness = self.check_readiness().await;
            }
            if had_login_outage() {
                return Some(Outage::CredentialsRejected);
            } else if !matches!(readiness, Readiness::Unreachable { .. }) {
                return None;
            }
        }
        Some(Outage::Unreachable)
    }

    /// Deletes the resources left behind by dead processes. A mark is the id with which a process tags the objects that
    /// it creates. `shared_marks` are the dead processes whose suite is still running in this cluster: their suite-wide
    /// set-up is kept.
    ///
    /// `is_cluster_idle` says whether the cluster has no running suite process at the time of the call. `is_still_idle`
    /// is awaited later, to confirm that no spec has started in the meantime.
    pub(super) async fn delete_leftovers(
        &self,
        baseline: &Baseline,
        dead_marks: BTreeSet<SuiteMark>,
        shared_marks: BTreeSet<SuiteMark>,
        is_cluster_idle: bool,
        is_still_idle: impl Future<Output = bool>,
    ) -> CleanupOutcome {
        let scope = CleanupScope {
            dead: dead_marks,
            shared: shared_marks,
            alone: is_cluster_idle,
            ..CleanupScope::default()
        };
        let cleaned = clean_up_with_idle_check(
            &self.cluster,
            baseline,
            &scope,
            CLEAN_UP_TIMEOUT,
            is_still_idle,
        );
        let report = match cleaned.await {
            Ok(report) => report,
            Err(error) => {
                let failed = vec![format!("could not clean up: {error}")];
                let hit_outage = error.is_transient();
                return CleanupOutcome { failed, hit_outage, ..CleanupOutcome::default() };
            }
        };
        let removed =
            report.removed.iter().map(|entry| format!("removed {}", describe_entry(entry)));
        let failed =
            report.failed.iter().map(|entry| format!("could not remove {}", describe_entry(entry)));
        for entry in &report.kept {
            tracing::warn!(cluster = self.name(), "left in the cluster: {}", describe_entry(entry));
        }
        CleanupOutcome {
            removed: removed.collect(),
            failed: failed.collect(),
            hit_outage: report.is_cut_short,
        }
    }
}

fn describe_entry(entry: &CleanupEntry) -> String {
    match entry.kind {
        // The entry's name already includes its kind.
        LeftoverKind::Other => format!("{}: {}", entry.name, entry.why),
        kind => format!("{kind} {}: {}", entry.name, entry.why),
    }
}

/// How long a failed spec waits for the worker's regular check to announce a refusal. That usually takes a second.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a clean-up waits for namespaces to be deleted.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a clean-up may wait for the API server in order to retry. The scheduler waits for 300 s in total.
pub(super) const CLEAN_UP_RETRY_WINDOW: Duration = Duration::from_secs(180);

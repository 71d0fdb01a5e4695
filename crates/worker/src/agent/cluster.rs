//! The worker's access to the cluster under test: its identity, whether it answers, the run lock, and the
//! clean-up after killed processes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use multibeam_kubernetes::cleanup::{Entry, Kind, clean_up_checked};
use multibeam_kubernetes::kubeconfig;
use multibeam_kubernetes::{
    Access, Baseline, Cluster, ClusterError, LockError, LockSettings, Member, Policy, Readiness,
    RunLock, Scope, Server, SuiteMark, Timeouts,
};
use multibeam_model::link::{ClusterIdentity, PrepareError};
use multibeam_model::{RunId, cleanup};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::credentials::CredentialsDirectory;
use super::login::LoginHistory;

/// How a cluster's readiness is checked.
#[derive(Clone, Copy, Debug)]
pub struct Probing {
    /// The time between two checks while the cluster is in use.
    pub interval: Duration,
    /// How long one answer may take.
    pub deadline: Duration,
    /// A failed spec is blamed on the cluster only if this many checks in a row found no API server.
    pub looks: u32,
    /// The time between those checks.
    pub spacing: Duration,
}

impl Default for Probing {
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

/// Sets [`Probing::spacing`] in milliseconds, for tests that cannot wait for that long.
const SPACING_VARIABLE: &str = "MULTIBEAM_PROBE_SPACING_MS";

impl Probing {
    /// The default, unless a test has set something else.
    #[must_use]
    pub fn from_environment() -> Self {
        let spacing = std::env::var(SPACING_VARIABLE).ok().and_then(|text| text.parse().ok());
        let default = Self::default();
        Self { spacing: spacing.map_or(default.spacing, Duration::from_millis), ..default }
    }
}

/// A mistake in the configuration of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessMistake {
    /// Whether the kubeconfig can be read, but the context is wrong.
    pub in_context: bool,
    /// What is wrong, for the user.
    pub message: String,
}

/// Checks a kubeconfig and its context without connecting to anything, and returns where it leads.
///
/// # Errors
/// What is wrong with it.
pub fn check_kubeconfig(
    cluster: &str,
    kubeconfig: &Path,
    context: Option<&str>,
) -> Result<Server, AccessMistake> {
    let access = Access {
        cluster: cluster.to_owned(),
        kubeconfig: Some(kubeconfig.to_owned()),
        context: context.map(str::to_owned),
    };
    kubeconfig::check(&access).map_err(|error| AccessMistake {
        in_context: error.is_of_context(),
        message: error.to_string(),
    })
}

/// Why something cannot be done with the cluster.
#[derive(Clone, Debug)]
pub(super) struct Trouble {
    /// What is wrong, for the user.
    pub(super) message: String,
    /// Whether the trouble may pass by itself.
    pub(super) is_transient: bool,
}

impl From<ClusterError> for Trouble {
    fn from(error: ClusterError) -> Self {
        Self { message: error.to_string(), is_transient: error.is_transient() }
    }
}

impl From<LockError> for Trouble {
    fn from(error: LockError) -> Self {
        let is_transient = matches!(&error, LockError::Cluster(error) if error.is_transient());
        Self { message: error.to_string(), is_transient }
    }
}

impl From<Trouble> for PrepareError {
    fn from(trouble: Trouble) -> Self {
        Self { input: false, message: trouble.message }
    }
}

/// What a clean-up did.
#[derive(Debug, Default)]
pub(super) struct Cleaned {
    /// A line for each thing that the clean-up removed.
    pub(super) removed: Vec<String>,
    /// A line for each thing that it could not remove.
    pub(super) failed: Vec<String>,
    /// Whether that may be because the API server was away.
    pub(super) is_cut_short: bool,
}

/// Why a cluster cannot have run a spec properly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// Its API server does not answer.
    Unreachable,
    /// It has refused the credentials.
    Login,
}

/// A connection to the worker's cluster.
#[derive(Debug)]
pub(super) struct ClusterLink {
    cluster: Cluster,
    kubeconfig: PathBuf,
    probing: Probing,
    login: Mutex<LoginHistory>,
    requests: Mutex<JoinSet<()>>,
    /// Changes whenever the credentials that suite processes have got are out of date.
    replacements: watch::Sender<()>,
    _credentials: CredentialsDirectory,
}

impl ClusterLink {
    /// Reads the kubeconfig, and writes the one for the suite processes. Does not connect to the cluster yet.
    pub(super) async fn open(access: &Access, probing: Probing) -> Result<Self, PrepareError> {
        let environment = |message: String| PrepareError { input: false, message: message.clone() };
        let cluster = Cluster::open(access, Timeouts::default())
            .await
            .map_err(|error| environment(error.to_string()))?;
        let credentials = CredentialsDirectory::create().map_err(|error| {
            environment(format!(
                "cannot create a temporary directory for the suite's kubeconfig: {error} (hint: set TMPDIR \
                 to a directory that you can write to)"
            ))
        })?;
        let kubeconfig = cluster.share(credentials.path()).await;
        let kubeconfig = kubeconfig.map_err(|error| environment(error.to_string()))?;
        let (login, requests, replacements) = Default::default();
        Ok(Self {
            cluster,
            kubeconfig,
            probing,
            login,
            requests,
            replacements,
            _credentials: credentials,
        })
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub(super) fn name(&self) -> &str {
        self.cluster.name()
    }

    pub(super) fn api(&self) -> &Cluster {
        &self.cluster
    }

    pub(super) fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    pub(super) fn probing(&self) -> Probing {
        self.probing
    }

    pub(super) async fn identify(&self) -> Result<ClusterIdentity, Trouble> {
        let (identity, version) = self.cluster.identify_with_version().await?;
        Ok(ClusterIdentity { uid: identity.uid, git_version: version.to_string() })
    }

    /// Changes when a suite process that starts now has to be restarted with new credentials.
    pub(super) fn replacements(&self) -> watch::Receiver<()> {
        self.replacements.subscribe()
    }

    /// Checks the readiness of the cluster once.
    async fn check(&self) -> Readiness {
        let readiness = tokio::select! {
            biased;
            () = self.cluster.awaits_login() => {
                Readiness::Denied { reason: "The exec plugin waits for a login".to_owned() }
            }
            readiness = self.ask_in_background() => readiness,
        };
        let short = self.probing.spacing * self.probing.looks.saturating_sub(1);
        if self.login().note(Instant::now(), &readiness, self.cluster.login(), short) {
            self.replacements.send_replace(());
        }
        readiness
    }

    /// Asks for the readiness in a task of its own, so that an exec plugin goes on if the caller stops waiting.
    async fn ask_in_background(&self) -> Readiness {
        let (cluster, deadline) = (self.cluster.clone(), self.probing.deadline);
        let (sender, answer) = oneshot::channel();
        {
            let mut requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
            while requests.try_join_next().is_some() {}
            requests
                .spawn(async move { drop(sender.send(cluster.ready_for_user(deadline).await)) });
        }
        answer.await.expect("the task answers, unless it has panicked")
    }

    fn login(&self) -> MutexGuard<'_, LoginHistory> {
        self.login.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tries something again whenever the API server is back, for as long as a run waits for its cluster.
    pub(super) async fn persist<T, F>(
        &self,
        at_most: Duration,
        act: impl Fn() -> F,
    ) -> Result<T, Trouble>
    where
        F: Future<Output = Result<T, Trouble>>,
    {
        let until = Instant::now() + at_most;
        loop {
            match act().await {
                Err(trouble) if trouble.is_transient && self.comes_back(until).await => {
                    tracing::info!(
                        cluster = self.name(),
                        "trying again after: {}",
                        trouble.message
                    );
                }
                result => return result,
            }
        }
    }

    /// Waits until the API server can be used again. Returns false if it cannot at that time.
    pub(super) async fn comes_back(&self, until: Instant) -> bool {
        let back = async {
            // Not at once: it may have only begun to fail, or answer checks before everything else.
            tokio::time::sleep(self.probing.interval).await;
            while self.trouble().await.is_some() {
                tokio::time::sleep(self.probing.interval).await;
            }
        };
        tokio::time::timeout_at(until, back).await.is_ok()
    }

    /// Why the API server cannot be used at the moment. `None` if it can, or if the credentials are wrong: a run
    /// does not begin by waiting for a login.
    pub(super) async fn trouble(&self) -> Option<String> {
        match self.check().await {
            Readiness::Denied { .. } => None,
            readiness => self.describe(readiness),
        }
    }

    /// Why the API server cannot be used now, wrong credentials included. `None` if it can.
    pub(super) async fn why_unready(&self) -> Option<String> {
        self.describe(self.check().await)
    }

    fn describe(&self, readiness: Readiness) -> Option<String> {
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
    pub(super) async fn answers(&self) {
        while self.why_unready().await.is_some() {
            tokio::time::sleep(self.probing.interval).await;
        }
    }

    /// The outage that may explain the failure of a spec. Either the credentials were refused `since` its process last
    /// used them, or several checks in a row find no API server at all.
    pub(super) async fn outage(&self, since: Instant) -> Option<Outage> {
        for look in 0..self.probing.looks {
            if look > 0 {
                tokio::time::sleep(self.probing.spacing).await;
            }
            let readiness = self.check().await;
            if self.login().was_refused_since(since) {
                return Some(Outage::Login);
            } else if !matches!(readiness, Readiness::Unreachable { .. }) {
                return None;
            }
        }
        Some(Outage::Unreachable)
    }

    /// Takes the run lock. The error names the holder.
    pub(super) async fn lock(
        &self,
        run: &RunId,
        host: &str,
        worker: &str,
    ) -> Result<RunLock, LockError> {
        let me = Member { run: run.0.clone(), host: host.to_owned(), worker: worker.to_owned() };
        RunLock::acquire(&self.cluster, LockSettings::default(), me, Policy::Fail, |_| {}).await
    }

    /// Removes what dead processes have left, except for what others may still need. `alone` says that no
    /// suite process is running in the cluster, and `still_alone` that no spec has begun since.
    pub(super) async fn clean(
        &self,
        baseline: &Baseline,
        dead: BTreeSet<SuiteMark>,
        shared: BTreeSet<SuiteMark>,
        alone: bool,
        still_alone: impl Future<Output = bool>,
    ) -> Cleaned {
        let scope = Scope { dead, shared, alone, ..Scope::default() };
        let cleaned =
            clean_up_checked(&self.cluster, baseline, &scope, CLEAN_UP_TIMEOUT, still_alone);
        let report = match cleaned.await {
            Ok(report) => report,
            Err(error) => {
                let failed = vec![cleanup::not_begun(&error)];
                let is_cut_short = error.is_transient();
                return Cleaned { failed, is_cut_short, ..Cleaned::default() };
            }
        };
        let removed = report.removed.iter().map(|entry| cleanup::removed(&line(entry)));
        let failed = report.failed.iter().map(|entry| cleanup::not_removed(&line(entry)));
        for entry in &report.kept {
            tracing::warn!(cluster = self.name(), "left in the cluster: {}", line(entry));
        }
        Cleaned {
            removed: removed.collect(),
            failed: failed.collect(),
            is_cut_short: report.is_cut_short,
        }
    }
}

/// Describes one object.
fn line(entry: &Entry) -> String {
    match entry.kind {
        // Its name includes the kind.
        Kind::Other => format!("{}: {}", entry.name, entry.why),
        kind => format!("{kind} {}: {}", entry.name, entry.why),
    }
}

/// How long a clean-up waits until namespaces are gone.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a clean-up may wait for the API server before it begins again. The scheduler waits for 300 s
/// altogether.
pub(super) const CLEAN_UP_AGAIN: Duration = Duration::from_secs(180);

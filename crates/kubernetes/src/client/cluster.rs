//! A cluster under test: its identity, and whether it can be used.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use http::Request;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt};
use multibeam_text::release::MinorRelease;
use multibeam_text::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::connection::Connection;
use super::error::ClusterError;
use super::kubeconfig::ClusterAccess;
use super::login::CredentialReplacements;
use super::retry::RetryBudget;
use super::session::Timeouts;

/// How often to check whether a newly started cluster has created kube-system yet.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A connection to a cluster under test. Cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) connection: Arc<Connection>,
    /// For whom objects are created. `None` outside of runs.
    pub(crate) creator: Option<Arc<Creator>>,
}

/// The part of a run that creates objects in a cluster. They carry both names.
#[derive(Debug)]
pub(crate) struct Creator {
    pub(crate) run: String,
    /// A name that stays the same after a restart.
    pub(crate) worker: String,
}

/// The UID, version, and platform of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The UID of the namespace kube-system, or the server URL if a policy denies reading that namespace. The UID does
    /// not depend on the cluster's address, so it reveals when two configured clusters are the same.
    pub uid: String,
    /// The version reported by `/version`, such as `v1.36.2`.
    pub git_version: String,
    /// Operating system and architecture of the API server, such as `linux/amd64`.
    pub platform: String,
}

impl Identity {
    /// The major and minor version, or `None` if `git_version` cannot be parsed.
    pub fn major_minor(&self) -> Option<(u32, u32)> {
        MinorRelease::parse(&self.git_version)
            .map(|version| (version.major.into(), version.minor.into()))
    }
}

/// The response of `/version`. The client library's type lacks the emulated version.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct VersionInfo {
    git_version: String,
    platform: String,
    emulation_major: String,
    emulation_minor: String,
}

impl VersionInfo {
    pub(crate) fn version(&self) -> ClusterVersion {
        let emulated =
            MinorRelease::parse(&format!("{}.{}", self.emulation_major, self.emulation_minor));
        ClusterVersion::new(&self.git_version, emulated)
    }
}

/// Whether an API server can serve a suite now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// The server says that it is ready.
    Ready,
    /// The server answers, and says that it is not ready.
    NotReady {
        /// HTTP status of `/readyz`.
        status: u16,
        /// The checks that fail, such as `etcd`. Empty if the response names none.
        failing: Vec<String>,
    },
    /// The server answers, but does not accept the credentials. Retrying does not help.
    Denied {
        /// A human-readable reason, with advice.
        reason: String,
    },
    /// The server does not answer.
    Unreachable {
        /// A human-readable reason.
        reason: String,
    },
}

impl Cluster {
    /// Reads the kubeconfig, connects, and checks that an API server answers and accepts the credentials.
    ///
    /// # Errors
    /// All errors about kubeconfigs, credentials, and unreachable servers. [`ClusterError::is_transient`]
    /// tells whether to try again.
    pub async fn connect(access: &ClusterAccess, timeouts: Timeouts) -> Result<Self, ClusterError> {
        let cluster = Self::open(access, timeouts).await?;
        cluster.identify().await?;
        Ok(cluster)
    }

    /// Like [`Cluster::connect`], but does not contact the API server yet: for a cluster that may still be
    /// starting. It does run the exec plugin, if there is one.
    ///
    /// # Errors
    /// If the kubeconfig or its credentials cannot be used.
    pub async fn open(access: &ClusterAccess, timeouts: Timeouts) -> Result<Self, ClusterError> {
        let connection = Connection::open(access, timeouts).await?;
        Ok(Self { connection: Arc::new(connection), creator: None })
    }

    /// The same connection, for a worker of a run. What it creates can be [swept](crate::sweep) later.
    pub fn for_worker(&self, run: &str, worker: &str) -> Self {
        let creator = Creator { run: run.to_owned(), worker: worker.to_owned() };
        Self { creator: Some(Arc::new(creator)), ..self.clone() }
    }

    /// The cluster's name in the run file.
    pub fn name(&self) -> &str {
        &self.connection.info.cluster
    }

    /// The API server's URL.
    pub fn server(&self) -> &str {
        &self.connection.info.server
    }

    /// Reads the identity of the cluster.
    ///
    /// # Errors
    /// If the cluster cannot be reached, refuses the request, or is not a Kubernetes cluster.
    pub async fn identify(&self) -> Result<Identity, ClusterError> {
        Ok(self.identify_with_version().await?.0)
    }

    /// Like [`Self::identify`], but also returns the parsed version.
    ///
    /// # Errors
    /// As for [`Self::identify`].
    pub async fn identify_with_version(&self) -> Result<(Identity, ClusterVersion), ClusterError> {
        let namespaces: Api<Namespace> = Api::all(self.connection.client(RetryBudget::Full));
        let not_kubernetes = |detail: &str| self.connection.info.not_kubernetes_error(detail);
        let info = self.version_info(RetryBudget::Full).await?;
        if info.git_version.is_empty() {
            return Err(not_kubernetes("/version has no gitVersion"));
        }
        let version = info.version();
        let identity =
            |uid| Identity { uid, git_version: info.git_version, platform: info.platform };
        let deadline = Instant::now() + self.connection.timeouts.request;
        let kube_system = loop {
            let request = namespaces.get("kube-system");
            match self
                .connection
                .with_error_context("read the namespace kube-system", request)
                .await
            {
                // The server of a new cluster answers a moment before it has created its namespaces.
                Err(error) if error.is_not_found() && Instant::now() < deadline => {
                    sleep(POLL_INTERVAL).await
                }
                Err(error) if error.is_not_found() => {
                    return Err(not_kubernetes("it has no namespace kube-system"));
                }
                // The suite does not need to read kube-system, so fall back to the server URL as the cluster's UID.
                Err(error) if error.is_denied_by_policy() => {
                    return Ok((identity(self.server().to_owned()), version));
                }
                other => break other?,
            }
        };
        let uid = kube_system
            .uid()
            .filter(|uid| !uid.is_empty())
            .ok_or_else(|| not_kubernetes("kube-system has no UID"))?;
        Ok((identity(uid), version))
    }

    /// Reads the version of the cluster.
    ///
    /// # Errors
    /// As for [`Self::identify`].
    pub async fn version(&self) -> Result<ClusterVersion, ClusterError> {
        Ok(self.version_info(RetryBudget::Full).await?.version())
    }

    /// Asks once for the version of the cluster, as its server writes it.
    ///
    /// # Errors
    /// As for [`Self::identify`].
    pub async fn git_version(&self) -> Result<String, ClusterError> {
        Ok(self.version_info(RetryBudget::None).await?.git_version)
    }

    pub(crate) async fn version_info(
        &self,
        retry_budget: RetryBudget,
    ) -> Result<VersionInfo, ClusterError> {
        let client = self.connection.client(retry_budget);
        let request = Request::get("/version").body(Vec::new());
        let read = async { client.request(request.map_err(kube::Error::HttpError)?).await };
        self.connection.with_error_context("read /version", read).await
    }

    /// Writes a kubeconfig for the suite's processes into `dir`, which must exist. It has mode 0600, absolute
    /// paths, and only the chosen context. The file is updated whenever the credentials are renewed.
    ///
    /// # Errors
    /// If it cannot be written.
    pub async fn write_suite_kubeconfig(&self, dir: &Path) -> Result<PathBuf, ClusterError> {
        self.connection.sessions.write_suite_kubeconfig(dir).await
    }

    /// The tokens, passwords, and keys of the kubeconfig, including recently renewed ones.
    pub fn secrets(&self) -> Vec<String> {
        self.connection.sessions.secrets()
    }

    /// The history of when the credentials were replaced by new ones.
    pub fn credential_replacements(&self) -> CredentialReplacements {
        self.connection.sessions.credential_replacements()
    }

    /// Completes once the exec plugin is blocked on an interactive login, which also blocks all requests.
    pub async fn wait_until_blocked_on_login(&self) {
        // `wait_for` fails only if the channel's sender is dropped, and `self` keeps the sender alive.
        let _ = self.connection.info.awaits_login.subscribe().wait_for(|awaits| *awaits).await;
    }

    /// Advice for the user if the cluster rejects the credentials.
    pub fn login_advice(&self) -> String {
        self.connection.sessions.login_advice().unwrap_or_else(|| "log in again".to_owned())
    }

    /// Requests `/readyz`, and waits at most `deadline` for the response. Credential renewal is exempt from the
    /// deadline, because an interrupted exec plugin returns no credentials.
    pub async fn check_readiness(&self, deadline: Duration) -> Readiness {
        match self.probe("/readyz", deadline).await {
            // Some clusters restrict access to `/readyz`. Fall back to `/version`.
            Ok(Readiness::NotReady { status: 403 | 404, .. }) => {
                self.probe("/version", deadline).await.unwrap_or_else(readiness_from_error)
            }
            Ok(readiness) => readiness,
            Err(error) => readiness_from_error(error),
        }
    }

    /// Like [`Self::check_readiness`], but also sends a request that needs authentication, because a proxy may allow anonymous
    /// health checks.
    pub async fn authenticated_readiness(&self, deadline: Duration) -> Readiness {
        let readiness = self.check_readiness(deadline).await;
        if !matches!(
            readiness,
            Readiness::Ready | Readiness::NotReady { status: 300..400 | 403, .. }
        ) {
            return readiness;
        }
        match self.probe("/api", deadline).await.unwrap_or_else(readiness_from_error) {
            denied @ Readiness::Denied { .. } => denied,
            // That request may have renewed the credentials.
            Readiness::Ready if readiness != Readiness::Ready => {
                self.check_readiness(deadline).await
            }
            _ => readiness,
        }
    }

    /// Makes the next request ask the exec plugin, if there is one, for credentials although the present ones have not
    /// expired. If the plugin fails, all requests fail until it works again.
    pub fn request_fresh_credentials(&self) {
        self.connection.sessions.request_plugin_check();
    }

    async fn probe(&self, path: &str, deadline: Duration) -> Result<Readiness, ClusterError> {
        let response = self.connection.get_with_timeout(path, RetryBudget::None, deadline).await?;
        Ok(match response.status {
            200..300 => Readiness::Ready,
            status if self.connection.sessions.note_status(path, status) => {
                let reason = match status {
                    401 => self
                        .connection
                        .info
                        .explain_status(&format!("get {path}"), 401, "")
                        .to_string(),
                    _ => format!(
                        "cluster `{}`: the API server {} no longer accepts the credentials: {path} answers {status}",
                        self.name(),
                        self.server()
                    ),
                };
                Readiness::Denied { reason }
            }
            status => Readiness::NotReady {
                status,
                failing: failing_checks(&String::from_utf8_lossy(&response.body)),
            },
        })
    }
}

fn readiness_from_error(error: ClusterError) -> Readiness {
    match error {
        ClusterError::Unreachable { .. } | ClusterError::Api { .. } => {
            Readiness::Unreachable { reason: error.to_string() }
        }
        other => Readiness::Denied { reason: other.to_string() },
    }
}

/// `/readyz` lists its checks, one per line: `[+]ping ok`, `[-]etcd failed: reason withheld`.
fn failing_checks(body: &str) -> Vec<String> {
    body.lines()
        .filter_map(|line| line.trim().strip_prefix("[-]"))
        .map(|rest| rest.split_whitespace().next().unwrap_or_default().to_owned())
        .filter(|name| !name.is_empty())
        .collect()
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster")
            .field("name", &self.name())
            .field("server", &self.server())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_minor_version_is_read() {
        let minor = |git_version: &str| {
            Identity {
                uid: String::new(),
                git_version: git_version.into(),
                platform: String::new(),
            }
            .major_minor()
        };
        assert_eq!(minor("v1.36.2"), Some((1, 36)));
        assert_eq!(minor("v1.33.1-eks-1a2b"), Some((1, 33)));
        assert_eq!(minor("v1.34+"), Some((1, 34)));
        assert_eq!(minor("unknown"), None);
    }

    #[test]
    fn failing_checks_are_named() {
        let body = "[+]ping ok\n[-]etcd failed: reason withheld\n[-]poststarthook/x failed\nreadyz check failed";
        assert_eq!(failing_checks(body), ["etcd", "poststarthook/x"]);
        assert!(failing_checks("bad gateway").is_empty());
    }
}

//! Finds a cluster's entry in the user's kubeconfig files and copies it for the suite processes.

pub(crate) mod account;
pub mod for_pod;
mod lenient;
pub(crate) mod private;

use std::path::{Path, PathBuf};
use std::{fmt, io};

use kube::config::{AuthInfo, Cluster, Kubeconfig, KubeconfigError};
use multibeam_model::run::ClusterSpec;
use multibeam_text::ShownUrl;
use sha2::{Digest as _, Sha256};

use super::bounded_file;
use super::credentials::Credentials;
use super::error::ClusterError;

/// The kubeconfig and context with which to connect to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterAccess {
    /// The name that the user's configuration gives the cluster. It appears in every error message.
    pub cluster: String,
    /// The path of the kubeconfig. Defaults to the files in `KUBECONFIG`, or else `~/.kube/config`, or else the
    /// directory with the service account of this pod, as in kubectl.
    pub kubeconfig: Option<PathBuf>,
    /// The context to use. Defaults to the kubeconfig's current context.
    pub context: Option<String>,
}

/// The API server endpoint of a context. Equal endpoints are the same cluster. Different ones may be the same too: only
/// its UID identifies a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Server {
    url: String,
    /// The proxy's URL. It is compared too, because one server URL may lead to different servers through different
    /// proxies.
    proxy: Option<String>,
    /// A gateway may distinguish clusters by the server name in the TLS handshake.
    tls_name: Option<String>,
    /// Or by the credentials. This is a digest of them.
    login: [u8; 32],
}

impl Server {
    /// Whether the two differ at most in their credentials.
    pub fn has_address_of(&self, other: &Self) -> bool {
        *self == Self { login: self.login, ..other.clone() }
    }

    /// The whole URL, which may hold credentials.
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        ShownUrl::new(&self.url).fmt(f)
    }
}

/// A resolved kubeconfig context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedContext {
    /// The absolute paths of the files that were read. There are several only if `KUBECONFIG` supplied them.
    pub files: Vec<PathBuf>,
    /// The name of the context.
    pub context: String,
    /// The name of its cluster.
    pub cluster: String,
    /// The API server.
    pub server: Server,
}

/// One context of a kubeconfig with the one cluster and user it names; all paths are absolute.
///
/// No `Debug`: some authentication providers keep tokens in plain fields.
#[derive(Clone)]
pub(crate) struct SelectedContext {
    pub(crate) kubeconfig: Kubeconfig,
    pub(crate) context: String,
    pub(crate) server: String,
    /// The kubeconfig files that were read.
    pub(crate) files: Vec<PathBuf>,
}

impl SelectedContext {
    /// The user's credentials; empty for an anonymous user.
    pub(crate) fn user(&self) -> AuthInfo {
        let user = self.kubeconfig.auth_infos.first();
        user.and_then(|named| named.auth_info.clone()).unwrap_or_default()
    }

    pub(crate) fn cluster(&self) -> Cluster {
        let cluster = self.kubeconfig.clusters.first();
        cluster.and_then(|named| named.cluster.clone()).unwrap_or_default()
    }
}

impl From<&ClusterSpec> for ClusterAccess {
    fn from(cluster: &ClusterSpec) -> Self {
        Self {
            cluster: cluster.name.clone(),
            kubeconfig: cluster.kubeconfig.as_ref().map(PathBuf::from),
            context: cluster.context.clone(),
        }
    }
}

impl ClusterAccess {
    /// Reads the kubeconfig and reduces it to the selected context.
    pub(crate) fn load_context(&self) -> Result<SelectedContext, ClusterError> {
        let (kubeconfig, files) = self.read()?;
        self.reduce_to_context(kubeconfig, files)
    }

    fn read(&self) -> Result<(Kubeconfig, Vec<PathBuf>), ClusterError> {
        match &self.kubeconfig {
            Some(named) => self.merge_files(std::slice::from_ref(named), false),
            None => self.merge_files(&self.default_paths(), true),
        }
    }

    fn default_paths(&self) -> Vec<PathBuf> {
        let variable = std::env::var_os("KUBECONFIG");
        let listed = variable.iter().flat_map(std::env::split_paths);
        let listed: Vec<_> = listed.filter(|path| !path.as_os_str().is_empty()).collect();
        if !listed.is_empty() {
            return listed;
        }
        // kubectl also takes the pod's account if `KUBECONFIG` is empty or names a missing file. Here a typing error in
        // a CI job must not send the suite to the cluster of the CI system. But the conformance image sets an empty
        // `KUBECONFIG`, so the account's context can still be chosen by name.
        let is_meant = variable.is_none() || self.context.as_deref() == Some(account::NAME);
        let own = std::env::home_dir().map(|home| home.join(".kube").join("config"));
        let account = Path::new(account::SERVICE_ACCOUNT_DIR);
        let is_absent = |path: &PathBuf| {
            path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
        };
        if is_meant && own.as_ref().is_none_or(is_absent) && account::has_account(account) {
            return vec![account.to_owned()];
        }
        own.into_iter().collect()
    }

    /// Merges kubeconfig files as kubectl does. Also returns the paths of the files that were read. With
    /// `may_be_absent`, missing files are skipped.
    fn merge_files(
        &self,
        candidates: &[PathBuf],
        may_be_absent: bool,
    ) -> Result<(Kubeconfig, Vec<PathBuf>), ClusterError> {
        if candidates.iter().any(|path| path.to_string_lossy().contains(['\n', '"'])) {
            return Err(ClusterError::ContentAsPath { cluster: self.cluster.clone() });
        }
        let mut merged: Option<Kubeconfig> = None;
        let mut files = Vec::new();
        for path in candidates {
            // Make the path absolute, because relative paths in the file are resolved against its directory, and must
            // also work for suite processes, which have a different working directory.
            let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
            let mut kubeconfig = match read_file(&path) {
                Ok(kubeconfig) => kubeconfig,
                Err(KubeconfigError::ReadConfig(error, _))
                    if may_be_absent && error.kind() == io::ErrorKind::NotFound =>
                {
                    continue;
                }
                Err(error) => return Err(self.load_error(path, error)),
            };
            files.push(path.clone());
            // Treat the empty string that `kubectl config unset current-context` leaves as unset, so that the next
            // file's current context applies.
            kubeconfig.current_context.take_if(|name| name.is_empty());
            merged = Some(match merged {
                None => kubeconfig,
                Some(first) => {
                    first.merge(kubeconfig).map_err(|error| self.load_error(path, error))?
                }
            });
        }
        match merged {
            Some(kubeconfig) => Ok((kubeconfig, files)),
            None => Err(ClusterError::NoKubeconfig {
                cluster: self.cluster.clone(),
                looked_at: candidates.to_vec(),
            }),
        }
    }

    fn load_error(&self, path: PathBuf, error: KubeconfigError) -> ClusterError {
        let cluster = self.cluster.clone();
        match error {
            KubeconfigError::ReadConfig(source, _) => {
                ClusterError::UnreadableKubeconfig { cluster, path, source }
            }
            KubeconfigError::Parse(error) => {
                let (line, column) =
                    error.location().map(|location| (location.line(), location.column())).unzip();
                ClusterError::InvalidKubeconfig { cluster, path, line, column }
            }
            _ => ClusterError::InvalidKubeconfig { cluster, path, line: None, column: None },
        }
    }

    fn reduce_to_context(
        &self,
        mut kubeconfig: Kubeconfig,
        files: Vec<PathBuf>,
    ) -> Result<SelectedContext, ClusterError> {
        let context_names: Vec<_> =
            kubeconfig.contexts.iter().map(|context| context.name.clone()).collect();
        let cluster = self.cluster.clone();
        let current = kubeconfig.current_context.clone();
        let Some(name) = self.context.clone().or(current) else {
            return Err(ClusterError::NoCurrentContext { cluster, files, known: context_names });
        };
        if !context_names.contains(&name) {
            return Err(ClusterError::UnknownContext {
                cluster,
                files,
                context: name,
                known: context_names,
            });
        }
        kubeconfig.contexts.retain(|c| c.name == name);
        kubeconfig.contexts.truncate(1);
        let incomplete = |missing: String| ClusterError::IncompleteContext {
            cluster: self.cluster.clone(),
            context: name.clone(),
            missing,
        };
        let context = kubeconfig.contexts[0]
            .context
            .clone()
            .filter(|context| {
                kubeconfig.clusters.iter().any(|named| named.name.is_empty())
                    || !context.cluster.is_empty()
            })
            .ok_or_else(|| incomplete("it names no cluster".to_owned()))?;
        kubeconfig.clusters.retain(|c| c.name == context.cluster);
        kubeconfig.clusters.truncate(1);
        let server = kubeconfig
            .clusters
            .first()
            .ok_or_else(|| incomplete(format!("there is no cluster `{}`", context.cluster)))?
            .cluster
            .as_ref()
            .and_then(|c| c.server.clone())
            .filter(|server| !server.is_empty())
            .ok_or_else(|| incomplete(format!("cluster `{}` has no `server`", context.cluster)))?;
        // A context without a user is anonymous.
        let user = context.user.clone().filter(|user| !user.is_empty());
        kubeconfig.auth_infos.retain(|a| Some(&a.name) == user.as_ref());
        kubeconfig.auth_infos.truncate(1);
        if let Some(user) = user
            && kubeconfig.auth_infos.is_empty()
        {
            return Err(incomplete(format!("there is no user `{user}`")));
        }
        kubeconfig.current_context = Some(name.clone());
        kubeconfig.kind = Some("Config".to_owned());
        kubeconfig.api_version = Some("v1".to_owned());
        Ok(SelectedContext { kubeconfig, context: name, server, files })
    }
}

/// Resolves the named context, or else the current one, and checks that it is complete. Does not connect, and does not
/// check referenced files, such as certificates.
///
/// # Errors
/// If the user's kubeconfig cannot be read, or lacks the context or a part of it.
pub fn resolve_context(access: &ClusterAccess) -> Result<ResolvedContext, ClusterError> {
    let selected = access.load_context()?;
    let Cluster { proxy_url: proxy, tls_server_name: tls_name, extensions, .. } =
        selected.cluster();
    // An exec plugin can get the extensions.
    let mut login = serde_json::json!([selected.user(), extensions]);
    login.sort_all_objects();
    let login = Sha256::digest(login.to_string()).into();
    let url = selected.server.trim_end_matches('/').to_owned();
    let cluster = selected.kubeconfig.clusters.first().map(|named| named.name.clone());
    Ok(ResolvedContext {
        files: selected.files,
        context: selected.context,
        cluster: cluster.unwrap_or_default(),
        server: Server { url, proxy, tls_name, login },
    })
}

/// The secrets that a program finds in kubectl's current context, if that is in regular files. The program reports a
/// kubeconfig that cannot be read.
pub fn secrets_of_current_context() -> Vec<String> {
    let access = ClusterAccess { cluster: String::new(), kubeconfig: None, context: None };
    let files: Vec<_> =
        access.default_paths().into_iter().filter(|path| path.is_file() || path.is_dir()).collect();
    let selected = access
        .merge_files(&files, true)
        .and_then(|(all, files)| access.reduce_to_context(all, files));
    selected.map(|selected| Credentials::default().secrets(&selected)).unwrap_or_default()
}

/// Validates the context like [`resolve_context`], and returns only its API server.
///
/// # Errors
/// As [`resolve_context`].
pub fn resolve_server(access: &ClusterAccess) -> Result<Server, ClusterError> {
    resolve_context(access).map(|entry| entry.server)
}

/// Reads one kubeconfig, and makes the paths in it absolute. The YAML parser limits nesting and alias expansion, so a
/// small file cannot exhaust memory.
fn read_file(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let text = if account::has_account(path) {
        account::kubeconfig(path, |name| std::env::var(name).ok())
    } else {
        bounded_file::read_text(path)
    };
    let text = text.map_err(|error| KubeconfigError::ReadConfig(error, path.to_owned()))?;
    let mut kubeconfig =
        Kubeconfig::from_yaml(&text).or_else(|error| lenient::parse(&text).ok_or(error))?;
    // `kube` merges only files in which these are equal.
    kubeconfig.kind = None;
    kubeconfig.api_version = None;
    let clusters = kubeconfig.clusters.iter_mut().filter_map(|named| named.cluster.as_mut());
    let mut files: Vec<_> =
        clusters.map(|cluster| cluster.certificate_authority.as_mut()).collect();
    for user in kubeconfig.auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut()) {
        // A command without a slash is looked for in PATH.
        let command = user.exec.as_mut().and_then(|exec| exec.command.as_mut());
        files.push(command.filter(|command| command.contains('/')));
        let named = [&mut user.client_certificate, &mut user.client_key, &mut user.token_file];
        files.extend(named.map(Option::as_mut));
    }
    for file in files.into_iter().flatten().filter(|file| !file.is_empty()) {
        if let Some(absolute) = path.parent().unwrap_or(path).join(&*file).to_str() {
            absolute.clone_into(file);
        }
    }
    Ok(kubeconfig)
}

#[cfg(test)]
mod tests;

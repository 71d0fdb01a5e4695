//! A copy of a kubeconfig that works in a pod, where this host's files, programs, and loopback
//! addresses are missing.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Uri;
use kube::config::{AuthInfo, Cluster, Kubeconfig};
use multibeam_text::with_hint;

use super::ClusterAccess;
use crate::client::bounded_file;
use crate::client::error::ClusterError;

/// Advice for credentials that expire, or only work on this host.
pub const LONG_LIVED_TOKEN_HINT: &str = "use a long-lived service account token with cluster-admin rights; see \"Kubeconfigs\" in docs/services.md";

/// Why a kubeconfig cannot be given to a pod.
#[derive(Debug, thiserror::Error)]
pub enum PodKubeconfigError {
    /// The kubeconfig is unusable on this host too.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The kubeconfig depends on this host.
    #[error("cluster `{cluster}`: its kubeconfig cannot work in a pod: {why}")]
    Local {
        /// Name of the cluster.
        cluster: String,
        /// What the kubeconfig needs from this host, with a hint for fixing it. Contains no credentials.
        why: String,
    },
}

/// Serializes a kubeconfig with only the chosen context, and with all referenced files inlined.
///
/// # Errors
/// If the kubeconfig or one of its files cannot be read, or it needs this host.
pub fn kubeconfig_for_pod(access: &ClusterAccess) -> Result<Vec<u8>, PodKubeconfigError> {
    let Kubeconfig {
        mut clusters,
        mut auth_infos,
        contexts,
        current_context,
        kind,
        api_version,
        ..
    } = access.load_context()?.kubeconfig;
    let local_error = |why| PodKubeconfigError::Local { cluster: access.cluster.clone(), why };
    for cluster in clusters.iter_mut().filter_map(|named| named.cluster.as_mut()) {
        make_cluster_portable(cluster).map_err(local_error)?;
    }
    for user in auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut()) {
        make_user_portable(user).map_err(local_error)?;
    }
    let defaults = Kubeconfig::default();
    let copy = Kubeconfig {
        clusters,
        auth_infos,
        contexts,
        current_context,
        kind,
        api_version,
        ..defaults
    };
    serde_json::to_vec_pretty(&copy).map_err(|error| local_error(error.to_string()))
}

fn make_cluster_portable(cluster: &mut Cluster) -> Result<(), String> {
    // If there is a proxy, only the proxy must be reachable from the pod. A loopback `server` is then fine, because the
    // proxy connects to it.
    let (key, url) = match cluster.proxy_url.as_deref().filter(|url| !url.is_empty()) {
        Some(url) => ("proxy-url", url),
        None => ("server", cluster.server.as_deref().unwrap_or_default()),
    };
    // The URL may contain a password, so only its host is shown.
    let uri = url.parse::<Uri>().ok();
    let host =
        uri.as_ref().and_then(Uri::host).ok_or_else(|| format!("its `{key}` is not a URL"))?;
    if is_this_host(host) {
        return Err(with_hint(
            format!("its `{key}` is at {host}, which in a pod is the pod itself"),
            "use an address that pods can reach; for kind, `kind get kubeconfig --internal` has one",
        ));
    }
    inline_file(&mut cluster.certificate_authority, &mut cluster.certificate_authority_data)
}

fn make_user_portable(user: &mut AuthInfo) -> Result<(), String> {
    if user.exec.is_some() {
        return Err(with_hint(
            "it runs an exec plugin, which the pod does not have",
            LONG_LIVED_TOKEN_HINT,
        ));
    }
    if user.auth_provider.is_some() {
        return Err(with_hint(
            "it has an `auth-provider`, whose renewed tokens a pod cannot keep",
            LONG_LIVED_TOKEN_HINT,
        ));
    }
    // As in kubectl, a token file takes precedence over an inline token.
    if let Some(file) = user.token_file.take().filter(|file| !file.is_empty()) {
        let token =
            bounded_file::read_text(&file).map_err(|error| read_error_message(&file, &error))?;
        user.token = Some(token.trim().into());
    }
    inline_file(&mut user.client_certificate, &mut user.client_certificate_data)?;
    inline_file(&mut user.client_key, &mut user.client_key_data)
}

/// Moves the content of `file` into `data` as base64, unless `data` is already set.
fn inline_file<T: From<String>>(
    file: &mut Option<String>,
    data: &mut Option<T>,
) -> Result<(), String> {
    if let Some(file) = file.take().filter(|file| !file.is_empty() && data.is_none()) {
        let content =
            bounded_file::read(&file).map_err(|error| read_error_message(&file, &error))?;
        *data = Some(STANDARD.encode(content).into());
    }
    Ok(())
}

fn read_error_message(file: &str, error: &std::io::Error) -> String {
    format!("it names {file}, which cannot be read ({error})")
}

fn is_this_host(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>().map(|ip| ip.to_canonical());
    let last_label = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    last_label.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

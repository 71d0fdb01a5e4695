//! Generates a kubeconfig from a pod's service account credentials.

use std::io;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::client::kubeconfig::private::replace_file;

/// The credentials of a pod cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum AccountError {
    /// This is not a pod.
    #[error(
        "the variable {name} is not set, expected the address of the API server (hint: --service-account works only in a pod)"
    )]
    NotInPod {
        /// The missing variable.
        name: &'static str,
    },
    /// The pod has no token.
    #[error("cannot read {path} (hint: does the pod mount the token of its service account?)")]
    NoToken {
        /// The missing file.
        path: PathBuf,
        /// The error of the file system.
        #[source]
        source: io::Error,
    },
    /// The kubeconfig cannot be written.
    #[error("cannot write {path}")]
    Write {
        /// The file.
        path: PathBuf,
        /// The error of the file system.
        #[source]
        source: io::Error,
    },
}

/// Writes a kubeconfig for this pod's service account into `directory`. Both `multibeam` and the suite use it, since
/// some specs run kubectl. `credentials_dir` holds the service account's token, and `get_env_var` looks up an
/// environment variable.
///
/// # Errors
/// If this is not a pod, or the file cannot be written.
pub fn write_kubeconfig(
    credentials_dir: &Path,
    directory: &Path,
    get_env_var: impl Fn(&str) -> Option<String>,
) -> Result<PathBuf, AccountError> {
    let required = |name| {
        get_env_var(name).filter(|value| !value.is_empty()).ok_or(AccountError::NotInPod { name })
    };
    let (host, port) = (required("KUBERNETES_SERVICE_HOST")?, required("KUBERNETES_SERVICE_PORT")?);
    let token = credentials_dir.join("token");
    std::fs::File::open(&token)
        .map_err(|source| AccountError::NoToken { path: token.clone(), source })?;
    let path = directory.join("service-account.kubeconfig");
    let text = kubeconfig(&host, &port, credentials_dir).to_string();
    replace_file(&path, text.as_bytes(), 0o600)
        .map_err(|source| AccountError::Write { path: path.clone(), source })?;
    Ok(path)
}

/// Builds the kubeconfig. It references the token file instead of embedding the token, because the kubelet rotates the
/// token.
fn kubeconfig(host: &str, port: &str, credentials_dir: &Path) -> Value {
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let name = "pod";
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "clusters": [{"name": name, "cluster": {
            "server": format!("https://{host}:{port}"),
            "certificate-authority": credentials_dir.join("ca.crt"),
        }}],
        "users": [{"name": name, "user": {"tokenFile": credentials_dir.join("token")}}],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kubeconfig_of_a_pod_names_its_files() {
        let credentials = tempfile::tempdir().unwrap();
        let work = tempfile::tempdir().unwrap();
        let variable = |name: &str| match name {
            "KUBERNETES_SERVICE_HOST" => Some("fd00::1".to_owned()),
            "KUBERNETES_SERVICE_PORT" => Some("443".to_owned()),
            _ => None,
        };
        let write = || write_kubeconfig(credentials.path(), work.path(), variable);
        assert!(matches!(write(), Err(AccountError::NoToken { .. })));
        std::fs::write(credentials.path().join("token"), "sesame").unwrap();
        let text = std::fs::read_to_string(write().unwrap()).unwrap();
        assert!(text.contains("https://[fd00::1]:443") && !text.contains("sesame"), "{text}");
        let outside = write_kubeconfig(credentials.path(), work.path(), |_| None);
        assert!(outside.unwrap_err().to_string().contains("only in a pod"));
    }
}

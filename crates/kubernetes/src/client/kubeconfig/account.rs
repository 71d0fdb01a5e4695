//! Reads the directory with a pod's service account as a kubeconfig. No file is generated, so a run that has stored the
//! path can be resumed in another pod.

use std::io;
use std::path::Path;

use serde_json::json;

/// Where Kubernetes mounts the credentials of a pod's service account.
pub const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The name of the context, the cluster, and the user.
pub(super) const NAME: &str = "in-cluster";

/// The variables with the address of the API server.
const HOST: &str = "KUBERNETES_SERVICE_HOST";
const PORT: &str = "KUBERNETES_SERVICE_PORT";

pub(super) fn has_account(directory: &Path) -> bool {
    directory.join("token").is_file()
}

/// The text of the kubeconfig. It names the token's file, so that every reader gets the tokens that the kubelet renews.
pub(super) fn kubeconfig(
    directory: &Path,
    variable: impl Fn(&str) -> Option<String>,
) -> io::Result<String> {
    let required = |name| {
        let missing = || {
            io::Error::other(format!(
                "a service account works only in a pod, and {name} is not set"
            ))
        };
        variable(name).filter(|value| !value.is_empty()).ok_or_else(missing)
    };
    let host = required(HOST)?;
    let port = required(PORT)?;
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let cluster = json!({"server": format!("https://{host}:{port}"), "certificate-authority": directory.join("ca.crt")});
    let kubeconfig = json!({
        "current-context": NAME,
        "contexts": [{"name": NAME, "context": {"cluster": NAME, "user": NAME}}],
        "clusters": [{"name": NAME, "cluster": cluster}],
        "users": [{"name": NAME, "user": {"tokenFile": directory.join("token")}}],
    });
    Ok(kubeconfig.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kubeconfig_of_a_pod_names_its_files() {
        let variable = |name: &str| Some(if name == HOST { "fd00::1" } else { "443" }.to_owned());
        let text = kubeconfig(Path::new("/account"), variable).unwrap();
        assert!(
            text.contains("https://[fd00::1]:443")
                && text.contains(r#""tokenFile":"/account/token""#),
            "{text}"
        );
        let outside = kubeconfig(Path::new("/account"), |_| None);
        assert!(outside.unwrap_err().to_string().contains("only in a pod"));
    }
}

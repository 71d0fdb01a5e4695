//! The user's settings for container registries: plain HTTP, trusted CAs, and credential files.

use std::ffi::OsString;
use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use super::host::is_loopback;

/// The variable with the hosts that may be reached over plain HTTP.
pub(super) const PLAIN_HTTP_VAR: &str = "MULTIBEAM_PLAIN_HTTP";

/// The variable that names a file of CAs to trust in addition to the system's.
pub(super) const EXTRA_CA_VAR: &str = "MULTIBEAM_REGISTRY_CA";

/// Settings for connecting to registries. They come from Docker's and Podman's configuration, and from the variables
/// `MULTIBEAM_PLAIN_HTTP` and `MULTIBEAM_REGISTRY_CA`.
#[derive(Clone)]
pub struct RegistryAccess {
    plain_http: Vec<String>,
    pub(super) extra_ca: Option<PathBuf>,
    /// The `certs.d` directories, which have one subdirectory per registry.
    pub(super) certs_dirs: Vec<PathBuf>,
    /// Credential files, in order of precedence.
    pub(super) login_files: Vec<PathBuf>,
    pub(super) sleep: Arc<dyn Fn(Duration) -> BoxFuture<'static, ()> + Send + Sync>,
}

impl RegistryAccess {
    /// Reads the settings from this process's environment.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var_os(name))
    }

    /// Reads the settings from environment variables, which `variable` looks up by name.
    pub fn from_variables(variable: impl Fn(&str) -> Option<OsString>) -> Self {
        let path = |name| variable(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let join = |base: &Option<PathBuf>, name| base.as_ref().map(|base| base.join(name));
        let home = path("HOME");
        let docker = path("DOCKER_CONFIG").or(join(&home, ".docker"));
        let config = path("XDG_CONFIG_HOME").or(join(&home, ".config"));
        let podman = join(&path("XDG_RUNTIME_DIR"), "containers/auth.json").or_else(|| {
            let user = std::fs::metadata("/proc/self").ok()?.uid();
            Some(format!("/run/containers/{user}/auth.json").into())
        });
        let certs_dirs = [
            join(&docker, "certs.d"),
            join(&config, "docker/certs.d"),
            join(&config, "containers/certs.d"),
            Some("/etc/docker/certs.d".into()),
            Some("/etc/containers/certs.d".into()),
        ];
        let login_files = [
            path("REGISTRY_AUTH_FILE"),
            join(&docker, "config.json"),
            podman,
            join(&config, "containers/auth.json"),
        ];
        let plain = variable(PLAIN_HTTP_VAR).unwrap_or_default().to_string_lossy().to_lowercase();
        // Also accept pasted URLs, such as `http://lab:5000/k8s`.
        let hosts = plain
            .split([',', ' '])
            .filter_map(|host| host.trim_start_matches("http://").split('/').next());
        Self {
            plain_http: hosts.filter(|host| !host.is_empty()).map(str::to_owned).collect(),
            extra_ca: path(EXTRA_CA_VAR),
            certs_dirs: certs_dirs.into_iter().flatten().collect(),
            login_files: login_files.into_iter().flatten().collect(),
            sleep: Arc::new(|pause| tokio::time::sleep(pause).boxed()),
        }
    }

    /// Calls `pause` instead of sleeping between retries.
    #[must_use]
    pub(crate) fn pausing_with(self, pause: impl Fn(Duration) + Send + Sync + 'static) -> Self {
        let sleep = move |time| {
            pause(time);
            std::future::ready(()).boxed()
        };
        Self { sleep: Arc::new(sleep), ..self }
    }

    /// Whether `host` (with its port, if any) may be reached without TLS. As in Docker, this is always allowed for
    /// loopback addresses.
    pub(super) fn allows_plain_http(&self, host: &str) -> bool {
        is_loopback(host) || self.plain_http.contains(&host.to_lowercase())
    }
}

impl fmt::Debug for RegistryAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("RegistryAccess");
        fields.field("plain_http", &self.plain_http).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_machine_and_named_hosts_are_reached_without_tls() {
        let named = "10.0.0.2:5000, http://Lab.example.com/k8s,";
        let access =
            RegistryAccess::from_variables(|name| (name == PLAIN_HTTP_VAR).then(|| named.into()));
        let local = ["localhost", "localhost:5000", "127.0.0.1:5000", "127.8.8.8", "[::1]:5000"];
        for host in local.into_iter().chain(["10.0.0.2:5000", "lab.example.com"]) {
            assert!(access.allows_plain_http(host), "{host}");
        }
        for host in ["localhost.example.com", "10.0.0.1:5000", "10.0.0.2", "[2001:db8::1]", ""] {
            assert!(!access.allows_plain_http(host), "{host}");
        }
    }

    #[test]
    fn the_certificates_of_the_docker_daemon_count_for_every_user() {
        let directories = RegistryAccess::from_variables(|_| None).certs_dirs;
        assert_eq!(
            directories,
            ["/etc/docker/certs.d", "/etc/containers/certs.d"].map(PathBuf::from)
        );
    }
}

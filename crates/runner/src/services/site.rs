//! Connects to deployed coordinators when `--endpoint` names a site: the directory of manifests and certificates that
//! `multibeam deploy` writes. The coordinators are reached through their cluster's API server.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::pods::forward::ReplicaForwarder;
use multibeam_kubernetes::{Cluster, ClusterAccess, Timeouts};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::pki::AUTHORITY_CERTIFICATE;
use multibeam_rt::tls::{Credentials, PemFiles};
use serde::Deserialize;

use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::read_text;
use crate::support::location::Tls;

/// The file that marks a site directory, and says where its services run.
pub const ENDPOINT_FILE: &str = "endpoint.yaml";

/// The subdirectory with the certificates.
pub const PKI_DIR: &str = "pki";

/// The user name in the default client certificate.
pub const DEFAULT_USER: &str = "default";

/// The name in the coordinators' certificate.
pub const COORDINATOR_HOST: &str = "coordinator";

/// The labels and the port of the pods in `deploy/kubernetes/coordinator.yaml`.
const COORDINATOR_LABELS: &str =
    "app.kubernetes.io/name=coordinator,app.kubernetes.io/part-of=multibeam";
const COORDINATOR_PORT: u16 = 7400;

/// The hint for coordinator pods that exist but do not respond.
pub(super) const UNRESPONSIVE_HINT: &str =
    "`kubectl get pods` in their namespace shows whether they run";

/// The content of [`ENDPOINT_FILE`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EndpointFile {
    namespace: String,
    kubeconfig: Option<PathBuf>,
    context: Option<String>,
}

/// The site directory that `--endpoint` names; `None` if it names URLs.
pub(crate) fn directory_from_endpoint(urls: &[String]) -> Option<&Path> {
    let [endpoint] = urls else { return None };
    Some(Path::new(endpoint)).filter(|path| !endpoint.contains("://") && path.is_dir())
}

/// A client for the coordinators. Each new connection looks for the active coordinator.
pub(super) async fn endpoints(site_dir: &Path, tls: &Tls) -> Result<Endpoints, Error> {
    let file = site_dir.join(ENDPOINT_FILE);
    let text = read_text(&file).map_err(|error| {
        error.hint("--endpoint takes URLs, or a directory that `multibeam deploy` has written")
    })?;
    let EndpointFile { namespace, kubeconfig, context } =
        serde_saphyr::from_str(&text).map_err(|_| {
            let keys = "`namespace`, and at most `kubeconfig` and `context`";
            Error::input(format!("expected {keys} in {}", file.display()))
        })?;
    let credentials = credentials(site_dir, tls)?;
    let kubeconfig = kubeconfig.map(|path| site_dir.join(path));
    let access = ClusterAccess { cluster: "services".to_owned(), kubeconfig, context };
    let other_cluster_hint =
        format!("if the services run in another cluster, name it in {}", file.display());
    let cluster = Cluster::open(&access, Timeouts::default()).await.or_fail(ErrorKind::Input);
    let cluster = cluster.map_err(|error| error.hint(&other_cluster_hint))?;
    let missing_message =
        format!("no coordinator in the namespace {namespace} at {}", cluster.server());
    let pods = ReplicaForwarder::new(cluster, namespace, COORDINATOR_LABELS);
    let pods_exist = pods.has_pods().await.or_fail(ErrorKind::Environment);
    if !pods_exist.map_err(|error| error.hint(&other_cluster_hint))? {
        let apply =
            multibeam_text::shell::flag_with_value("kubectl apply -k", &site_dir.to_string_lossy());
        return Err(Error::environment(missing_message)
            .hint(format!("`{apply}` starts them; {other_cluster_hint}")));
    }
    let dial = credentials.dial_through(COORDINATOR_HOST, move || {
        let pods = pods.clone();
        async move {
            let stream = pods.connect(COORDINATOR_PORT).await;
            let stream = stream.map_err(|error| io::Error::other(error.to_string()))?;
            stream.ok_or_else(|| io::Error::other("no coordinator pod is running"))
        }
    });
    // Name the endpoint by the site's absolute path, because the name is also used as the key for cached run results.
    let name = std::path::absolute(site_dir).or_fail(ErrorKind::Environment)?;
    Ok(Endpoints::from_dialers([(name.display().to_string(), dial)]))
}

fn credentials(site_dir: &Path, tls: &Tls) -> Result<Credentials, Error> {
    if tls.plaintext {
        return Err(Error::input("the services of `multibeam deploy` need TLS")
            .hint("leave out --plaintext"));
    }
    let path_or_default = |given: &Option<PathBuf>, default_name: &str| {
        given.clone().unwrap_or_else(|| site_dir.join(PKI_DIR).join(default_name))
    };
    let files = PemFiles {
        authority: path_or_default(&tls.ca, AUTHORITY_CERTIFICATE),
        certificate: path_or_default(&tls.cert, &format!("user-{DEFAULT_USER}.pem")),
        key: path_or_default(&tls.key, &format!("user-{DEFAULT_USER}.key")),
    };
    Credentials::read(&files).or_fail(ErrorKind::Input)
}

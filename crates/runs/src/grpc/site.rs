//! Connects to deployed services when `--endpoint` names a site: the directory of manifests and certificates that
//! `multibeam deploy` writes. The services are reached through their cluster's API server.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::pods::forward::ReplicaForwarder;
use multibeam_kubernetes::{Cluster, ClusterAccess, Timeouts};
use multibeam_rt::endpoints::{Dial, Endpoints};
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::pki;
use multibeam_rt::tls::{Credentials, PemFiles};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files::read_text;
use multibeam_support::location::Tls;
use serde::Deserialize;

/// The file that marks a site directory, and says where its services run.
pub const ENDPOINT_FILE: &str = "endpoint.yaml";

/// The manifest of the namespace. It is in no kustomization, because `kubectl delete -k` would delete the ledger with it.
pub const NAMESPACE_FILE: &str = "namespace.yaml";

/// The subdirectory with the certificates.
pub const PKI_DIR: &str = "pki";

/// The user name in the default client certificate.
pub const DEFAULT_USER: &str = "default";

/// The name in the coordinators' certificate.
pub const COORDINATOR_HOST: &str = "coordinator";

/// The name in the coordinator's and aggregator's certificates. It differs from the default of `multibeam pki issue`,
/// so that a certificate that the user issued for another host is not reused here.
pub const SERVER_CERT_NAME: &str = "kubernetes";

/// The label with a worker's cluster.
pub const CLUSTER_LABEL: &str = "multibeam.dev/cluster";

/// A service in `deploy/kubernetes`.
#[derive(Clone, Copy, Debug)]
struct Service {
    /// Its label `app.kubernetes.io/name`.
    name: &'static str,
    /// A name in the certificate that all of its pods share.
    host: &'static str,
    port: u16,
}

const COORDINATOR: Service = Service { name: "coordinator", host: COORDINATOR_HOST, port: 7400 };
const AGGREGATOR: Service =
    Service { name: "aggregator", host: "aggregator-0.aggregator", port: 7401 };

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
pub fn directory_from_endpoint(urls: &[String]) -> Option<&Path> {
    let [endpoint] = urls else { return None };
    Some(Path::new(endpoint)).filter(|path| !endpoint.contains("://") && path.is_dir())
}

/// The commands that start or update the services of a site.
pub fn apply_commands(site_dir: &Path) -> [String; 2] {
    [("kubectl apply -f", &*site_dir.join(NAMESPACE_FILE)), ("kubectl apply -k", site_dir)].map(
        |(command, path)| multibeam_text::shell::flag_with_value(command, &path.to_string_lossy()),
    )
}

/// A client for the coordinators. Each new connection looks for the active coordinator.
pub async fn endpoints(site_dir: &Path, tls: &Tls) -> Result<Endpoints, Error> {
    let ServicePods { any, credentials, .. } = open(site_dir, tls, COORDINATOR, Role::User).await?;
    let name = std::path::absolute(site_dir).or_fail(ErrorKind::Environment)?;
    Ok(Endpoints::from_dialers([(
        name.display().to_string(),
        dialer(any, credentials, COORDINATOR),
    )]))
}

/// A client for the aggregators, with a server for each pod. Unless `tls` names another, it has the site's certificate
/// for `caller`.
///
/// # Errors
/// When the site or its certificates cannot be read, or it has no aggregator pods.
pub async fn aggregators(site_dir: &Path, tls: &Tls, caller: Role) -> Result<Endpoints, Error> {
    let ServicePods { each, credentials, .. } = open(site_dir, tls, AGGREGATOR, caller).await?;
    let dialers =
        each.into_iter().map(|(name, pod)| (name, dialer(pod, credentials.clone(), AGGREGATOR)));
    Ok(Endpoints::from_dialers(dialers))
}

/// The clusters for which the site has a worker pod, even if that is not connected at the moment.
pub(super) async fn deployed_clusters(site_dir: &Path) -> Result<Vec<String>, Error> {
    let (cluster, namespace) = locate(site_dir).await?;
    let workers = ReplicaForwarder::new(cluster, namespace, CLUSTER_LABEL);
    workers.label_values(CLUSTER_LABEL).await.or_fail(ErrorKind::Environment)
}

/// The cluster and the namespace of the services.
async fn locate(site_dir: &Path) -> Result<(Cluster, String), Error> {
    let file = site_dir.join(ENDPOINT_FILE);
    let text = read_text(&file).map_err(|error| {
        error.hint("--endpoint takes URLs, or a directory that `multibeam deploy` has written")
    })?;
    let EndpointFile { namespace, kubeconfig, context } =
        serde_saphyr::from_str(&text).map_err(|_| {
            let keys = "`namespace`, and at most `kubeconfig` and `context`";
            Error::input(format!("expected {keys} in {}", file.display()))
        })?;
    let kubeconfig = kubeconfig.map(|path| site_dir.join(path));
    let access = ClusterAccess { cluster: "services".to_owned(), kubeconfig, context };
    let cluster = Cluster::open(&access, Timeouts::default()).await.or_fail(ErrorKind::Input);
    Ok((cluster.map_err(|error| error.hint(other_cluster_hint(site_dir)))?, namespace))
}

fn other_cluster_hint(site_dir: &Path) -> String {
    format!(
        "if the services run in another cluster, name it in {}",
        site_dir.join(ENDPOINT_FILE).display()
    )
}

/// The ways to a service's pods, of which there is at least one.
struct ServicePods {
    /// Connects to any of them, also to later ones.
    any: ReplicaForwarder,
    /// Connects to the pod with that name.
    each: Vec<(String, ReplicaForwarder)>,
    credentials: Credentials,
}

/// Finds the pods of a service, and reads the caller's certificates.
async fn open(
    site_dir: &Path,
    tls: &Tls,
    service: Service,
    caller: Role,
) -> Result<ServicePods, Error> {
    let (cluster, namespace) = locate(site_dir).await?;
    let credentials = credentials(site_dir, tls, caller)?;
    let Service { name, .. } = service;
    let missing_message = format!("no {name} in the namespace {namespace} at {}", cluster.server());
    let labels = format!("app.kubernetes.io/name={name},app.kubernetes.io/part-of=multibeam");
    let any = ReplicaForwarder::new(cluster, namespace, &labels);
    let each = any.each_pod().await.or_fail(ErrorKind::Environment);
    let each = each.map_err(|error| error.hint(other_cluster_hint(site_dir)))?;
    if each.is_empty() {
        let apply = apply_commands(site_dir).join(" && ");
        return Err(Error::environment(missing_message)
            .hint(format!("`{apply}` starts them; {}", other_cluster_hint(site_dir))));
    }
    Ok(ServicePods { any, each, credentials })
}

fn dialer(pods: ReplicaForwarder, credentials: Credentials, service: Service) -> Dial {
    credentials.dial_through(service.host, move || {
        let pods = pods.clone();
        async move {
            let stream = pods.connect(service.port).await;
            let stream = stream.map_err(|error| io::Error::other(error.to_string()))?;
            stream.ok_or_else(|| io::Error::other(format!("no {} pod is running", service.name)))
        }
    })
}

fn credentials(site_dir: &Path, tls: &Tls, caller: Role) -> Result<Credentials, Error> {
    if tls.plaintext {
        return Err(Error::input("the services of `multibeam deploy` need TLS")
            .hint("leave out --plaintext"));
    }
    let (name, hint) = match caller {
        Role::User => (DEFAULT_USER, "name your own certificate with --cert and --key"),
        _ => (
            SERVER_CERT_NAME,
            "only the site's operator may do this, with the files that `multibeam deploy` has written",
        ),
    };
    let identity = Identity { role: caller, name: name.to_owned() };
    let default = pki::pem_files_for(&site_dir.join(PKI_DIR), &identity);
    let is_missing = tls.cert.is_none() && !default.certificate.exists();
    let files = PemFiles {
        authority: tls.ca.clone().unwrap_or(default.authority),
        certificate: tls.cert.clone().unwrap_or(default.certificate),
        key: tls.key.clone().unwrap_or(default.key),
    };
    let credentials = Credentials::read(&files).or_fail(ErrorKind::Input);
    credentials.map_err(|error| if is_missing { error.hint(hint) } else { error })
}
